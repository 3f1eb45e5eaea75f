//! Group commit: the writes of all groups share one atomic batch, and one batch is in flight, or several while syncs overlap.

use std::collections::VecDeque;
use std::mem;
use std::num::NonZeroU32;

use bytes::Bytes;
use cmq_storage::committer::SyncSpeed;
use cmq_storage::options::SYNCS_MAX;
use cmq_storage::{Batch, Tree, Write};

use super::pace::{Pace, Utilization};
use crate::driver::{OVERLAP_BYTES_MAX, OVERLAP_INTERVAL_US, OVERLAP_WITHIN_MS};

/// Milliseconds after which writes that nobody waits for are flushed.
const FLUSH_MS: u64 = 1_000;
/// Bytes of log entries in one batch, about.
const BATCH_BYTES: usize = 64 << 20;

/// A batch that is not durable yet.
#[derive(Debug)]
struct InFlight {
    number: u64,
    since_us: u64,
    bytes: usize,
}

/// Who waits for the open batch.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Demand {
    Nobody,
    /// A client or a peer.
    Sync,
    /// An election, which does not wait for the pace.
    Vote,
}

/// Collects the next batch for the disk, and tracks which batches are durable.
#[derive(Debug)]
pub(crate) struct BatchBuilder {
    writes: Vec<Write>,
    entry_bytes: usize,
    demand: Demand,
    /// The number of the newest batch that was handed to the disk.
    submitted: u64,
    submitted_ms: u64,
    /// The number of the newest durable batch.
    durable: u64,
    /// Since when the writes could have been submitted, had anybody waited for them.
    lazy_since_ms: Option<u64>,
    in_flight: VecDeque<InFlight>,
    speed: SyncSpeed,
    /// Holds back the batches that would overlap.
    overlap_pace: Pace,
    /// Holds back all batches. None: the volume's IOPS are unknown.
    volume_pace: Option<Pace>,
    utilization: Utilization,
}

impl Default for BatchBuilder {
    fn default() -> Self {
        Self::after(0)
    }
}

impl BatchBuilder {
    /// Continues after the newest batch of a volume.
    pub(crate) fn after(last: u64) -> Self {
        Self {
            writes: Vec::new(),
            entry_bytes: 0,
            demand: Demand::Nobody,
            submitted: last,
            submitted_ms: 0,
            durable: last,
            lazy_since_ms: None,
            in_flight: VecDeque::new(),
            speed: SyncSpeed::Fast,
            overlap_pace: Pace::every(OVERLAP_INTERVAL_US),
            volume_pace: None,
            utilization: Utilization::default(),
        }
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
        self.demand = self.demand.max(Demand::Sync);
    }

    /// Like [`Self::require_sync`], and exempts the open batch from the pace.
    pub(crate) fn require_vote_sync(&mut self) {
        self.demand = Demand::Vote;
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

    pub(crate) fn speed(&self) -> SyncSpeed {
        self.speed
    }

    pub(crate) fn limit_iops(&mut self, iops: NonZeroU32) {
        self.volume_pace = Some(Pace::of_volume(iops));
    }

    /// Whether several batches may be in flight.
    pub(crate) fn overlaps(&self) -> bool {
        self.speed == SyncSpeed::Slow
    }

    /// Whether a batch takes long enough, or may wait long enough for its turn, that saving one pays.
    pub(crate) fn is_costly(&self) -> bool {
        self.speed != SyncSpeed::Fast || self.volume_pace.is_some()
    }

    /// Whether the disk has not responded for long.
    pub(crate) fn is_stalled(&self, now_ms: u64) -> bool {
        self.is_writing() && self.age_ms(now_ms) >= OVERLAP_WITHIN_MS
    }

    /// Whether the volume was at its limit for most of the last seconds.
    pub(crate) fn is_throttled(&self, now_us: u64) -> bool {
        self.utilization.is_throttled(now_us)
    }

    /// From when the open batch may go to the disk. None: not before one in flight is durable.
    pub(crate) fn due_us(&self, now_us: u64) -> Option<u64> {
        if self.is_writing() && !self.has_room_to_overlap(now_us / 1_000) {
            return None;
        }
        let paces = self.volume_pace.into_iter().chain(self.is_writing().then_some(self.overlap_pace));
        let due_us = paces.map(|pace| pace.due_us(self.demand == Demand::Sync)).max();
        Some(due_us.filter(|_| self.demand != Demand::Vote).unwrap_or(0))
    }

    fn has_room_to_overlap(&self, now_ms: u64) -> bool {
        self.overlaps()
            && self.in_flight.len() < SYNCS_MAX
            && self.in_flight.iter().map(|batch| batch.bytes).sum::<usize>() < OVERLAP_BYTES_MAX
            && !self.is_stalled(now_ms)
    }

    /// Whether the open batch could not go to the disk now.
    pub(crate) fn is_blocked(&self, now_us: u64) -> bool {
        self.due_us(now_us).is_none_or(|due_us| now_us < due_us)
    }

    /// Milliseconds since the oldest batch in flight was submitted; without one, since the last batch was.
    pub(crate) fn age_ms(&self, now_ms: u64) -> u64 {
        now_ms.saturating_sub(
            self.in_flight.front().map_or(self.submitted_ms, |oldest| oldest.since_us / 1_000),
        )
    }

    /// When the writes that nobody waits for are due.
    pub(crate) fn flush_due_ms(&self) -> Option<u64> {
        self.lazy_since_ms.filter(|_| !self.is_writing()).map(|since_ms| since_ms + FLUSH_MS)
    }

    /// Closes the open batch if it is due and the disk takes it. Returns it, and whether it must be synced.
    pub(crate) fn submit(&mut self, is_urgent: bool, now_us: u64) -> Option<(Batch, bool)> {
        if self.is_blocked(now_us) || self.is_empty() {
            return None;
        }
        let (must_sync, now_ms) = (self.demand != Demand::Nobody, now_us / 1_000);
        let since_ms = *self.lazy_since_ms.get_or_insert(now_ms);
        if !must_sync && !is_urgent && now_ms < since_ms + FLUSH_MS {
            return None;
        }
        let batch = Batch { number: self.number(), writes: mem::take(&mut self.writes) };
        self.volume_pace.iter_mut().chain([&mut self.overlap_pace]).for_each(|pace| pace.charge(now_us));
        self.in_flight.push_back(InFlight { number: batch.number, since_us: now_us, bytes: batch.bytes() });
        (self.submitted, self.submitted_ms) = (batch.number, now_ms);
        (self.entry_bytes, self.lazy_since_ms, self.demand) = (0, None, Demand::Nobody);
        Some((batch, must_sync))
    }

    /// Records that all batches up to `number` are durable.
    pub(crate) fn persisted(&mut self, number: u64, now_us: u64) {
        self.durable = number;
        while let Some(batch) = self.in_flight.pop_front_if(|batch| batch.number <= number) {
            let busy_us = match (self.speed, now_us - batch.since_us) {
                // No batch overlaps so large a one, so its time is all that the volume can do.
                (_, took_us) if batch.bytes >= OVERLAP_BYTES_MAX => took_us,
                // A saturated disk gets one batch for each commit, and so rests while that is replicated.
                (SyncSpeed::Saturated, took_us) => 2 * took_us,
                _ => 0,
            };
            self.utilization.add(busy_us.max(self.volume_pace.map_or(0, Pace::interval_us)), now_us);
        }
    }
}

#[cfg(test)]
mod tests;
