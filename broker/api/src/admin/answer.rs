//! What the admin API shows, as JSON. Times are Unix milliseconds; numbers that may be larger than a script can hold exactly are
//! text.

use base64::Engine;
use base64::engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD};
use cmq_admin::{DeclaredBy, MessageCounts, QueuePage, QueueRow};
use cmq_engine::attributes::{DeadLetterRule, DeduplicationScope, QueueAttributes, QueueId, QueueKind};
use cmq_engine::browse::MessageState;
use cmq_engine::catalogue::{ObjectRef, Realm};
use cmq_engine::message::{self, DeadLetterReason};
use cmq_engine::shard::{Counts, RedriveProgress};
use cmq_replication::browse::LookedUp;
use cmq_service::operator::{BodyPart, MessagePage, QueueDetails, QueueOverview, Redriven, SeenMessage};
use cmq_service::reference::MessageRef;
use cmq_service::types::QueueDescription;
use serde::Serialize;

/// The counts of a queue, with the age of its oldest message at `now_ms`.
pub fn message_counts(counts: &Counts, now_ms: u64) -> MessageCounts {
    MessageCounts {
        ready: counts.active,
        in_flight: counts.in_flight,
        delayed: counts.delayed,
        rewindable: counts.rewindable,
        oldest_sent_ms: counts.oldest_ms,
        oldest_age_ms: counts.oldest_ms.map(|sent_ms| now_ms.saturating_sub(sent_ms)),
        late_work_seconds: counts.late_work_s,
    }
}

/// How a queue orders messages.
pub fn kind(attributes: &QueueAttributes) -> cmq_admin::QueueKind {
    match attributes.kind {
        QueueKind::Standard => cmq_admin::QueueKind::Standard,
        QueueKind::Fifo { .. } => cmq_admin::QueueKind::Fifo,
    }
}

/// The object that declares a queue.
pub fn declared_by(object: ObjectRef) -> DeclaredBy {
    let realm = match object.realm {
        Realm::Manifests => cmq_admin::Realm::Manifests,
        Realm::Cluster => cmq_admin::Realm::Cluster,
    };
    DeclaredBy { realm, namespace: object.namespace.into(), name: object.name.into() }
}

/// A page of queues; with a cursor where there are more.
pub(super) fn queue_page(queues: Vec<QueueOverview>, has_more: bool, now_ms: u64) -> QueuePage {
    let last = queues.last().filter(|_| has_more);
    let cursor = last.map(|queue| URL_SAFE_NO_PAD.encode(&queue.name));
    let row = |queue: QueueOverview| QueueRow {
        kind: kind(&queue.attributes),
        counts: message_counts(&queue.counts, now_ms),
        name: queue.name,
        declared_by: queue.owner.map(declared_by),
    };
    QueuePage { queues: queues.into_iter().map(row).collect(), cursor }
}

/// The name behind which the next page of queues begins.
pub(super) fn queue_cursor(cursor: &str) -> Option<String> {
    String::from_utf8(URL_SAFE_NO_PAD.decode(cursor).ok()?).ok()
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Queue {
    name: String,
    id: u32,
    kind: cmq_admin::QueueKind,
    declared_by: Option<DeclaredBy>,
    created_ms: u64,
    modified_ms: u64,
    attributes: Attributes,
    dead_letter: Option<DeadLetter>,
    dead_letter_sources: Vec<String>,
    counts: MessageCounts,
    shards: Vec<ShardCounts>,
}

/// The attributes of a queue, except for its kind and its dead-letter queue.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Attributes {
    delay_seconds: u32,
    visibility_timeout_seconds: u32,
    retry_backoff: Option<RetryBackoff>,
    retention_seconds: u32,
    rewind_seconds: u32,
    polling_wait_seconds: u32,
    max_message_bytes: u32,
    max_messages: u64,
    max_in_flight: u32,
    groups: Option<Groups>,
    max_delayed: u32,
    paused: bool,
    content_based_deduplication: bool,
    deduplication_scope: Option<&'static str>,
}

/// How long a message waits before it is tried again.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct RetryBackoff {
    min_seconds: u32,
    max_seconds: u32,
}

/// What holds for each message group.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Groups {
    max_in_flight: u32,
}

