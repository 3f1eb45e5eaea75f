//! What a pass can do, whether for space or to erase: choose tables that can be rewritten together, and rewrite them.

use std::cell::Cell;
use std::time::{Duration, Instant};

use parking_lot::MutexGuard;

use crate::committer::Queue;
use crate::disk::DiskStore;
use crate::options::{COMPACTION_BYTES_MAX, MOVE_ROOM_BYTES, is_small_store};
use crate::pace::Pace;
use crate::tables::READ_A_ROW;
use crate::tables::census::{Keys, Listed};
use crate::tables::rewrite::{DROPPED_BYTES_MAX, DROPPED_TABLES_MAX};
use crate::{Room, StoreError, Tree};

/// A rewrite that writes no more than so many bytes is done however little is free.
pub(super) const FEW_BYTES: u64 = 1 << 20;

/// Bytes of the tables that are dropped in one turn, about. One table for each move would fall behind the mover.
pub(super) const TURN_BYTES: u64 = 64 << 20;
/// A mover that is behind has the tables to itself for up to so many times as long as a turn of rewrites took.
const REST_FACTOR: u32 = 4;
/// Pause between two looks at it.
const REST_STEP: Duration = Duration::from_millis(5);

/// A table, and all others within its range of keys: fjall drops them only together.
#[derive(Debug)]
pub(super) struct Group {
    pub(super) keys: Keys,
    pub(super) tables: Vec<Listed>,
}

impl Group {
    pub(super) fn bytes(&self) -> u64 {
        self.tables.iter().map(|table| table.bytes).sum()
    }

    pub(super) fn parts(&self) -> (&Keys, &[Listed]) {
        (&self.keys, &self.tables)
    }

    pub(super) fn has(&self, table: &Listed) -> bool {
        self.tables.iter().any(|own| own.id == table.id)
    }
}

/// One pass over the trees.
pub(super) struct Pass<'a> {
    pub(super) store: &'a DiskStore,
    queue: &'a Queue,
    /// Tests take fewer than [`DROPPED_TABLES_MAX`].
    pub(super) group_tables_max: usize,
    freed_bytes: Cell<u64>,
}

impl<'a> Pass<'a> {
    pub(super) fn new(store: &'a DiskStore, queue: &'a Queue) -> Self {
        let group_tables_max = if is_small_store() { 4 } else { DROPPED_TABLES_MAX };
        Self { store, queue, group_tables_max, freed_bytes: Cell::new(0) }
    }

    /// Whether the store closes.
    pub(super) fn is_over(&self) -> bool {
        self.queue.is_over()
    }

    pub(super) fn pace(&self) -> Pace<'a> {
        let queue = self.queue;
        self.store.pace(move || queue.is_over())
    }

    /// Bytes by which rewrites have shrunk the trees so far.
    pub(super) fn freed_bytes(&self) -> u64 {
        self.freed_bytes.get()
    }

    /// The tables within the range of a table. It is not among them if it was replaced.
    pub(super) fn group(&self, tree: Tree, table: &Listed) -> Group {
        Group { keys: table.keys.clone(), tables: self.store.tables().within(tree, &table.keys) }
    }

    /// Whether one rewrite may read all of a group.
    pub(super) fn is_small(&self, group: &Group) -> bool {
        group.bytes() <= DROPPED_BYTES_MAX && group.tables.len() <= self.group_tables_max
    }

    /// Whether there is room for a new table.
    pub(super) fn has_room_for(&self, bytes: u64) -> bool {
        fits(bytes, self.store.space().uncapped_free())
    }

    /// Whether there is room for a flush that frees nothing.
    pub(super) fn has_room_to_flush(&self) -> bool {
        self.store.space().uncapped_free() > MOVE_ROOM_BYTES
    }

    /// Waits for the right to rewrite.
    pub(super) fn turn(&self) -> Turn<'_> {
        Turn {
            pass: self,
            moving: Some(self.store.moving()),
            began: Instant::now(),
            dropped_bytes: 0,
            has_written: false,
        }
    }
}

/// A time in which the mover waits, and tables can be rewritten.
pub(super) struct Turn<'a> {
    pass: &'a Pass<'a>,
    moving: Option<MutexGuard<'a, ()>>,
    began: Instant,
    dropped_bytes: u64,
    has_written: bool,
}

impl Turn<'_> {
    /// Rewrites a group, of which at most `live_bytes` stay. False: it has changed.
    pub(super) fn rewrite(&mut self, tree: Tree, group: &Group, live_bytes: u64) -> Result<bool, StoreError> {
        let (pass, store) = (self.pass, self.pass.store);
        let bytes_before = store.tree_figures(tree).bytes;
        tracing::debug!(?tree, bytes = group.bytes(), "a rewrite begins");
        let is_done = store.tables().rewrite(tree, group.parts(), &mut pass.pace())?;
        tracing::debug!(?tree, is_done, "a rewrite ends");
        if is_done {
            store.counters().forced_compaction();
            pass.freed_bytes
                .update(|freed| freed + bytes_before.saturating_sub(store.tree_figures(tree).bytes));
        }
        self.dropped_bytes += group.bytes();
        self.has_written |= live_bytes > 0;
        Ok(is_done)
    }

    /// Does the merges that a new run, or the space that came back, make due.
    pub(super) fn merge(&self, tree: Tree) -> Result<(), StoreError> {
        let store = self.pass.store;
        if self.has_written || store.room() == Room::BelowReserve { store.merge_first(tree) } else { Ok(()) }
    }

    /// Whether the mover should go on before another rewrite.
    pub(super) fn is_used_up(&self) -> bool {
        self.dropped_bytes >= TURN_BYTES || self.has_written && self.pass.store.is_mover_behind()
    }
}

/// The pace of a rewrite does not help a mover that is behind: it hurries then, and the merges after it have no pace at all.
impl Drop for Turn<'_> {
    fn drop(&mut self) {
        self.moving = None;
        let (pass, until) = (self.pass, Instant::now() + REST_FACTOR * self.began.elapsed());
        while self.has_written && pass.store.is_mover_behind() && Instant::now() < until && !pass.is_over() {
            std::thread::sleep(REST_STEP);
        }
    }
}

/// Whether there is room for a new table, which may be merged with others.
pub(super) fn fits(bytes: u64, free_bytes: u64) -> bool {
    bytes <= FEW_BYTES || bytes + COMPACTION_BYTES_MAX <= free_bytes
}

/// Damage and failed reads stop only what needs those rows. They are reported by whoever reads the rows for a client.
pub(super) fn unless_damaged<T>(result: Result<T, StoreError>) -> Result<Option<T>, StoreError> {
    match result {
        Err(error @ (StoreError::Damaged { .. } | StoreError::Io(READ_A_ROW, _))) => {
            tracing::error!(%error, "could not win space back");
            Ok(None)
        }
        result => result.map(Some),
    }
}
