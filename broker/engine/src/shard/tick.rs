//! Sends with a [`Tick`]: the message and the watermark are stored together, or neither.

use super::Shard;
use crate::attributes::QueueId;
use crate::chunk::Pages;
use crate::command::NewMessage;
use crate::faults::{self, Fault};
use crate::message::BodyRef;
use crate::outcome::{Outcome, Refusal};
use crate::row::RowKey;
use crate::tick::{Progress, Tick};

impl Shard {
    /// How far a schedule of a queue has come on this shard.
    pub fn schedule_progress(&self, queue: QueueId, schedule: u32) -> Progress {
        self.queues.get(&queue).map(|queue| queue.schedules.progress(schedule)).unwrap_or_default()
    }

    /// Whether a tick needs room. Admission asks before the stamp is known, so time is left out.
    pub(super) fn may_store_tick(&self, queue: QueueId, tick: Tick) -> bool {
        !tick.is_miss() && tick.time_ms() > self.schedule_progress(queue, tick.schedule).watermark_ms
    }

    pub(super) fn send_tick(
        &mut self,
        id: QueueId,
        tick: Tick,
        message: &NewMessage,
        body: BodyRef,
    ) -> Outcome {
        let messages = std::slice::from_ref(message);
        let refusal = self.refusal(id, messages);
        let outcome = self.on_queue(id, &Pages::default(), |queue, context| {
            if !tick.applies(&queue.schedules.progress(tick.schedule), context.stamp_ms) {
                return Outcome::Sent(Vec::new());
            }
            if !queue.schedules.has_room_for(tick) {
                return Outcome::Refused(Refusal::ShardFull);
            }
            if refusal.is_none() || faults::is_active(Fault::RefusalMovesWatermark) {
                queue.schedules.advance(tick);
                context.dirty.mark(RowKey::Queue(queue.epoch));
            }
            match refusal {
                Some(refusal) => Outcome::Refused(refusal),
                None if tick.is_miss() => Outcome::Sent(Vec::new()),
                None => queue.send(messages, body, context),
            }
        });
        if !matches!(&outcome, Some(Outcome::Sent(stored)) if !stored.is_empty()) {
            self.prepared.effects.dead_bodies.push(body);
        }
        outcome.unwrap_or(Outcome::Refused(Refusal::QueueMissing))
    }
}
