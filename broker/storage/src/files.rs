//! Small helpers for files: whole writes that survive a crash, the lock of a directory, errors that name the file.

use std::fs::{File, Metadata, TryLockError};
use std::io::{self, Write};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use rustix::io::Errno;

use super::StoreError;
use super::page_cache::{Advice, advise};

/// An error of the operating system, with the file it is about.
pub(super) fn io_error(what: &'static str, path: &Path, error: &io::Error) -> StoreError {
    StoreError::Io(what, format!("{}: {error}", path.display()))
}

/// The same for a read. A bad sector shows as EIO, but so does a disk that is away for a moment: it does not count as damage.
pub(super) fn read_error(what: &'static str, path: &Path, error: &io::Error) -> StoreError {
    let advice = match error.raw_os_error() == Some(Errno::IO.raw_os_error()) {
        true => "; if this stays so, see docs/recover.md#the-disk-cannot-read",
        false => "",
    };
    StoreError::Io(what, format!("{}: {error}{advice}", path.display()))
}

/// Writes a file so that after a crash it is there whole or not at all.
pub fn write_whole(path: &Path, bytes: &[u8]) -> Result<(), StoreError> {
    let fail = |error: io::Error| io_error("write a file", path, &error);
    let temporary = path.with_extension("new");
    let mut file = File::create(&temporary).map_err(fail)?;
    file.write_all(bytes).map_err(fail)?;
    file.sync_all().map_err(fail)?;
    std::fs::rename(&temporary, path).map_err(fail)?;
    sync_name(path)
}

/// Makes the name of a file durable.
pub(super) fn sync_name(path: &Path) -> Result<(), StoreError> {
    sync_dir(path.parent().unwrap_or(Path::new(".")))
}

/// Makes the names in a directory durable.
pub(super) fn sync_dir(dir: &Path) -> Result<(), StoreError> {
    File::open(dir).and_then(|dir| dir.sync_all()).map_err(|error| io_error("sync a directory", dir, &error))
}

/// Makes reads return what is on the disk. A process that was killed may have left what it never synced. And after a sync has failed,
/// Linux keeps the pages in its cache, but never writes them.
pub(super) fn sync_and_uncache(file: &File, path: &Path) -> Result<(), StoreError> {
    file.sync_all().and_then(|()| uncache(file)).map_err(|error| io_error("sync a file", path, &error))
}

/// Takes what is synced of a file out of the page cache.
pub(super) fn uncache(file: &File) -> io::Result<()> {
    advise(file, 0, Advice::DontNeed)
}

/// The lock of a data directory. It ends when this is dropped, or the process is killed.
#[derive(Debug)]
pub(super) struct DirLock {
    file: File,
    path: PathBuf,
}

impl DirLock {
    /// Takes the lock of a data directory, and makes its file if that is missing.
    pub(super) fn create(dir: &Path) -> Result<Self, StoreError> {
        let path = dir.join("lock");
        let file = File::options().create(true).truncate(false).write(true).open(&path);
        Self::hold(file, path, dir)
    }

    /// Takes the lock of a data directory that may be read-only. None: it has no lock file.
    pub(super) fn open(dir: &Path) -> Result<Option<Self>, StoreError> {
        let path = dir.join("lock");
        match File::open(&path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            file => Self::hold(file, path, dir).map(Some),
        }
    }

    fn hold(file: io::Result<File>, path: PathBuf, dir: &Path) -> Result<Self, StoreError> {
        let fail = |error: io::Error| io_error("lock the data directory", &path, &error);
        let file = file.map_err(fail)?;
        match file.try_lock() {
            Ok(()) => Ok(Self { file, path }),
            Err(TryLockError::WouldBlock) => Err(StoreError::InUse(dir.display().to_string())),
            Err(TryLockError::Error(error)) => Err(fail(error)),
        }
    }

    /// From now on [`Self::check`] looks for the directory under this name, as the next start would.
    pub(super) fn known_as(mut self, dir: &Path) -> Self {
        self.path = dir.join("lock");
        self
    }

    /// Fails if the directory was emptied or replaced. Writes to open files would still succeed, and be gone at the next start.
    pub(super) fn check(&self) -> Result<(), StoreError> {
        let identity = |file: Metadata| (file.dev(), file.ino());
        let is_there = match (self.path.metadata(), self.file.metadata()) {
            (Ok(there), Ok(held)) => identity(there) == identity(held),
            (Err(error), _) | (_, Err(error)) => error.kind() != io::ErrorKind::NotFound,
        };
        let gone = || format!("{} was deleted or replaced while the broker ran", self.path.display());
        if is_there { Ok(()) } else { Err(StoreError::Io("keep the data directory", gone())) }
    }
}

impl Drop for DirLock {
    fn drop(&mut self) {
        // Closing is not enough: a child process that another thread is starting has a copy of the file for a moment.
        let _ = self.file.unlock();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_lock_ends_although_a_copy_of_its_file_is_open() {
        let dir = tempfile::tempdir().unwrap();
        let lock = DirLock::create(dir.path()).unwrap();
        let _copy = lock.file.try_clone().unwrap();
        assert!(matches!(DirLock::open(dir.path()), Err(StoreError::InUse(_))));
        drop(lock);
        DirLock::create(dir.path()).unwrap();
    }
}
