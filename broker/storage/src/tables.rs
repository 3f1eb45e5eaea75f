//! Tables on disk, kept by fjall: every row that outlives the log.
//!
//! Rows come only as sorted runs that the mover writes, so fjall's own journal and memtables stay empty: what is here is synced,
//! and what is not here yet is still in the log.

pub(super) mod census;
mod check;
mod compactor;
mod liveness;
mod options;
pub(super) mod rewrite;

use std::collections::BTreeMap;
use std::fs::File;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::{Path, PathBuf};

use bytes::Bytes;
use fjall::{AbstractTree, Database, Keyspace, Slice};
use parking_lot::{Mutex, MutexGuard};

use super::files::{io_error, read_error};
use super::options::{KEY_BYTES_MAX, OPEN_FILES_MAX, SHARED_VALUE_BYTES_MIN, TABLE_BYTES};
use super::pace::Pace;
use super::{PREFIX_BYTES, StoreError, Tree, manifest};
pub(super) use compactor::Merge;
use compactor::{Compactor, KEEP_FROM};

/// The trees in the order of all arrays by tree.
pub(super) const ALL_TREES: [Tree; 3] = [Tree::Log, Tree::State, Tree::Meta];
/// fjall writes this file when it has made a database, which has no trees yet.
pub(super) const FJALL_MARKER: &str = "version";
/// Where fjall has the tables of a tree, each under its number.
pub(super) const TABLES_DIR: &str = "tables";
/// What [`StoreError::Io`] says was tried when a table could not be read.
pub(super) const READ_A_ROW: &str = "read a row";
/// Runs of a tree that fjall can list. It stores their number in one byte, unchecked: with more, the tree would not open again.
const LISTED_RUNS_MAX: usize = u8::MAX as usize;
/// Runs that may pile up while they cannot be merged. Then the mover waits in any case, and a merge is tried even without room for a
/// copy: it writes less if rows are deleted.
pub(super) const PILED_RUNS_MAX: usize = 240;

/// The three trees.
pub(super) struct Tables {
    /// It ends before the database does.
    compactor: Compactor,
    db: Database,
    /// In the order of [`ALL_TREES`].
    trees: [Keyspace; 3],
    full_compactions: [Mutex<FullCompaction>; 3],
    dir: PathBuf,
}

/// How it stands with [`Tables::compact`] for a tree.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum FullCompaction {
    #[default]
    Idle,
    /// [`Tables::merge`] does nothing until the end of it.
    Running,
    /// It would fail at the same place again.
    Failed,
}

/// Figures of a tree.
#[derive(Clone, Copy, Debug)]
pub(super) struct TreeFigures {
    /// Bytes on disk.
    pub(super) bytes: u64,
    /// Rows in tables, delete marks included.
    pub(super) rows: u64,
}

impl Tables {
    /// Opens the tables in `dir`, or makes them.
    ///
    /// # Errors
    /// When they are damaged, or the operating system refuses.
    pub(super) fn open(dir: &Path, cache_bytes: u64) -> Result<Self, StoreError> {
        // fjall makes its lock only with a new database. Whoever has deleted it as stale may have been wrong.
        if dir.join(FJALL_MARKER).exists() && !dir.join("lock").exists() {
            let detail = "db/trees/lock is missing: make sure that no broker uses this data, and create it as an empty file";
            return Err(StoreError::Io("open the tables", detail.to_owned()));
        }
        manifest::sync(dir)?;
        let open = || {
            let db = Database::builder(dir)
                .cache_size(cache_bytes)
                .manual_journal_persist(true)
                .worker_threads_unchecked(0)
                .max_cached_files(Some(OPEN_FILES_MAX))
                .open()?;
            let open_tree = |tree| db.keyspace(options::name(tree), || options::options(tree));
            let [log, state, meta] = ALL_TREES.map(open_tree);
            Ok::<_, fjall::Error>((db, [log?, state?, meta?]))
        };
        // Damage makes fjall fail an assertion in places.
        match catch_unwind(AssertUnwindSafe(open)) {
            Ok(Ok((db, trees))) => {
                // fjall does this only if it finds its journal. New runs would count as older than those that are there.
                let newest = trees.iter().filter_map(|keyspace| keyspace.tree.get_highest_seqno()).max();
                db.supervisor.seqno.fetch_max(newest.map_or(0, |newest| newest + 1));
                let compactor = Compactor::start(trees.clone())?;
                Ok(Self { compactor, db, trees, full_compactions: Default::default(), dir: dir.to_owned() })
            }
            Ok(Err(error)) => Err(open_error(dir, &error)),
            Err(_) => Err(damaged(dir, "fjall failed an assertion while it read it")),
        }
    }

    fn tree(&self, tree: Tree) -> &Keyspace {
        &self.trees[tree as usize]
    }

    pub(super) fn get(&self, tree: Tree, key: &[u8]) -> Result<Option<Bytes>, StoreError> {
        let value = self.tree(tree).get(key).map_err(|error| self.read_error(tree, &error))?;
        Ok(value.map(|value| detached(value.into())))
    }

