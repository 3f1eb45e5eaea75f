//! Commands with receipt handles. From engine version 5 on, a handle follows its message into the trash and back, so that an undo
//! brings back nothing that its consumer has deleted.

use super::Shard;
use crate::chunk::Pages;
use crate::command::StaleHandle;
use crate::faults::{self, Fault};
use crate::message::{DeliveryId, QueueEpoch};
use crate::outcome::{Deleted, VisibilityChange};
use crate::queue::{Context, Queue};

impl Shard {
    pub(super) fn delete_messages(
        &mut self,
        deliveries: &[DeliveryId],
        stale: StaleHandle,
        pages: &Pages,
    ) -> Vec<Deleted> {
        let mut verdicts = Vec::with_capacity(deliveries.len());
        for of_epoch in deliveries.chunk_by(|one, next| one.queue == next.queue) {
            let (epoch, end) = (of_epoch[0].queue, verdicts.len() + of_epoch.len());
            if self.is_purged(epoch) {
                verdicts.extend(of_epoch.iter().map(|id| self.delete_purged(id, stale, pages)));
            } else {
                self.on_holder(epoch.queue, pages, |queue, context| {
                    verdicts.extend(of_epoch.iter().map(|id| queue.delete(id, stale, context)));
                });
            }
            verdicts.resize(end, Deleted::Unknown);
        }
        verdicts
    }

    pub(super) fn change_visibility(
        &mut self,
        id: &DeliveryId,
        visibility_ms: u64,
        stale: StaleHandle,
        pages: &Pages,
    ) -> VisibilityChange {
        let change = |queue: &mut Queue, context: &mut Context<'_>| {
            queue.change_visibility(id, visibility_ms, stale, context)
        };
        let verdict = match self.trashed_with(id).filter(|epoch| self.is_returning(*epoch)) {
            Some(epoch) => self.on_trashed(epoch, pages, change),
            None => self.on_queue(id.queue.queue, pages, change),
        };
        verdict.unwrap_or(VisibilityChange::Missing)
    }

    fn delete_purged(&mut self, id: &DeliveryId, stale: StaleHandle, pages: &Pages) -> Deleted {
        let Some(epoch) = self.trashed_with(id).filter(|_| !faults::is_active(Fault::TrashIgnoresDeletes))
        else {
            let verdict =
                self.on_queue(id.queue.queue, pages, |queue, context| queue.delete(id, stale, context));
            return verdict.unwrap_or(Deleted::Unknown);
        };
        // Nobody receives from the trash, so a late delete overtakes no other consumer.
        let verdict =
            self.on_trashed(epoch, pages, |queue, context| queue.delete(id, StaleHandle::Accept, context));
        // To clients, a purged message is gone until somebody asks for it.
        verdict.filter(|_| self.is_returning(epoch)).unwrap_or(Deleted::Gone)
    }

    /// Whether a purge has ended an epoch, and its handles are still followed.
    fn is_purged(&self, epoch: QueueEpoch) -> bool {
        self.engine.has_whole_returns() && self.epoch(epoch.queue).is_some_and(|live| live != epoch)
    }

    /// The epoch of the trash in which the message of a handle must be, if it is not in the live queue.
    fn trashed_with(&self, id: &DeliveryId) -> Option<QueueEpoch> {
        if !self.is_purged(id.queue) || self.queues[&id.queue.queue].carries(id) {
            return None;
        }
        let mut epochs = self.trash.epochs_of(id.queue.queue);
        let carrier = epochs.find(|epoch| self.trash.queues[epoch].carries(id));
        carrier.or(self.trash.queues.contains_key(&id.queue).then_some(id.queue))
    }
}
