//! Rows on disk behind a small trait: apply a batch, read, scan. What the rows mean is the business of the layers above.
//!
//! Invariant: whoever reads a row is the one thread that also builds the batches, and it never reads a row that a batch in
//! flight touches. So a read needs no view of its own, and never sees half of a batch.
//!
//! Start at [`Store`], then [`disk::DiskStore`]: it writes each batch to a WAL, and flushes the rows that stay to fjall's tables.

pub mod budget;
pub mod committer;
#[cfg(any(test, feature = "test-support"))]
pub mod conformance;
mod damage;
pub mod disk;
mod files;
#[cfg(feature = "fuzzing")]
#[doc(hidden)]
pub mod fuzzing;
mod keeper;
mod key;
mod log;
mod manifest;
mod merges;
mod mover;
pub mod offline;
pub mod options;
mod pace;
mod page_cache;
pub mod pressure;
mod recent;
mod scrub;
mod side_file;
mod space;
mod tables;

pub use files::write_whole;
pub use space::{Room, free_bytes_once_open};

pub use recent::ROW_BYTES;

use bytes::Bytes;

/// Bytes of a key in [`Tree::Log`] within which rows are put in ascending order.
pub const PREFIX_BYTES: usize = 6;

/// The three trees of a node. Groups and queues are told apart by key prefixes, for a tree costs memory and syncs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Tree {
    /// Log entries: header rows and body rows. The bodies of messages live here, once. A key is put only if it is not there, so
    /// that a row that is deleted soon leaves no trace.
    Log,
    /// Pages of the state machines.
    State,
    /// Small rows of the node and its groups: hard states, applied indexes.
    Meta,
}

/// One change of a row.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Write {
    /// Inserts or overwrites.
    Put(Tree, Bytes, Bytes),
    /// Removes the row, if it is there.
    Delete(Tree, Bytes),
}

impl Write {
    /// The row that is changed.
    pub fn key(&self) -> &Bytes {
        match self {
            Self::Put(_, key, _) | Self::Delete(_, key) => key,
        }
    }

    /// Bytes of the value.
    pub fn value_bytes(&self) -> usize {
        match self {
            Self::Put(_, _, value) => value.len(),
            Self::Delete(..) => 0,
        }
    }
}

/// Changes that become visible, and durable, together.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Batch {
    /// Consecutive, from 1 on for a new volume. The storage stores it with the batch and finds lost ones by it at the
    /// next open.
    pub number: u64,
    /// In order: a later write of the same row wins.
    pub writes: Vec<Write>,
}

impl Batch {
    /// Bytes of keys and values.
    pub fn bytes(&self) -> usize {
        self.writes.iter().map(|write| write.key().len() + write.value_bytes()).sum()
    }
}

/// Where a scan stops, whichever comes first. At least one row is returned if there is one.
#[derive(Clone, Copy, Debug)]
pub struct ScanLimit {
    /// Rows.
    pub rows: usize,
    /// Bytes of keys and values.
    pub bytes: usize,
}

