//! Converts the engine's types to those of the admin API, for a running broker and for `cmq-broker inspect`.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use cmq_admin::removals::{self, RemovalCount};
use cmq_admin::{self as admin, Body};
use cmq_engine::attributes::{DeadLetterRule, DeduplicationScope, QueueAttributes, QueueId, QueueKind};
use cmq_engine::browse::MessageState;
use cmq_engine::catalogue::{ObjectRef, Realm};
use cmq_engine::head::{Attribute, AttributeValue, MessageHead};
use cmq_engine::ledger::{RemovalCause, Removals};
use cmq_engine::message::DeadLetterReason;
use cmq_engine::outcome::Totals;
use cmq_engine::shard::Counts;
use cmq_model::queue::{GroupLimits, QueueSettings};
use cmq_replication::runtime::browse::LookedUp;

use crate::origin::take_origin;
use crate::walk::{BodyPart, SeenMessage};

/// The counts of a queue, with the age and the longest wait of its messages at `now_ms`.
pub fn counts(counts: &Counts, now_ms: u64) -> admin::MessageCounts {
    admin::MessageCounts {
        ready: counts.active,
        in_flight: counts.in_flight,
        delayed: counts.delayed,
        rewindable: counts.rewindable,
        oldest_sent_ms: counts.oldest_ms,
        oldest_age_ms: counts.oldest_ms.map(|sent_ms| now_ms.saturating_sub(sent_ms)),
        longest_wait_ms: counts.waiting_since_ms.map(|since_ms| now_ms.saturating_sub(since_ms)),
        late_work_seconds: counts.late_work_s,
    }
}

/// The counters of a queue.
pub fn counters(totals: &Totals) -> admin::Counters {
    let Totals { sent, received, deleted, dead_lettered, expired, .. } = *totals;
    admin::Counters { sent, received, deleted, dead_lettered, expired }
}

/// A count for each cause, also where it is 0.
pub fn removals(removals: &Removals) -> impl Iterator<Item = RemovalCount> {
    RemovalCause::ALL.iter().map(|cause| {
        let shown = match cause {
            RemovalCause::Expired => removals::RemovalCause::Expired,
            RemovalCause::Purged => removals::RemovalCause::Purged,
            RemovalCause::Removed => removals::RemovalCause::Removed,
            RemovalCause::QueueDeleted => removals::RemovalCause::QueueDeleted,
            RemovalCause::Corrupted => removals::RemovalCause::Corrupted,
            RemovalCause::HistoryDropped => removals::RemovalCause::HistoryDropped,
            RemovalCause::TrashDropped => removals::RemovalCause::TrashDropped,
        };
        let tally = removals.of(*cause);
        RemovalCount { cause: shown, messages: tally.messages, latest_ms: tally.latest_ms }
    })
}

/// How a queue orders messages.
pub fn kind(attributes: &QueueAttributes) -> admin::QueueKind {
    match attributes.kind {
        QueueKind::Standard => admin::QueueKind::Standard,
        QueueKind::Fifo { .. } => admin::QueueKind::Fifo,
    }
}

/// Who created the queue or topic with these labels for a namespace.
pub fn created_by(labels: &cmq_engine::catalogue::Labels) -> Option<admin::CreatedBy> {
    labels.creator().map(|creator| admin::CreatedBy {
        namespace: creator.namespace.into(),
        service_account: creator.service_account.map(Into::into),
    })
}

/// The object that may take a retained queue back.
pub fn former_declarer(queue: &cmq_engine::catalogue::QueueEntry) -> Option<admin::FormerDeclarer> {
    let declarer = queue.labels.declarer().filter(|_| queue.is_retained())?;
    Some(admin::FormerDeclarer {
        namespace_uid: declarer.namespace_uid.to_string(),
        name: declarer.name.to_string(),
    })
}

/// The object that declares a queue, a topic or a subscription.
pub fn declared_by(object: &ObjectRef) -> admin::DeclaredBy {
    let realm = match object.realm {
        Realm::Manifests => admin::Realm::Manifests,
        Realm::Cluster => admin::Realm::Cluster,
    };
    admin::DeclaredBy { realm, namespace: object.namespace.to_string(), name: object.name.to_string() }
}

/// The attributes of a queue, except its dead-letter policy.
pub fn attributes(attributes: &QueueAttributes) -> admin::QueueAttributes {
    let groups = attributes.group_limit().map(|max_in_flight| GroupLimits { max_in_flight });
    let deduplication_scope = match attributes.kind {
        QueueKind::Standard => None,
        QueueKind::Fifo { deduplication: DeduplicationScope::Queue } => Some("queue".into()),
        QueueKind::Fifo { deduplication: DeduplicationScope::MessageGroup } => Some("messageGroup".into()),
    };
    admin::QueueAttributes {
        settings: QueueSettings { groups, ..attributes.settings },
        content_based_deduplication: attributes.content_based_deduplication,
        deduplication_scope,
    }
}

