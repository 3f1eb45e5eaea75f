//! A commit writes batches to the log, syncs them, and only then publishes them: to readers, to the mover and to the side file.

use std::sync::atomic::Ordering;
use std::time::Instant;

use parking_lot::MutexGuard;

use super::DiskStore;
use crate::log::overlap::Unsynced;
use crate::log::{Log, Written};
use crate::options::SYNCS_MAX;
use crate::{Batch, StoreError};

/// Parts of all rows of the index that one life may hold: lives are moved as a whole.
const ROWS_PER_LIFE_PART: usize = 8;

/// What is recorded of a commit.
struct Summary {
    started: Instant,
    newest: u64,
    batches: usize,
    bytes: usize,
}

impl Summary {
    fn of(batches: &[Batch]) -> Option<Self> {
        Some(Self {
            started: Instant::now(),
            newest: batches.last()?.number,
            batches: batches.len(),
            bytes: batches.iter().map(Batch::bytes).sum(),
        })
    }
}

/// A commit that is written. All later ones wait until it has been through [`DiskStore::finish_commit`].
pub(crate) struct Begun {
    ticket: u64,
    overlaps: bool,
    frame: Unsynced,
    summary: Summary,
}

impl Begun {
    /// Whether an earlier commit was under way when it was written.
    pub(crate) fn overlaps(&self) -> bool {
        self.overlaps
    }

    pub(crate) fn bytes(&self) -> usize {
        self.summary.bytes
    }
}

impl DiskStore {
    /// Writes batches as one, and syncs them. They must be consecutive.
    pub(crate) fn commit(&self, batches: &[Batch]) -> Result<(), StoreError> {
        let Some(summary) = Summary::of(batches) else { return Ok(()) };
        let mut log = self.synced_log()?;
        let written = log.append(batches, &mut |segment| self.begin_life(segment))?;
        self.publish(&written, &summary)?;
        if self.is_life_long(&log) { self.end_life(&mut log) } else { Ok(()) }
    }

    /// Writes batches as one while earlier commits may still be syncing. None: they need [`Self::commit`].
    pub(crate) fn begin_commit(&self, batches: &[Batch]) -> Result<Option<Begun>, StoreError> {
        let mut log = self.inner.log.lock();
        let unsynced = self.inner.in_flight.wait_for_fewer_than(SYNCS_MAX)?;
        let Some(summary) = Summary::of(batches).filter(|_| !self.is_life_long(&log)) else {
            return Ok(None);
        };
        let Some(frame) = log.append_unsynced(batches, unsynced as u8)? else { return Ok(None) };
        Ok(Some(Begun { ticket: self.inner.in_flight.begin(), overlaps: unsynced > 0, frame, summary }))
    }

    /// Syncs a commit, and publishes it after all earlier ones. `report` gets its newest batch before a later commit is published.
    ///
    /// # Errors
    /// When this commit or an earlier one has failed.
    pub(crate) fn finish_commit(&self, begun: Begun, report: impl FnOnce(u64)) -> Result<(), StoreError> {
        let Begun { ticket, frame, summary, .. } = begun;
        let synced = frame.sync();
        self.inner
            .in_flight
            .finish(ticket, || self.publish(&[synced?], &summary).map(|()| report(summary.newest)))
    }

    /// The log, once all that is written to it is published.
    pub(crate) fn synced_log(&self) -> Result<MutexGuard<'_, Log>, StoreError> {
        let log = self.inner.log.lock();
        self.inner.in_flight.wait_for_fewer_than(1)?;
        Ok(log)
    }

    fn publish(&self, written: &[Written], summary: &Summary) -> Result<(), StoreError> {
        let mut recent = self.recent_mut();
        for (segment, rows) in written {
            recent.apply(segment.life(), rows);
            recent.written_to(segment.life());
        }
        drop(recent);
        // Not before: if it fails, the mover must still know all rows of the lives that it ends.
        self.inner.note.write(summary.newest)?;
        self.inner.durable.store(summary.newest, Ordering::Release);
        self.counters().committed(summary.started.elapsed(), summary.batches, summary.bytes);
        Ok(())
    }

    fn is_life_long(&self, log: &Log) -> bool {
        self.recent().rows_of(log.segment().life()) >= self.rows_max() / ROWS_PER_LIFE_PART
    }
}
