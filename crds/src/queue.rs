//! `Queue`: one queue, and either the Broker it lives on or the pods of its own.

use cmq_admin::QueueSettings;
use cmq_admin::schedules::SCHEDULES_MAX;
use kube::CustomResource;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::bounds::{
    DELAY_SECONDS, MAX_DELAYED, MAX_IN_FLIGHT, MAX_MESSAGE_BYTES, MAX_MESSAGES, MAX_RECEIVE_COUNT,
    MAX_TIME_TO_LIVE_SECONDS, OBJECT_NAME_LENGTH_MAX, OBJECT_NAME_PATTERN, POLLING_WAIT_SECONDS,
    RETENTION_SECONDS, RETRY_BACKOFF_SECONDS, REWIND_SECONDS, VISIBILITY_TIMEOUT_SECONDS,
    WIRE_NAME_LENGTH_MAX, WIRE_NAME_PATTERN,
};
use crate::broker::BrokerSpec;
use crate::grant::{self, GRANTS_MAX, Grant};
use crate::reference::{BrokerRef, QueueRef};
use schedule::Schedule;

mod own_broker;
mod rules;
pub mod schedule;
pub mod status;

pub use cmq_admin::{DeduplicationScope, DeletionPolicy};
pub use status::QueueStatus;

/// The attributes of a queue, and the Broker that it is on. The defaults are those of CMQ, with the larger message
/// size of SQS.
#[derive(CustomResource, JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[kube(
    group = "cmq.dev",
    version = "v1alpha1",
    kind = "Queue",
    plural = "queues",
    shortname = "cq",
    category = "cmq",
    namespaced,
    doc = "A message queue that clients use by the CMQ and SQS protocols.",
    status = "QueueStatus",
    derive = "PartialEq",
    selectable = ".spec.brokerRef.name",
    label("servicebinding.io/provisioned-service", "true"),
    scale(
        spec_replicas_path = ".spec.broker.replicas",
        status_replicas_path = ".status.replicas",
        label_selector_path = ".status.selector"
    ),
    printcolumn(
        name = "Ready",
        type_ = "string",
        json_path = ".status.conditions[?(@.type==\"Ready\")].status"
    ),
    printcolumn(
        name = "Reason",
        type_ = "string",
        json_path = ".status.conditions[?(@.type==\"Ready\")].reason"
    ),
    printcolumn(
        name = "Backlog",
        type_ = "integer",
        json_path = ".status.backlog",
        description = "Messages that wait, to two digits, at most a minute old"
    ),
    printcolumn(
        name = "Oldest",
        type_ = "string",
        json_path = ".status.oldest",
        description = "Age of the oldest message, coarse, at most a minute old"
    ),
    printcolumn(
        name = "Replicas",
        type_ = "integer",
        json_path = ".status.replicas",
        description = "Pods of the queue's own Broker"
    ),
    printcolumn(
        name = "Serving",
        type_ = "integer",
        json_path = ".status.readyReplicas",
        description = "Those of them that serve"
    ),
    printcolumn(name = "Address", type_ = "string", json_path = ".status.address"),
    printcolumn(name = "Age", type_ = "date", json_path = ".metadata.creationTimestamp"),
    printcolumn(
        name = "Broker",
        type_ = "string",
        json_path = ".status.broker",
        description = "The Broker whose pods serve the queue",
        priority = 1
    ),
    printcolumn(name = "Paused", type_ = "boolean", json_path = ".status.attributes.paused", priority = 1),
    printcolumn(name = "Deletion policy", type_ = "string", json_path = ".spec.deletionPolicy", priority = 1),
    printcolumn(name = "Queue name", type_ = "string", json_path = ".spec.queueName", priority = 1),
    printcolumn(
        name = "Message",
        type_ = "string",
        json_path = ".status.conditions[?(@.type==\"Ready\")].message",
        priority = 1
    ),
    validation = rules::object_name(),
    validation = rules::fifo_object_name(),
    validation = rules::dead_letter_elsewhere(),
    validation = rules::broker_kept(),
    validation = rules::own_broker_kept(),
    validation = rules::queue_name_kept(),
    validation = rules::fifo_kept()
)]
#[schemars(extend("x-kubernetes-validations" = [
    rules::one_broker(),
    rules::broker_settings_kept(),
    rules::fifo_queue_name(),
    rules::delay_within_retention(),
    rules::delay_within_time_to_live(),
    rules::rewind_within_retention(),
    rules::no_rewind_of_fifo(),
    rules::no_groups_of_fifo(),
    rules::no_rewind_with_groups(),
    rules::dead_letter_within_retention(),
    rules::kept_queue_keeps_volumes()
]))]
#[serde(rename_all = "camelCase", default)]
pub struct QueueSpec {
    /// The Broker that serves this queue together with others. Default: the chart's `defaultBroker`, which the operator writes
    /// here once. Without one, or with `broker`, the queue gets a Broker of its own. Fixed once the queue exists. A broker that runs
    /// alone ignores it. No counterpart in CMQ and SQS.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub broker_ref: Option<BrokerRef>,
    /// Settings of a Broker for this queue alone, which is deleted with it. `{}` asks for one although the chart has a
    /// `defaultBroker`. That Broker has the name of this object, with `-` for each dot, or a shortened one. Cannot be removed. A
    /// broker that runs alone ignores it. No counterpart in CMQ and SQS.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub broker: Option<BrokerSpec>,
    /// Name by which clients call the queue. Default: `metadata.name`. CMQ allows 64 letters, digits, `-` and `_`,
    /// and SQS 80. The name of a FIFO queue ends in `.fifo`. Fixed once the queue exists. CMQ: `queueName`. SQS: `QueueName`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = WIRE_NAME_LENGTH_MAX), regex(pattern = WIRE_NAME_PATTERN))]
    pub queue_name: Option<String>,
    /// What happens to the queue and its messages when this object is deleted. `Retain` keeps them; if the queue has
    /// a Broker of its own, the volumes must be retained too. `Delete` deletes them. `DeleteIfEmpty` refuses sends,
    /// and deletes the queue when it is empty. No counterpart in CMQ and SQS.
    pub deletion_policy: DeletionPolicy,
    /// Seconds for which a new message is hidden, if its send names no delay. CMQ: `delaySeconds` of a send, no queue
    /// attribute. SQS: `DelaySeconds`.
    #[schemars(range(min = DELAY_SECONDS.min, max = DELAY_SECONDS.max))]
    pub delay_seconds: i32,
    /// Seconds for which a received message is hidden from other consumers. If it is not deleted by then, it is
    /// delivered again. CMQ: `visibilityTimeout`. SQS: `VisibilityTimeout`.
    #[schemars(range(min = VISIBILITY_TIMEOUT_SECONDS.min, max = VISIBILITY_TIMEOUT_SECONDS.max))]
    pub visibility_timeout_seconds: i32,
    /// Lets a message wait before it is delivered again, longer after each receive. Default: it is delivered again as soon as the
    /// visibility timeout ends, or a consumer gives it back. No counterpart in CMQ and SQS.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub retry_backoff: Option<RetryBackoff>,
    /// Seconds after which a message is dropped, whether it was received or not. CMQ: `msgRetentionSeconds`. SQS:
    /// `MessageRetentionPeriod`.
    #[schemars(range(min = RETENTION_SECONDS.min, max = RETENTION_SECONDS.max))]
    pub retention_seconds: i32,
    /// Seconds after its send in which a deleted message can be brought back by a rewind. At most `retentionSeconds`.
    /// 0 turns rewind off, and FIFO queues allow only 0. CMQ: `rewindSeconds`. SQS: no counterpart.
    #[schemars(range(min = REWIND_SECONDS.min, max = REWIND_SECONDS.max))]
    pub rewind_seconds: i32,
    /// Seconds that a receive waits for a message, if the call does not say. CMQ: `pollingWaitSeconds`. SQS:
    /// `ReceiveMessageWaitTimeSeconds`.
    #[schemars(range(min = POLLING_WAIT_SECONDS.min, max = POLLING_WAIT_SECONDS.max))]
    pub polling_wait_seconds: i32,
    /// Largest size of a message in bytes. CMQ: `maxMsgSize`. SQS: `MaximumMessageSize`.
    #[schemars(range(min = MAX_MESSAGE_BYTES.min, max = MAX_MESSAGE_BYTES.max))]
    pub max_message_bytes: i32,
    /// Largest number of messages in the queue. Beyond it, sends are refused. CMQ: `maxMsgHeapNum`. SQS: no
    /// counterpart.
    #[schemars(range(min = MAX_MESSAGES.min, max = MAX_MESSAGES.max))]
    pub max_messages: i64,
    /// Largest number of messages in flight: received, not deleted, and not visible again. Those that wait for a retry
    /// (`retryBackoff`) do not count. Beyond it, receives get no message. CMQ: the limit of error 10690, no attribute.
    /// SQS: the limit of `OverLimit`, no attribute.
    #[schemars(range(min = MAX_IN_FLIGHT.min, max = MAX_IN_FLIGHT.max))]
    pub max_in_flight: i32,
    /// What holds for each message group of a standard queue. Not for a FIFO queue, which hands out each group in its
    /// order, nor with `rewindSeconds`. Default: no limits. No counterpart in CMQ and SQS.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub groups: Option<Groups>,
    /// Largest number of delayed messages on each shard. Beyond it, sends with a delay are refused. Default: only the broker's memory
    /// limits them. 120000, the maximum of release 0.1.0, means the same. CMQ: the limit of error 10690, no attribute. SQS: no counterpart.
    #[serde(skip_serializing_if = "is_unlimited")]
    #[schemars(range(min = MAX_DELAYED.min, max = MAX_DELAYED.max))]
    pub max_delayed: i32,
    /// While this is true, receives get no message. Sends and deletes go on, and messages still expire. The pause ends when this
    /// object is deleted and no longer in use. No counterpart in CMQ and SQS.
    pub paused: bool,
    /// Makes this a FIFO queue, which keeps the order of messages within a message group. `{}` uses all defaults. The
    /// name of the queue must end in `.fifo`. Cannot be added or removed later. CMQ: no counterpart. SQS:
    /// `FifoQueue`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub fifo: Option<Fifo>,
    /// Moves messages that no consumer can process to another queue. Default: they are delivered again until they are
    /// deleted or expire. CMQ: `deadLetterPolicy`. SQS: `RedrivePolicy`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub dead_letter: Option<DeadLetter>,
    /// Name of the Secret that the operator creates in this namespace, with all that a program needs to use the queue: name it
    /// in `envFrom`. It is deleted with this object, or when the name changes. Default: `NAME-cmq-queue`, after `metadata.name`. A
    /// broker that runs alone ignores it. No counterpart in CMQ and SQS.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = OBJECT_NAME_LENGTH_MAX), regex(pattern = OBJECT_NAME_PATTERN))]
    pub binding_secret_name: Option<String>,
    /// How programs authenticate with the binding Secret. `AccessKey`: it holds a key. `ServiceAccount`: it holds nothing secret,
    /// and SDKs use the pod's token. Default: a Secret that has the token's settings keeps them while the Broker takes tokens. Any
    /// other gets a key if one fits, and else the token. No counterpart in CMQ and SQS.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "BindingCredentials")]
    pub binding_credentials: Option<BindingCredentials>,
    /// Rights of ServiceAccounts on this queue. They have no others, also in their own namespace. Access keys without
    /// `serviceAccount` are not affected. CMQ: no counterpart. SQS: takes the place of `Policy`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = GRANTS_MAX), extend("x-kubernetes-validations" = [grant::rights_not_empty()]))]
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
}

