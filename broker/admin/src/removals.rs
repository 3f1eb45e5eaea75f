//! The messages that left a queue although no consumer had deleted them.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The removals of one cause since the queue was created, or since engine version 4. They survive restarts and purges.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct RemovalCount {
    /// Why the messages went.
    pub cause: RemovalCause,
    /// How many went.
    pub messages: u64,
    /// When the latest went, in Unix milliseconds.
    pub latest_ms: u64,
}

/// Why messages went.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum RemovalCause {
    /// They reached the end of their retention.
    Expired,
    /// The queue was purged.
    Purged,
    /// An operator deleted them one by one.
    Removed,
    /// The queue was deleted.
    QueueDeleted,
    /// A repair could not read them.
    Corrupted,
    /// Consumers had deleted them, and they left the rewind history early to make room.
    HistoryDropped,
    /// They had expired or were discarded, and left the trash early: to make room, or because somebody erased them.
    TrashDropped,
    /// A cause that a newer broker knows.
    #[serde(other)]
    Other,
}
