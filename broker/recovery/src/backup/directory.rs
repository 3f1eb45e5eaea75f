//! Backups in a directory.

use std::collections::BTreeSet;
use std::fs::{self, File, Permissions, TryLockError};
use std::io::{self, Read, Write};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use tempfile::NamedTempFile;

use super::name;
use super::place::{Draft, Folder, Listing};

/// A directory by its absolute path.
pub(super) struct Directory(pub(super) PathBuf);

impl Directory {
    fn files(&self, is_wanted: impl Fn(&str) -> bool) -> io::Result<BTreeSet<String>> {
        let mut names = BTreeSet::new();
        for entry in fs::read_dir(&self.0)? {
            names.extend(entry?.file_name().into_string().ok().filter(|name| is_wanted(name)));
        }
        Ok(names)
    }
}

impl Folder for Directory {
    fn address(&self, name: &str) -> String {
        self.0.join(name).display().to_string()
    }

    fn backups(&self) -> io::Result<Listing> {
        if !self.0.try_exists()? {
            return Ok(Listing::new());
        }
        let with_size = |name: String| {
            let bytes = fs::metadata(self.0.join(&name)).ok().map(|file| file.len());
            (name, bytes)
        };
        Ok(self.files(|name| name::cluster(name).is_some())?.into_iter().map(with_size).collect())
    }

    fn create(&self, name: &str, cluster: u128) -> io::Result<Box<dyn Draft>> {
        let path = self.0.join(name);
        if fs::symlink_metadata(&path).is_ok_and(|found| !found.is_file()) {
            return Err(io::Error::other(
                "it is not a regular file; for a link, a pipe or a device, use --to - and redirect the output",
            ));
        }
        let missing: Vec<_> = self.0.ancestors().take_while(|dir| !dir.exists()).collect();
        fs::create_dir_all(&self.0)?;
        missing.into_iter().try_for_each(sync_name)?;
        // What killed processes left would fill the disk.
        let prefix = format!("unfinished-{cluster:032x}-");
        let left = self.files(|name| name.starts_with(&prefix) && !is_locked(&self.0.join(name)))?;
        left.iter().try_for_each(|name| self.delete(name))?;
        // It has all messages, which are not for every user of the machine.
        let permissions = Permissions::from_mode(0o640);
        let file = tempfile::Builder::new().prefix(&prefix).permissions(permissions).tempfile_in(&self.0)?;
        // Where there are no locks, a second run deletes it, and this one fails at its end.
        let _ = file.as_file().try_lock();
        Ok(Box::new(Unfinished { file, path }))
    }

    fn open(&self, name: &str) -> io::Result<Box<dyn Read>> {
        Ok(Box::new(File::open(self.0.join(name))?))
    }

    fn may_be_write_only(&self) -> bool {
        false
    }

    fn keep_as(&self, name: &str, kept: &str) -> io::Result<()> {
        let (path, kept) = (self.0.join(name), self.0.join(kept));
        // With a link the old name stays, also after a crash. Some file systems have none, or allow none to another user's file.
        match fs::hard_link(&path, &kept) {
            Err(error) if error.kind() != io::ErrorKind::AlreadyExists => fs::rename(&path, &kept)?,
            linked => linked?,
        }
        sync_name(&kept)
    }

    fn delete(&self, name: &str) -> io::Result<()> {
        match fs::remove_file(self.0.join(name)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
            result => result,
        }
    }
}

struct Unfinished {
    file: NamedTempFile,
    path: PathBuf,
}

impl Write for Unfinished {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.file.as_file().write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl Draft for Unfinished {
    fn sync(&mut self) -> io::Result<()> {
        self.file.as_file().sync_all()
    }

    fn publish(self: Box<Self>) -> io::Result<()> {
        self.file.persist(&self.path)?;
        sync_name(&self.path)
    }
}

fn is_locked(path: &Path) -> bool {
    let file = File::options().write(true).open(path);
    file.is_ok_and(|file| matches!(file.try_lock(), Err(TryLockError::WouldBlock)))
}

/// Makes it durable that a path exists.
fn sync_name(path: &Path) -> io::Result<()> {
    path.parent().map_or(Ok(()), |dir| File::open(dir)?.sync_all())
}

#[cfg(test)]
mod tests {
    use std::os::unix::net::UnixListener;

    use super::*;

    /// Such as `/dev/null`, for root.
    #[test]
    fn a_special_file_is_not_replaced() {
        let dir = tempfile::tempdir().unwrap();
        let _socket = UnixListener::bind(dir.path().join("special")).unwrap();
        fs::write(dir.path().join("regular"), "old").unwrap();
        std::os::unix::fs::symlink("regular", dir.path().join("link")).unwrap();
        let folder = Directory(dir.path().to_owned());
        assert!(folder.create("special", 7).is_err());
        assert!(folder.create("link", 7).is_err());
        assert!(folder.create("regular", 7).is_ok());
    }

    #[test]
    fn two_backups_are_written_at_once() {
        let dir = tempfile::tempdir().unwrap();
        let folder = Directory(dir.path().to_owned());
        for draft in ["first", "second"].map(|name| folder.create(name, 7).unwrap()) {
            draft.publish().unwrap();
        }
    }
}