/// How programs authenticate with a binding Secret.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq)]
pub enum BindingCredentials {
    /// By a static key in the Secret.
    AccessKey,
    /// By the projected token of their pod.
    ServiceAccount,
}

/// The default of `maxDelayed` is never written, because brokers of release 0.1.0 would refuse it.
fn is_unlimited(max_delayed: &i32) -> bool {
    *max_delayed == MAX_DELAYED.max
}

impl Default for QueueSpec {
    /// The attributes of an object that sets none.
    fn default() -> Self {
        // The pattern has no `..`, so a new setting does not compile until the resource has it.
        let QueueSettings {
            delay_seconds,
            visibility_timeout_seconds,
            retention_seconds,
            rewind_seconds,
            polling_wait_seconds,
            max_message_bytes,
            max_messages,
            max_in_flight,
            max_delayed,
            paused,
            retry_backoff: _,
            groups: _,
        } = QueueSettings::default();
        Self {
            broker_ref: None,
            broker: None,
            queue_name: None,
            deletion_policy: DeletionPolicy::default(),
            delay_seconds: delay_seconds.cast_signed(),
            visibility_timeout_seconds: visibility_timeout_seconds.cast_signed(),
            retry_backoff: None,
            retention_seconds: retention_seconds.cast_signed(),
            rewind_seconds: rewind_seconds.cast_signed(),
            polling_wait_seconds: polling_wait_seconds.cast_signed(),
            max_message_bytes: max_message_bytes.cast_signed(),
            max_messages: max_messages.cast_signed(),
            max_in_flight: max_in_flight.cast_signed(),
            groups: None,
            max_delayed: max_delayed.cast_signed(),
            paused,
            fifo: None,
            dead_letter: None,
            binding_secret_name: None,
            binding_credentials: None,
            grants: Vec::new(),
            trace: false,
            schedules: Vec::new(),
        }
    }
}

