//! The sum of the body sizes of a queue's messages.
//!
//! Recounting would read every chunk, so the sum is kept in the queue's row. Engine version 1 has no such field. A shard therefore counts
//! only the bodies from [`Context::counted_from`] on.

use super::{Context, Queue};
use crate::message::Slot;
use crate::row::{Dirty, RowKey};

impl Queue {
    /// See [`crate::shard::Counts::bytes`].
    pub(crate) fn stored_bytes(&self) -> u64 {
        self.stored_bytes
    }

    pub(crate) fn reset_stored_bytes(&mut self, dirty: &mut Dirty) {
        if std::mem::take(&mut self.stored_bytes) > 0 {
            dirty.mark(RowKey::Queue(self.epoch));
        }
    }

    pub(super) fn count_in(&mut self, slot: &Slot, context: &mut Context<'_>) {
        self.count(slot, u64::saturating_add, context);
    }

    pub(super) fn count_out(&mut self, slot: &Slot, context: &mut Context<'_>) {
        self.count(slot, u64::saturating_sub, context);
    }

    /// Frees the body of a message that has left the queue for good.
    pub(super) fn free_body(&mut self, slot: &Slot, context: &mut Context<'_>) {
        self.count_out(slot, context);
        context.effects.dead_bodies.push(slot.body);
    }

    fn count(&mut self, slot: &Slot, change: impl Fn(u64, u64) -> u64, context: &mut Context<'_>) {
        if context.counted_from.is_some_and(|first| slot.body >= first) {
            self.stored_bytes = change(self.stored_bytes, slot.bytes.into());
            context.dirty.mark(RowKey::Queue(self.epoch));
        }
    }
}
