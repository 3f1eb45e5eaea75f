//! The entries of a file of access keys.

use serde::Deserialize;

use super::Identity;
use crate::keys::{AccessKey, check_all, present};

/// One entry of a file of access keys.
#[derive(Deserialize)]
#[serde(try_from = "Fields")]
#[non_exhaustive]
pub struct KeyEntry {
    /// Id, secret and namespaces.
    pub key: AccessKey,
    /// If set, the key has the grants of this identity, and no other rights.
    pub service_account: Option<Identity>,
    /// Whether it may create queues, topics and subscriptions for its namespace.
    pub may_create: bool,
    /// Whether it is the password of plain POSTs to `/inbox`. Its secret travels with each of them, so it can sign no call.
    pub inbox: bool,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
struct Fields {
    id: String,
    secret: String,
    #[serde(default, deserialize_with = "present")]
    namespaces: Option<Vec<String>>,
    #[serde(default, deserialize_with = "present")]
    service_account: Option<String>,
    #[serde(default)]
    may_create: bool,
    #[serde(default)]
    inbox: bool,
}

impl TryFrom<Fields> for KeyEntry {
    type Error = &'static str;

    fn try_from(fields: Fields) -> Result<Self, Self::Error> {
        let Fields { id, secret, namespaces, service_account, may_create, inbox } = fields;
        if namespaces.is_some() && service_account.is_some() {
            return Err("a key may have namespaces or serviceAccount, but not both");
        }
        if may_create && service_account.is_none() && namespaces.as_ref().is_none_or(|all| all.len() != 1) {
            return Err("a key with mayCreate needs serviceAccount, or exactly one name in namespaces");
        }
        if inbox && (may_create || id.contains(':')) {
            return Err("a key with inbox may have neither mayCreate nor a colon in its id");
        }
        let service_account = service_account.as_deref().map(str::parse).transpose()?;
        Ok(Self { key: AccessKey { id, secret, namespaces }, service_account, may_create, inbox })
    }
}

impl KeyEntry {
    /// Checks that a broker accepts a list of keys.
    ///
    /// # Errors
    /// What is wrong, without any part of a key.
    pub fn check_all(keys: &[Self]) -> Result<(), String> {
        check_all(keys.iter().map(|entry| &entry.key))
    }
}
