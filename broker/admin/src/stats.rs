//! Counters, their sums, and their last hour.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::MessageCounts;

/// Messages of the whole cluster, counted since the responding broker started. Only differences are meaningful.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Counters {
    /// Stored by a send.
    pub sent: u64,
    /// Delivered, counted each time.
    pub received: u64,
    /// Deleted.
    pub deleted: u64,
    /// Moved to the dead-letter queue.
    pub dead_lettered: u64,
    /// Dropped at the end of their retention.
    pub expired: u64,
}

/// The sums over all queues.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Totals {
    /// The number of queues.
    pub queues: u64,
    /// Their messages.
    pub counts: MessageCounts,
    /// What happened to their messages. The counters of a deleted queue leave the sum.
    pub counters: Counters,
    /// When the sums were taken, by the wall clock.
    pub at_ms: u64,
}

/// Up to an hour of samples, the oldest first. All lists have the same length. A broker starts with none.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct History {
    /// The time between two samples.
    pub step_ms: u64,
    /// The time of the last sample, by the wall clock.
    pub end_ms: u64,
    /// Messages that were ready, in flight or delayed.
    pub backlog: Vec<u32>,
    /// The longest wait of one of them. In a queue, a delay or a retry backoff does not count.
    pub oldest_age_seconds: Vec<u32>,
    /// Messages sent since the sample before.
    pub sent: Vec<u32>,
    /// Messages received since the sample before.
    pub received: Vec<u32>,
    /// Messages deleted since the sample before.
    pub deleted: Vec<u32>,
}
