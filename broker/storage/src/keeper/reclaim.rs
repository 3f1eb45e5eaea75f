//! Space that comes back while the process runs.
//!
//! A delete is a mark over a row, and both stay until a compaction meets them. fjall compacts by the bytes of its levels, and marks
//! are small: gigabytes of deleted messages can stay for good. So a thread of its own frees them, in one of two ways:
//!
//! * A tree in which most rows are dead is compacted as a whole, once the store has gone quiet. That needs room for two copies.
//! * Without that room, after that has met damage, and whenever the volume gets tight, its tables are rewritten one by one.
//!
//! A table is rewritten when half of it is deleted; while sends are refused, a fifth is enough, unless a merge waits for free space. A
//! rewrite keeps a tombstone only while it hides a row of another table. Until then scans must skip deleted rows, so long ones stop at
//! the end of each table (`Store::scan_part`).

use std::collections::HashMap;
use std::sync::Arc;
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use super::super::committer::Queue;
use super::super::disk::DiskStore;
use super::super::merges::RUNS_MAX;
use super::super::options::{COMPACTION_BYTES_MAX, RESERVE_BYTES, ReclaimPolicy};
use super::super::space::Space;
use super::super::tables::FullCompaction;
use super::super::tables::rewrite::Rewrite;
use super::super::{Room, StoreError, Tree};

/// The trees that grow with the messages.
const TREES: [Tree; 2] = [Tree::Log, Tree::State];
/// A table is rewritten when this percentage of its bytes becomes free. Below that, waiting may free more.
const FREED_PERCENT_MIN: u64 = 50;
/// The same while sends are refused.
const FREED_PERCENT_MIN_SHORT: u64 = 20;
/// A rewrite that writes no more than so many bytes is done however little is free.
const FEW_BYTES: u64 = 1 << 20;
/// While sends are taken, the pause after a pass is at least so many times as long as the pass.
const PAUSE_FACTOR: u32 = 4;
/// Pause between two looks at a pass that is to end.
const END_PAUSE: Duration = Duration::from_millis(1);

/// Decides when a pass is due, and runs the thread.
pub(super) struct Reclaimer {
    store: DiskStore,
    queue: Arc<Queue>,
    last_pass: Instant,
    rests_until: Instant,
    written: u64,
    deletes: u64,
    /// Deletes happened that no pass has covered, or the last pass has left something to do.
    is_due: bool,
    plans: Plans,
    running: Option<JoinHandle<Pass>>,
}

/// The plan for each table, with the marks and bytes in its range of keys when it was made. It is made again only if these change.
type Plans = HashMap<(Tree, u64), ((u64, u64), Option<Rewrite>)>;

impl Reclaimer {
    pub(super) fn new(store: DiskStore, queue: Arc<Queue>) -> Self {
        let (last_pass, rests_until, plans) = (Instant::now(), Instant::now(), Plans::new());
        // A restart may have come between the deletes and the pass.
        Self {
            store,
            queue,
            last_pass,
            rests_until,
            written: 0,
            deletes: 0,
            is_due: true,
            plans,
            running: None,
        }
    }

    pub(super) fn tick(&mut self) {
        if let Some(run) = self.running.take_if(|run| run.is_finished()) {
            self.rests_until = Instant::now() + PAUSE_FACTOR * self.last_pass.elapsed();
            match run.join() {
                Ok(pass) => (self.is_due, self.plans) = (self.is_due || pass.is_due, pass.plans),
                // A pass that panicked won nothing back.
                Err(_) => self.is_due = true,
            }
        }
        let policy = *self.store.reclaim_policy();
        let (is_tight, is_short) = (is_tight(&self.store), self.store.room() == Room::BelowReserve);
        let interval = if is_tight { short_interval(&self.store) } else { policy.interval };
        let rests = !is_short && Instant::now() < self.rests_until;
        if self.last_pass.elapsed() < interval || rests || self.running.is_some() {
            return;
        }
        self.last_pass = Instant::now();
        let (written, deletes) = self.store.counters().totals();
        let is_quiet = written - self.written <= policy.quiet_bytes_max;
        // Below the reserve, smaller gains count.
        self.is_due |= deletes != self.deletes || is_short && !self.plans.is_empty();
        (self.written, self.deletes) = (written, deletes);
        if !self.is_due || !(is_quiet || is_tight) {
            return;
        }
        let mut pass =
            Pass { store: self.store.clone(), queue: self.queue.clone(), plans: Plans::new(), is_due: false };
        let before = std::mem::take(&mut self.plans);
        let run = std::thread::Builder::new().name("reclaim".to_owned()).spawn(move || {
            if let Err(error) = pass.run(before, is_quiet || is_short) {
                pass.queue.fail(error);
            }
            pass
        });
        match run {
            Ok(run) => {
                self.running = Some(run);
                self.is_due = false;
            }
            Err(error) => tracing::error!(%error, "no thread to win space back"),
        }
    }
}

