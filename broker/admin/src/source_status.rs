//! How the draining of a queue's source goes.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The source of a queue, as the responding broker sees it. Each broker pulls and counts by itself, and forgets this when it restarts.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct SourceStatus {
    /// The URL of the source.
    pub url: String,
    /// What the broker does with it.
    pub state: SourceState,
    /// Why it is `waiting` or `failing`, for people. It has no key, and nothing of a response but its status and error code.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reason: Option<String>,
    /// The messages that are still there. Left out until the source has told them, and while it does not.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub counts: Option<SourceCounts>,
    /// When this broker last moved a message, in Unix milliseconds. Left out if it has moved none since it started.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_move_ms: Option<u64>,
}

/// What a broker does with a source.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum SourceState {
    /// It has not counted the messages yet.
    #[default]
    Starting,
    /// The source has messages, and it moves those that are ready.
    Moving,
    /// The source has no ready, in-flight or delayed message. The broker goes on polling it.
    Drained,
    /// The source has messages, but the queue takes none now, or pushes are paused.
    Waiting,
    /// The source cannot be reached or refuses the key, or the queue refuses one of its messages.
    Failing,
    /// A state that a newer broker knows.
    #[serde(other)]
    Other,
}

/// The messages at a source. Hosted SQS gives estimates, which may be a minute old.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct SourceCounts {
    /// Can be received.
    pub ready: u64,
    /// Held by a consumer of the source, or on their way here.
    pub in_flight: u64,
    /// Hidden by a delay. They move when they are due.
    pub delayed: u64,
}

impl SourceCounts {
    /// All three together.
    pub fn total(&self) -> u64 {
        self.ready.saturating_add(self.in_flight).saturating_add(self.delayed)
    }
}
