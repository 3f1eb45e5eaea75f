//! Whether the store is known to be damaged.
//!
//! Others decide by it whether their copies may go. So an empty file carries it over a restart. The file is in the database, and goes with
//! it when that is repaired or replaced.

use std::fs::File;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};

use parking_lot::Mutex;

use super::StoreError;
use super::files::{io_error, sync_name};

#[derive(Debug)]
pub(super) struct DamageMark {
    path: PathBuf,
    is_set: AtomicBool,
    /// Whether a read has met damage since the open. Locked while the file changes.
    is_met: Mutex<bool>,
}

impl DamageMark {
    pub(super) fn read(database: &Path) -> Result<Self, StoreError> {
        let path = database.join("damaged");
        let is_set = path.try_exists().map_err(|error| io_error("look for a file", &path, &error))?;
        Ok(Self { path, is_set: is_set.into(), is_met: Mutex::new(false) })
    }

    /// Never waits for the disk.
    pub(super) fn is_set(&self) -> bool {
        self.is_set.load(Ordering::Relaxed)
    }

    /// A read has met damage. No scrub of this process takes that back: it does not check what the rows hold.
    pub(super) fn met(&self) {
        let mut is_met = self.is_met.lock();
        if !std::mem::replace(&mut *is_met, true) {
            self.set(true);
        }
    }

    /// The scrub has found a damaged file, or none in a whole pass.
    pub(super) fn scrubbed(&self, is_sound: bool) {
        let is_met = self.is_met.lock();
        self.set(*is_met || !is_sound);
    }

    /// A failure must not end the broker: the others may need its vote. The next pass tries again.
    fn set(&self, is_set: bool) {
        self.is_set.store(is_set, Ordering::Relaxed);
        let changed = match (self.path.exists(), is_set) {
            (false, true) => File::create(&self.path).map(drop),
            (true, false) => std::fs::remove_file(&self.path),
            // The sync of its name may have failed.
            _ => Ok(()),
        };
        let changed = changed.map_err(|error| io_error("change a file", &self.path, &error));
        if let Err(error) = changed.and_then(|()| sync_name(&self.path)) {
            tracing::warn!("{error}: after a restart, only the scrub can tell whether the data is damaged");
        }
    }
}