/// Waits for the pass, which keeps the volume open. But not for a full compaction: that cannot be stopped and may take minutes, and
/// the end of the process cuts it off without harm.
impl Drop for Reclaimer {
    fn drop(&mut self) {
        let Some(run) = self.running.take() else { return };
        while !run.is_finished() {
            if TREES.iter().any(|tree| self.store.tables().full_compaction(*tree) == FullCompaction::Running)
            {
                return;
            }
            std::thread::sleep(END_PAUSE);
        }
        // A panic has lost nothing.
        let _ = run.join();
    }
}

/// Each pass adds runs, and a tree can have only so many. While they cannot be merged, passes get rarer, so that slow consumers
/// have days to make room.
fn short_interval(store: &DiskStore) -> Duration {
    let runs = TREES.map(|tree| store.tables().runs(tree)).into_iter().fold(0, usize::max);
    let piled = if store.space().holds_up_a_merge() { runs.saturating_sub(RUNS_MAX) } else { 0 };
    store.reclaim_policy().short_interval * (1 + piled as u32)
}

fn is_tight(store: &DiskStore) -> bool {
    let free_later = store.free_bytes().saturating_sub(store.tables().disk_bytes() / 2);
    store.room() == Room::BelowReserve || free_later < store.reclaim_policy().tight_below_bytes
}

/// One pass over the trees.
struct Pass {
    store: DiskStore,
    queue: Arc<Queue>,
    plans: Plans,
    /// Whether another one has something to do, also without more deletes.
    is_due: bool,
}

impl Pass {
    /// `moves_log`: the marks that are still in the log count too. A busy store moves them soon by itself, and more gently.
    fn run(&mut self, mut before: Plans, moves_log: bool) -> Result<(), StoreError> {
        let store = self.store.clone();
        let policy = store.reclaim_policy();
        let is_large = |tree: &Tree| store.tree_figures(*tree).bytes >= policy.tree_bytes_min;
        if moves_log && TREES.iter().any(is_large) {
            store.move_all()?;
        }
        self.is_due = !moves_log;
        for tree in TREES.into_iter().filter(is_large) {
            if self.queue.is_over() {
                break;
            }
            let (figures, started) = (store.tree_figures(tree), Instant::now());
            // A mark and the row that it hides. How many bytes are dead cannot be told from that.
            let is_mostly_dead = 2 * figures.delete_marks * 100 >= figures.rows * policy.dead_percent_min;
            if is_mostly_dead
                && !is_tight(&store)
                && store.tables().full_compaction(tree) != FullCompaction::Failed
                // Twice: what it has written must not make sends wait for what it might write.
                && store.free_bytes() >= 2 * figures.bytes + RESERVE_BYTES
            {
                let compacted =
                    store.space().while_compacting(figures.bytes, || store.tables().compact(tree));
                if unless_damaged(compacted)?.is_some() {
                    store.counters().forced_compaction();
                }
            } else if is_mostly_dead || is_tight(&store) {
                self.rewrite_tables(tree, &mut before)?;
            }
            let (bytes_before, bytes_after) = (figures.bytes, store.tree_figures(tree).bytes);
            if bytes_after < bytes_before {
                let seconds = started.elapsed().as_secs_f64();
                tracing::info!(?tree, bytes_before, bytes_after, seconds, "won space back");
            }
        }
        Ok(())
    }

