//! Lists of queues, and one queue in detail.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::access::Grant;
use crate::removals::RemovalCount;
use crate::{Counters, History, QueueSettings, SourceStatus};

/// A page of queues.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct QueueList {
    /// The queues.
    pub queues: Vec<QueueSummary>,
    /// Where the next page begins; nothing on the last.
    pub cursor: Option<String>,
    /// When the counters were read, by the wall clock.
    pub at_ms: u64,
}

/// A queue in a list.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[schemars(rename = "QueueSummaryWithCreator")]
pub struct QueueSummary {
    /// Name on the wire.
    pub name: String,
    /// How it orders messages.
    pub kind: QueueKind,
    /// The object that declares it; nothing for a queue that a call made.
    pub declared_by: Option<DeclaredBy>,
    /// What is in it.
    pub counts: MessageCounts,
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
    /// Left out unless a caller with `mayCreate` has created it, and no object has adopted it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub created_by: Option<CreatedBy>,
    /// Whether it refuses new messages, and will be deleted once it is empty. Left out if false.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub closed: bool,
    /// The callers at all brokers that have received from it within five minutes, or hold one of its messages.
    pub consumers: u64,
    /// `NAMESPACE/NAME` of the Queue that may drain it, by `drainTo`. Left out if none may.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub drains_to: Option<String>,
    /// The queue that it drains. Left out if it has none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub source: Option<SourceStatus>,
}

/// How a queue orders messages.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum QueueKind {
    /// As they come, mostly.
    #[default]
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

/// Who created a queue or topic for a namespace.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct CreatedBy {
    /// The namespace to which it belongs.
    pub namespace: String,
    /// The ServiceAccount of that namespace. Nothing for a key with `namespaces`.
    pub service_account: Option<String>,
}

/// The object that declared a queue before it was retained or deleted.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct FormerDeclarer {
    /// The UID of its namespace.
    pub namespace_uid: String,
    /// Its name.
    pub name: String,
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
    /// Its age in milliseconds, by which it expires.
    pub oldest_age_ms: Option<u64>,
    /// The longest wait of a message in milliseconds. A delay or a retry backoff is no wait; nothing if no message is due.
    pub longest_wait_ms: Option<u64>,
    /// Seconds within which consumers finish 99 % of the messages; only where more than 1 % are finished after their visibility
    /// timeout.
    pub late_work_seconds: Option<u32>,
}

/// Everything about one queue.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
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
    /// Left out unless a caller with `mayCreate` has created it, and no object has adopted it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub created_by: Option<CreatedBy>,
    /// Whether it refuses sends, and will be deleted once it is empty. Left out if false.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub closed: bool,
    /// Left out unless the queue has outlived its object. That object takes it back when it is applied again.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub former_declarer: Option<FormerDeclarer>,
    /// What SQS clients call it, at the broker's `clientUrl`. They may use any address of the broker instead.
    pub url: String,
    /// What redrive policies and SNS subscriptions call it.
    pub arn: String,
    /// Whether a client has asked for server-side encryption, which the broker does not do.
    pub asks_for_encryption: bool,
    /// For how long it keeps its messages now. Dead letters and an undo can make that longer than its `retentionSeconds`.
    pub retention_in_force_seconds: u32,
    /// The messages that went although no consumer had deleted them, for each cause that has occurred.
    pub removals: Vec<RemovalCount>,
    /// `NAMESPACE/NAME` of the Queue that may drain it, by `drainTo`. Left out if none may.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub drains_to: Option<String>,
    /// The queue that it drains. Left out if it has none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub source: Option<SourceStatus>,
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
