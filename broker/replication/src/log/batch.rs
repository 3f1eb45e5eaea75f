//! Group commit: the writes of all groups share one atomic batch, and at most one batch is in flight.

use std::mem;

use bytes::Bytes;
use cmq_storage::{Batch, Tree, Write};

/// Milliseconds after which writes that nobody waits for are flushed.
const FLUSH_MS: u64 = 1_000;
/// Bytes of log entries in one batch, about.
const BATCH_BYTES: usize = 64 << 20;

/// Collects the next batch for the disk, and tracks which batches are durable.
#[derive(Debug, Default)]
pub(crate) struct BatchBuilder {
    writes: Vec<Write>,
    entry_bytes: usize,
    must_sync: bool,
    /// The number of the newest batch that was handed to the disk.
    submitted: u64,
    submitted_ms: u64,
    /// The number of the newest durable batch.
    durable: u64,
    /// Since when the writes could have been submitted, had anybody waited for them.
    lazy_since_ms: Option<u64>,
}

impl BatchBuilder {
    /// Continues after the newest batch of a volume.
    pub(crate) fn after(last: u64) -> Self {
        Self { submitted: last, durable: last, ..Self::default() }
    }

    pub(crate) fn put(&mut self, tree: Tree, key: Bytes, value: Bytes) {
        self.writes.push(Write::Put(tree, key, value));
    }

    pub(crate) fn delete(&mut self, tree: Tree, key: Bytes) {
        self.writes.push(Write::Delete(tree, key));
    }

    /// Adds a write that somebody waits for.
    pub(crate) fn push_synced(&mut self, write: Write) {
        self.writes.push(write);
        self.require_sync();
    }

    /// Has the open batch submitted as soon as possible, and synced.
    pub(crate) fn require_sync(&mut self) {
        self.must_sync = true;
    }

    /// Counts appended log entries against the size limit.
    pub(crate) fn count_entries(&mut self, bytes: usize) {
        self.entry_bytes += bytes;
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.writes.is_empty()
    }

    pub(crate) fn is_full(&self, rows_max: usize) -> bool {
        self.writes.len() >= rows_max || self.entry_bytes >= BATCH_BYTES
    }

    /// The number of the open batch.
    pub(crate) fn number(&self) -> u64 {
        self.submitted + 1
    }

    /// The batch that makes every write so far durable.
    pub(crate) fn fence(&self) -> u64 {
        if self.is_empty() { self.submitted } else { self.number() }
    }

    pub(crate) fn is_durable(&self, number: u64) -> bool {
        number <= self.durable
    }

    pub(crate) fn is_all_durable(&self) -> bool {
        self.is_durable(self.fence())
    }

    /// Whether a batch is in flight.
    pub(crate) fn is_writing(&self) -> bool {
        !self.is_durable(self.submitted)
    }

    /// Milliseconds since the newest batch was submitted.
    pub(crate) fn age_ms(&self, now_ms: u64) -> u64 {
        now_ms.saturating_sub(self.submitted_ms)
    }

    /// When the writes that nobody waits for are due.
    pub(crate) fn flush_due_ms(&self) -> Option<u64> {
        self.lazy_since_ms.filter(|_| !self.is_writing()).map(|since_ms| since_ms + FLUSH_MS)
    }

    /// Closes the open batch if it is due and the disk is idle. Returns it, and whether it must be synced.
    pub(crate) fn submit(&mut self, is_urgent: bool, now_ms: u64) -> Option<(Batch, bool)> {
        if self.is_writing() || self.is_empty() {
            return None;
        }
        let since_ms = *self.lazy_since_ms.get_or_insert(now_ms);
        if !self.must_sync && !is_urgent && now_ms < since_ms + FLUSH_MS {
            return None;
        }
        let number = self.number();
        let next = Self { submitted: number, submitted_ms: now_ms, durable: self.durable, ..Self::default() };
        let Self { writes, must_sync, .. } = mem::replace(self, next);
        Some((Batch { number, writes }, must_sync))
    }

    /// Records that all batches up to `number` are durable.
    pub(crate) fn persisted(&mut self, number: u64) {
        self.durable = number;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_batch_waits_for_a_reason_and_for_the_one_before() {
        let submit = |builder: &mut BatchBuilder, now_ms| {
            builder.submit(false, now_ms).map(|(batch, must_sync)| (batch.number, must_sync))
        };
        let mut builder = BatchBuilder::after(7);
        builder.delete(Tree::Log, "lazy".into());
        assert_eq!((submit(&mut builder, 0), builder.flush_due_ms()), (None, Some(FLUSH_MS)));
        assert_eq!(submit(&mut builder, FLUSH_MS), Some((8, false)));
        assert_eq!(builder.fence(), 8);

        builder.push_synced(Write::Delete(Tree::Log, "awaited".into()));
        assert_eq!((submit(&mut builder, FLUSH_MS), builder.fence()), (None, 9));
        builder.persisted(8);
        assert_eq!(submit(&mut builder, FLUSH_MS), Some((9, true)));
    }
}