/// Where a queue sends messages that nobody can use, and when.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub struct DeadLetter {
    queue: Option<String>,
    max_receive_count: Option<u32>,
    max_time_to_live_seconds: Option<u32>,
}

#[derive(Serialize)]
struct ShardCounts {
    shard: u16,
    counts: MessageCounts,
}

impl Queue {
    pub(super) fn new(queue: QueueDescription, details: QueueDetails, now_ms: u64) -> Self {
        let attributes = &queue.attributes;
        let shards = details
            .shards
            .iter()
            .map(|(shard, counts)| ShardCounts { shard: shard.0, counts: message_counts(counts, now_ms) });
        Self {
            id: queue.id.0,
            kind: kind(attributes),
            declared_by: details.owner.map(declared_by),
            created_ms: queue.created_ms,
            modified_ms: queue.modified_ms,
            attributes: Attributes::new(attributes),
            dead_letter: DeadLetter::new(attributes, queue.dead_letter_queue),
            dead_letter_sources: details.dead_letter_sources,
            counts: message_counts(&queue.counts, now_ms),
            shards: shards.collect(),
            name: queue.name,
        }
    }
}

impl DeadLetter {
    /// `queue` is the name of the one that the attributes mean.
    pub fn new(attributes: &QueueAttributes, queue: Option<String>) -> Option<Self> {
        let (max_receive_count, max_time_to_live_seconds) = match attributes.dead_letter?.rule {
            DeadLetterRule::MaxReceiveCount(count) => (Some(count), None),
            DeadLetterRule::MaxTimeToLiveSeconds(seconds) => (None, Some(seconds)),
        };
        Some(Self { queue, max_receive_count, max_time_to_live_seconds })
    }
}

impl Attributes {
    pub fn new(attributes: &QueueAttributes) -> Self {
        let deduplication_scope = match attributes.kind {
            QueueKind::Standard => None,
            QueueKind::Fifo { deduplication: DeduplicationScope::Queue } => Some("queue"),
            QueueKind::Fifo { deduplication: DeduplicationScope::MessageGroup } => Some("messageGroup"),
        };
        Self {
            delay_seconds: attributes.delay_seconds,
            visibility_timeout_seconds: attributes.visibility_timeout_seconds,
            retry_backoff: attributes.retry_backoff.map(|backoff| RetryBackoff {
                min_seconds: backoff.min_seconds,
                max_seconds: backoff.max_seconds,
            }),
            retention_seconds: attributes.retention_seconds,
            rewind_seconds: attributes.rewind_seconds,
            polling_wait_seconds: attributes.polling_wait_seconds,
            max_message_bytes: attributes.max_message_bytes,
            max_messages: attributes.max_messages,
            max_in_flight: attributes.max_in_flight,
            groups: attributes.group_max_in_flight.map(|max_in_flight| Groups { max_in_flight }),
            max_delayed: attributes.max_delayed,
            paused: attributes.paused,
            content_based_deduplication: attributes.content_based_deduplication,
            deduplication_scope,
        }
    }
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Messages {
    messages: Vec<Message>,
    cursor: Option<String>,
    looked_at: usize,
}

/// A message that somebody looks at.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Message {
    id: String,
    #[serde(rename = "ref")]
    reference: String,
    shard: u16,
    state: &'static str,
    sent_ms: u64,
    bytes: u32,
    receive_count: u32,
    first_received_ms: Option<u64>,
    visible_again_ms: Option<u64>,
    due_ms: Option<u64>,
    group: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    given_up: Option<GivenUp>,
    #[serde(skip_serializing_if = "Option::is_none")]
    body: Option<Body>,
}

/// How a message came into a dead-letter queue.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct GivenUp {
    by: Option<String>,
    reason: &'static str,
    at_ms: u64,
}

impl GivenUp {
    fn new(given_up: &message::DeadLetter, by: Option<String>) -> Self {
        let reason = match given_up.reason {
            DeadLetterReason::ReceiveCount => "receive_count",
            DeadLetterReason::TimeToLive => "time_to_live",
        };
        Self { by, reason, at_ms: given_up.moved_ms }
    }
}

/// A body, or the part of it that was asked for: as text where it is UTF-8, else in base64.
#[derive(Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
enum Body {
    Text(String),
    Base64(String),
    Damaged(String),
}

