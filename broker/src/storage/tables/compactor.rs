//! The thread that merges tables: one step of fjall's leveled strategy after each new run.
//!
//! fjall has a worker for this, but nobody can make it wait. Whoever replaces tables by hand has to (see `rewrite`).

use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::mpsc::{Sender, channel};
use std::sync::{Arc, Mutex, OnceLock, PoisonError, TryLockError};
use std::thread::JoinHandle;

use fjall::compaction::Leveled;
use fjall::{AbstractTree, Keyspace, SeqNo};
use lsm_tree::compaction::{Choice, CompactionStrategy};

use super::super::options::{COMPACTION_BYTES_MAX, LOG_BYTES_MAX, TABLE_BYTES};
use super::super::space::Volume;
use super::super::{StoreError, Tree};
use super::{PILED_RUNS_MAX, damaged, refused};

/// Nobody reads as of an earlier time, so only the newest version of a row is kept, and only the newest list of tables.
pub(super) const KEEP_FROM: SeqNo = SeqNo::MAX;

/// Handle of the thread. Dropping it waits for the step that runs.
pub(super) struct Compactor {
    shared: Arc<Shared>,
    thread: Option<(Sender<Tree>, JoinHandle<()>)>,
}

struct Shared {
    trees: [Keyspace; 3],
    /// For each tree, the right to replace its tables.
    turns: [Mutex<()>; 3],
    active: AtomicUsize,
    failure: OnceLock<StoreError>,
    is_over: AtomicBool,
}

impl Shared {
    fn step(&self, tree: Tree) -> Result<bool, StoreError> {
        let turn = self.turns[tree as usize].try_lock();
        if matches!(turn, Err(TryLockError::WouldBlock)) {
            return Ok(true);
        }
        let keyspace = &self.trees[tree as usize];
        let may_wait = keyspace.tree.l0_run_count() < PILED_RUNS_MAX;
        if may_wait && !fits(next_merge_bytes(keyspace), Volume::of(keyspace.path())?.free) {
            return Ok(false);
        }
        let merged = self.counted(|| keyspace.tree.compact(Arc::new(strategy()), KEEP_FROM));
        merged.map(|()| true).map_err(|error| match error {
            fjall::LsmError::Io(_) => refused("compact a tree", &error.into()),
            error => damaged(keyspace.path(), &format!("tables cannot be merged: {error}")),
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

/// Bytes of the tables that the next step merges: it writes about as many at most. The caller has the turn of the tree.
///
/// fjall chooses again, and takes no strategy of ours. So a run that comes just between the two choices is not counted.
pub(super) fn next_merge_bytes(keyspace: &Keyspace) -> u64 {
    let version = keyspace.tree.current_version();
    // The last argument says which tables other compactions have taken.
    let choice = strategy().choose(&version, keyspace.tree.tree_config(), &Default::default());
    let Choice::Merge(input) = choice else { return 0 };
    let merged = version.iter_tables().filter(|table| input.table_ids.contains(&table.id()));
    merged.map(|table| table.metadata.file_size).sum()
}

/// Whether there is room for a merge. One that is larger than its part of the reserve must leave the part of the log.
pub(super) fn fits(bytes: u64, free_bytes: u64) -> bool {
    let left = if bytes > COMPACTION_BYTES_MAX { LOG_BYTES_MAX } else { 0 };
    bytes + left <= free_bytes
}

impl Compactor {
    pub(super) fn start(trees: [Keyspace; 3]) -> Result<Self, StoreError> {
        let shared = Arc::new(Shared {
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
            if let Err(error) = trees.try_for_each(|tree| own.step(tree).map(drop)) {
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

    /// Does a step on the caller's thread, unless the tree is somebody else's just now. False: the volume has no room for it.
    pub(super) fn step(&self, tree: Tree) -> Result<bool, StoreError> {
        self.shared.step(tree)
    }

    /// Waits until nobody else replaces tables of a tree, and runs a compaction of the caller's.
    pub(super) fn exclusively<T>(&self, tree: Tree, compaction: impl FnOnce() -> T) -> T {
        let _turn = self.shared.turns[tree as usize].lock().unwrap_or_else(PoisonError::into_inner);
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
}

impl Drop for Compactor {
    fn drop(&mut self) {
        self.shared.is_over.store(true, Ordering::Release);
        if let Some((wake, thread)) = self.thread.take() {
            drop(wake);
            // A panic has lost nothing.
            let _ = thread.join();
        }
    }
}
