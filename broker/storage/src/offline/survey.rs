//! What the files of a volume say by themselves.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use super::super::disk::{has_tables, log_dir, tables_dir, without_tables};
use super::super::log::salvage::{LogDamage, Remains};
use super::super::side_file::{Durable, SideFile, Writer};
use super::super::{StoreError, manifest};

/// The files of a volume.
#[derive(Debug)]
pub struct Survey {
    /// Whether anything was ever stored.
    pub has_database: bool,
    /// The file of what had been durable.
    pub side_file: SideFileState,
    /// Format of the volume, and the version that wrote it; None: the side file cannot be read.
    pub format: Option<(u32, String)>,
    /// Bytes of the ballast; None: there is none.
    pub ballast_bytes: Option<u64>,
    /// The newest batch in the log.
    pub log_batch: u64,
    /// What is wrong with the log.
    pub log_damage: Vec<LogDamage>,
    /// Trees whose list of tables cannot be trusted.
    pub damaged_trees: Vec<TreeDamage>,
    pub(super) log: Arc<Remains>,
}

/// What the file of what had been durable says.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SideFileState {
    /// This batch, and all before it, had been synced.
    Number(u64),
    /// There is no file.
    Missing,
    /// Neither slot is whole.
    Unreadable,
}

/// A tree whose list of tables is missing or damaged.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TreeDamage {
    /// The folder of the tree.
    pub path: PathBuf,
    /// What is wrong.
    pub what: String,
    /// None: nothing helps.
    pub mend: Option<Mend>,
}

/// Which list of tables the file `current` of a tree can name instead, by its number.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mend {
    /// The newest one, which is whole.
    NewestList(u64),
    /// The one before it. It may lack a table.
    OlderList(u64),
}

impl From<TreeDamage> for StoreError {
    fn from(damage: TreeDamage) -> Self {
        Self::Damaged { place: damage.path.display().to_string(), detail: damage.what }
    }
}

impl Survey {
    /// Looks at the files in `dir`.
    ///
    /// # Errors
    /// When a newer program wrote them, or the operating system refuses; damage is part of the answer.
    pub fn of(dir: &Path) -> Result<Self, StoreError> {
        let tables = tables_dir(dir);
        let has_database = has_tables(dir)?;
        let (side_file, known) = match SideFile::read(&dir.join("durable")) {
            Ok(Some((durable, writer))) => (SideFileState::Number(durable.batch), Some((durable, writer))),
            Ok(None) => (SideFileState::Missing, None),
            Err(StoreError::Damaged { .. }) => (SideFileState::Unreadable, None),
            Err(error) => return Err(error),
        };
        let (durable, writer): (Option<Durable>, Option<Writer>) = known.unzip();
        let newest = durable.map_or(0, |durable| durable.newest);
        if !has_database && newest > 0 && matches!(without_tables(dir), StoreError::VersionFile) {
            return Err(StoreError::VersionFile);
        }
        let log = Arc::new(Remains::find(&log_dir(dir), durable)?);
        let (log_batch, log_damage) = log.read(|_, _| ())?;
        let ballast_bytes = std::fs::metadata(dir.join("ballast")).ok().map(|file| file.len());
        Ok(Self {
            has_database,
            side_file,
            format: writer.map(|writer| (writer.format, writer.version)),
            ballast_bytes,
            log_batch,
            log_damage,
            damaged_trees: if has_database {
                manifest::damaged_trees(&tables, newest > 0)?
            } else {
                Vec::new()
            },
            log,
        })
    }

    /// The newest batch that is known to have been durable.
    pub fn synced(&self) -> u64 {
        match self.side_file {
            SideFileState::Number(number) => number,
            SideFileState::Missing | SideFileState::Unreadable => 0,
        }
    }
}
