//! Access keys that may stand for an identity.

use serde::Deserialize;

use super::Identity;
use crate::keys::{AccessKey, check_all, present};

/// One entry of a file of access keys.
#[derive(Deserialize)]
#[serde(try_from = "Fields")]
pub struct StaticKey {
    /// Id, secret and namespaces.
    pub key: AccessKey,
    /// If set, the key has the grants of this identity, and no other rights.
    pub service_account: Option<Identity>,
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
}

impl TryFrom<Fields> for StaticKey {
    type Error = &'static str;

    fn try_from(Fields { id, secret, namespaces, service_account }: Fields) -> Result<Self, Self::Error> {
        if namespaces.is_some() && service_account.is_some() {
            return Err("a key may have namespaces or serviceAccount, but not both");
        }
        let service_account = service_account.as_deref().map(str::parse).transpose()?;
        Ok(Self { key: AccessKey { id, secret, namespaces }, service_account })
    }
}

/// Checks that a broker accepts a list of keys.
///
/// # Errors
/// What is wrong, without any part of a key.
pub fn check_static_keys(keys: &[StaticKey]) -> Result<(), String> {
    check_all(keys.iter().map(|entry| &entry.key))
}
