//! The store of a real broker: rows on one volume, in a log and in the tables behind it.
//!
//! ```text
//! commit ──▶ log ──mover──▶ tables        lock      one process at a time
//!             │               │           durable   what had been synced (`side_file`)
//!          `recent`           │           db/log    the log
//! read ───▶ index ──not here─▶┘           db/trees  the tables
//!                                         ballast   room that gives way (`space`)
//! ```
//! Reads come from the driver thread while the committer writes; that they need no snapshot is the invariant of the layer.

mod commit;
mod in_flight;
mod open;
mod read;
#[cfg(test)]
mod tests;

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use parking_lot::{Mutex, MutexGuard, RwLock, RwLockReadGuard, RwLockWriteGuard};

use super::budget::MemoryBudget;
use super::damage::DamageMark;
use super::files::DirLock;
use super::log::check::WrittenLife;
use super::log::segment::Segment;
use super::log::{Files, Log};
use super::offline::Guard;
use super::options::{Options, ReclaimPolicy};
use super::pressure::{Counters, StorePressure};
use super::recent::{ROW_BYTES, Recent};
use super::side_file::{Durable, Note, SideFile};
use super::space::{Ballast, Room, Space};
use super::tables::{ALL_TREES, Tables, TreeFigures};
use super::{StoreError, Tree};
pub(super) use commit::Begun;
use in_flight::InFlight;
pub(super) use open::{
    check_not_half_repaired, database, has_tables, log_dir, repaired, restoring, tables_dir, without_tables,
};
pub(super) use read::{bounds, get, read_all, scan};

/// Handle of an open store; cheap to clone. The volume is closed when the last one goes.
#[derive(Clone)]
pub struct DiskStore {
    inner: Arc<Inner>,
}

struct Inner {
    tables: Tables,
    recent: RwLock<Recent>,
    log: Mutex<Log>,
    in_flight: InFlight,
    files: Arc<Files>,
    side_file: Mutex<SideFile>,
    note: Note,
    /// Taken by who moves rows to the tables.
    moving: Mutex<()>,
    /// Held while waiting for `moving`. A mutex is not fair: without this one, a mover that never rests would keep all others out.
    next_to_move: Mutex<()>,
    database: PathBuf,
    memory: MemoryBudget,
    reclaim: ReclaimPolicy,
    merges_first_below_bytes: u64,
    scrub_interval: Option<Duration>,
    /// The newest batch at the open.
    last_batch: u64,
    /// The newest batch that is known to be synced.
    durable: AtomicU64,
    space: Space,
    /// None in a temporary directory.
    ballast: Option<Ballast>,
    counters: Counters,
    damage: DamageMark,
    /// Dropped last: nobody else may open the directory before the tables are closed.
    lock: DirLock,
}

impl DiskStore {
    /// Opens the volume in `options.dir`, or makes a new one there.
    ///
    /// # Errors
    /// Every state in which the volume must not be used, with what to do about it: in use, too small, too new, damaged,
    /// shorter than what had been synced, or refused by the operating system.
    pub fn open(options: &Options) -> Result<Self, StoreError> {
        open::open(options)
    }

    /// Whether a directory has a volume, or a part of one.
    pub fn is_in(dir: &Path) -> bool {
        open::is_in(dir)
    }

    /// Makes an empty volume in a directory. From then on, one whose data is gone can be told from a new one.
    ///
    /// # Errors
    /// When it cannot be written.
    pub fn prepare(dir: &Path) -> Result<(), StoreError> {
        open::prepare(dir)
    }

    /// Puts the data of a directory into the directory `replaced` in it, and makes an empty volume. Data that is there already
    /// stays, and the other is deleted.
    ///
    /// # Errors
    /// When a file cannot be moved.
    pub fn set_aside(dir: &Path, _held: &Guard) -> Result<(), StoreError> {
        open::set_aside(dir)
    }

    /// Whether a directory has data that was set aside.
    pub fn has_aside(dir: &Path) -> bool {
        open::has_aside(dir)
    }

    /// Deletes the data that was set aside.
    ///
    /// # Errors
    /// When a file cannot be deleted.
    pub fn delete_aside(dir: &Path) -> Result<(), StoreError> {
        open::delete_aside(dir)
    }

    /// The number of the newest batch when the store was opened; the next one submitted must be one higher.
    pub fn last_batch(&self) -> u64 {
        self.inner.last_batch
    }

    /// The number of the newest batch that is known to be durable.
    pub fn durable_batch(&self) -> u64 {
        self.inner.durable.load(Ordering::Acquire)
    }

    /// Whether new messages may be taken. As of at most a quarter of a second ago; costs nothing.
    pub fn room(&self) -> Room {
        self.inner.space.room()
    }

    /// Whether the messages that other brokers have taken must wait too, as of the same look.
    pub fn is_on_last_reserve(&self) -> bool {
        self.inner.space.is_on_last_reserve()
    }

    /// Free bytes of the volume, as of the same look.
    pub fn free_bytes(&self) -> u64 {
        self.inner.space.free()
    }

