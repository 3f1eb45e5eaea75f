//! Group commit: the writes of all groups share one atomic batch, and one batch is in flight, or several while syncs overlap.

use std::collections::VecDeque;
use std::mem;

use bytes::Bytes;
use cmq_storage::committer::SyncSpeed;
use cmq_storage::options::SYNCS_MAX;
use cmq_storage::{Batch, Tree, Write};

use crate::driver::{OVERLAP_BYTES_MAX, OVERLAP_WITHIN_MS, OVERLAPS_PER_SECOND};

/// Milliseconds after which writes that nobody waits for are flushed.
const FLUSH_MS: u64 = 1_000;
/// Bytes of log entries in one batch, about.
const BATCH_BYTES: usize = 64 << 20;

/// A batch that is not durable yet.
#[derive(Debug)]
struct InFlight {
    number: u64,
    since_ms: u64,
    bytes: usize,
}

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
    in_flight: VecDeque<InFlight>,
    speed: SyncSpeed,
    /// Monotonic microseconds from which the rate limit lets a batch overlap.
    next_overlap_us: u64,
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

    pub(crate) fn set_speed(&mut self, speed: SyncSpeed) {
        self.speed = speed;
    }

    /// Whether several batches may be in flight.
    pub(crate) fn overlaps(&self) -> bool {
        self.speed == SyncSpeed::Slow
    }

    /// Whether the disk is slow enough that a sync is worth saving, and still responds.
    pub(crate) fn is_steadily_slow(&self, now_ms: u64) -> bool {
        self.speed != SyncSpeed::Fast && !self.is_stalled(now_ms)
    }

    fn is_stalled(&self, now_ms: u64) -> bool {
        self.is_writing() && self.age_ms(now_ms) >= OVERLAP_WITHIN_MS
    }

    /// When a batch may join those in flight. None: not before one of them is durable.
    pub(crate) fn next_overlap_ms(&self, now_ms: u64) -> Option<u64> {
        let has_room = self.overlaps()
            && self.in_flight.len() < SYNCS_MAX
            && self.in_flight.iter().map(|batch| batch.bytes).sum::<usize>() < OVERLAP_BYTES_MAX;
        (has_room && !self.is_stalled(now_ms)).then_some(self.next_overlap_us / 1_000)
    }

    /// Whether the open batch could not go to the disk now.
    pub(crate) fn is_blocked(&self, now_ms: u64) -> bool {
        self.is_writing() && self.next_overlap_ms(now_ms).is_none_or(|due_ms| now_ms < due_ms)
    }

    /// Milliseconds since the oldest batch in flight was submitted; without one, since the last batch was.
    pub(crate) fn age_ms(&self, now_ms: u64) -> u64 {
        now_ms.saturating_sub(self.in_flight.front().map_or(self.submitted_ms, |oldest| oldest.since_ms))
    }

    /// When the writes that nobody waits for are due.
    pub(crate) fn flush_due_ms(&self) -> Option<u64> {
        self.lazy_since_ms.filter(|_| !self.is_writing()).map(|since_ms| since_ms + FLUSH_MS)
    }

    /// Closes the open batch if it is due and the disk takes it. Returns it, and whether it must be synced.
    pub(crate) fn submit(&mut self, is_urgent: bool, now_ms: u64) -> Option<(Batch, bool)> {
        if self.is_blocked(now_ms) || self.is_empty() {
            return None;
        }
        let since_ms = *self.lazy_since_ms.get_or_insert(now_ms);
        if !self.must_sync && !is_urgent && now_ms < since_ms + FLUSH_MS {
            return None;
        }
        let batch = Batch { number: self.number(), writes: mem::take(&mut self.writes) };
        if self.is_writing() {
            self.next_overlap_us =
                self.next_overlap_us.max(1_000 * now_ms) + 1_000_000_u64.div_ceil(OVERLAPS_PER_SECOND);
        }
        self.in_flight.push_back(InFlight { number: batch.number, since_ms: now_ms, bytes: batch.bytes() });
        (self.submitted, self.submitted_ms) = (batch.number, now_ms);
        (self.entry_bytes, self.lazy_since_ms) = (0, None);
        Some((batch, mem::take(&mut self.must_sync)))
    }

    /// Records that all batches up to `number` are durable.
    pub(crate) fn persisted(&mut self, number: u64) {
        self.durable = number;
        self.in_flight.retain(|batch| batch.number > number);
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

    #[test]
    fn overlap_is_bounded_by_count_bytes_age_and_rate() {
        let slow = || BatchBuilder { speed: SyncSpeed::Slow, ..BatchBuilder::default() };
        let submit = |builder: &mut BatchBuilder, bytes: usize, now_ms| {
            builder.push_synced(Write::Put(Tree::Log, "row".into(), vec![0; bytes].into()));
            builder.submit(false, now_ms).is_some()
        };
        for (bytes, pause_ms, expected) in
            [(1, 1, SYNCS_MAX), (OVERLAP_BYTES_MAX / 2, 1, 2), (1, OVERLAP_WITHIN_MS, 1)]
        {
            let mut builder = slow();
            assert_eq!((0..10).filter(|at| submit(&mut builder, bytes, at * pause_ms)).count(), expected);
            assert_eq!(builder.age_ms(1_000), 1_000, "of the oldest");
        }
        let mut builder = slow();
        for now_ms in 0..1_000 {
            while submit(&mut builder, 1, now_ms) {
                builder.persisted(builder.submitted - 1);
            }
        }
        assert_eq!(builder.submitted, 1 + OVERLAPS_PER_SECOND);
    }
}
