//! The files of a volume of format 1, which kept all rows in one fjall database directly in `db`.

use std::path::Path;

use bytes::Bytes;
use cmq_base::checksum;
use fjall::{Database, Keyspace, KeyspaceCreateOptions};

use super::super::files::io_error;
use super::super::tables::FJALL_MARKER;
use super::super::{StoreError, Tree};
use super::database;
use super::image::copy_folder;

/// The file beside the database that names the newest synced batch.
pub const SIDE_FILE: &str = "durable";
const SIDE_FILE_MAGIC: &[u8] = b"cmqdur\0\x01";
const SLOT_SPACING: usize = 4096;
/// The row that every commit overwrote: format u8, first batch u64, last batch u64, synced batch u64.
const BATCH_KEY: &[u8] = b"\0cmq.batch";

/// Whether `dir` is a volume of format 1. That includes one whose migration was interrupted.
pub fn is_in(dir: &Path) -> bool {
    has_database(dir) || synced_batch(dir).is_some()
}

/// Whether the database in `dir` is of format 1.
pub fn has_database(dir: &Path) -> bool {
    database(dir).join(FJALL_MARKER).exists()
}

/// Fails on a volume of format 1. Commands call this before they write anything, or judge what they find.
pub fn refuse(dir: &Path) -> Result<(), StoreError> {
    if is_in(dir) { Err(StoreError::NeedsMigration(dir.display().to_string())) } else { Ok(()) }
}

/// The batch in the newer of the side file's intact slots. A slot is: magic, round u64, batch u64, CRC-32C.
fn synced_batch(dir: &Path) -> Option<u64> {
    let batch = |slot: &[u8]| {
        let (content, rest) = slot.split_first_chunk::<24>()?;
        let is_intact = rest.starts_with(&checksum::of(content).to_le_bytes());
        let batch = u64::from_le_bytes(*content.last_chunk()?);
        (is_intact && content.starts_with(SIDE_FILE_MAGIC)).then_some(batch)
    };
    std::fs::read(dir.join(SIDE_FILE)).ok()?.chunks(SLOT_SPACING).filter_map(batch).max()
}

/// Makes a working copy of the volume, because fjall writes to a database that it opens. Tables are immutable, and only linked.
pub fn copy(dir: &Path, to: &Path) -> Result<(), StoreError> {
    if !has_database(dir) || synced_batch(dir).is_none() {
        return Err(corrupt("the file `durable` or `db/version` is missing or unreadable"));
    }
    copy_folder(&database(dir), &database(to))?;
    let copied = std::fs::copy(dir.join(SIDE_FILE), to.join(SIDE_FILE));
    copied.map(drop).map_err(|error| io_error("copy the side file", dir, &error))
}

/// Corruption in the volume that is being migrated.
pub fn corrupt(detail: impl ToString) -> StoreError {
    StoreError::Damaged { place: "the volume of format 1".into(), detail: detail.to_string() }
}

/// The rows of a working copy.
pub struct Rows {
    log: Keyspace,
    state: Keyspace,
    meta: Keyspace,
    _database: Database,
}

impl Rows {
    /// Opens what [`copy`] made.
    pub fn open(dir: &Path) -> Result<Self, StoreError> {
        // Without workers fjall compacts nothing, which would need room for one more copy.
        let db = Database::builder(database(dir)).worker_threads_unchecked(0).open().map_err(unreadable)?;
        let tree = |name| match db.keyspace_exists(name) {
            true => db.keyspace(name, KeyspaceCreateOptions::default).map_err(unreadable),
            false => Err(corrupt(format!("the tree `{name}` is missing"))),
        };
        let rows = Self { log: tree("log")?, state: tree("state")?, meta: tree("meta")?, _database: db };
        // fjall silently truncates a journal at corruption. Only the side file shows that batches are missing.
        let row = rows.get(Tree::Meta, BATCH_KEY)?.unwrap_or_default();
        let found = row.get(9..).and_then(<[u8]>::first_chunk).copied().map_or(0, u64::from_le_bytes);
        match synced_batch(dir) {
            Some(expected) if found < expected => Err(StoreError::LostTail { found, expected }),
            _ => Ok(rows),
        }
    }

    /// The value of one row.
    pub fn get(&self, tree: Tree, key: &[u8]) -> Result<Option<Bytes>, StoreError> {
        Ok(self.tree(tree).get(key).map_err(unreadable)?.map(Into::into))
    }

    /// Keys and values with `from <= key < to`, in ascending order.
    pub fn scan(
        &self,
        tree: Tree,
        from: Bytes,
        to: Bytes,
    ) -> impl Iterator<Item = Result<(Bytes, Bytes), StoreError>> {
        self.tree(tree).range(from..to).map(|row| {
            let (key, value) = row.into_inner().map_err(unreadable)?;
            Ok((key.into(), value.into()))
        })
    }

    fn tree(&self, tree: Tree) -> &Keyspace {
        match tree {
            Tree::Log => &self.log,
            Tree::State => &self.state,
            Tree::Meta => &self.meta,
        }
    }
}

fn unreadable(error: fjall::Error) -> StoreError {
    match error {
        fjall::Error::Io(error) => StoreError::Io("read the volume of format 1", error.to_string()),
        error => corrupt(error),
    }
}
