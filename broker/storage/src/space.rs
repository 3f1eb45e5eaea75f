//! Room on the volume: how much is free, when sends must stop, and the ballast that lets a full volume open.

mod cap;

use std::fs::File;
use std::io::{self, Write};
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use rustix::fs::{FallocateFlags, fallocate, statvfs};

use super::files::io_error;
use super::options::{
    BALLAST_BYTES, LAST_RESERVE_BYTES, Place, RESERVE_BYTES, RESERVE_HYSTERESIS_BYTES,
    TEMPORARY_RESERVE_BYTES, VOLUME_BYTES_MIN,
};
use super::{StoreError, Tree};
use cap::Cap;

/// Whether new messages may be taken.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Room {
    /// Yes.
    AboveReserve,
    /// No: what is left is for receives, deletes and compactions, which win space back.
    BelowReserve,
}

/// The bytes that will be free when a store has opened in an empty directory, and has made its ballast.
///
/// # Errors
/// The file system does not answer.
pub fn free_bytes_once_open(dir: &Path, place: Place) -> Result<u64, StoreError> {
    Ok(match place {
        Place::Volume { cap } => {
            let whole = Volume::of(dir)?;
            cap.map_or(whole, |cap| Cap::new(cap).apply(whole, dir)).free.saturating_sub(BALLAST_BYTES)
        }
        Place::Temporary => Volume::of(dir)?.free,
    })
}

/// A volume as the file system reports it, in bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Volume {
    /// All of it.
    pub(super) total: u64,
    /// What this process may still write.
    pub(super) free: u64,
}

impl Volume {
    /// Asks the file system that holds `path`.
    ///
    /// # Errors
    /// When it does not answer.
    pub(super) fn of(path: &Path) -> Result<Self, StoreError> {
        let figures =
            statvfs(path).map_err(|error| io_error("ask for free space", path, &io::Error::from(error)))?;
        Ok(Self {
            total: figures.f_blocks.saturating_mul(figures.f_frsize),
            free: figures.f_bavail.saturating_mul(figures.f_frsize),
        })
    }

    /// Refuses a volume that cannot hold the reserve and a useful amount of messages.
    pub(super) fn check_size(self, dir: &Path) -> Result<(), StoreError> {
        if self.total < VOLUME_BYTES_MIN {
            return Err(StoreError::VolumeTooSmall {
                dir: dir.display().to_string(),
                total: self.total,
                minimum: VOLUME_BYTES_MIN,
            });
        }
        Ok(())
    }
}

/// What the last look at the volume said; cheap to read from any thread.
#[derive(Debug)]
pub(super) struct Space {
    dir: PathBuf,
    cap: Option<Cap>,
    /// Free bytes below which sends are refused while no merge needs more.
    reserve: u64,
    free: AtomicU64,
    /// Free bytes of the file system that the cap leaves out of `free`.
    beyond_cap: AtomicU64,
    total: AtomicU64,
    short: AtomicBool,
    /// By [`Tree`]: the free bytes that its next merge waits for.
    merges: [AtomicU64; 3],
    /// The bytes that a full compaction which runs may write.
    compaction: AtomicU64,
}

impl Space {
    pub(super) fn look(dir: &Path, cap: Option<u64>) -> Result<Self, StoreError> {
        Self::with_reserve(dir, cap, RESERVE_BYTES)
    }

    pub(super) fn of_temporary(dir: &Path) -> Result<Self, StoreError> {
        Self::with_reserve(dir, None, TEMPORARY_RESERVE_BYTES)
    }

    fn with_reserve(dir: &Path, cap: Option<u64>, reserve: u64) -> Result<Self, StoreError> {
        let (free, total, short) = (AtomicU64::new(0), AtomicU64::new(0), AtomicBool::new(false));
        let (beyond_cap, merges, compaction) = Default::default();
        let (dir, cap) = (dir.to_owned(), cap.map(Cap::new));
        let space = Self { dir, cap, reserve, free, beyond_cap, total, short, merges, compaction };
        space.refresh()?;
        Ok(space)
    }

    /// Looks again.
    pub(super) fn refresh(&self) -> Result<Volume, StoreError> {
        let whole = Volume::of(&self.dir)?;
        let volume = self.cap.as_ref().map_or(whole, |cap| cap.apply(whole, &self.dir));
        self.beyond_cap.store(whole.free - volume.free, Ordering::Relaxed);
        self.total.store(volume.total, Ordering::Relaxed);
        self.note(volume.free);
        Ok(volume)
    }

