//! What clients of real brokers wrote down, put to the checker.
//!
//! Clients know no shards and lanes. So all messages count as those of one lane, in the order of their numbers.

use std::collections::HashMap;

use cmq_engine::attributes::{DeduplicationScope, QueueAttributes, QueueId, QueueKind, QueueSettings};
use cmq_engine::command::StaleHandle;
use cmq_engine::message::{BodyRef, DEFAULT_LANE, DeliveryId, QueueEpoch};
use cmq_engine::outcome::{Deleted, Delivery};
use cmq_harness::history::{Call, Deletion, Delivered, Line};
use cmq_harness::ledger::CLOCK_TOLERANCE;
use cmq_replication::{GroupId, Received, Reply};

use crate::finding::{Finding, Verdict};
use crate::history::{
    Action, BODY_BYTES_MIN, EPOCH_MS, Handle, HandleSource, History, KnownQueue, Operation, OperationId,
    Origin, QueueNumber, SentMessage, body, head,
};
use crate::tally::Tally;

const SHARD: GroupId = GroupId(1);
const SKEW_MS: u64 = CLOCK_TOLERANCE.as_millis() as u64;
const WHOLE: &str = "the history is whole";

/// Checks all rules.
///
/// # Errors
/// The first rule that was broken, or that the run did not come to its end.
pub fn check(mut lines: Vec<Line>) -> Verdict {
    // A receive may get what was sent while it waited.
    lines.sort_by_key(|line| {
        (!matches!(line.call, Call::Create { .. } | Call::Stop | Call::Send { .. }), line.asked_us)
    });
    let is_drained = lines.iter().any(|line| matches!(line.call, Call::Drained));
    let mut reader = Reader::default();
    lines.into_iter().try_for_each(|line| reader.add(&line))?;
    crate::checker::check(&reader.history, SKEW_MS, is_drained, &mut Tally::default())?;
    if is_drained { Ok(()) } else { Err(Finding::new(WHOLE, "the queues were not emptied")) }
}

#[derive(Default)]
struct Reader {
    history: History,
    /// The first send of each body.
    origins: HashMap<u64, Origin>,
    /// What each receipt handle names, and until when it works for certain.
    handles: HashMap<u64, (DeliveryId, u64)>,
    /// From when to when brokers ended in order.
    stops: Vec<(u64, u64)>,
}

impl Reader {
    fn add(&mut self, line: &Line) -> Verdict {
        match &line.call {
            Call::Create { visibility_s } => self.create(&line.queue, *visibility_s),
            Call::Send { body, group, delay_s, id } => {
                let origin = Origin { operation: self.next_id(), place: 0 };
                self.origins.entry(*body).or_insert(origin);
                let message = SentMessage {
                    group: group.map(|group| group.to_string().into()),
                    deduplication: group.map(|_| u128::from(*body)),
                    delay_ms: Some(delay_s * 1_000),
                    bytes: BODY_BYTES_MIN,
                    priority: 0,
                };
                let action = Action::Send { queue: self.queue(line)?, messages: vec![message], home: None };
                self.push(line, action, id.map(|id| Reply::Sent(SHARD, vec![BodyRef::unpacked(id)])));
            }
            Call::Receive(messages) => self.receive(line, messages.as_deref())?,
            Call::Delete(handle, deletion) => self.delete(line, *handle, *deletion)?,
            Call::Stop => self.stops.push((line.asked_us, line.answered_us)),
            Call::Drained => {}
        }
        Ok(())
    }

    fn create(&mut self, name: &str, visibility_s: u64) {
        let fifo = QueueKind::Fifo { deduplication: DeduplicationScope::MessageGroup };
        let attributes = QueueAttributes {
            kind: if name.ends_with(".fifo") { fifo } else { QueueKind::Standard },
            settings: QueueSettings {
                visibility_timeout_seconds: visibility_s as u32,
                ..QueueSettings::default()
            },
            ..QueueAttributes::default()
        };
        let id = Some(QueueId(self.history.queues.len() as u32));
        self.history.queues.push(KnownQueue { id, ..crate::clients::queue(name, attributes) });
    }

