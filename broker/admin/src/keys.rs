//! Access keys as they stand in a file or a Secret: a YAML list of `{id, secret}`, each with `namespaces` or without.

use std::collections::HashSet;

use serde::{Deserialize, Deserializer};

/// Access keys that a broker takes at most.
///
/// Beyond it: the broker does not start, or refuses the changed file.
pub const ACCESS_KEYS_MAX: usize = 10_000;
/// Namespaces of one key at most.
///
/// Beyond it: the broker does not start, or refuses the changed file.
pub const KEY_NAMESPACES_MAX: usize = 64;
/// Characters of a DNS label at most.
const NAMESPACE_CHARS_MAX: usize = 63;
/// Characters of an id or a secret at most.
const TEXT_CHARS_MAX: usize = 256;

/// An access key.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AccessKey {
    /// `SecretId` of CMQ, access key id of SQS.
    pub id: String,
    /// `SecretKey` of CMQ, secret access key of SQS.
    pub secret: String,
    /// The key reaches only the queues of these namespaces. None: every queue.
    #[serde(default, deserialize_with = "present")]
    pub namespaces: Option<Vec<String>>,
}

/// A field without a value is empty, not absent: who deletes the last line of a list does not mean "every queue".
pub(crate) fn present<'de, D: Deserializer<'de>, T: Deserialize<'de> + Default>(
    from: D,
) -> Result<Option<T>, D::Error> {
    Ok(Some(Option::deserialize(from)?.unwrap_or_default()))
}

/// Whether a broker takes a list of access keys.
///
/// # Errors
/// With what is wrong, for people; never shows a part of a key, for other teams may read it.
pub fn check_access_keys(keys: &[AccessKey]) -> Result<(), String> {
    check_all(keys.iter())
}

pub(crate) fn check_all<'a>(keys: impl ExactSizeIterator<Item = &'a AccessKey>) -> Result<(), String> {
    if keys.len() > ACCESS_KEYS_MAX {
        return Err(format!("more than {ACCESS_KEYS_MAX} keys"));
    }
    let mut ids = HashSet::with_capacity(keys.len());
    for (number, AccessKey { id, secret, namespaces }) in (1..).zip(keys) {
        for (part, text) in [("id", id), ("secret", secret)] {
            if text.is_empty() || text.chars().count() > TEXT_CHARS_MAX || text.trim() != text {
                return Err(format!(
                    "key {number}: {part} must have 1 to {TEXT_CHARS_MAX} characters, no spaces around it"
                ));
            }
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
                "key {number}: namespaces may have {KEY_NAMESPACES_MAX} names, each of 1 to {NAMESPACE_CHARS_MAX} \
                 lower-case letters, digits and '-'"
            ));
        }
    }
    Ok(())
}

pub(crate) fn is_namespace(name: &str) -> bool {
    (1..=NAMESPACE_CHARS_MAX).contains(&name.len())
        && name.bytes().all(|byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'-'))
}
