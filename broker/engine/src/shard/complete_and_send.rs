//! One message ends and the next begins, perhaps in another queue: both or neither.
//!
//! The receipt handle is remembered among the deduplication ids of the target, so a repeated request gets the same response.

use super::Shard;
use crate::attributes::QueueId;
use crate::chunk::Pages;
use crate::command::{NewMessage, StaleHandle};
use crate::faults::{self, Fault};
use crate::limits::FOLLOWER_IDS_MAX;
use crate::message::{BodyRef, DeliveryId};
use crate::outcome::{Deleted, Outcome, Refusal};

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
        if let Some(early) = self.answers_early((finished, stale), to, (message, content)) {
            self.prepared.effects.dead_bodies.push(body);
            return early;
        }
        self.on_queue(finished.queue.queue, &Pages::default(), |queue, context| {
            queue.delete(finished, stale, context)
        });
        // A repetition that is not known hears that the finished message is gone, and sends nothing either.
        let is_remembered = self.sizes.deduplication_ids < FOLLOWER_IDS_MAX;
        let id = is_remembered.then(|| finished.successor_id(content));
        let sent = self.on_queue(to, &Pages::default(), |queue, context| {
            queue.send_successor(message, id, body, context)
        });
        sent.unwrap_or(Outcome::Refused(Refusal::QueueMissing))
    }

    /// The answer where nothing changes: to a repetition, and to what cannot be done.
    fn answers_early(
        &mut self,
        (finished, stale): (&DeliveryId, StaleHandle),
        to: QueueId,
        (message, content): (&NewMessage, u64),
    ) -> Option<Outcome> {
        let Some(target) = self.queues.get(&to) else { return Some(Outcome::Refused(Refusal::QueueMissing)) };
        if let Some(first) = target.successor(finished.successor_id(content), self.stamp_ms) {
            return Some(Outcome::Sent(vec![first]));
        }
        let load = target.load_of_successor(message, finished, self.stamp_ms);
        let refusal = self.refusal_of(target, &load).map(Outcome::Refused);
        let verdict = self.on_queue(finished.queue.queue, &Pages::default(), |queue, context| {
            queue.with_record(finished, context, |queue, context| {
                let verdict = queue.deletable(finished, stale, context.stamp_ms).err()?;
                queue.note_refused(finished, verdict, context.stamp_ms);
                Some(verdict)
            })
        });
        let verdict =
            verdict.unwrap_or(Some(Deleted::Unknown)).filter(|_| !faults::is_active(Fault::FollowsStale));
        verdict.map(|verdict| Outcome::Deleted(vec![verdict])).or(refusal)
    }
}