impl Messages {
    pub(super) fn new(
        page: MessagePage,
        part: BodyPart,
        name_of: impl Fn(QueueId) -> Option<String>,
    ) -> Self {
        let messages = page.messages.into_iter().map(|message| Message::new(message, part, &name_of));
        Self {
            messages: messages.collect(),
            cursor: page.cursor.map(|cursor| cursor.encode()),
            looked_at: page.looked_at,
        }
    }
}

impl Message {
    pub fn new(seen: SeenMessage, part: BodyPart, name_of: &impl Fn(QueueId) -> Option<String>) -> Self {
        let view = &seen.view;
        let (visible_again_ms, due_ms) = match view.state {
            MessageState::Ready | MessageState::Deleted => (None, None),
            MessageState::InFlight { until_ms } => (Some(until_ms), None),
            MessageState::Delayed { due_ms } => (None, Some(due_ms)),
        };
        Self {
            id: seen.id.0.to_string(),
            reference: seen.reference.encode(),
            shard: seen.reference.shard.0,
            state: seen.state(),
            sent_ms: view.slot.sent_ms,
            bytes: view.slot.bytes,
            receive_count: view.slot.receive_count,
            first_received_ms: (view.slot.receive_count > 0).then_some(view.slot.first_received_ms),
            visible_again_ms,
            due_ms,
            group: view.group.as_deref().map(str::to_owned),
            given_up: view.slot.dead_letter.map(|by| GivenUp::new(&by, name_of(by.source))),
            body: seen.body.and_then(|body| Body::new(body, part)),
        }
    }
}

impl Body {
    fn new(body: LookedUp, part: BodyPart) -> Option<Self> {
        match body {
            LookedUp::Gone => None,
            LookedUp::Damaged(detail) => Some(Self::Damaged(detail)),
            LookedUp::Found(bytes) => Some(match std::str::from_utf8(&bytes) {
                Ok(text) => Self::Text(text.to_owned()),
                // The end of a prefix may lie inside of a character.
                Err(error) if part != BodyPart::Whole && error.error_len().is_none() => {
                    Self::Text(String::from_utf8_lossy(&bytes[..error.valid_up_to()]).into_owned())
                }
                Err(_) => Self::Base64(STANDARD.encode(&bytes)),
            }),
        }
    }
}

/// What was done to a message.
#[derive(Serialize)]
pub(super) struct Done {
    #[serde(rename = "ref")]
    reference: String,
    done: &'static str,
}

impl Done {
    pub(super) fn new(message: &MessageRef, done: &'static str) -> Self {
        Self { reference: message.encode(), done }
    }
}

/// The latest redrive of a queue.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Redrive<'a> {
    queue: &'a str,
    to: Option<String>,
    state: &'static str,
    total: u64,
    moved: u64,
    kept: u64,
}

impl<'a> Redrive<'a> {
    pub(super) fn new(queue: &'a str, redriven: Redriven) -> Self {
        let RedriveProgress { number, total, moved, kept, is_running, .. } = redriven.progress;
        let state = match (number, is_running, redriven.is_stopped) {
            (0, ..) => "none",
            (_, true, _) => "running",
            (_, false, true) => "stopped",
            (_, false, false) => "done",
        };
        Self { queue, to: redriven.to, state, total, moved, kept }
    }
}

/// What was done to a queue.
#[derive(Serialize)]
pub(super) struct QueueDone<'a> {
    queue: &'a str,
    done: &'static str,
}

impl<'a> QueueDone<'a> {
    pub(super) fn new(queue: &'a str, done: &'static str) -> Self {
        Self { queue, done }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bodies_are_text_where_they_can_be() {
        let body = |bytes: &'static [u8], part| Body::new(LookedUp::Found(bytes.into()), part).unwrap();
        assert_eq!(body("héé".as_bytes(), BodyPart::Whole), Body::Text("héé".into()));
        assert_eq!(body(b"h\xc3", BodyPart::Prefix(2)), Body::Text("h".into()));
        assert_eq!(body(b"h\xc3", BodyPart::Whole), Body::Base64("aMM=".into()));
        assert_eq!(body(b"\xff\x00", BodyPart::Prefix(2)), Body::Base64("/wA=".into()));
    }
}