/// A dead-letter policy whose target has the name `queue`.
pub fn dead_letter(rule: DeadLetterRule, queue: Option<String>) -> admin::DeadLetterPolicy {
    let (max_receive_count, max_time_to_live_seconds) = match rule {
        DeadLetterRule::MaxReceiveCount(count) => (Some(count), None),
        DeadLetterRule::MaxTimeToLiveSeconds(seconds) => (None, Some(seconds)),
    };
    admin::DeadLetterPolicy { queue, max_receive_count, max_time_to_live_seconds }
}

/// A message without its SQS id and its metadata. `name_of` names the source of a dead letter.
pub fn message(
    seen: SeenMessage,
    part: BodyPart,
    name_of: impl Fn(QueueId) -> Option<String>,
) -> admin::Message {
    let slot = seen.view.slot;
    let (state, at_ms) = match seen.view.state {
        MessageState::Ready => (admin::MessageState::Ready, None),
        MessageState::InFlight { until_ms } => (admin::MessageState::InFlight, Some(until_ms)),
        MessageState::Delayed { due_ms } => (admin::MessageState::Delayed, Some(due_ms)),
        MessageState::Deleted => (admin::MessageState::Deleted, None),
        MessageState::Trashed { cause: RemovalCause::Expired, at_ms, .. } => {
            (admin::MessageState::Expired, Some(at_ms))
        }
        MessageState::Trashed { at_ms, .. } => (admin::MessageState::Discarded, Some(at_ms)),
    };
    let given_up = slot.dead_letter.map(|origin| {
        let reason = dead_letter_reason(origin.reason);
        admin::GivenUp { by: name_of(origin.source), reason: reason.into(), at_ms: origin.moved_ms }
    });
    admin::Message {
        id: seen.id.0.to_string(),
        sqs_id: String::new(),
        reference: seen.reference.encode(),
        shard: seen.reference.shard.0,
        state,
        sent_ms: slot.sent_ms,
        bytes: slot.bytes,
        receive_count: slot.receive_count,
        first_received_ms: (slot.receive_count > 0).then_some(slot.first_received_ms),
        visible_again_ms: at_ms.filter(|_| state == admin::MessageState::InFlight),
        due_ms: at_ms.filter(|_| state == admin::MessageState::Delayed),
        removed_ms: at_ms.filter(|_| matches!(seen.view.state, MessageState::Trashed { .. })),
        group: seen.view.group.map(Into::into),
        given_up,
        body: match seen.body {
            None | Some(LookedUp::Gone) => None,
            Some(LookedUp::Damaged(detail)) => Some(Body::Damaged(detail)),
            Some(LookedUp::Found(bytes)) => Some(body(&bytes, part)),
        },
        metadata: admin::Metadata::default(),
    }
}

/// The name of a reason in the admin API.
pub fn dead_letter_reason(reason: DeadLetterReason) -> &'static str {
    match reason {
        DeadLetterReason::ReceiveCount => "receive_count",
        DeadLetterReason::TimeToLive => "time_to_live",
    }
}

/// A body or its prefix: as text if it is UTF-8, else in Base64.
pub fn body(bytes: &[u8], part: BodyPart) -> Body {
    match std::str::from_utf8(bytes) {
        Ok(text) => Body::Text(text.to_owned()),
        // A prefix may end inside a character.
        Err(error) if part != BodyPart::Whole && error.error_len().is_none() => {
            Body::Text(String::from_utf8_lossy(&bytes[..error.valid_up_to()]).into_owned())
        }
        Err(_) => Body::Base64(STANDARD.encode(bytes)),
    }
}

/// What a message carries beside its body and its group.
pub fn metadata(mut head: MessageHead) -> admin::Metadata {
    take_origin(&mut head);
    let attribute = |Attribute { name, data_type, value }| admin::Attribute {
        name: name.into(),
        data_type: data_type.into(),
        value: match value {
            AttributeValue::Text(text) => text.into(),
            AttributeValue::Binary(bytes) => STANDARD.encode(bytes),
        },
    };
    admin::Metadata {
        attributes: head.attributes.into_iter().map(attribute).collect(),
        deduplication_id: head.deduplication_id.map(Into::into),
        trace_header: head.trace.map(Into::into),
        sender: head.sender.map(Into::into),
        tags: head.tags.into_iter().map(Into::into).collect(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bodies_are_text_where_they_can_be() {
        assert_eq!(body("héé".as_bytes(), BodyPart::Whole), Body::Text("héé".into()));
        assert_eq!(body(b"h\xc3", BodyPart::Prefix(2)), Body::Text("h".into()));
        assert_eq!(body(b"h\xc3", BodyPart::Whole), Body::Base64("aMM=".into()));
        assert_eq!(body(b"\xff\x00", BodyPart::Prefix(2)), Body::Base64("/wA=".into()));
    }
}
