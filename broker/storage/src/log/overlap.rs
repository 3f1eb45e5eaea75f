//! Appends a frame and leaves its sync to another thread, so that the next frame need not wait for it.

use std::sync::Arc;

use super::frame::{self, Numbers, bytes_of, frame_bytes};
use super::segment::SegmentFile;
use super::{Log, Written};
use crate::{Batch, StoreError, Write};

/// A frame that is written, and not synced yet.
pub(crate) struct Unsynced {
    file: Arc<SegmentFile>,
    written: Written,
}

impl Unsynced {
    /// Success says nothing about earlier frames.
    pub(crate) fn sync(self) -> Result<Written, StoreError> {
        self.file.sync_frames().map(|()| self.written)
    }
}

impl Log {
    /// Writes batches as one frame behind so many `unsynced` ones. None: nothing was written, because they need several frames or a new
    /// life, or no file can be opened. [`Log::append`] takes them once all is synced.
    pub(crate) fn append_unsynced(
        &mut self,
        batches: &[Batch],
        unsynced: u8,
    ) -> Result<Option<Unsynced>, StoreError> {
        self.check_health()?;
        let mark = (unsynced > 0).then(|| frame::overlap_mark(unsynced));
        let writes: Vec<&Write> = mark.iter().chain(batches.iter().flat_map(|batch| &batch.writes)).collect();
        let length = frame_bytes(writes.iter().copied().map(bytes_of).sum()) as u64;
        if self.fitting(&writes) < writes.len() || self.at + length > self.files.segment_bytes() {
            return Ok(None);
        }
        let Some((newest, file)) = batches.last().zip(self.idle_sync_file()) else { return Ok(None) };
        let numbers = Numbers { frame: self.frame, batch: newest.number, ends_batch: true };
        let (seed, mut rows) = (self.segment.header.seed, Vec::with_capacity(writes.len()));
        frame::encode(&mut self.buffer, &mut rows, seed, numbers, self.at as usize, writes.iter().copied());
        frame::take_overlap_mark(&mut rows);
        self.segment.write_unsynced(&self.buffer, self.at)?;
        (self.at, self.frame, self.batch) = (self.at + length, self.frame + 1, newest.number);
        Ok(Some(Unsynced { file, written: (self.segment.clone(), rows) }))
    }

    /// Linux reports a failed writeback once to each open file description, and not to those that are opened after a report. So a frame
    /// gets a description to itself before it is written, and no other sync can consume its error.
    fn idle_sync_file(&mut self) -> Option<Arc<SegmentFile>> {
        if let Some(idle) = self.sync_files.iter().find(|file| Arc::strong_count(file) == 1) {
            return Some(idle.clone());
        }
        self.sync_files.push(Arc::new(self.segment.file.reopen()?));
        self.sync_files.last().cloned()
    }
}
