//! Puts a volume that was written beside the old one in its place.
//!
//! The new one is written in `repairing`, which gets the name `repaired` when it is complete. Until the old database is moved
//! away, the old volume is as it was. From then on a broker refuses the directory, because the new database comes last.

use std::path::{Path, PathBuf};

use cmq_storage::offline::{database, repaired, sync_names};
use cmq_storage::{StoreError, write_whole};

/// Where the new volume is written.
pub(super) fn fresh(dir: &Path) -> PathBuf {
    dir.join("repairing")
}

/// How the name of a directory begins in which an old volume is kept. A number follows.
const KEPT: &str = "damaged-";

/// The old databases that repairs have kept in a data directory; none if it cannot be read.
pub fn old_databases(dir: &Path) -> impl Iterator<Item = PathBuf> {
    let is_kept = |name: &str| name.strip_prefix(KEPT).is_some_and(|number| number.parse::<u32>().is_ok());
    let entries = std::fs::read_dir(dir).into_iter().flatten().flatten();
    entries.filter(move |entry| entry.file_name().to_str().is_some_and(is_kept)).map(|entry| entry.path())
}

/// Removes what interrupted repairs left beside the volume.
pub(super) fn clear(dir: &Path) -> Result<(), StoreError> {
    let mut left = [fresh(dir), repaired(dir)].into_iter().filter(|path| path.exists());
    left.try_for_each(std::fs::remove_dir_all).map_err(|error| failure(dir, &error))
}

/// Puts the new volume, which is complete, in the place of the old one; answers where the old one is kept.
pub(super) fn exchange(dir: &Path) -> Result<PathBuf, StoreError> {
    name_complete(dir)?;
    let kept = keep_old(dir)?;
    finish(dir)?;
    Ok(kept)
}

/// The steps after the old database is out of the way.
pub(super) fn finish(dir: &Path) -> Result<(), StoreError> {
    put_side_file(dir)?;
    put_database(dir)?;
    clear(dir)
}

pub(super) fn name_complete(dir: &Path) -> Result<(), StoreError> {
    rename(dir, &fresh(dir), &repaired(dir))
}

pub(super) fn keep_old(dir: &Path) -> Result<PathBuf, StoreError> {
    let kept = (1..).map(|number| dir.join(format!("{KEPT}{number}"))).find(|path| !path.exists());
    let kept = kept.expect("some number is free");
    let fail = |error: std::io::Error| failure(dir, &error);
    std::fs::create_dir(&kept).map_err(fail)?;
    let side_file = dir.join("durable");
    if side_file.exists() {
        write_whole(&kept.join("durable"), &std::fs::read(&side_file).map_err(fail)?)?;
    } else {
        // A directory with neither file nor database would pass for a new one. An empty file says that nobody knows.
        write_whole(&side_file, &[])?;
    }
    rename(dir, &database(dir), &database(&kept))?;
    Ok(kept)
}

pub(super) fn put_side_file(dir: &Path) -> Result<(), StoreError> {
    let fresh = repaired(dir).join("durable");
    // It is there already when this step is done again.
    if fresh.exists() { rename(dir, &fresh, &dir.join("durable")) } else { Ok(()) }
}

pub(super) fn put_database(dir: &Path) -> Result<(), StoreError> {
    rename(dir, &database(&repaired(dir)), &database(dir))
}

fn rename(dir: &Path, from: &Path, to: &Path) -> Result<(), StoreError> {
    std::fs::rename(from, to).map_err(|error| failure(dir, &error))?;
    sync_names(dir)
}

fn failure(dir: &Path, error: &std::io::Error) -> StoreError {
    StoreError::Io("exchange the databases", format!("{}: {error}", dir.display()))
}
