//! Writes a fresh volume, row by row.

use std::path::Path;
use std::sync::mpsc::{Receiver, channel};

use super::super::budget::{MEMORY_BYTES_MIN, MemoryBudget};
use super::super::committer::{CommitEvent, Committer};
use super::super::disk::DiskStore;
use super::super::options::Options;
use super::super::{Batch, StoreError, Write};

/// Bytes of one batch, about.
const BATCH_BYTES: usize = 4 << 20;

/// A volume that is being written. It is whole after [`FreshVolume::finish`].
pub struct FreshVolume {
    committer: Committer,
    failures: Receiver<StoreError>,
    number: u64,
    writes: Vec<Write>,
    bytes: usize,
}

impl std::fmt::Debug for FreshVolume {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("FreshVolume").field("number", &self.number).finish_non_exhaustive()
    }
}

impl FreshVolume {
    /// Makes a volume in a directory, which is made if it is missing.
    ///
    /// # Errors
    /// When it cannot be made.
    pub fn create(dir: &Path) -> Result<Self, StoreError> {
        let budget = MemoryBudget::split(MEMORY_BYTES_MIN)
            .map_err(|error| StoreError::Io("split the memory", error.to_string()))?;
        let store = DiskStore::open(&Options::new(dir, budget))?;
        let (sender, failures) = channel();
        let on_commit = move |event| {
            if let CommitEvent::Failed(error) = event {
                // Whoever waits for it may be gone.
                let _ = sender.send(error);
            }
        };
        let committer = Committer::start(store, Box::new(on_commit))?;
        Ok(Self { committer, failures, number: 1, writes: Vec::new(), bytes: 0 })
    }

    /// Writes a row, with others.
    ///
    /// # Errors
    /// When an earlier one could not be written.
    pub fn put(&mut self, write: Write) -> Result<(), StoreError> {
        self.bytes += write.key().len() + write.value_bytes();
        self.writes.push(write);
        if self.bytes >= BATCH_BYTES { self.flush() } else { Ok(()) }
    }

    fn flush(&mut self) -> Result<(), StoreError> {
        if let Ok(error) = self.failures.try_recv() {
            return Err(error);
        }
        let writes = std::mem::take(&mut self.writes);
        self.committer.submit(Batch { number: self.number, writes });
        self.number += 1;
        self.bytes = 0;
        Ok(())
    }

    /// Writes what is left, syncs and closes the volume.
    ///
    /// # Errors
    /// When something could not be written.
    pub fn finish(mut self) -> Result<(), StoreError> {
        self.flush()?;
        let closed = self.committer.close();
        // The first failure says more than that there was one.
        self.failures.try_recv().map_or(closed, Err)
    }
}
