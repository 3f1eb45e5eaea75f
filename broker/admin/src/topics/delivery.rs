//! Copies that a subscription has not delivered: how many there are, where they came from, and how they are sent again.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::SubscriptionRow;
use crate::triage::Decoded;
use crate::{Message, MessagePage};

/// What a publish does when the backlog of a subscription is full. If a topic does not say, a declared subscription of its own namespace
/// always refuses the publish. Any other does too, unless it is [abandoned](SubscriptionStatus::abandoned), or is of another namespace
/// on a broker with names per namespace.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
pub enum WhenBacklogFull {
    /// The publish is refused before any copy is stored. No subscription counts as abandoned, and parked copies count as backlog.
    Refuse,
    /// The subscription gets no new copies until it has room.
    Suspend,
}

/// What becomes of the copies of a subscription whose object is deleted.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
pub enum SubscriptionDeletion {
    /// The subscription takes no new copies, and is deleted when none waits or is parked.
    #[default]
    DeleteIfEmpty,
    /// They are dropped with it.
    Delete,
}

/// One subscription with its whole status.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
#[non_exhaustive]
pub struct SubscriptionStatus {
    /// Its settings, its backlog and its failure.
    #[serde(flatten)]
    pub row: SubscriptionRow,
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
}

impl SubscriptionStatus {
    /// Its alias, or else its name.
    pub fn shown_name(&self) -> &str {
        self.alias.as_deref().unwrap_or(&self.row.name)
    }
}

impl From<SubscriptionRow> for SubscriptionStatus {
    fn from(row: SubscriptionRow) -> Self {
        Self { row, ..Self::default() }
    }
}

/// A page of subscriptions, by topic and name.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
pub struct SubscriptionList {
    /// The subscriptions.
    pub subscriptions: Vec<SubscriptionStatus>,
    /// Where the next page begins; nothing on the last.
    pub cursor: Option<String>,
}

impl SubscriptionList {
    /// The page that ends at `cursor`.
    pub fn new(subscriptions: Vec<SubscriptionStatus>, cursor: Option<String>) -> Self {
        Self { subscriptions, cursor }
    }
}

/// Where a parked copy or a dead letter of a subscription came from, and why it was given up.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
#[non_exhaustive]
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

impl CopyOrigin {
    /// The origin of a copy whose subscription has no alias.
    pub fn new(
        topic: String,
        subscription: String,
        publish_id: String,
        attempts: u32,
        reason: String,
        last_error: String,
    ) -> Self {
        Self { topic, subscription, alias: None, publish_id, attempts, reason, last_error }
    }
}

/// A message in a list.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct ListedMessage {
    /// What every message has.
    #[serde(flatten)]
    pub message: Message,
    /// Its priority, unless that is 0.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub priority: Option<u8>,
    /// Of a copy that a subscription gave up. Shown together with the body or its prefix.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub origin: Option<CopyOrigin>,
    /// As much of the decoded body as was requested, if it has an encoding.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub decoded: Option<Decoded>,
    /// The decoded values of the attributes that have an encoding, by name.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub decoded_attributes: BTreeMap<String, String>,
    /// Where `search` found its text: `body`, `decoded body`, `attribute NAME` or `metadata`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub found_in: Option<String>,
}

impl From<Message> for ListedMessage {
    fn from(message: Message) -> Self {
        Self {
            message,
            priority: None,
            origin: None,
            decoded: None,
            decoded_attributes: BTreeMap::new(),
            found_in: None,
        }
    }
}

/// A page of messages. It may be short or empty, and still have a cursor.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct MessageList {
    /// The messages that match.
    pub messages: Vec<ListedMessage>,
    /// Where the next page begins; null on the last.
    pub cursor: Option<String>,
    /// How many messages the call scanned.
    pub looked_at: usize,
    /// With `order=newest`: the queue is too long to sort whole, so the pages leave messages out.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub partial: bool,
    /// How many messages the call read. The sum over all pages is the progress of a search.
    #[serde(default)]
    pub searched: usize,
    /// Messages in which `search` found nothing before it reached a limit of decoding. The rest of them may have the text.
    #[serde(default)]
    pub partly_searched: usize,
    /// In a search: the messages of the queue that are in the requested states.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub total: Option<u64>,
}

impl From<MessageList> for MessagePage {
    fn from(MessageList { messages, cursor, looked_at, partial, .. }: MessageList) -> Self {
        Self {
            messages: messages.into_iter().map(|listed| listed.message).collect(),
            cursor,
            looked_at,
            partial,
        }
    }
}

/// One step of a redrive or a purge of copies.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
#[non_exhaustive]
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
