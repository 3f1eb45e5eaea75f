//! `GET /api/v1/topics` and `GET /api/v1/subscriptions`. The status is replicated, so every broker reports the same.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{Archive, ArchiveStatus, FilterType, Format, MessageFilter, OtherSubscription, ReplayStatus};
use crate::access::Grant;
use crate::{CreatedBy, DeclaredBy};

/// A page of topics in the order of names.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct TopicPage {
    /// The topics.
    pub topics: Vec<ListedTopic>,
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
    /// The settings of its archive. Left out if it has none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub archive: Option<Archive>,
    /// What its archive holds. Left out if it has none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub archived: Option<ArchiveStatus>,
}

/// A topic, who created it, and whether it is closed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[schemars(rename = "TopicRowWithCreator")]
pub struct ListedTopic {
    /// What a declaration responds with too.
    #[serde(flatten)]
    pub row: TopicRow,
    /// Left out unless a caller with `mayCreate` has created it, and no object has adopted it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub created_by: Option<CreatedBy>,
    /// Whether it refuses new messages, and will be deleted once it is empty. Left out if false.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub closed: bool,
}

/// Everything about one topic.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct TopicDetails {
    /// What a list has of it.
    #[serde(flatten)]
    pub listed: ListedTopic,
    /// Its backlog and counters, with those of the subscriptions that the caller sees.
    pub traffic: TopicTraffic,
    /// For the team that owns it: the subscriptions that are not its own, and so are in none of its lists. Left out if there are none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub other_subscriptions: Vec<OtherSubscription>,
}

/// The backlog of a topic, and its counters. These count at all brokers since the responding one started, so only differences are
/// meaningful.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct TopicTraffic {
    /// Messages that the topic has not fanned out, and copies that its subscriptions have not delivered. Parked ones do not count.
    pub backlog: u64,
    /// The age of the oldest of them; null without a backlog.
    pub oldest_age_ms: Option<u64>,
    /// Messages whose publish was acknowledged.
    pub published: u64,
    /// Copies that a queue or an endpoint took.
    pub delivered: u64,
    /// When the counters were read, by the wall clock.
    pub at_ms: u64,
}

/// A page of subscriptions, by topic and name.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct SubscriptionList {
    /// The subscriptions.
    pub subscriptions: Vec<SubscriptionStatus>,
    /// Where the next page begins; nothing on the last.
    pub cursor: Option<String>,
}

/// One subscription with its whole status.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct SubscriptionStatus {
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
    /// Copies that were given up, and are kept until somebody redrives or purges them.
    pub parked: u64,
    /// Milliseconds since the oldest of them was parked.
    pub oldest_parked_age_ms: Option<u64>,
    /// How much of its bound the backlog takes. At 100 publishes are refused, or the subscription is suspended.
    pub backlog_percent: u32,
    /// How much of their bound the parked copies take. At 100 publishes are refused, or the subscription is suspended.
    pub parked_percent: u32,
    /// Whether its target seems to be gone for good. Its backlog then has a bounded share of the volume, however much is free.
    pub abandoned: bool,
    /// Whether the publishes that match it are refused, because it is at its bound and must not miss them.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub blocks_topic: bool,
    /// Unix milliseconds since which it gets no new copies, because its backlog is full.
    pub suspended_since_ms: Option<u64>,
    /// Messages that it did not get while it was suspended or revoked. They count as `dropped` too.
    pub missed: u64,
    /// Whether its object is deleted, so that it only delivers what it has.
    pub draining: bool,
    /// The namespace that declares it, or whose ServiceAccount subscribed.
    pub tenant: Option<String>,
    /// Published messages that its present filter let through. Each broker counts from its start, and tells the others within seconds.
    pub matched: u64,
    /// Published messages that its present filter left out, counted likewise.
    pub filtered: u64,
    /// When the last message matched.
    pub last_matched_ms: Option<u64>,
    /// Whether the broker's `--push-paused` holds its messages. Resuming the subscription does not end that pause.
    pub paused_by_broker: bool,
    /// What people call a subscription whose name the broker made up: its queue, or the host of its URL. It is absent if that could
    /// mean another subscription of the topic too. Paths take only the name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub alias: Option<String>,
    /// Its latest replay. Left out if it has none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub replay: Option<ReplayStatus>,
}

impl SubscriptionStatus {
    /// Its alias, or else its name.
    pub fn shown_name(&self) -> &str {
        self.alias.as_deref().unwrap_or(&self.name)
    }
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