impl Queue {
    /// The name by which clients call this queue: `spec.queueName`, else `metadata.name`, else nothing.
    pub fn wire_name(&self) -> &str {
        self.spec.queue_name.as_deref().or(self.metadata.name.as_deref()).unwrap_or_default()
    }
}

/// How long a message waits after a receive that did not finish it. In a FIFO queue, those behind it in its group wait too.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq)]
#[schemars(extend("x-kubernetes-validations" = [rules::retry_backoff_grows()]))]
#[serde(rename_all = "camelCase")]
pub struct RetryBackoff {
    /// Seconds after the first receive. After each further one the message waits twice as long. No counterpart in CMQ and SQS.
    #[schemars(range(min = RETRY_BACKOFF_SECONDS.min, max = RETRY_BACKOFF_SECONDS.max))]
    pub min_seconds: i32,
    /// Most seconds that a message waits. No counterpart in CMQ and SQS.
    #[serde(default = "RetryBackoff::longest")]
    #[schemars(range(min = RETRY_BACKOFF_SECONDS.min, max = RETRY_BACKOFF_SECONDS.max))]
    pub max_seconds: i32,
}

impl RetryBackoff {
    fn longest() -> i32 {
        RETRY_BACKOFF_SECONDS.max
    }
}

/// Limits for each message group: the messages that were sent with the same `MessageGroupId`.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
pub struct Groups {
    /// Largest number of messages of one group that consumers have at the same time. Those beyond it wait, and other groups go
    /// on. No counterpart in CMQ and SQS.
    #[schemars(range(min = MAX_IN_FLIGHT.min, max = MAX_IN_FLIGHT.max))]
    pub max_in_flight: i32,
}

