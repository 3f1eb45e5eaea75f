//! Access keys as they stand in a file or a Secret: a YAML list of `{id, secret}`, each with `namespaces` or without.

use std::collections::HashSet;

use cmq_model::names::{NAMESPACE_LENGTH_MAX, is_namespace};
use serde::{Deserialize, Deserializer};

use super::Identity;

/// Access keys that a broker takes at most.
///
/// Beyond it: the broker does not start, or refuses the changed file.
pub const ACCESS_KEYS_MAX: usize = 10_000;
/// Namespaces of one key at most.
///
/// Beyond it: the broker does not start, or refuses the changed file.
const KEY_NAMESPACES_MAX: usize = 64;
/// Characters of an id or a secret at most.
const TEXT_CHARS_MAX: usize = 256;

/// An access key.
pub struct AccessKey {
    /// `SecretId` of CMQ, access key id of SQS.
    pub id: String,
    /// `SecretKey` of CMQ, secret access key of SQS.
    pub secret: String,
    /// The key reaches only the queues of these namespaces. None: every queue.
    pub namespaces: Option<Vec<String>>,
}

/// One entry of a file of access keys.
#[derive(Deserialize)]
#[serde(try_from = "Fields")]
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

/// A field without a value is empty, not absent: who deletes the last line of a list does not mean "every queue".
fn present<'de, D: Deserializer<'de>, T: Deserialize<'de> + Default>(from: D) -> Result<Option<T>, D::Error> {
    Ok(Some(Option::deserialize(from)?.unwrap_or_default()))
}

impl KeyEntry {
    /// Checks that a broker accepts a list of keys.
    ///
    /// # Errors
    /// What is wrong, without any part of a key, because other teams may read it.
    pub fn check_all(keys: &[Self]) -> Result<(), String> {
        if keys.len() > ACCESS_KEYS_MAX {
            return Err(format!("more than {ACCESS_KEYS_MAX} keys"));
        }
        let mut ids = HashSet::with_capacity(keys.len());
        for (number, AccessKey { id, secret, namespaces }) in (1..).zip(keys.iter().map(|entry| &entry.key)) {
            for (part, text) in [("id", id), ("secret", secret)] {
                if text.is_empty() || text.chars().count() > TEXT_CHARS_MAX || text.trim() != text {
                    return Err(format!(
                        "key {number}: {part} must have 1 to {TEXT_CHARS_MAX} characters, no spaces around it"
                    ));
                }
            }
            // Appended to a last line without an end, another file becomes part of the secret, and nobody sees why that fails.
            if secret.contains('\u{feff}') {
                return Err(format!(
                    "key {number}: secret has a byte order mark, as from joined files; remove it"
                ));
            }
            // The header of an SQS signature could not name it.
            if !id.bytes().all(|byte| byte.is_ascii_graphic() && byte != b',') {
                return Err(format!("key {number}: id must be ASCII, without spaces and commas"));
            }
            if !ids.insert(id) {
                return Err(format!("key {number}: an earlier key has the same id"));
            }
            let namespaces = namespaces.as_deref().unwrap_or_default();
            if namespaces.len() > KEY_NAMESPACES_MAX || !namespaces.iter().all(|name| is_namespace(name)) {
                return Err(format!(
                    "key {number}: namespaces may have {KEY_NAMESPACES_MAX} names, each of 1 to {NAMESPACE_LENGTH_MAX} \
                 lower-case letters, digits and '-'"
                ));
            }
        }
        Ok(())
    }
}