    /// Rows with `from <= key < to` in order.
    pub(super) fn range(
        &self,
        tree: Tree,
        range: impl std::ops::RangeBounds<Bytes>,
    ) -> impl DoubleEndedIterator<Item = Result<(Bytes, Bytes), StoreError>> {
        self.tree(tree).range(range).map(move |row| {
            let (key, value) = row.into_inner().map_err(|error| self.read_error(tree, &error))?;
            Ok((detached(key.into()), detached(value.into())))
        })
    }

    /// The first key, from `from` on, at which a table ends. A scan up to it reads at most one table of each run.
    pub(super) fn next_end(&self, tree: Tree, from: &[u8]) -> Option<Bytes> {
        let version = self.tree(tree).tree.current_version();
        let runs = version.iter_levels().flat_map(|level| level.iter());
        let next = runs.filter_map(|run| {
            run.get(run.partition_point(|table| table.metadata.key_range.max()[..] < *from))
        });
        next.map(|table| &table.metadata.key_range.max()[..]).min().map(Bytes::copy_from_slice)
    }

    /// Writes a sorted run of rows, and marks for those without a value. It is synced when this returns, and newer than all that is
    /// there. `next` is asked until it has no more. If it fails, no reader sees the run, and its file stays until the next open.
    pub(super) fn ingest(
        &self,
        tree: Tree,
        pace: &mut Pace<'_>,
        mut next: impl FnMut() -> Result<Option<(Bytes, Option<Bytes>)>, StoreError>,
    ) -> Result<(), StoreError> {
        if self.runs(tree) >= LISTED_RUNS_MAX {
            return Err(StoreError::Io("write a table", "too many runs wait to be merged".to_owned()));
        }
        let refused = |error: fjall::Error| refused("write a table", &error);
        let keyspace = self.tree(tree);
        let path = keyspace.path().join(TABLES_DIR).join(keyspace.tree.next_table_id().to_string());
        let mut run = keyspace.start_ingestion().map_err(refused)?;
        // fjall does not lend its file. Should a compaction take that number first, its table is synced in pieces instead of this one.
        let file = File::open(&path).ok();
        while let Some((key, value)) = next()? {
            let bytes = key.len() + value.as_ref().map_or(0, Bytes::len);
            match value {
                Some(value) => run.write(key, value),
                None => run.write_tombstone(key),
            }
            .map_err(refused)?;
            if let Some(file) = &file {
                pace.wrote(file, bytes).map_err(|error| io_error("write a table", &path, &error))?;
            }
        }
        run.finish().map_err(refused)?;
        self.compactor.wake(tree);
        self.delete_old_lists(tree)
    }

    /// Each change writes a new list of all tables. fjall deletes the old ones only after a merge, and that may have to wait.
    fn delete_old_lists(&self, tree: Tree) -> Result<(), StoreError> {
        let keyspace = self.tree(tree);
        let deleted = keyspace.tree.get_version_history_lock().maintenance(keyspace.path(), KEEP_FROM);
        deleted.map_err(|error| refused("delete old lists of tables", &error.into()))
    }

    /// Sorted runs of a tree that wait to be merged.
    pub(super) fn runs(&self, tree: Tree) -> usize {
        self.tree(tree).tree.l0_run_count()
    }

    /// Fails when a compaction has failed.
    pub(super) fn check_health(&self) -> Result<(), StoreError> {
        self.compactor.check_health()
    }

    pub(super) fn figures(&self, tree: Tree) -> TreeFigures {
        let keyspace = self.tree(tree);
        TreeFigures { bytes: keyspace.disk_space(), rows: keyspace.approximate_len() as u64 }
    }

    /// Merges all tables of a tree; blocks until it is done. If it fails, what it wrote stays until the next open.
    pub(super) fn compact(&self, tree: Tree) -> Result<(), StoreError> {
        let compacted = self.compactor.exclusively(tree, || {
            *self.state(tree) = FullCompaction::Running;
            let compacted = self.tree(tree).tree.major_compact(TABLE_BYTES, KEEP_FROM);
            *self.state(tree) = if compacted.is_ok() { FullCompaction::Idle } else { FullCompaction::Failed };
            compacted
        });
        compacted.map_err(|error| match error {
            fjall::LsmError::Io(ref cause) if is_refusal(cause) => refused("compact a tree", &error.into()),
            error => self.read_error(tree, &error.into()),
        })
    }

    pub(super) fn full_compaction(&self, tree: Tree) -> FullCompaction {
        *self.state(tree)
    }

