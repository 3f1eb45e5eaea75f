//! Who started a redrive, and what the service needs to know of keys and tokens to judge that.

use std::fmt::Debug;

use serde::{Deserialize, Serialize};

/// What the service needs to know of keys and tokens, which are a layer above it.
pub trait Credentials: Debug + Send + Sync {
    /// Whether a static key exists, and has `namespace` or stands for `identity`.
    fn key_reaches(&self, id: &str, namespace: &str, identity: Option<&str>) -> bool;

    /// Whether the console takes the tokens of a namespace.
    fn has_self_service(&self, namespace: &str) -> bool;
}

/// Who started a redrive; stored as JSON.
#[derive(Debug, Serialize, Deserialize)]
pub enum Starter {
    /// The queue's team, by self-service.
    Console,
    /// An identity, a static key, or both.
    Client {
        /// As `NAMESPACE/NAME`.
        identity: Option<String>,
        /// The id of the static key.
        key: Option<String>,
    },
}

/// The note for a command that starts or stops a redrive.
pub fn note(note: &impl Serialize) -> Box<str> {
    serde_json::to_string(note).expect("a note has only text keys").into()
}
