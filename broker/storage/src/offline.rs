//! A volume that no broker serves: what its files say, and its rows as far as they can be read, without changing a byte.
//!
//! The log is read where it is. fjall writes when it opens tables, so it is given a copy: tables, which never change, are links in
//! it; everything else is small and copied. What cannot be read is told, never left out.

pub mod format1;
mod fresh;
mod image;
mod survey;

use std::path::{Path, PathBuf};

pub use super::log::salvage::LogDamage;
pub use fresh::FreshVolume;
pub use image::{Gap, Image};
pub use survey::{Mend, SideFileState, Survey, TreeDamage};

use super::disk::log_dir;
use super::files::{DirLock, io_error, sync_dir};
use super::log::salvage::Remains;
use super::side_file::{Durable, SideFile};
use super::{StoreError, manifest};

/// Keeps brokers, and other tools, off a volume.
#[derive(Debug)]
pub struct Guard {
    _lock: Option<DirLock>,
}

impl Guard {
    /// Takes the lock of a data directory, and makes both if they are missing.
    ///
    /// # Errors
    /// When they cannot be made, or a process uses the directory.
    pub fn create(dir: &Path) -> Result<Self, StoreError> {
        std::fs::create_dir_all(dir).map_err(|error| io_error("make the data directory", dir, &error))?;
        Ok(Self { _lock: Some(DirLock::create(dir)?) })
    }

    /// Takes the lock of a data directory if it has one; makes nothing.
    ///
    /// # Errors
    /// When the directory is none, or a process uses it.
    pub fn take(dir: &Path) -> Result<Self, StoreError> {
        if !dir.is_dir() {
            let detail = format!("{} is not a directory; check --data-dir", dir.display());
            return Err(StoreError::Io("look at the data directory", detail));
        }
        Ok(Self { _lock: DirLock::open(dir)? })
    }
}

/// Makes the side file of a volume that has none, or an unreadable one. The log is read from the oldest segment on that is there:
/// what was moved to the tables already does no harm.
///
/// # Errors
/// When it cannot be written.
pub fn write_side_file(dir: &Path, batch: u64) -> Result<(), StoreError> {
    let lives = Remains::find(&log_dir(dir), None)?.segments;
    let start = lives.first().map_or(1, |segment| segment.life());
    let newest = lives.last().map_or(0, |segment| segment.life());
    SideFile::create(&dir.join("durable"), Durable { batch, start, newest })
}

/// Where a data directory has log and tables.
pub fn database(dir: &Path) -> PathBuf {
    super::disk::database(dir)
}

/// Where a restore writes, in the data directory that it is for. As long as this is there, no broker opens the directory.
pub fn restoring(dir: &Path) -> PathBuf {
    super::disk::restoring(dir)
}

/// Where the complete result of a repair waits to be put in the place of the old data.
pub fn repaired(dir: &Path) -> PathBuf {
    super::disk::repaired(dir)
}

/// Makes sure that no crash left the directory without a database, while a repaired one waits to be put there.
///
/// # Errors
/// [`StoreError::HalfRepaired`].
pub fn check_not_half_repaired(dir: &Path) -> Result<(), StoreError> {
    super::disk::check_not_half_repaired(dir)
}

/// Makes the names in a directory durable.
///
/// # Errors
/// When the system refuses.
pub fn sync_names(dir: &Path) -> Result<(), StoreError> {
    sync_dir(dir)
}

/// Writes the file anew that names the list of tables of a tree.
///
/// # Errors
/// When there is no list, or the file cannot be written.
pub fn mend_tree(damage: &TreeDamage) -> Result<(), StoreError> {
    manifest::mend(&damage.path, damage)
}
