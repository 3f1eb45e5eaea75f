//! The merges that must be done before a tree gets another run. The compactor does the others, in its own time.
//!
//! A merge takes all runs that wait, and needs room for a copy of them. One that is put off only grows. So where little is free, all
//! that are due come first: then none is much larger than its part of the reserve.
//!
//! While sends are accepted, no merge begins after the first second. If one does not fit, sends are refused until it does, and runs pile
//! up so that deletes go on. At 240 runs it is tried anyway: fjall can list only 255.

use std::time::{Duration, Instant};

use super::disk::DiskStore;
use super::options::LAST_RESERVE_BYTES;
use super::tables::{FullCompaction, Merge, PILED_RUNS_MAX};
use super::{Room, StoreError, Tree};

/// Sorted runs of a tree that may wait to be merged: reads look into each.
pub(super) const RUNS_MAX: usize = 8;
/// For so long a run waits for merges while sends are taken, which fill the log. Many may be due at the first time.
const MERGES_FIRST_FOR: Duration = Duration::from_secs(1);
/// Pause between two looks at a tree whose tables somebody else replaces.
const BUSY_PAUSE: Duration = Duration::from_millis(1);

/// By how much the log may grow during a merge, in bytes.
#[derive(Clone, Copy, Debug)]
struct LogGrowth {
    /// By all other writes, which are slow.
    besides_sends: u64,
    /// By sends: the files that it has not made yet.
    by_sends: u64,
}

impl LogGrowth {
    /// What a merge has to leave of so many free bytes. Sends take nothing of the last reserve.
    fn within(self, free_bytes: u64) -> u64 {
        self.besides_sends + self.by_sends.min(free_bytes.saturating_sub(LAST_RESERVE_BYTES))
    }
}

impl DiskStore {
    /// Does the merges that must not wait for another run. If one does not fit, sends are refused until it does. The caller has the
    /// right to move, so that no run comes meanwhile.
    pub(super) fn merge_first(&self, tree: Tree) -> Result<(), StoreError> {
        let growth = || LogGrowth {
            besides_sends: self.files().segment_bytes(),
            by_sends: self.files().unmade_bytes(),
        };
        self.merge_until(tree, Instant::now() + MERGES_FIRST_FOR, growth)
    }

    fn merge_until(
        &self,
        tree: Tree,
        deadline: Instant,
        growth: impl Fn() -> LogGrowth,
    ) -> Result<(), StoreError> {
        let is_little_free = self.free_bytes() < self.merges_first_below_bytes();
        let has_time = || self.room() == Room::BelowReserve || Instant::now() < deadline;
        let runs_max = || match self.tables().full_compaction(tree) {
            // Waiting for the end of it would stop commits.
            FullCompaction::Running => PILED_RUNS_MAX,
            FullCompaction::Idle | FullCompaction::Failed if is_little_free && has_time() => 0,
            FullCompaction::Idle | FullCompaction::Failed => RUNS_MAX,
        };
        while self.tables().runs(tree) >= runs_max() {
            let growth = growth();
            match self.tables().merge(tree, growth.within(self.free_bytes()))? {
                Merge::Done => {}
                Merge::Busy => std::thread::sleep(BUSY_PAUSE),
                Merge::NothingDue => break,
                // The run is written all the same: only deletes make room, and their marks come this way.
                Merge::TooLarge(bytes) => {
                    return self.space().keep_for_merge(tree, bytes + growth.within(u64::MAX));
                }
            }
        }
        self.space().keep_for_merge(tree, 0)
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use tempfile::TempDir;

    use super::*;
    use crate::budget::MemoryBudget;
    use crate::options::Options;
    use crate::pace::Pace;
    use crate::{Batch, Write};

    const KEY: Bytes = Bytes::from_static(b"key");
    /// More than fjall lets wait, and fewer than [`RUNS_MAX`].
    const DUE: usize = 5;
    const NONE: LogGrowth = LogGrowth { besides_sends: 0, by_sends: 0 };
    /// Leaves no room for a merge on any volume.
    const ALL: LogGrowth = LogGrowth { besides_sends: u64::MAX / 2, by_sends: 0 };

    /// A store whose runs only the caller merges.
    fn store(merges_first_below_bytes: u64, runs: usize) -> (DiskStore, TempDir) {
        let dir = tempfile::tempdir().unwrap();
        let usual = Options::new(dir.path(), MemoryBudget::split(64 << 20).unwrap());
        let store = DiskStore::open(&Options { merges_first_below_bytes, ..usual }).unwrap();
        store.tables().stop_compactor();
        for _ in 0..runs {
            let mut mark = Some((KEY, None));
            store.tables().ingest(Tree::State, &mut Pace::at_once(), || Ok(mark.take())).unwrap();
        }
        (store, dir)
    }

    #[test]
    fn a_move_merges_first_where_little_is_free_or_many_runs_wait() {
        for (below_bytes, before, after) in [(0, DUE, DUE + 1), (u64::MAX, DUE, 1), (0, RUNS_MAX, 1)] {
            let (store, _dir) = store(below_bytes, before);
            store.commit(&[Batch { number: 1, writes: vec![Write::Put(Tree::State, KEY, KEY)] }]).unwrap();
            store.move_all().unwrap();
            assert_eq!(store.tables().runs(Tree::State), after, "{before} runs, below {below_bytes} bytes");
        }
    }

    #[test]
    fn merges_hold_up_a_move_for_long_only_while_sends_are_refused() {
        let (store, _dir) = store(u64::MAX, DUE);
        store.merge_until(Tree::State, Instant::now(), || NONE).unwrap();
        assert_eq!(store.tables().runs(Tree::State), DUE);
        store.space().keep_for_merge(Tree::Log, u64::MAX / 2).unwrap();
        store.merge_until(Tree::State, Instant::now(), || NONE).unwrap();
        assert_eq!(store.tables().runs(Tree::State), 0);
    }

    #[test]
    fn sends_are_refused_until_a_merge_has_found_room() {
        let (store, _dir) = store(0, RUNS_MAX);
        let after = |growth| {
            store.merge_until(Tree::State, Instant::now(), || growth).unwrap();
            (store.tables().runs(Tree::State), store.room())
        };
        assert_eq!(after(ALL), (RUNS_MAX, Room::BelowReserve));
        assert_eq!(after(NONE), (0, Room::AboveReserve));
    }

    #[test]
    fn a_merge_leaves_the_log_only_what_sends_may_still_take() {
        let growth = LogGrowth { besides_sends: 16, by_sends: 100 };
        let free = [0, LAST_RESERVE_BYTES, LAST_RESERVE_BYTES + 30, u64::MAX];
        assert_eq!(free.map(|free| growth.within(free)), [16, 16, 46, 116]);
    }
}