/// Why the storage could not do what it was asked to.
#[derive(Clone, Debug, thiserror::Error)]
pub enum StoreError {
    /// A row or file is damaged: its checksum does not fit, or the database refuses to open.
    #[error("damaged data in {place}: {detail}")]
    Damaged {
        /// File or row.
        place: String,
        /// What was found.
        detail: String,
    },
    /// The file in which fjall notes its format is missing or damaged. It is the same in all data directories.
    #[error(
        "db/trees/version is missing or damaged in the data directory: copy it from a new one of the same version. That loses no data"
    )]
    VersionFile,
    /// The volume lost batches that had been synced.
    #[error(
        "the volume lost data that had been synced: it holds batch {found}, batch {expected} had been durable"
    )]
    LostTail {
        /// Number of the newest batch that is there.
        found: u64,
        /// Number that was known to be durable.
        expected: u64,
    },
    /// A newer program wrote the volume, in a way that this one does not understand.
    #[error(
        "the data was written by version {written_by} (format {format}, this program knows {known}): use version \
         {written_by} or later"
    )]
    TooNew {
        /// Format of the volume.
        format: u32,
        /// Format of this program.
        known: u32,
        /// Version of the program that wrote it.
        written_by: String,
    },
    /// An older program wrote the volume, in a way that this one does not understand any more.
    #[error(
        "the data was written by version {written_by} in an older format ({format}, this program reads {known} and later): \
         use the program that wrote it, or an empty data directory"
    )]
    TooOld {
        /// Format of the volume.
        format: u32,
        /// The oldest format that this program reads.
        known: u32,
        /// Version of the program that wrote it.
        written_by: String,
    },
    /// The data directory is of format 1.
    #[error(
        "{0} holds data in format 1, of an earlier release, and was left untouched: `cmq-broker migrate --data-dir {0}` converts \
         it with all messages; see docs/upgrade.md#migrate-format-1"
    )]
    NeedsMigration(String),
    /// A newer program wrote what is to be read, whose commands mean what this one does not know.
    #[error("{place} is written for engine version {version}, this broker knows {known}: use {remedy}")]
    NewerEngine {
        /// What was read.
        place: String,
        /// Version of the meaning of commands.
        version: u32,
        /// The newest one that this program knows.
        known: u32,
        /// Which program to use.
        remedy: String,
    },
    /// What is to be read is so old that this program does not know any more what its commands mean.
    #[error(
        "{place} is written for engine version {version}, this broker knows {known} and later: use an older broker that knows \
         both, and let it run for a day"
    )]
    OlderEngine {
        /// What was read.
        place: String,
        /// Version of the meaning of commands.
        version: u32,
        /// The oldest one that this program knows.
        known: u32,
    },
    /// The directory holds something else.
    #[error("{place} is no database of a broker, and {missing} is missing: choose another data directory")]
    Foreign {
        /// What stands where the database would be.
        place: String,
        /// The file of ours that is not there.
        missing: String,
    },
    /// Another process has the directory open.
    #[error("another process uses the data directory {0}: stop it, or choose another directory")]
    InUse(String),
    /// A restore of a backup was interrupted.
    #[error(
        "a backup was being restored into {0}, and that was interrupted: restore it again, or begin with an empty volume"
    )]
    HalfRestored(String),
    /// A repair was interrupted between the old database and the new one.
    #[error(
        "a repair was interrupted at its last step: `cmq-broker repair --data-dir {0} --apply` finishes it"
    )]
    HalfRepaired(String),
    /// The volume could never hold what the store needs.
    #[error("the volume of {dir} has {total} bytes; at least {minimum} are needed (a claim of 1 GiB)")]
    VolumeTooSmall {
        /// The data directory.
        dir: String,
        /// Bytes of the volume.
        total: u64,
        /// Bytes that are needed.
        minimum: u64,
    },
    /// The operating system refused: no room, no permission, a broken disk. The process cannot go on with this volume.
    #[error("storage failed while it tried to {0}: {1}")]
    Io(&'static str, String),
}

impl StoreError {
    /// Whether data is damaged or missing.
    pub fn is_damage(&self) -> bool {
        matches!(self, Self::Damaged { .. } | Self::VersionFile | Self::LostTail { .. })
    }

    /// Whether it is damage whose text does not say what helps.
    pub fn needs_advice(&self) -> bool {
        self.is_damage() && !matches!(self, Self::VersionFile)
    }
}

/// Rows on disk, or in the simulator's memory.
pub trait Store {
    /// Reads one row.
    ///
    /// # Errors
    /// When the row is damaged or the disk fails; a missing row is `None`.
    fn get(&self, tree: Tree, key: &[u8]) -> Result<Option<Bytes>, StoreError>;

    /// Reads rows with `from <= key < to` in ascending order.
    ///
    /// # Errors
    /// When a row is damaged or the disk fails.
    fn scan(
        &self,
        tree: Tree,
        from: &[u8],
        to: &[u8],
        limit: ScanLimit,
    ) -> Result<Vec<(Bytes, Bytes)>, StoreError>;

    /// The last key, from `from` on, up to which a scan reads a bounded number of bytes even if all rows are deleted. None: it
    /// does so up to the end.
    fn part_end(&self, _tree: Tree, _from: &[u8]) -> Option<Bytes> {
        None
    }

    /// One step of a long scan, for a caller that must not be held up by gigabytes of deleted rows.
    ///
    /// # Errors
    /// When a row is damaged or the disk fails.
    fn scan_part(&self, tree: Tree, from: &[u8], to: &[u8], limit: ScanLimit) -> Result<Part, StoreError> {
        let end = self.part_end(tree, from).filter(|end| end[..] < *to);
        let behind = end.as_ref().map(|end| [end, &[0][..]].concat());
        let rows = self.scan(tree, from, behind.as_deref().unwrap_or(to), limit)?;
        Ok(Part { last: rows.last().map(|(key, _)| key.clone()).or(end), rows })
    }
}

/// What a step of a long scan has found.
#[derive(Debug, Default)]
pub struct Part {
    /// There may be none, and more behind them.
    pub rows: Vec<(Bytes, Bytes)>,
    /// The key after which the scan goes on; None: it is over. It may be that of a deleted row, with zeros appended.
    pub last: Option<Bytes>,
}