    fn rewrite_tables(&mut self, tree: Tree, before: &mut Plans) -> Result<(), StoreError> {
        let (store, tables, mut lacks_room) = (&self.store, self.store.tables(), false);
        for (table, keys) in tables.list(tree).into_iter().take_while(|_| !self.queue.is_over()) {
            let Some(marks @ 1..) = unless_damaged(tables.marks(tree, &keys))? else { continue };
            let seen = (marks, tables.planned_bytes(tree, table, &keys));
            let mut plan = match before.remove(&(tree, table)) {
                Some((known, plan)) if known == seen => plan,
                _ => unless_damaged(tables.plan(tree, &keys))?.flatten(),
            };
            let is_due = |plan: &&Rewrite| {
                is_worth_it(plan.dropped, plan.kept, freed_percent_min(store.space()), store.reclaim_policy())
            };
            if let Some(due) = plan.as_ref().filter(is_due) {
                if !fits(due.kept, store.space().uncapped_free()) {
                    lacks_room = true;
                } else {
                    let moving = store.moving();
                    if unless_damaged(tables.rewrite(tree, due))? == Some(true) {
                        store.counters().forced_compaction();
                    }
                    store.merge_first(tree)?;
                    drop(moving);
                    // Other tables of the list may have been replaced by now.
                    (plan, self.is_due) = (None, true);
                }
            }
            self.plans.insert((tree, table), (seen, plan));
        }
        if lacks_room {
            tracing::warn!(?tree, free_bytes = store.free_bytes(), "no room to win space back");
            self.is_due = true;
        }
        Ok(())
    }
}

fn freed_percent_min(space: &Space) -> u64 {
    // What stays becomes a part of the next merge. If that lacks room, it must not grow by more than is freed.
    let is_in_need = space.room() == Room::BelowReserve && !space.holds_up_a_merge();
    if is_in_need { FREED_PERCENT_MIN_SHORT } else { FREED_PERCENT_MIN }
}

/// Whether tables of `dropped` bytes should be replaced by one of `kept` bytes.
fn is_worth_it(dropped: u64, kept: u64, percent_min: u64, policy: &ReclaimPolicy) -> bool {
    kept == 0 && dropped > 0
        || dropped.saturating_sub(kept) >= policy.freed_bytes_min.max(dropped * percent_min / 100)
}

/// Whether there is room for a new table, which may be merged with others.
fn fits(bytes: u64, free_bytes: u64) -> bool {
    bytes <= FEW_BYTES || bytes + COMPACTION_BYTES_MAX <= free_bytes
}

