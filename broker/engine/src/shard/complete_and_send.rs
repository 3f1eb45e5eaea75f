//! One message ends and the next begins, perhaps in another queue: both or neither.
//!
//! The receipt handle is remembered among the deduplication ids of the target, so a repeated request gets the same response.
//!
//! The next message may be the duplicate of another job, but never of its own: then it is stored without its deduplication id.

use super::Shard;
use crate::attributes::QueueId;
use crate::chunk::Pages;
use crate::command::{NewMessage, StaleHandle};
use crate::deduplication::Input;
use crate::faults::{self, Fault};
use crate::limits::FOLLOWER_IDS_MAX;
use crate::message::{BodyRef, DeliveryId};
use crate::outcome::{Deleted, Outcome, Refusal};
use crate::queue::Queue;

impl Shard {
    /// Finishes the message of a delivery and stores the next one. Answers as a send that succeeded or was refused, or as the
    /// delete that would have failed.
    pub(super) fn complete_and_send(
        &mut self,
        (finished, stale): (&DeliveryId, StaleHandle),
        to: QueueId,
        (message, content): (&NewMessage, u64),
        body: BodyRef,
    ) -> Outcome {
        let (message, lineage) = match self.prepare_successor((finished, stale), to, (message, content)) {
            Ok(prepared) => prepared,
            Err(early) => {
                self.prepared.effects.dead_bodies.push(body);
                return early;
            }
        };
        self.on_queue(finished.queue.queue, &Pages::default(), |queue, context| {
            queue.delete(finished, stale, context)
        });
        // A repetition that is not known hears that the finished message is gone, and sends nothing either.
        let is_remembered = self.sizes.deduplication_ids < FOLLOWER_IDS_MAX;
        let id = is_remembered.then(|| finished.successor_id(content));
        let sent = self.on_queue(to, &Pages::default(), |queue, context| {
            queue.send_successor(&message, id, lineage, body, context)
        });
        sent.unwrap_or(Outcome::Refused(Refusal::QueueMissing))
    }

    /// The message to store, and its lineage. An error is the answer where nothing changes: to a repetition, and to what cannot be done.
    fn prepare_successor(
        &mut self,
        (finished, stale): (&DeliveryId, StaleHandle),
        to: QueueId,
        (message, content): (&NewMessage, u64),
    ) -> Result<(NewMessage, Option<BodyRef>), Outcome> {
        let target = self.queues.get(&to).ok_or(Outcome::Refused(Refusal::QueueMissing))?;
        if let Some(first) = target.successor(finished.successor_id(content), self.stamp_ms) {
            return Err(Outcome::Sent(vec![first]));
        }
        let input = self.on_queue(finished.queue.queue, &Pages::default(), |queue, context| {
            queue.with_record(finished, context, |queue, context| {
                let input = queue.input(finished, stale, context.stamp_ms);
                input.inspect_err(|verdict| queue.note_refused(finished, *verdict, context.stamp_ms))
            })
        });
        let input = match input.unwrap_or(Err(Deleted::Unknown)) {
            Err(verdict) if !faults::is_active(Fault::FollowsStale) => {
                return Err(Outcome::Deleted(vec![verdict]));
            }
            input => input.ok().filter(|_| self.engine.has_lineages()),
        };
        let mut message = message.clone();
        if input.zip(message.deduplication()).is_some_and(|(input, id)| self.has_id_from(to, input, id)) {
            message.set_deduplication(None);
        }
        let target = &self.queues[&to];
        match self.refusal_of(target, &target.load_of_successor(&message, finished, self.stamp_ms)) {
            Some(refusal) => Err(Outcome::Refused(refusal)),
            None => Ok((message, input.and_then(|input| input.lineage))),
        }
    }

    /// Whether an atomic send may enter the log with its deduplication id. Before engine version 6, applying would take a job for its
    /// own duplicate, so the broker of the call leaves out an id that may be the job's. So does one whose replica lacks the delivery yet.
    pub fn may_propose_id(&self, finished: &DeliveryId, to: QueueId, id: u128) -> bool {
        self.engine.has_lineages()
            || self.input(finished).is_some_and(|input| !self.has_id_from(to, input, id))
    }

    /// The deduplication id by which [`Shard::admission`] is to judge an atomic send. It is new unless the call is a repetition, because a
    /// job that goes round takes memory each time. What leaves a FIFO queue for good is not held up: that queue's own ids bound it.
    pub fn id_to_admit(&self, finished: &DeliveryId, message: &NewMessage, content: u64) -> Option<u128> {
        let hands_on = || {
            self.queues.get(&finished.queue.queue).is_some_and(|source| !source.is_fifo())
                && self.input(finished).is_some_and(|input| input.lineage.is_some())
        };
        (message.deduplication().is_some() || hands_on()).then(|| finished.successor_id(content))
    }

    /// What a raise to engine version 6 does.
    pub(super) fn begin_lineages(&mut self) {
        let fifo = self.queues.iter().filter(|(_, queue)| queue.is_fifo()).map(|(id, _)| *id);
        for id in Vec::from_iter(fifo) {
            self.on_queue(id, &Pages::default(), Queue::begin_lineages);
        }
    }

    fn input(&self, finished: &DeliveryId) -> Option<Input> {
        self.queues.get(&finished.queue.queue)?.input(finished, StaleHandle::Accept, self.stamp_ms).ok()
    }

    fn has_id_from(&self, queue: QueueId, input: Input, id: u128) -> bool {
        self.queues.get(&queue).is_some_and(|queue| queue.has_id_from(input, id, &self.engine, self.stamp_ms))
    }
}
