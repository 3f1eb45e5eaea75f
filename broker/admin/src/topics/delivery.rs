//! Copies that a subscription has not delivered: how many there are, where they came from, and how they are sent again.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

#[cfg(doc)]
use super::SubscriptionStatus;

/// What a publish does when the backlog of a subscription is full. If a topic does not say, a declared subscription of its own namespace
/// always refuses the publish. Any other does too, unless it is [abandoned](SubscriptionStatus::abandoned), or is of another namespace
/// on a broker with names per namespace.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum WhenBacklogFull {
    /// The publish is refused before any copy is stored. No subscription counts as abandoned, and parked copies count as backlog.
    Refuse,
    /// The subscription gets no new copies until it has room.
    Suspend,
}

/// What becomes of the copies of a subscription whose object is deleted.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum SubscriptionDeletion {
    /// The subscription takes no new copies, and is deleted when none waits or is parked.
    #[default]
    DeleteIfEmpty,
    /// They are dropped with it.
    Delete,
}

/// Where a parked copy or a dead letter of a subscription came from, and why it was given up.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct CopyOrigin {
    /// Name of the topic.
    pub topic: String,
    /// Name of the subscription.
    pub subscription: String,
    /// The `alias` of the subscription, if it still exists.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub alias: Option<String>,
    /// The message id that the publisher got.
    pub publish_id: String,
    /// How often a delivery began.
    pub attempts: u32,
    /// `retries_exhausted`, `expired`, `queue_missing`, `queue_full`, `backlog_full` or `unfit`.
    pub reason: String,
    /// The error of the last attempt, for people.
    pub last_error: String,
}

/// One step of a redrive or a purge of copies.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct CopiesDone {
    /// Copies that this call redrove or purged.
    pub done: u64,
    /// Copies that stay, because their subscription is deleted, they cannot be read, or their FIFO group has one in flight.
    pub kept: u64,
    /// Where the next call goes on; null after the last.
    pub cursor: Option<String>,
    /// The `sent_before` for the next calls, in Unix milliseconds. It keeps them from copies that are given up again meanwhile.
    pub sent_before_ms: u64,
}
