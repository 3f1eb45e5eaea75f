//! The source of a queue with its references resolved, and the key by which another broker drains a queue.
//!
//! Brokers also store a source in this JSON form, so a field is never renamed. No response has these types.

use std::ops::RangeInclusive;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

use crate::topics::Secret;

/// What the id of every drain key begins with.
pub const DRAIN_KEY_PREFIX: &str = "cmq-drain-";
/// Characters of the secret of a drain key, which are visible ASCII.
pub const DRAIN_SECRET_CHARS: RangeInclusive<usize> = 32..=128;

/// An SQS queue that the broker drains.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
#[schemars(rename = "DeclaredSource")]
pub struct Source {
    /// Begins with `http://` or `https://`, and has no user and no query.
    pub url: String,
    /// The region that calls are signed for; None: the one in the host's name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub region: Option<String>,
    /// PEM certificates to trust; None: those of the system.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ca: Option<String>,
    /// Nothing is received without it. A backup omits it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub key: Option<SourceKey>,
    /// For a Queue that has agreed: the namespace of its Broker, whose Service the URL may name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub agreed_namespace: Option<String>,
}

/// The access key that signs the calls to a source.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
pub struct SourceKey {
    /// The access key id.
    pub id: String,
    /// The secret access key.
    pub secret: Secret,
    /// For a temporary key.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub session_token: Option<Secret>,
}

impl SourceKey {
    /// The key that drains a queue which is declared with this secret.
    ///
    /// Teams can edit their Secrets. So the id follows from the secret, and none of them can claim the id of another key.
    pub fn of_drain(secret: Secret) -> Self {
        let hash = Sha256::new().chain_update(DRAIN_KEY_PREFIX).chain_update(&secret.0).finalize();
        let id = format!("{DRAIN_KEY_PREFIX}{}", base16ct::lower::encode_string(&hash[..16]));
        Self { id, secret, session_token: None }
    }
}

/// A drain key, and who holds it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
pub struct Drain {
    /// The Queue of `drainTo`, as `NAMESPACE/NAME`.
    pub to: String,
    /// The secret of the key.
    pub secret: Secret,
}

/// Whether it has the length and the characters of a drain key's secret.
pub fn is_drain_secret(Secret(text): &Secret) -> bool {
    DRAIN_SECRET_CHARS.contains(&text.len()) && text.bytes().all(|byte| byte.is_ascii_graphic())
}
