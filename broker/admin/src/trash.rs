//! The trash: purges and deletions that can still be undone.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// For how long a purge or deletion can be undone, unless `--undo-seconds` says otherwise.
pub const UNDO_SECONDS_DEFAULT: u32 = 86_400;
/// The highest `--undo-seconds`, which is the longest retention of a queue.
///
/// Beyond it: the broker does not start.
pub const UNDO_SECONDS_MAX: u32 = 1_296_000;

/// What can come back.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Trash {
    /// For how long a purge or deletion can be undone. 0: not at all, because of `--undo-seconds`.
    pub undo_seconds: u64,
    /// The entries that hold messages, newest first.
    pub entries: Vec<TrashEntry>,
    /// The messages of all namespaces that have left the trash early to make room. A team gets 0.
    pub evicted_messages: u64,
    /// When the latest of them did, in Unix milliseconds.
    pub evicted_ms: Option<u64>,
}

/// The messages that one purge or deletion has removed.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct TrashEntry {
    /// Names the entry in calls. It is never used again.
    pub id: u64,
    /// What was removed.
    pub kind: TrashKind,
    /// The queue by its present or last name, or `TOPIC/SUBSCRIPTION`.
    pub name: String,
    /// The id of the queue that held the messages. A successor of the same name has another.
    pub queue_id: u32,
    /// `TOPIC/TARGET` for a subscription whose name the broker made up, if a queue or a new subscription shows its target.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub alias: Option<String>,
    /// The namespace that it belonged to.
    pub namespace: Option<String>,
    /// How many messages it holds now. They still expire at the end of their retention.
    pub messages: u64,
    /// The bytes of their bodies.
    pub bytes: u64,
    /// When they were removed, in Unix milliseconds.
    pub removed_ms: u64,
    /// When the entry goes at the latest, unless it is returning.
    pub until_ms: u64,
    /// Whether an undo is under way. The entry is gone when the last message has returned.
    pub returning: bool,
}

impl TrashEntry {
    /// Its alias, or else its name.
    pub fn shown_name(&self) -> &str {
        self.alias.as_deref().unwrap_or(&self.name)
    }
}

/// What an entry of the trash holds.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum TrashKind {
    /// The messages of a queue that was purged.
    PurgedQueue,
    /// A queue that was deleted.
    DeletedQueue,
    /// The backlog of a subscription that was deleted.
    Backlog,
    /// Its parked copies.
    Parked,
    /// A kind that a newer broker knows.
    #[default]
    #[serde(other)]
    Other,
}

/// How to undo.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct UndoRequest {
    /// Restores a deleted queue under this name, which must be free. Not for teams.
    pub new_name: Option<String>,
}

/// An undo that has begun, or is complete.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Undone {
    /// The queue or `TOPIC/SUBSCRIPTION` that gets the messages.
    pub name: String,
    /// How many messages the entry held.
    pub messages: u64,
    /// True if a deleted queue exists again, with all of them. Otherwise they return in the background.
    pub restored: bool,
}

/// What has left the trash for good.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Erased {
    /// How many messages.
    pub messages: u64,
}
