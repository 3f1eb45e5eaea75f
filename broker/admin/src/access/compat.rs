//! Released items that have a successor.
#![allow(deprecated)]

use serde::Deserialize;

use super::{Identity, KeyEntry};
use crate::keys::{AccessKey, check_all};

/// One entry of a file of access keys, as 0.4.0 knows them.
#[derive(Deserialize)]
#[serde(try_from = "KeyEntry")]
#[deprecated(since = "0.5.0", note = "use `KeyEntry`")]
pub struct StaticKey {
    /// Id, secret and namespaces.
    pub key: AccessKey,
    /// If set, the key has the grants of this identity, and no other rights.
    pub service_account: Option<Identity>,
}

impl TryFrom<KeyEntry> for StaticKey {
    type Error = &'static str;

    fn try_from(KeyEntry { key, service_account, inbox, .. }: KeyEntry) -> Result<Self, Self::Error> {
        if inbox {
            Err("a key with inbox needs the type KeyEntry")
        } else {
            Ok(Self { key, service_account })
        }
    }
}

/// Checks that a broker accepts a list of keys.
///
/// # Errors
/// What is wrong, without any part of a key.
#[deprecated(since = "0.5.0", note = "use `KeyEntry::check_all`")]
pub fn check_static_keys(keys: &[StaticKey]) -> Result<(), String> {
    check_all(keys.iter().map(|entry| &entry.key))
}
