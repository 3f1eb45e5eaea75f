//! Puts the new volume in the place of the old one, safely against a crash at any step.
//!
//! Moving the old database away is the commit point: before it a migration starts over, after it a migration only finishes. The old
//! side file is replaced last, so that in between neither the old nor the new broker accepts the directory.

use std::fs;
use std::path::{Path, PathBuf};

use cmq_storage::offline::format1::{self, SIDE_FILE};
use cmq_storage::offline::{database, sync_names};
use cmq_storage::write_whole;

use super::Error;

pub(super) struct Swap<'a> {
    dir: &'a Path,
}

impl<'a> Swap<'a> {
    pub(super) fn new(dir: &'a Path) -> Self {
        Self { dir }
    }

    /// Where the old data stays, as a data directory that the old program can serve.
    pub(super) fn kept(&self) -> PathBuf {
        self.dir.join("format-1")
    }

    pub(super) fn working_copy(&self) -> PathBuf {
        self.scratch().join("old")
    }

    /// Where the new volume is written.
    pub(super) fn staged(&self) -> PathBuf {
        self.scratch().join("new")
    }

    fn scratch(&self) -> PathBuf {
        self.dir.join("migrating")
    }

    pub(super) fn is_committed(&self) -> bool {
        !format1::has_database(self.dir)
            && format1::has_database(&self.kept())
            && self.staged().join(SIDE_FILE).exists()
    }

    pub(super) fn begin(&self) -> Result<(), Error> {
        if database(&self.kept()).exists() {
            return Err(Error::AlreadyKept(self.kept()));
        }
        self.clean_up()
    }

    pub(super) fn commit(&self) -> Result<(), Error> {
        let kept = self.kept();
        fs::remove_dir_all(self.working_copy())?;
        fs::create_dir_all(&kept)?;
        write_whole(&kept.join(SIDE_FILE), &fs::read(self.dir.join(SIDE_FILE))?)?;
        sync_names(&self.scratch())?;
        sync_names(self.dir)?;
        fs::rename(database(self.dir), database(&kept))?;
        Ok(sync_names(&kept)?)
    }

    pub(super) fn finish(&self) -> Result<(), Error> {
        let staged = self.staged();
        if database(&staged).exists() {
            fs::rename(database(&staged), database(self.dir))?;
        }
        sync_names(self.dir)?;
        fs::rename(staged.join(SIDE_FILE), self.dir.join(SIDE_FILE))?;
        sync_names(self.dir)?;
        self.clean_up()
    }

    pub(super) fn clean_up(&self) -> Result<(), Error> {
        if self.scratch().exists() {
            fs::remove_dir_all(self.scratch())?;
        }
        Ok(())
    }
}