    /// Refuses sends until so many bytes are free, and looks again: space that comes back goes to the merge of this tree first.
    /// 0: no merge of it waits.
    pub(super) fn keep_for_merge(&self, tree: Tree, bytes: u64) -> Result<(), StoreError> {
        self.merges[tree as usize].store(bytes, Ordering::Relaxed);
        self.refresh().map(drop)
    }

    /// Keeps sends from the bytes that a full compaction may write, until it is over: it cannot be stopped.
    pub(super) fn while_compacting<T>(&self, bytes: u64, compact: impl FnOnce() -> T) -> T {
        self.compaction.store(bytes, Ordering::Relaxed);
        // The process outlives a compaction that panics.
        let result = catch_unwind(AssertUnwindSafe(compact));
        self.compaction.store(0, Ordering::Relaxed);
        result.unwrap_or_else(|panic| resume_unwind(panic))
    }

    /// Whether a merge waits for more room than there is.
    pub(super) fn holds_up_a_merge(&self) -> bool {
        self.merge_bytes() > self.free()
    }

    /// Free bytes below which sends are refused.
    pub(super) fn reserve_bytes(&self) -> u64 {
        self.reserve.max(self.merge_bytes()) + self.compaction.load(Ordering::Relaxed)
    }

    /// Whether there is no room even for the sends that other brokers have taken.
    pub(super) fn is_on_last_reserve(&self) -> bool {
        self.free() < LAST_RESERVE_BYTES.min(self.reserve) + self.compaction.load(Ordering::Relaxed)
    }

    fn merge_bytes(&self) -> u64 {
        self.merges.iter().map(|bytes| bytes.load(Ordering::Relaxed)).fold(0, u64::max)
    }

    /// Takes so many bytes for free, until the next look.
    pub(super) fn note(&self, free: u64) {
        self.free.store(free, Ordering::Relaxed);
        let was_short = self.short.load(Ordering::Relaxed);
        let reserve_bytes = self.reserve_bytes();
        let limit = if was_short { reserve_bytes + RESERVE_HYSTERESIS_BYTES } else { reserve_bytes };
        let is_short = free < limit;
        if is_short != was_short {
            self.short.store(is_short, Ordering::Relaxed);
            if is_short {
                tracing::warn!(free_bytes = free, reserve_bytes, "disk is short, sends are refused");
            } else {
                tracing::info!(free_bytes = free, "disk has room again, sends are taken");
            }
        }
    }

    pub(super) fn free(&self) -> u64 {
        self.free.load(Ordering::Relaxed)
    }

    /// Free bytes for rewrites. Like merges, they may exceed the cap: a store above its cap could otherwise never shrink.
    pub(super) fn uncapped_free(&self) -> u64 {
        self.free().saturating_add(self.beyond_cap.load(Ordering::Relaxed))
    }

    pub(super) fn total(&self) -> u64 {
        self.total.load(Ordering::Relaxed)
    }

    pub(super) fn room(&self) -> Room {
        if self.short.load(Ordering::Relaxed) { Room::BelowReserve } else { Room::AboveReserve }
    }
}

/// A file that does nothing but take room.
#[derive(Debug)]
pub(super) struct Ballast {
    path: PathBuf,
}

impl Ballast {
    pub(super) fn at(path: PathBuf) -> Self {
        Self { path }
    }

    /// Before the database opens: gives the room away if there is so little that the log could not go on. Says whether it did.
    pub(super) fn release_if_full(&self, free: u64) -> Result<bool, StoreError> {
        if free >= BALLAST_BYTES {
            return Ok(false);
        }
        match std::fs::remove_file(&self.path) {
            Ok(()) => {
                tracing::warn!(free_bytes = free, "the volume is full, the ballast gives way");
                Ok(true)
            }
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(false),
            Err(error) => Err(io_error("release the ballast", &self.path, &error)),
        }
    }

    /// Makes the file again once the reserve is free besides. What goes wrong is not fatal: it is tried again later.
    pub(super) fn restore_if_room(&self, free: u64) {
        if free < RESERVE_BYTES + RESERVE_HYSTERESIS_BYTES + BALLAST_BYTES || self.is_whole() {
            return;
        }
        if let Err(error) = self.make() {
            tracing::warn!(%error, path = %self.path.display(), "could not make the ballast");
            // Half a ballast would look like a whole one by its size only if it were complete: leave none.
            let _ = std::fs::remove_file(&self.path);
        }
    }

