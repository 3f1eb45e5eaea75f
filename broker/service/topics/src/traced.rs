//! What topics tell the message trace. A copy has another id than its publish, and only these notes connect the two.

use std::collections::BTreeSet;
use std::sync::Arc;

use cmq_cluster::origin::take_origin;
use cmq_cluster::recording::{CallerName, Kind, Notes, Record, trace_id};
use cmq_cluster::types::{MessageId, Outgoing, PublishId, ServiceError};
use cmq_engine::catalogue::QueueEntry;
use cmq_engine::message::BodyRef;
use cmq_replication::GroupId;

use crate::copy::MessageCopy;
use crate::publish::Routed;
use crate::{Leased, Published, Subscription, TopicCore};

/// Notes each message of a publish, and the subscriptions that did not get it.
pub(crate) fn published(
    notes: &Notes<'_>,
    subscriptions: &[Arc<Subscription>],
    routed: &[Routed],
    outcomes: &[Result<Published, ServiceError>],
    missed: &[(usize, &Subscription)],
) {
    for (at, (routed, outcome)) in routed.iter().zip(outcomes).enumerate() {
        let message = &routed.original.message;
        let (kind, id, text) = match outcome {
            Ok(it) => (Kind::Published, it.id, trace_id(&message.attributes, message.trace.as_deref())),
            Err(error) => (Kind::PublishFailed, routed.original.id, error.to_string()),
        };
        let (publish, number) = (Some(id), routed.subscriptions.len() as u64);
        notes.add([Record { publish, number, text: &text, ..notes.by_caller(kind) }]);
        if outcome.is_ok() {
            let missing = BTreeSet::from_iter(missed.iter().filter(|(of, _)| *of == at).map(|(_, it)| it.id));
            let filtered = subscriptions.iter().filter(|it| !routed.is_for(it) && !missing.contains(&it.id));
            let left_out = filtered
                .map(|it| (it.id, Kind::FilteredOut))
                .chain(missing.iter().map(|id| (*id, Kind::Missed)));
            notes.add(left_out.map(|(place, kind)| Record { place, publish, ..notes.note(kind) }));
        }
    }
}

/// Notes an attempt to push, with its error if it failed.
pub(crate) fn pushed(notes: &Notes<'_>, leased: &Leased, error: Option<&str>) {
    let note = notes.note(if error.is_some() { Kind::PushFailed } else { Kind::Pushed });
    let (publish, number) = (Some(leased.message.id), leased.receive_count.into());
    notes.add([Record { publish, number, text: error.unwrap_or_default(), ..note }]);
}

/// What is noted of a copy once it has an id.
pub(crate) struct CopyNote {
    kind: Kind,
    publish: PublishId,
    reason: String,
    trace_id: String,
}

/// The notes about copies that go to one queue: in the trace of the topic, and as the sender in that of the queue.
pub(crate) struct CopyNotes<'a> {
    subscription: &'a Subscription,
    queue: &'a QueueEntry,
    of_topic: Option<Notes<'a>>,
    of_queue: Option<Notes<'a>>,
}

impl<'a> CopyNotes<'a> {
    /// None: neither is traced.
    pub(crate) fn begin(
        core: &'a TopicCore,
        subscription: &'a Subscription,
        queue: &'a QueueEntry,
    ) -> Option<Self> {
        let [of_topic, of_queue] = [subscription.id, queue.id].map(|place| core.cluster.notes(None, place));
        (of_topic.is_some() || of_queue.is_some()).then_some(Self { subscription, queue, of_topic, of_queue })
    }

    pub(crate) fn prepare(&self, copy: &MessageCopy, form: &Outgoing) -> CopyNote {
        let is_queued = self.queue.id == self.subscription.id;
        let tagged = form.head.as_deref().filter(|head| !is_queued && !head.tags.is_empty());
        let origin = tagged.and_then(|head| take_origin(&mut head.clone()));
        let kind = match origin {
            None if is_queued => Kind::Queued,
            None => Kind::Delivered,
            Some(_) if self.queue.parks_for().is_some() => Kind::Parked,
            Some(_) => Kind::GivenUp,
        };
        let reason =
            origin.map(|origin| format!("{}; {}", origin.reason.replace('_', " "), origin.last_error));
        let trace_id = trace_id(&copy.head.attributes, copy.head.trace.as_deref());
        CopyNote { kind, publish: copy.message.id, reason: reason.unwrap_or_default(), trace_id }
    }

    pub(crate) fn stored(&self, copies: &[CopyNote], shard: GroupId, bodies: &[BodyRef]) {
        // The first ones have no address if they are below the watermark.
        let new = &copies[copies.len().saturating_sub(bodies.len())..];
        let stored = || new.iter().zip(bodies.iter().map(|body| MessageId::of(shard, *body).0));
        if let Some(notes) = &self.of_topic {
            let to = Some(self.queue.id);
            notes.add(stored().map(|(copy, message)| Record {
                message,
                to,
                publish: Some(copy.publish),
                text: &copy.reason,
                ..notes.note(copy.kind)
            }));
        }
        if let Some(notes) = &self.of_queue {
            let topic = CallerName::new(Some(&format!("topic {}", self.subscription.topic_name)), None, None);
            let note = Record { caller: topic.bytes(), ..notes.note(Kind::SendCall) };
            notes.add(stored().map(|(copy, message)| Record {
                message,
                publish: Some(copy.publish),
                text: &copy.trace_id,
                ..note
            }));
        }
    }
}
