//! Lists of queues, and one queue in detail.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::access::Grant;
use crate::{Counters, History, QueueSettings};

/// A page of queues in the order of names.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct QueuePage {
    /// The queues.
    pub queues: Vec<QueueRow>,
    /// Where the next page begins; nothing on the last.
    pub cursor: Option<String>,
}

/// One queue with its counts.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct QueueRow {
    /// Name on the wire.
    pub name: String,
    /// How it orders messages.
    pub kind: QueueKind,
    /// The object that declares it; nothing for a queue that a call made.
    pub declared_by: Option<DeclaredBy>,
    /// What is in it.
    pub counts: MessageCounts,
}

/// How a queue orders messages.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum QueueKind {
    /// As they come, mostly.
    Standard,
    /// Strictly inside of a message group.
    Fifo,
}

/// An object that declares a queue.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct DeclaredBy {
    /// Where it is.
    pub realm: Realm,
    /// Its namespace.
    pub namespace: String,
    /// Its name.
    pub name: String,
}

/// Where declarations come from.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum Realm {
    /// Files that the broker reads.
    Manifests,
    /// Objects of a cluster.
    Cluster,
}

/// Messages of a queue, or of its part on one shard.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct MessageCounts {
    /// Can be received.
    pub ready: u64,
    /// Under a lease.
    pub in_flight: u64,
    /// Hidden by a delay.
    pub delayed: u64,
    /// Deleted, and can be brought back.
    pub rewindable: u64,
    /// When the oldest that is not deleted was sent, Unix milliseconds; nothing for an empty queue.
    pub oldest_sent_ms: Option<u64>,
    /// Its age in milliseconds.
    pub oldest_age_ms: Option<u64>,
    /// Seconds within which consumers finish 99 % of the messages; only where more than 1 % are finished after their visibility
    /// timeout.
    pub late_work_seconds: Option<u32>,
}

/// A page of queues, with their activity.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct QueueList {
    /// The queues.
    pub queues: Vec<QueueSummary>,
    /// Where the next page begins; null on the last.
    pub cursor: Option<String>,
    /// When the counters were read, by the wall clock.
    pub at_ms: u64,
}

/// A queue in a list.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct QueueSummary {
    /// Name, kind, owner and counts.
    #[serde(flatten)]
    pub row: QueueRow,
    /// What happened to its messages.
    pub counters: Counters,
    /// Receives that wait for a message at this broker. Other brokers may have more.
    pub waiting_here: u64,
    /// Whether receives get no messages.
    pub paused: bool,
    /// The queue that takes its dead letters.
    pub dead_letter_queue: Option<String>,
    /// Whether it takes the dead letters of a queue or a subscription.
    pub is_dead_letter_queue: bool,
    /// Its last hour, if that was requested.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub history: Option<History>,
}

/// Everything about one queue.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct QueueDetails {
    /// Name on the wire.
    pub name: String,
    /// A number that no other queue ever gets.
    pub id: u32,
    /// How it orders messages.
    pub kind: QueueKind,
    /// The object that declares it; null if a client created it.
    pub declared_by: Option<DeclaredBy>,
    /// When it was created.
    pub created_ms: u64,
    /// When its settings last changed.
    pub modified_ms: u64,
    /// Its settings.
    pub attributes: QueueAttributes,
    /// Where its dead letters go, and when.
    pub dead_letter: Option<DeadLetterPolicy>,
    /// The queues whose dead letters it takes.
    pub dead_letter_sources: Vec<String>,
    /// The rights of ServiceAccounts.
    #[serde(default)]
    pub grants: Vec<Grant>,
    /// Its messages on all shards.
    pub counts: MessageCounts,
    /// Its messages on each shard.
    pub shards: Vec<ShardCounts>,
    /// What happened to its messages.
    pub counters: Counters,
    /// Receives that wait for a message at this broker. Other brokers may have more.
    pub waiting_here: u64,
    /// When the counters were read, by the wall clock.
    pub at_ms: u64,
}

/// The settings of a queue, with those that only FIFO queues have.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct QueueAttributes {
    /// What every kind of queue has.
    #[serde(flatten)]
    pub settings: QueueSettings,
    /// Whether the hash of the body stands in for a missing deduplication id.
    pub content_based_deduplication: bool,
    /// `queue` or `messageGroup`; null for a standard queue.
    pub deduplication_scope: Option<String>,
}

/// Where a queue moves the messages that no consumer finishes. It has one of the two limits.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct DeadLetterPolicy {
    /// The dead-letter queue.
    pub queue: Option<String>,
    /// Receives after which a message moves.
    pub max_receive_count: Option<u32>,
    /// The age at which a message moves.
    pub max_time_to_live_seconds: Option<u32>,
}

/// The part of a queue that is on one shard.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ShardCounts {
    /// The shard, from 1.
    pub shard: u16,
    /// The messages on it.
    pub counts: MessageCounts,
}