/// What makes a queue FIFO.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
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
#[schemars(extend("x-kubernetes-validations" = [rules::one_dead_letter_rule()]))]
#[serde(rename_all = "camelCase")]
pub struct DeadLetter {
    /// The dead-letter queue. It is a Queue of the same namespace and Broker, and FIFO only if this one is. It may have a
    /// dead-letter queue itself, but no cycle may result. At most 1,000 queues use it. CMQ: `deadLetterQueue`. SQS: `deadLetterTargetArn`.
    pub queue_ref: QueueRef,
    /// How often a message is received before it moves. Set either this or `maxTimeToLiveSeconds`. CMQ:
    /// `maxReceiveCount` with `policy` 0. SQS: `maxReceiveCount`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = MAX_RECEIVE_COUNT.min, max = MAX_RECEIVE_COUNT.max))]
    pub max_receive_count: Option<i32>,
    /// Age in seconds at which a message moves. Less than `retentionSeconds`. Set either this or `maxReceiveCount`.
    /// CMQ: `maxTimeToLive` with `policy` 1. SQS: no counterpart.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = MAX_TIME_TO_LIVE_SECONDS.min, max = MAX_TIME_TO_LIVE_SECONDS.max))]
    pub max_time_to_live_seconds: Option<i32>,
}
