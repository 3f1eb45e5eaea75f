//! The thread that merges tables: one step of fjall's leveled strategy after each new run.
//!
//! fjall has a worker for this, but nobody can make it wait. Whoever replaces tables by hand has to (see `rewrite`).

use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::mpsc::{Sender, channel};
use std::sync::{Arc, OnceLock};
use std::thread::JoinHandle;

use fjall::compaction::Leveled;
use fjall::{AbstractTree, Keyspace, SeqNo};
use lsm_tree::compaction::{Choice, CompactionStrategy};
use parking_lot::Mutex;

use super::super::options::{LOG_BYTES_MAX, TABLE_BYTES};
use super::super::space::Volume;
use super::super::{StoreError, Tree};
use super::{PILED_RUNS_MAX, cause, damaged, refused};

/// Nobody reads as of an earlier time, so only the newest version of a row is kept, and only the newest list of tables.
pub(super) const KEEP_FROM: SeqNo = SeqNo::MAX;

/// Bytes a row for the filter and the index of its table, at most. fjall's size of a table leaves them out.
const FILTER_BYTES: u64 = 2;

/// What came of a step.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in super::super) enum Merge {
    /// Tables were merged, or moved to another level. More may be due.
    Done,
    /// The levels are as they should be.
    NothingDue,
    /// Somebody else replaces tables of the tree just now.
    Busy,
    /// It would write so many bytes, and the volume has no room for them.
    TooLarge(u64),
}

/// Handle of the thread. Dropping it waits for the step that runs.
pub(super) struct Compactor {
    shared: Arc<CompactorState>,
    thread: Option<(Sender<Tree>, JoinHandle<()>)>,
}

struct CompactorState {
    trees: [Keyspace; 3],
    /// For each tree, the right to replace its tables.
    turns: [Mutex<()>; 3],
    active: AtomicUsize,
    failure: OnceLock<StoreError>,
    is_over: AtomicBool,
}

impl CompactorState {
    fn step(&self, tree: Tree, spare_bytes: u64) -> Result<Merge, StoreError> {
        let Some(_turn) = self.turns[tree as usize].try_lock() else { return Ok(Merge::Busy) };
        let keyspace = &self.trees[tree as usize];
        let Some(bytes) = next_merge_bytes(keyspace) else { return Ok(Merge::NothingDue) };
        let may_wait = bytes > 0 && keyspace.tree.l0_run_count() < PILED_RUNS_MAX;
        if may_wait && bytes + spare_bytes > Volume::of(keyspace.path())?.free {
            return Ok(Merge::TooLarge(bytes));
        }
        let merged = self.counted(|| keyspace.tree.compact(Arc::new(strategy()), KEEP_FROM));
        merged.map(|()| Merge::Done).map_err(|error| match error {
            fjall::LsmError::Io(_) => refused("compact a tree", &error.into()),
            error => damaged(keyspace.path(), &format!("tables cannot be merged: {}", cause(&error.into()))),
        })
    }

    fn counted<T>(&self, compaction: impl FnOnce() -> T) -> T {
        self.active.fetch_add(1, Ordering::Relaxed);
        let result = compaction();
        self.active.fetch_sub(1, Ordering::Relaxed);
        result
    }
}

fn strategy() -> Leveled {
    Leveled::default().with_table_target_size(TABLE_BYTES)
}

/// Bytes of the tables that the next step merges: it writes about as many at most. 0: they only move to another level. None: no step
/// is due. The caller has the turn of the tree.
///
/// fjall chooses again, and takes no strategy of ours. So a run that comes just between the two choices is not counted.
fn next_merge_bytes(keyspace: &Keyspace) -> Option<u64> {
    let version = keyspace.tree.current_version();
    // The last argument says which tables other compactions have taken.
    match strategy().choose(&version, keyspace.tree.tree_config(), &Default::default()) {
        Choice::DoNothing => None,
        Choice::Move(_) | Choice::Drop(_) => Some(0),
        Choice::Merge(input) => {
            let merged = version.iter_tables().filter(|table| input.table_ids.contains(&table.id()));
            Some(
                merged.map(|table| table.metadata.file_size + FILTER_BYTES * table.metadata.item_count).sum(),
            )
        }
    }
}

impl Compactor {
    pub(super) fn start(trees: [Keyspace; 3]) -> Result<Self, StoreError> {
        let shared = Arc::new(CompactorState {
            trees,
            turns: Default::default(),
            active: 0.into(),
            failure: OnceLock::new(),
            is_over: false.into(),
        });
        let (wake, woken) = channel();
        let own = shared.clone();
        let run = move || {
            let mut trees = woken.iter().take_while(|_| !own.is_over.load(Ordering::Acquire));
            // All of the log may be moved meanwhile.
            if let Err(error) = trees.try_for_each(|tree| own.step(tree, LOG_BYTES_MAX).map(drop)) {
                own.failure.get_or_init(|| error);
            }
        };
        let thread = std::thread::Builder::new()
            .name("compactor".to_owned())
            .spawn(run)
            .map_err(|error| StoreError::Io("start the compactor", error.to_string()))?;
        Ok(Self { shared, thread: Some((wake, thread)) })
    }

    /// Has the thread do a step.
    pub(super) fn wake(&self, tree: Tree) {
        if let Some((wake, _)) = &self.thread {
            // That it has ended is for `check_health` to say.
            let _ = wake.send(tree);
        }
    }

    /// Does a step on the caller's thread, if `spare_bytes` of the volume stay free during it.
    pub(super) fn step(&self, tree: Tree, spare_bytes: u64) -> Result<Merge, StoreError> {
        self.shared.step(tree, spare_bytes)
    }

    /// Waits until nobody else replaces tables of a tree, and runs a compaction of the caller's.
    pub(super) fn exclusively<T>(&self, tree: Tree, compaction: impl FnOnce() -> T) -> T {
        let _turn = self.shared.turns[tree as usize].lock();
        self.shared.counted(compaction)
    }

    /// Compactions of any kind that run now.
    pub(super) fn active(&self) -> usize {
        self.shared.active.load(Ordering::Relaxed)
    }

    /// Fails once a step of the thread has failed.
    pub(super) fn check_health(&self) -> Result<(), StoreError> {
        if self.thread.as_ref().is_some_and(|(_, thread)| !thread.is_finished()) {
            return Ok(());
        }
        let panicked = || StoreError::Io("compact in the background", "the compactor panicked".to_owned());
        Err(self.shared.failure.get().cloned().unwrap_or_else(panicked))
    }

    /// The thread does no more steps.
    pub(super) fn stop(&self) {
        self.shared.is_over.store(true, Ordering::Release);
    }
}

impl Drop for Compactor {
    fn drop(&mut self) {
        self.stop();
        if let Some((wake, thread)) = self.thread.take() {
            drop(wake);
            // A panic has lost nothing.
            let _ = thread.join();
        }
    }
}
