//! The deduplication window: ids that were seen a short while ago, and which message they named.
//!
//! Engine version 1 keeps a row for each id, and later versions a ring of blocks. Nothing is converted when the version is raised: the
//! table empties as its ids expire.

mod lineage;
mod ring;
mod table;

use crate::faults::{self, Fault};
use crate::limits::DEDUPLICATION_WINDOW_MS;
use crate::memory::{ID_BYTES, ID_ROW_BYTES};
use crate::message::{BodyRef, QueueEpoch};
use crate::queue::Context;

pub(crate) use lineage::Input;

#[derive(Clone, Debug, Default)]
pub(crate) struct Deduplication {
    pub(crate) table: table::Table,
    pub(crate) ring: ring::Ring,
}

impl Deduplication {
    pub(crate) fn len(&self) -> usize {
        self.table.len() + self.ring.len()
    }

    pub(crate) fn memory_bytes(&self) -> usize {
        self.table.len() * ID_ROW_BYTES + self.ring.len() * ID_BYTES
    }

    /// When the first ids should be forgotten.
    pub(crate) fn next_due_ms(&self) -> Option<u64> {
        self.table.next_due_ms().into_iter().chain(self.ring.next_due_ms()).min()
    }

    /// The message that had this id, if that was inside the window.
    pub(crate) fn find(&self, hash: u128, stamp_ms: u64) -> Option<BodyRef> {
        let margin_ms =
            if faults::is_active(Fault::ShortDeduplication) { DEDUPLICATION_WINDOW_MS / 2 } else { 0 };
        let stamp_ms = stamp_ms.saturating_add(margin_ms);
        self.ring.find(hash, stamp_ms).or_else(|| self.table.find(hash, stamp_ms))
    }

    pub(crate) fn insert(&mut self, hash: u128, body: BodyRef, queue: QueueEpoch, context: &mut Context<'_>) {
        if context.engine.has_memory_budget() {
            self.ring.insert(hash, body, context.stamp_ms, queue, context.dirty);
        } else {
            self.table.insert(hash, body, context.stamp_ms, queue, context.dirty);
        }
    }

    /// Forgets ids whose window has ended at `stamp_ms`, as far as the steps go.
    pub(crate) fn forget(&mut self, stamp_ms: u64, queue: QueueEpoch, context: &mut Context<'_>) {
        context.steps -= self.table.forget(stamp_ms, context.steps, queue, context.dirty);
        while context.steps > 0 && self.ring.forget_block(stamp_ms, queue, context.dirty) {
            context.steps = context.steps.saturating_sub(ring::BLOCK_STEPS);
        }
    }
}
