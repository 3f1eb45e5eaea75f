//! When the messages of a shard's queues expire, and the [floors](RetentionFloor) that keep them longer.

use super::Shard;
use crate::attributes::QueueId;
use crate::chunk::Pages;
use crate::faults::{self, Fault};
use crate::ledger::Expiry;
use crate::queue::Queue;
use crate::retention::RetentionFloor;

impl Shard {
    /// When the oldest message of a queue expires. None: the queue is empty, or its messages move to a dead-letter queue before.
    ///
    /// It sees what [`Counts::oldest_ms`](super::Counts::oldest_ms) sees.
    pub fn expiry(&self, queue: QueueId) -> Option<Expiry> {
        let epochs = self.queues.get(&queue).into_iter().chain(self.returning_to(queue));
        epochs.filter_map(Queue::expiry).min_by_key(|expiry| expiry.at_ms)
    }

    /// When the oldest of the messages was sent that are first in their lanes. The floor of a dead-letter queue follows it.
    pub fn oldest_in_line_ms(&self, queue: QueueId) -> Option<u64> {
        self.queues.get(&queue)?.oldest_in_line_ms()
    }

    /// The retention in force, which dead letters and an undo can make longer than the queue's own.
    pub fn retention_seconds(&self, queue: QueueId) -> Option<u32> {
        self.queues.get(&queue).map(Queue::retention_seconds)
    }

    /// What keeps the messages of a queue beyond its retention.
    pub fn retention_floor(&self, queue: QueueId) -> RetentionFloor {
        self.queues.get(&queue).map(Queue::floor).unwrap_or_default()
    }

    /// Gives each message of a restored shard one full retention from `restored_ms` on.
    ///
    /// # Panics
    /// When its engine version has no retention floors.
    pub fn restart_retention(&mut self, restored_ms: u64) {
        assert!(self.engine.has_ledgers(), "engine version {} has no retention floors", self.engine.number);
        let floor = RetentionFloor::starting_at(restored_ms.max(self.stamp_ms));
        let holding = self.queues.iter().filter(|(_, queue)| !queue.is_empty()).map(|(id, _)| *id);
        for id in Vec::from_iter(holding.filter(|_| !faults::is_active(Fault::RestoreKeepsAge))) {
            self.on_queue(id, &Pages::default(), |queue, context| queue.raise_floor(floor, context));
        }
        for epoch in Vec::from_iter(self.trash()) {
            self.on_trashed(epoch, &Pages::default(), |queue, context| queue.raise_floor(floor, context));
        }
    }

    /// Lets a dead-letter queue keep a message that was sent at `sent_ms` for as long as `source` would.
    pub(super) fn pass_retention_on(&mut self, source: QueueId, target: QueueId, sent_ms: u64) {
        if self.engine.has_ledgers()
            && !faults::is_active(Fault::FloorForgotten)
            && let Some(source) = self.queues.get(&source)
        {
            let age_ms = self.stamp_ms.saturating_sub(sent_ms);
            let seconds = source.attributes.settings.retention_seconds;
            let floor = source.floor().passed_on(seconds, age_ms);
            self.on_queue(target, &Pages::default(), |queue, context| {
                queue.raise_floor(floor, context);
                queue.raise_floor(RetentionFloor::of(seconds), context);
            });
        }
    }

    /// Converts the floors of engine version 4.
    pub(super) fn bound_floors(&mut self) {
        let floored = self.queues.iter().filter(|(_, queue)| queue.floor().is_set()).map(|(id, _)| *id);
        for id in Vec::from_iter(floored) {
            self.on_queue(id, &Pages::default(), Queue::settle_floor);
        }
        for epoch in Vec::from_iter(self.trash()) {
            self.on_trashed(epoch, &Pages::default(), Queue::settle_floor);
        }
    }

    /// Settles the floors of the queues that a command has touched. In its middle, a queue's messages may be on their way back to it.
    pub(super) fn settle_floors(&mut self) {
        for id in std::mem::take(&mut self.prepared.floored) {
            self.on_queue(id, &Pages::default(), Queue::settle_floor);
        }
        self.prepared.floored.clear();
    }
}
