//! `GET /api/v1/topics` and `GET /api/v1/subscriptions`. The status is replicated, so every broker reports the same.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{FilterType, Format, MessageFilter};
use crate::DeclaredBy;
use crate::access::Grant;

/// A page of topics in the order of names.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct TopicPage {
    /// The topics.
    pub topics: Vec<TopicRow>,
    /// Where the next page begins; nothing on the last.
    pub cursor: Option<String>,
}

/// One topic.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct TopicRow {
    /// Name on the wire.
    pub name: String,
    /// What SNS clients call it.
    pub arn: String,
    /// Nothing for a topic that a client created.
    pub declared_by: Option<DeclaredBy>,
    /// Whether it orders and deduplicates.
    pub fifo: bool,
    /// What its CMQ subscriptions filter by.
    pub filter_type: FilterType,
    /// The largest message.
    pub max_message_bytes: u32,
    /// The rights of ServiceAccounts.
    pub grants: Vec<Grant>,
    /// How many subscriptions it has.
    pub subscriptions: u32,
    /// FIFO: messages that have not reached all subscribers yet.
    pub backlog: u64,
}

/// A page of subscriptions, by topic and name.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct SubscriptionPage {
    /// The subscriptions.
    pub subscriptions: Vec<SubscriptionRow>,
    /// Where the next page begins; nothing on the last.
    pub cursor: Option<String>,
}

/// One subscription with its status.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct SubscriptionRow {
    /// Name of the topic on the wire.
    pub topic: String,
    /// Unique within the topic; `NAMESPACE.NAME` for a declared one.
    pub name: String,
    /// What SNS clients call it.
    pub arn: String,
    /// Nothing for a subscription that a client created.
    pub declared_by: Option<DeclaredBy>,
    /// The queue's name, or the URL without its query.
    pub endpoint: String,
    /// What the target gets.
    pub format: Format,
    /// Which messages it gets.
    pub filter: MessageFilter,
    /// The queue that takes what is given up.
    pub dead_letter_queue: Option<String>,
    /// Whether the endpoint has yet to confirm it.
    pub pending: bool,
    /// Whether pushes are paused.
    pub paused: bool,
    /// Messages that wait for delivery. With a FIFO topic, also those that it has not fanned out.
    pub backlog: u64,
    /// Age of the oldest of them in milliseconds.
    pub oldest_age_ms: Option<u64>,
    /// Nothing while it delivers.
    pub failure: Option<Failure>,
    /// Messages that were given up and went to the dead-letter queue.
    pub dead_lettered: u64,
    /// Messages that were given up and are lost.
    pub dropped: u64,
}

/// Why a subscription does not deliver.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Failure {
    /// For programs.
    pub cause: FailureCause,
    /// Unix milliseconds.
    pub failing_since_ms: u64,
    /// For people.
    pub last_error: String,
}

/// Kinds of failures.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum FailureCause {
    /// The target queue does not exist, is closed, or belongs to another namespace.
    QueueMissing,
    /// The target queue has no room, or its size limit is too small for the last message.
    QueueFull,
    /// The last push failed.
    EndpointFailing,
    /// The endpoint's address is one that the broker may not connect to.
    EndpointNotAllowed,
    /// The outbox takes no more messages.
    BacklogFull,
    /// The topic no longer lists the subscription's namespace.
    NamespaceNotAllowed,
    /// A cause that a newer broker knows.
    #[serde(other)]
    Other,
}
