//! All that a manifest says of a queue, except its name and where it runs.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::grant::{GRANTS_MAX, Grant};
use crate::moving::{QueueLink, QueueSource};
use crate::names::{OBJECT_NAME_LENGTH_MAX, OBJECT_NAME_PATTERN};
use crate::queue::{MAX_RECEIVE_COUNT, MAX_TIME_TO_LIVE_SECONDS, QueueSettings};
use crate::schedule::{SCHEDULES_MAX, Schedule};

/// What a declared queue is to be.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase", default)]
pub struct QueueDefinition {
    /// What happens to the queue and its messages when this object is deleted. `Retain` keeps them; if the queue has
    /// a Broker of its own, the volumes must be retained too. `Delete` deletes them. `DeleteIfEmpty` refuses sends,
    /// and deletes the queue when it is empty. No counterpart in CMQ and SQS.
    pub deletion_policy: DeletionPolicy,
    /// What every kind of queue has.
    #[serde(flatten)]
    pub settings: QueueSettings,
    /// Makes this a FIFO queue, which keeps the order of messages within a message group. `{}` uses all defaults. The
    /// name of the queue must end in `.fifo`. Cannot be added or removed later. CMQ: no counterpart. SQS:
    /// `FifoQueue`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub fifo: Option<Fifo>,
    /// Moves messages that no consumer can process to another queue. Default: they are delivered again until they are
    /// deleted or expire. CMQ: `deadLetterPolicy`. SQS: `RedrivePolicy`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub dead_letter: Option<DeadLetter>,
    /// Rights of ServiceAccounts on this queue. They have no others, also in their own namespace. Access keys without
    /// `serviceAccount` are not affected. CMQ: no counterpart. SQS: takes the place of `Policy`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = GRANTS_MAX))]
    pub grants: Vec<Grant>,
    /// While this is true, brokers remember what happens to each message, also in the dead-letter queue, and `cmq trace` shows it.
    /// CMQ and SQS: no call sets it.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub trace: bool,
    /// Messages that the queue sends itself at fixed times, exactly one for each tick. If the broker refuses an expression, the
    /// previous spec stays in force. CMQ and SQS: no call sets them.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = SCHEDULES_MAX), extend("x-kubernetes-list-type" = "map", "x-kubernetes-list-map-keys" = ["name"]))]
    pub schedules: Vec<Schedule>,
    /// A queue whose messages the broker moves into this one: a hosted SQS queue, or a Queue that agrees by `drainTo`. A crash may
    /// repeat a message, but loses none. CMQ and SQS: no call sets it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub source: Option<QueueSource>,
    /// The Queue that may take all messages of this one, by naming it in `source.queueRef`. A FIFO queue then gives its other
    /// consumers no messages. Deleting this object acts as `DeleteIfEmpty`, whatever `deletionPolicy` says. Needs the operator. CMQ
    /// and SQS: no call sets it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub drain_to: Option<QueueLink>,
}

impl QueueDefinition {
    /// What deleting the object does. A queue that is being drained must neither lose its rest, nor stay behind with it.
    pub fn deletion_in_force(&self) -> DeletionPolicy {
        if self.drain_to.is_some() { DeletionPolicy::DeleteIfEmpty } else { self.deletion_policy }
    }
}

/// Where a deduplication id is unique.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum DeduplicationScope {
    /// In the whole queue. SQS: `queue`.
    #[default]
    Queue,
    /// In each message group. SQS: `messageGroup`.
    MessageGroup,
}

/// What becomes of a queue when its object is deleted.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum DeletionPolicy {
    /// The queue and its messages stay, and clients may change or delete the queue.
    Retain,
    /// The queue is deleted with its messages.
    Delete,
    /// The queue refuses sends, and is deleted when it is empty.
    #[default]
    DeleteIfEmpty,
}

/// What makes a queue FIFO.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Copy, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase", default)]
pub struct Fifo {
    /// Whether a deduplication id is unique in the whole queue or in its message group. Cannot be changed. CMQ: no
    /// counterpart. SQS: `DeduplicationScope`.
    pub deduplication_scope: DeduplicationScope,
    /// Whether the SHA-256 of the body is used if a send has no deduplication id. If not, such a send is refused.
    /// CMQ: no counterpart. SQS: `ContentBasedDeduplication`.
    pub content_based_deduplication: bool,
}

/// Where undeliverable messages go, and when.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[serde(rename_all = "camelCase")]
pub struct DeadLetter {
    /// The dead-letter queue. It is a Queue of the same namespace and Broker, and FIFO only if this one is. It may have a
    /// dead-letter queue itself, but no cycle may result. At most 1,000 queues use it. CMQ: `deadLetterQueue`. SQS: `deadLetterTargetArn`.
    pub queue_ref: QueueRef,
    /// How often a message is received before it moves. Set either this or `maxTimeToLiveSeconds`. CMQ:
    /// `maxReceiveCount` with `policy` 0. SQS: `maxReceiveCount`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = *MAX_RECEIVE_COUNT.start(), max = *MAX_RECEIVE_COUNT.end()))]
    pub max_receive_count: Option<u32>,
    /// Age in seconds at which a message moves. Less than `retentionSeconds`. Set either this or `maxReceiveCount`.
    /// CMQ: `maxTimeToLive` with `policy` 1. SQS: no counterpart.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = *MAX_TIME_TO_LIVE_SECONDS.start(), max = *MAX_TIME_TO_LIVE_SECONDS.end()))]
    pub max_time_to_live_seconds: Option<u32>,
}

/// Names a Queue in the namespace of the object that holds this reference.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[serde(rename_all = "camelCase")]
pub struct QueueRef {
    /// `metadata.name` of the Queue, not its `queueName`.
    #[schemars(length(min = 1, max = OBJECT_NAME_LENGTH_MAX), regex(pattern = OBJECT_NAME_PATTERN))]
    pub name: String,
}
