//! Charts with the events that explain them.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::History;

/// An hour or a day of samples, the oldest first, and what happened meanwhile.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct MarkedHistory {
    /// The samples.
    #[serde(flatten)]
    pub samples: History,
    /// When this broker began to record. It knows nothing of the time before.
    #[serde(default)]
    pub since_ms: u64,
    /// The oldest first. The newest may be later than the last sample.
    #[serde(default)]
    pub marks: Vec<Mark>,
}

/// Events of one kind between two samples.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Mark {
    /// `expired`, `dead_lettered`, `purged` or `leader_changed`.
    pub kind: String,
    /// They happened after this time, by the wall clock.
    pub from_ms: u64,
    /// They happened before this time.
    pub at_ms: u64,
    /// How many messages, purges or shards.
    pub count: u64,
    /// The queue with most of them, among those that still exist.
    pub queue: Option<String>,
}