/// Damage stops only what needs the damaged rows. It is reported by whoever reads them for a client.
fn unless_damaged<T>(result: Result<T, StoreError>) -> Result<Option<T>, StoreError> {
    match result {
        Err(error @ StoreError::Damaged { .. }) => {
            tracing::error!(%error, "could not win space back");
            Ok(None)
        }
        result => result.map(Some),
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;

    use super::*;
    use crate::budget::MemoryBudget;
    use crate::options::{LAST_RESERVE_BYTES, Options, VOLUME_BYTES_MIN};
    use crate::pace::Pace;

    const MIB: u64 = 1 << 20;

    /// A pass for which no tree is too small, and no volume tight.
    fn pass_over_empty_store() -> (tempfile::TempDir, Pass) {
        let dir = tempfile::tempdir().unwrap();
        let reclaim = ReclaimPolicy { tree_bytes_min: 1, tight_below_bytes: 0, ..ReclaimPolicy::default() };
        let options = Options { reclaim, ..Options::new(dir.path(), MemoryBudget::split(64 * MIB).unwrap()) };
        let (store, queue) = (DiskStore::open(&options).unwrap(), Arc::new(Queue::new(0)));
        (dir, Pass { store, queue, plans: Plans::new(), is_due: false })
    }

    /// Writes a run with the first keys; None: marks that delete them.
    fn ingest(store: &DiskStore, count: u64, value: Option<Bytes>) {
        let mut rows = (0..count).map(|row| (Bytes::copy_from_slice(&row.to_be_bytes()), value.clone()));
        store.tables().ingest(Tree::Log, &mut Pace::at_once(), || Ok(rows.next())).unwrap();
    }

    #[test]
    fn smaller_gains_count_while_sends_are_refused() {
        let dir = tempfile::tempdir().unwrap();
        let space = Space::look(dir.path(), None).unwrap();
        // Bytes before and after, and whether that is enough above the reserve and below it.
        for (dropped, kept, expected) in [
            (30 * MIB, 15 * MIB, [true, true]),
            (30 * MIB, 16 * MIB, [false, true]),
            (30 * MIB, 24 * MIB, [false, true]),
            (30 * MIB, 25 * MIB, [false, false]),
            (30 * MIB, 31 * MIB, [false, false]),
            (MIB, 1, [false, false]),
            (0, 0, [false, false]),
            // Many shards leave many small tables.
            (MIB / 2, 0, [true, true]),
        ] {
            let is_enough = |free_bytes| {
                space.note(free_bytes);
                is_worth_it(dropped, kept, freed_percent_min(&space), &ReclaimPolicy::default())
            };
            assert_eq!([u64::MAX, 0].map(is_enough), expected, "{kept} of {dropped}");
        }
    }

    #[test]
    fn while_a_merge_lacks_room_passes_get_rarer_and_keep_less() {
        let dir = tempfile::tempdir().unwrap();
        let store =
            DiskStore::open(&Options::new(dir.path(), MemoryBudget::split(64 * MIB).unwrap())).unwrap();
        store.tables().stop_compactor();
        for _ in 0..RUNS_MAX + 2 {
            let mut mark = Some((Bytes::from_static(b"key"), None));
            store.tables().ingest(Tree::Log, &mut Pace::at_once(), || Ok(mark.take())).unwrap();
        }
        let usual = store.reclaim_policy().short_interval;
        assert_eq!(short_interval(&store), usual);
        store.space().keep_for_merge(Tree::Log, u64::MAX / 2).unwrap();
        assert_eq!(store.room(), Room::BelowReserve);
        assert_eq!(
            (short_interval(&store), freed_percent_min(store.space())),
            (3 * usual, FREED_PERCENT_MIN)
        );
    }

    /// Else a volume that is quite full could never free anything.
    #[test]
    fn a_table_of_which_little_stays_needs_no_room() {
        assert!(fits(MIB, 0));
        assert!(!fits(2 * MIB, COMPACTION_BYTES_MAX));
        assert!(fits(2 * MIB, COMPACTION_BYTES_MAX + 2 * MIB));
    }

    #[test]
    fn a_store_above_its_cap_wins_space_back() {
        let dir = tempfile::tempdir().unwrap();
        let reclaim = ReclaimPolicy { tree_bytes_min: 1, ..ReclaimPolicy::default() };
        let options = Options { reclaim, ..Options::new(dir.path(), MemoryBudget::split(64 * MIB).unwrap()) };
        let store = DiskStore::open_capped(&options, Some(VOLUME_BYTES_MIN)).unwrap();
        std::fs::File::create(dir.path().join("sparse")).unwrap().set_len(VOLUME_BYTES_MIN).unwrap();
        assert_eq!(store.space().refresh().unwrap().free, 0);
        store.tables().stop_compactor();
        let mut incompressible = vec![0; 64 << 10];
        fastrand::Rng::with_seed(1).fill(&mut incompressible);
        ingest(&store, 200, Some(incompressible.into()));
        ingest(&store, 150, None);
        let before = store.tree_figures(Tree::Log).bytes;

        let mut pass = Pass { store, queue: Arc::new(Queue::new(0)), plans: Plans::new(), is_due: false };
        pass.run(Plans::new(), false).unwrap();
        let after = pass.store.tree_figures(Tree::Log).bytes;
        assert!(FEW_BYTES < after && after < before / 2, "{after} of {before} bytes");
    }

    /// A member that begins anew, and a restore, go on with the directory in the same process.
    #[test]
    fn no_pass_keeps_the_volume_open() {
        let dir = tempfile::tempdir().unwrap();
        let reclaim = ReclaimPolicy {
            short_interval: Duration::ZERO,
            tree_bytes_min: 0,
            tight_below_bytes: u64::MAX,
            ..ReclaimPolicy::default()
        };
        let options = Options { reclaim, ..Options::new(dir.path(), MemoryBudget::split(64 * MIB).unwrap()) };
        let store = DiskStore::open(&options).unwrap();
        let mut reclaimer = Reclaimer::new(store.clone(), Arc::new(Queue::new(0)));
        // The pass waits for this until a moment after the close has begun.
        let moving = store.moving();
        reclaimer.tick();
        assert!(reclaimer.running.is_some());
        let closing = std::thread::spawn(move || drop(reclaimer));
        std::thread::sleep(Duration::from_millis(100));
        assert!(!closing.is_finished(), "the pass was left running");
        drop(moving);
        closing.join().unwrap();
        drop(store);
        crate::offline::Guard::take(dir.path()).unwrap();
    }

    #[test]
    fn sends_leave_room_for_a_full_compaction() {
        let (_dir, mut pass) = pass_over_empty_store();
        let store = pass.store.clone();
        ingest(&store, 200, Some(vec![7; 1_000].into()));
        ingest(&store, 150, None);
        let kept = RESERVE_BYTES + store.tree_figures(Tree::Log).bytes;
        let run = store.tables().with_compactions_held(Tree::Log, || {
            let run = std::thread::spawn(move || pass.run(Plans::new(), false));
            let started = Instant::now();
            while store.space().reserve_bytes() < kept {
                assert!(started.elapsed() < Duration::from_secs(20), "no room is kept");
                std::thread::sleep(END_PAUSE);
            }
            store.space().note(LAST_RESERVE_BYTES);
            assert!(store.is_on_last_reserve(), "a follower would take it");
            run
        });
        run.join().unwrap().unwrap();
        assert_eq!(store.space().reserve_bytes(), RESERVE_BYTES);
    }

    /// Keys only ascend, so no merge would ever meet them.
    #[test]
    fn marks_go_when_the_rows_are_gone_that_they_hid() {
        let dir = tempfile::tempdir().unwrap();
        let reclaim =
            ReclaimPolicy { tree_bytes_min: 1, tight_below_bytes: u64::MAX, ..ReclaimPolicy::default() };
        let options = Options { reclaim, ..Options::new(dir.path(), MemoryBudget::split(64 * MIB).unwrap()) };
        let (store, queue) = (DiskStore::open(&options).unwrap(), Arc::new(Queue::new(0)));
        store.tables().stop_compactor();
        // No table lies within another one.
        for (numbers, value) in [(0..200_u64, Some(Bytes::from_static(b"x"))), (100..300, None)] {
            let mut rows = numbers.map(|row| (Bytes::copy_from_slice(&row.to_be_bytes()), value.clone()));
            store.tables().ingest(Tree::Log, &mut Pace::at_once(), || Ok(rows.next())).unwrap();
        }
        let mut pass = Pass { store: store.clone(), queue, plans: Plans::new(), is_due: false };
        let mut rows_after_passes = || {
            for _ in 0..3 {
                let before = std::mem::take(&mut pass.plans);
                pass.run(before, false).unwrap();
            }
            (store.tables().range(Tree::Log, ..).count(), store.tree_figures(Tree::Log).rows)
        };
        assert_eq!(rows_after_passes(), (100, 400), "the marks hide rows that are not worth a rewrite");
        ingest(&store, 100, None);
        assert_eq!(rows_after_passes(), (0, 0));
    }

    /// What a failed compaction wrote stays until the next open.
    #[test]
    fn passes_over_a_damaged_tree_do_not_fill_the_disk() {
        let (dir, mut pass) = pass_over_empty_store();
        let files = || std::fs::read_dir(dir.path().join("db/trees/keyspaces/1/tables")).unwrap();
        ingest(&pass.store, 200, Some(vec![7; 1_000].into()));
        let path = files().next().unwrap().unwrap().path();
        let mut bytes = std::fs::read(&path).unwrap();
        bytes[100_000] ^= 1;
        std::fs::write(&path, bytes).unwrap();
        ingest(&pass.store, 150, None);

        pass.run(Plans::new(), false).unwrap();
        let after_first = files().count();
        pass.run(Plans::new(), false).unwrap();
        assert_eq!(files().count(), after_first);
    }
}