    fn receive(&mut self, line: &Line, messages: Option<&[Delivered]>) -> Verdict {
        let queue = self.queue(line)?;
        let meets_stop =
            self.stops.iter().any(|(from_us, to_us)| *from_us <= line.answered_us && line.asked_us <= *to_us);
        let messages = messages.filter(|messages| !messages.is_empty() || !meets_stop);
        let visibility_ms =
            u64::from(self.history.queues[queue].attributes.settings.visibility_timeout_seconds) * 1_000;
        let (earliest_ms, latest_ms) = lease_end_ms(line, messages.unwrap_or_default(), visibility_ms);
        self.history.margins_ms.insert(self.next_id(), latest_ms - earliest_ms);
        let received = messages
            .map(|messages| messages.iter().map(|one| self.received(queue, one, earliest_ms)).collect());
        let action = Action::Receive { queue, max: u16::MAX, wait_ms: 0, visibility_ms: None, attempt: None };
        self.push(line, action, received.map(Reply::Received));
        Ok(())
    }

    fn received(&mut self, queue: QueueNumber, one: &Delivered, visible_again_ms: u64) -> Received {
        let (queue, receive_count) =
            (QueueEpoch { queue: QueueId(queue as u32), epoch: 0 }, one.receive_count as u32);
        let id = DeliveryId { queue, lane: DEFAULT_LANE, sequence: one.id, generation: receive_count };
        self.handles.insert(one.handle, (id, visible_again_ms));
        let delivery = Delivery {
            id,
            body: BodyRef::unpacked(one.id),
            bytes: BODY_BYTES_MIN,
            sent_ms: one.sent_ms,
            first_received_ms: one.first_received_ms,
            visible_again_ms,
            receive_count,
            dead_letter: None,
        };
        // A body that was sent becomes the one by which the checker knows that send.
        let origin = self.origins.get(&one.body).copied();
        let head = origin.and_then(head).map(|head| head.encode().into()).unwrap_or_default();
        let body = origin.map(|origin| body(origin, BODY_BYTES_MIN)).unwrap_or_default();
        Received { shard: SHARD, delivery, head, body }
    }

    fn delete(&mut self, line: &Line, handle: u64, deletion: Option<Deletion>) -> Verdict {
        let unknown = || Finding::new(WHOLE, format!("nobody received the handle of {line:?}"));
        let (id, until_ms) = *self.handles.get(&handle).ok_or_else(unknown)?;
        let verdict = deletion.and_then(|deletion| match deletion {
            Deletion::Done => Some(Deleted::Done),
            // While the lease lasts, nobody else can have deleted it.
            Deletion::DoneOrGone => (line.answered_us / 1_000 + SKEW_MS < until_ms).then_some(Deleted::Done),
            Deletion::Refused => Some(Deleted::Stale),
        });
        let handles = vec![Handle { id, source: HandleSource::Fresh }];
        let action = Action::Delete { shard: SHARD, handles, stale: StaleHandle::Refuse };
        self.push(line, action, verdict.map(|verdict| Reply::Deleted(vec![verdict])));
        Ok(())
    }

    fn queue(&self, line: &Line) -> Result<QueueNumber, Finding> {
        let number = self.history.queues.iter().position(|queue| queue.name == line.queue);
        number.ok_or_else(|| Finding::new(WHOLE, format!("nobody made the queue of {line:?}")))
    }

    fn next_id(&self) -> OperationId {
        self.history.operations.len() as OperationId
    }

    fn push(&mut self, line: &Line, action: Action, reply: Option<Reply>) {
        let [asked_us, answered_us] =
            [line.asked_us, line.answered_us].map(|us| us.saturating_sub(EPOCH_MS * 1_000));
        self.history.operations.push(Operation { node: 0, action, asked_us, answered_us, reply });
    }
}

/// When the leases of a receive end, at the earliest and at the latest: by the time of the call, within what the broker said.
fn lease_end_ms(line: &Line, messages: &[Delivered], visibility_ms: u64) -> (u64, u64) {
    let (from_ms, to_ms) = messages.iter().find_map(|one| one.visible_again_ms).unwrap_or((0, u64::MAX));
    let stamps_ms = [(line.asked_us / 1_000).saturating_sub(SKEW_MS), line.answered_us / 1_000 + SKEW_MS];
    stamps_ms.map(|stamp_ms| (stamp_ms + visibility_ms).clamp(from_ms, to_ms)).into()
}