    /// Bytes of the volume in all, as of the same look.
    pub fn total_bytes(&self) -> u64 {
        self.inner.space.total()
    }

    /// Whether a read or the scrub has found damage, maybe before the open. Costs nothing.
    pub fn is_damaged(&self) -> bool {
        self.damage().is_set()
    }

    /// Takes note of why rows could not be used, for [`Self::is_damaged`]. The first damage costs a sync.
    pub fn note_failure(&self, error: &StoreError) {
        if error.is_damage() {
            self.damage().met();
        }
    }

    /// Figures for metrics. Blocks while the tables sync: not for an async task, and not for every message.
    pub fn pressure(&self) -> StorePressure {
        // The index is let go at once: the tables may keep us waiting for several syncs, and commits would wait too.
        let (log_rows, log_segments) = {
            let recent = self.recent();
            (recent.rows(), recent.lives())
        };
        let tables = self.tables();
        let mut pressure = StorePressure {
            table_runs: ALL_TREES.map(|tree| tables.runs(tree)),
            active_compactions: tables.active_compactions(),
            block_cache_bytes: tables.cache_bytes(),
            log_rows,
            log_segments,
            log_bytes: self.inner.files.bytes(),
            disk_bytes: tables.disk_bytes() + self.inner.files.bytes(),
            free_bytes: self.free_bytes(),
            reserve_bytes: self.space().reserve_bytes(),
            durable_batch: self.durable_batch(),
            ..StorePressure::default()
        };
        self.inner.counters.fill(&mut pressure);
        pressure
    }
}

/// For the threads of the storage.
impl DiskStore {
    pub(super) fn tables(&self) -> &Tables {
        &self.inner.tables
    }

    /// The folder with log and tables.
    pub(super) fn database(&self) -> &Path {
        &self.inner.database
    }

    pub(super) fn files(&self) -> &Files {
        &self.inner.files
    }

    pub(super) fn space(&self) -> &Space {
        &self.inner.space
    }

    pub(super) fn counters(&self) -> &Counters {
        &self.inner.counters
    }

    pub(super) fn damage(&self) -> &DamageMark {
        &self.inner.damage
    }

    pub(super) fn reclaim_policy(&self) -> &ReclaimPolicy {
        &self.inner.reclaim
    }

    pub(super) fn merges_first_below_bytes(&self) -> u64 {
        self.inner.merges_first_below_bytes
    }

    pub(super) fn scrub_interval(&self) -> Option<Duration> {
        self.inner.scrub_interval
    }

    /// What the log holds now. Waits for the commits that are under way; nothing, if one of them fails.
    pub(super) fn written_lives(&self) -> Vec<WrittenLife> {
        self.synced_log().map(|log| log.written(&self.recent().segments())).unwrap_or_default()
    }

    pub(super) fn check_directory(&self) -> Result<(), StoreError> {
        self.inner.lock.check()
    }

    pub(super) fn recent(&self) -> RwLockReadGuard<'_, Recent> {
        self.inner.recent.read()
    }

    pub(super) fn recent_mut(&self) -> RwLockWriteGuard<'_, Recent> {
        self.inner.recent.write()
    }

    /// The right to move rows to the tables.
    pub(super) fn moving(&self) -> MutexGuard<'_, ()> {
        let _next = self.inner.next_to_move.lock();
        self.inner.moving.lock()
    }

    /// Lets what is written from now on go into a new life, so that the one before can be moved.
    pub(super) fn begin_new_life(&self) -> Result<(), StoreError> {
        let mut log = self.synced_log()?;
        self.end_life(&mut log)
    }

    fn end_life(&self, log: &mut Log) -> Result<(), StoreError> {
        log.begin_life(&mut |segment| self.begin_life(segment))?;
        self.recent_mut().written_to(log.segment().life());
        Ok(())
    }

    fn begin_life(&self, segment: &Arc<Segment>) -> Result<(), StoreError> {
        self.recent_mut().begin_life(segment.clone());
        self.remember(|durable| durable.newest = segment.life())
    }

    /// Changes what the side file remembers.
    pub(super) fn remember(&self, change: impl FnOnce(&mut Durable)) -> Result<(), StoreError> {
        let mut file = self.inner.side_file.lock();
        let mut durable = file.durable();
        change(&mut durable);
        let old = file.durable();
        if durable.start != old.start {
            // Into both slots: each must be enough when the files before the start are gone.
            file.store(durable)?;
        }
        if durable == old { Ok(()) } else { file.store(durable) }
    }

    /// Rows that the index may hold.
    pub(super) fn rows_max(&self) -> usize {
        (self.inner.memory.log_index / ROW_BYTES) as usize
    }

    /// Makes the ballast again when there is room. May take a while.
    pub(super) fn restore_ballast(&self) {
        if let Some(ballast) = &self.inner.ballast {
            ballast.restore_if_room(self.free_bytes());
        }
    }

    pub(super) fn tree_figures(&self, tree: Tree) -> TreeFigures {
        self.inner.tables.figures(tree)
    }
}