    fn is_whole(&self) -> bool {
        std::fs::metadata(&self.path).is_ok_and(|file| file.len() == BALLAST_BYTES)
    }

    fn make(&self) -> io::Result<()> {
        let mut file = File::create(&self.path)?;
        match fallocate(&file, FallocateFlags::empty(), 0, BALLAST_BYTES) {
            Ok(()) => {}
            Err(rustix::io::Errno::OPNOTSUPP | rustix::io::Errno::NOSYS) => {
                let block = vec![0; 1024 * 1024];
                for _ in 0..BALLAST_BYTES / block.len() as u64 {
                    file.write_all(&block)?;
                }
            }
            Err(error) => return Err(error.into()),
        }
        file.sync_all()
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::MetadataExt;

    use super::*;

    #[test]
    fn sends_stop_at_the_reserve_and_come_back_above_it() {
        let dir = tempfile::tempdir().unwrap();
        let space = Space::look(dir.path(), None).unwrap();
        assert!(space.free() > 0);
        for (free, room) in [
            (RESERVE_BYTES, Room::AboveReserve),
            (RESERVE_BYTES - 1, Room::BelowReserve),
            (RESERVE_BYTES + 1, Room::BelowReserve),
            (RESERVE_BYTES + RESERVE_HYSTERESIS_BYTES, Room::AboveReserve),
            (RESERVE_BYTES + 1, Room::AboveReserve),
        ] {
            space.note(free);
            assert_eq!((space.room(), space.free()), (room, free), "{free} bytes free");
        }
    }

    /// Else new messages take what deletes have freed, and the merge never fits.
    #[test]
    fn sends_wait_for_a_merge_that_needs_more_than_the_reserve() {
        let dir = tempfile::tempdir().unwrap();
        let space = Space::look(dir.path(), None).unwrap();
        let needed = 2 * RESERVE_BYTES;
        space.keep_for_merge(Tree::Log, needed).unwrap();
        space.keep_for_merge(Tree::State, 0).unwrap();
        let with = |free| {
            space.note(free);
            (space.room(), space.holds_up_a_merge())
        };
        assert_eq!(with(needed - 1), (Room::BelowReserve, true));
        assert_eq!(with(needed), (Room::BelowReserve, false));
        assert_eq!(with(needed + RESERVE_HYSTERESIS_BYTES), (Room::AboveReserve, false));
        space.keep_for_merge(Tree::Log, 0).unwrap();
        assert_eq!(with(needed - 1), (Room::AboveReserve, false));
    }

    #[test]
    fn a_temporary_directory_takes_sends_with_little_room() {
        let dir = tempfile::tempdir().unwrap();
        let space = Space::of_temporary(dir.path()).unwrap();
        space.note(TEMPORARY_RESERVE_BYTES);
        assert_eq!((space.room(), space.is_on_last_reserve()), (Room::AboveReserve, false));
        space.note(TEMPORARY_RESERVE_BYTES - 1);
        assert_eq!(space.room(), Room::BelowReserve);
    }

    #[test]
    fn a_small_volume_is_refused() {
        let dir = Path::new("/data");
        Volume { total: VOLUME_BYTES_MIN, free: 0 }.check_size(dir).unwrap();
        let error = Volume { total: VOLUME_BYTES_MIN - 1, free: 0 }.check_size(dir).unwrap_err();
        assert!(error.to_string().contains("/data"), "{error}");
    }

    #[test]
    fn the_ballast_takes_real_room_and_gives_way() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("ballast");
        let ballast = Ballast::at(path.clone());
        let plenty = RESERVE_BYTES + RESERVE_HYSTERESIS_BYTES + BALLAST_BYTES;

        ballast.restore_if_room(plenty - 1);
        assert!(!path.exists());
        ballast.restore_if_room(plenty);
        assert!(path.metadata().unwrap().blocks() * 512 >= BALLAST_BYTES);

        assert!(!ballast.release_if_full(BALLAST_BYTES).unwrap());
        assert!(ballast.release_if_full(BALLAST_BYTES - 1).unwrap());
        assert!(!path.exists());
        assert!(!ballast.release_if_full(0).unwrap());
    }
}