    fn state(&self, tree: Tree) -> MutexGuard<'_, FullCompaction> {
        self.full_compactions[tree as usize].lock()
    }

    /// Does the next merge that is due, if `spare_bytes` of the volume stay free during it.
    pub(super) fn merge(&self, tree: Tree, spare_bytes: u64) -> Result<Merge, StoreError> {
        self.compactor.step(tree, spare_bytes)
    }

    /// The last key of each prefix of [`PREFIX_BYTES`] that a tree has. Deleted rows and marks count too: to find the first row that
    /// readers see, all of a backlog that was deleted before it would have to be read.
    pub(super) fn last_keys(&self, tree: Tree) -> Result<Vec<Bytes>, StoreError> {
        let mut last_keys: BTreeMap<Bytes, Bytes> = BTreeMap::new();
        let version = self.tree(tree).tree.current_version();
        for table in version.iter_tables() {
            let keys = &table.metadata.key_range;
            let mut key = Bytes::copy_from_slice(keys.max());
            loop {
                // A rewrite may end its table with a mark whose key is longer than that of any row.
                key.truncate(KEY_BYTES_MAX);
                let prefix = key.slice(..key.len().min(PREFIX_BYTES));
                let last = last_keys.entry(prefix.clone()).or_default();
                if *last < key {
                    *last = key;
                }
                if keys.min()[..] >= prefix[..] {
                    break;
                }
                let Some(row) = table.range(..Slice::from(prefix)).next_back() else { break };
                let row = row.map_err(|error| self.read_error(tree, &error.into()))?;
                key = Bytes::copy_from_slice(&row.key.user_key);
            }
        }
        Ok(last_keys.into_values().collect())
    }

    /// Bytes of all tables.
    pub(super) fn disk_bytes(&self) -> u64 {
        self.trees.iter().map(Keyspace::disk_space).sum()
    }

    pub(super) fn cache_bytes(&self) -> u64 {
        self.db.cache_size()
    }

    pub(super) fn active_compactions(&self) -> usize {
        self.compactor.active()
    }

    fn read_error(&self, tree: Tree, error: &fjall::Error) -> StoreError {
        match error {
            fjall::Error::Io(error) | fjall::Error::Storage(fjall::LsmError::Io(error))
                if is_refusal(error) =>
            {
                read_error(READ_A_ROW, &self.dir, error)
            }
            error => damaged(
                &self.dir,
                &format!("a row of {} cannot be read: {}", options::name(tree), cause(error)),
            ),
        }
    }
}

/// A small value keeps neither its block nor what it was read with in memory.
pub(super) fn detached(value: Bytes) -> Bytes {
    if value.len() < SHARED_VALUE_BYTES_MIN { Bytes::copy_from_slice(&value) } else { value }
}

fn damaged(place: &Path, detail: &str) -> StoreError {
    StoreError::Damaged { place: place.display().to_string(), detail: detail.to_owned() }
}

/// Why the tables did not open.
fn open_error(dir: &Path, error: &fjall::Error) -> StoreError {
    use fjall::Error;
    match error {
        Error::Locked => StoreError::InUse(dir.display().to_string()),
        Error::Io(error) | Error::Storage(fjall::LsmError::Io(error)) if is_refusal(error) => {
            read_error("open the tables", dir, error)
        }
        Error::InvalidVersion(None) => StoreError::VersionFile,
        Error::InvalidVersion(_) | Error::Storage(fjall::LsmError::InvalidVersion(_)) => damaged(
            dir,
            "the tables were written by a version of the database that this program does not know",
        ),
        error => damaged(dir, &cause(error)),
    }
}

/// Whether the operating system refused for a reason outside the files. A member gives up damaged data, so damage is only what a damaged
/// file makes fjall ask for: files that are not there, places beyond their end, negative offsets.
fn is_refusal(error: &std::io::Error) -> bool {
    use std::io::ErrorKind::{
        InvalidData, InvalidInput, IsADirectory, NotADirectory, NotFound, Other, UnexpectedEof,
    };
    // Not by the number: a library between may have kept only the kind.
    !matches!(
        error.kind(),
        InvalidData | InvalidInput | IsADirectory | NotADirectory | NotFound | Other | UnexpectedEof
    )
}

/// Why a write failed. The process has to end.
fn refused(what: &'static str, error: &fjall::Error) -> StoreError {
    StoreError::Io(what, cause(error))
}

/// An error of fjall in words. Its own `Display` prints the `Debug` form.
fn cause(error: &fjall::Error) -> String {
    use fjall::{Error, LsmError};
    tracing::debug!(?error, "fjall failed");
    match error {
        Error::Io(error) | Error::Storage(LsmError::Io(error)) => return error.to_string(),
        Error::Storage(LsmError::ChecksumMismatch { .. }) => "checksum mismatch in a block of a table",
        Error::Unrecoverable | Error::Storage(LsmError::Unrecoverable) => {
            "a file of the tables is missing or corrupt"
        }
        Error::JournalRecovery(_) => "the journal of the tables is corrupt",
        Error::Poisoned => "an earlier write or sync failed",
        _ => "a file of the tables has an invalid structure",
    }
    .to_owned()
}

/// Checks the lists of tables, which fjall would trust; all of them must be there when `is_complete`.
pub(super) fn check_lists(dir: &Path, is_complete: bool) -> Result<(), StoreError> {
    if dir.join(FJALL_MARKER).exists() { manifest::check(dir, is_complete) } else { Ok(()) }
}

#[cfg(test)]
mod tests;
