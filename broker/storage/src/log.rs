//! The log: what is written is here first, and synced before anybody is answered.
//!
//! ```text
//! life 7          life 8          life 9          free            free
//! ├─frames──────┤ ├─frames──────┤ ├─frames─▶   ┤  ├─────────────┤ ├──── …
//! ▲ start                                  ▲ end
//! ```
//! Batches are appended as frames, one frame a sync. Lives from the start on are read again when a volume is opened; before
//! the start moves on, whatever is still needed of a life is in the tables (see `mover`). Then its file gets another life.
//!
//! Each frame tells which ones had been synced when it was written: all before it, unless syncs [`overlap`]. A broken frame is damage
//! if a later one tells that it had been synced. Otherwise it begins the end that a crash tore, which nobody was told of.
//!
//! Each commit also writes its batch number to a side file, which is synced four times a second, so that a missing end is noticed too.
//! fjall's own journal and memtables stay empty.

pub(super) mod check;
mod files;
pub(super) mod frame;
pub(super) mod overlap;
pub(super) mod replay;
pub(super) mod salvage;
pub(super) mod segment;

use std::sync::Arc;

use super::{Batch, StoreError, Write};
pub(super) use files::Files;
use frame::{Numbers, PAGE, Row, bytes_of, frame_bytes};
use segment::{Header, Segment, SegmentFile};

/// Parts of a segment that a frame takes at most, if it has more than one row: what is written behind it can be synced soon.
const FRAMES_PER_SEGMENT_MIN: u64 = 4;

/// The end of the log. There is one writer.
#[derive(Debug)]
pub(super) struct Log {
    files: Arc<Files>,
    segment: Arc<Segment>,
    /// Where the next frame goes in it.
    at: u64,
    /// Number of the next frame.
    frame: u64,
    /// The newest batch that is whole.
    batch: u64,
    buffer: Vec<u8>,
    /// The segment's file, opened once more for each overlapping sync. One that is shared is in use.
    sync_files: Vec<Arc<SegmentFile>>,
    /// Why a life did not begin. Its first page may be in its file all the same, and would cut off all later frames of this life.
    failure: Option<StoreError>,
}

/// Rows that were written, with the segment that has them.
pub(super) type Written = (Arc<Segment>, Vec<Row>);

impl Log {
    /// Begins a life behind the newest one, and goes on from there.
    pub(super) fn begin(files: Arc<Files>, header: Header) -> Result<Self, StoreError> {
        let segment = Arc::new(files.take()?.begin(header)?);
        let (frame, batch) = (header.first_frame, header.batch);
        Ok(Self {
            files,
            segment,
            at: PAGE as u64,
            frame,
            batch,
            buffer: Vec::new(),
            sync_files: Vec::new(),
            failure: None,
        })
    }

    pub(super) fn segment(&self) -> &Arc<Segment> {
        &self.segment
    }

    /// The next frame begins a new life; `on_life` hears of each before anything is in it.
    pub(super) fn begin_life(
        &mut self,
        on_life: &mut dyn FnMut(&Arc<Segment>) -> Result<(), StoreError>,
    ) -> Result<(), StoreError> {
        self.check_health()?;
        let header = self.segment.header.next(self.frame, self.batch, true);
        let begun = self.files.take().and_then(|file| file.begin(header));
        self.segment = Arc::new(begun.inspect_err(|error| self.failure = Some(error.clone()))?);
        self.at = PAGE as u64;
        self.sync_files.clear();
        on_life(&self.segment)
    }

    /// Writes batches, which become one, and syncs them.
    ///
    /// # Errors
    /// When the operating system refuses. The log cannot be used afterwards: what a failed sync left is unknown.
    pub(super) fn append(
        &mut self,
        batches: &[Batch],
        on_life: &mut dyn FnMut(&Arc<Segment>) -> Result<(), StoreError>,
    ) -> Result<Vec<Written>, StoreError> {
        self.check_health()?;
        let Some(newest) = batches.last() else { return Ok(Vec::new()) };
        let writes: Vec<&Write> = batches.iter().flat_map(|batch| &batch.writes).collect();
        let mut written = Vec::with_capacity(1);
        let mut rest = &writes[..];
        loop {
            let (part, later) = rest.split_at(self.fitting(rest));
            let length = frame_bytes(part.iter().copied().map(bytes_of).sum()) as u64;
            if self.at + length > self.files.segment_bytes() {
                self.begin_life(on_life)?;
            }
            let numbers = Numbers { frame: self.frame, batch: newest.number, ends_batch: later.is_empty() };
            let mut rows = Vec::with_capacity(part.len());
            let (seed, offset) = (self.segment.header.seed, self.at as usize);
            frame::encode(&mut self.buffer, &mut rows, seed, numbers, offset, part.iter().copied());
            self.segment.write(&self.buffer, self.at)?;
            self.at += self.buffer.len() as u64;
            self.frame += 1;
            written.push((self.segment.clone(), rows));
            rest = later;
            if rest.is_empty() {
                self.batch = newest.number;
                return Ok(written);
            }
        }
    }

    fn check_health(&self) -> Result<(), StoreError> {
        self.failure.clone().map_or(Ok(()), Err)
    }

    /// How many writes go into the next frame; at least one.
    fn fitting(&self, writes: &[&Write]) -> usize {
        let max = (self.files.segment_bytes() / FRAMES_PER_SEGMENT_MIN) as usize;
        let mut bytes = 0;
        let fits = |write: &&&Write| {
            bytes += bytes_of(write);
            frame_bytes(bytes) <= max
        };
        writes.iter().take_while(fits).count().max(1).min(writes.len())
    }
}

#[cfg(test)]
mod tests;
