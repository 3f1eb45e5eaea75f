//! The [ledgers](crate::ledger) of a shard's queues, and the counts that outlive a queue.

use super::Shard;
use crate::attributes::QueueId;
use crate::chunk::Pages;
use crate::ledger::{DeletedQueue, Ledger, RemovalCause, Removals};
use crate::limits::DELETED_QUEUES_MAX;
use crate::row::RowKey;

impl Shard {
    /// What became of the messages of a queue. As in its [counts](Shard::counts), those that an undo is returning have entered it.
    pub fn ledger(&self, queue: QueueId) -> Option<Ledger> {
        let mut ledger = self.queues.get(&queue)?.ledger();
        ledger.entered += self.returning_to(queue).map(|epoch| epoch.counts().0).sum::<u64>();
        Some(ledger)
    }

    /// The removals of all queues, also of those that are deleted.
    pub fn removals(&self) -> Removals {
        self.removals
    }

    /// The latest queues that held messages when they were deleted, oldest first; at most [`DELETED_QUEUES_MAX`].
    pub fn deleted_queues(&self) -> impl Iterator<Item = DeletedQueue> {
        self.deleted_queues.iter().copied()
    }

    /// Makes each ledger balance with what its queue holds: when ledgers begin, and after a repair has put rows of different times
    /// together.
    pub fn open_ledgers(&mut self) {
        let all = self.queues.values_mut().chain(self.trash.queues.values_mut());
        for queue in all.filter(|_| self.engine.has_ledgers()) {
            queue.open_ledger();
            self.dirty.mark(RowKey::Queue(queue.epoch));
        }
    }

    /// Counts messages that a repair gives up because it cannot read them.
    pub fn count_corrupted(&mut self, queue: QueueId, messages: u64) {
        self.on_queue(queue, &Pages::default(), |queue, context| {
            queue.count_removed(RemovalCause::Corrupted, messages, context);
        });
    }

    /// Counts what a queue holds that is about to be deleted.
    pub(super) fn count_deleted_queue(&mut self, id: QueueId) {
        let held = self.on_queue(id, &Pages::default(), |queue, context| {
            queue.count_all_removed(RemovalCause::QueueDeleted, context);
            queue.counts().0
        });
        let Some(messages @ 1..) = held.filter(|_| self.engine.has_ledgers()) else { return };
        if self.deleted_queues.len() == DELETED_QUEUES_MAX {
            self.deleted_queues.remove(0);
        }
        self.deleted_queues.push(DeletedQueue { queue: id, messages, at_ms: self.stamp_ms });
    }
}
