//! Space that comes back while the process runs.
//!
//! A delete is a mark over a row, and both stay until a compaction meets them; fjall compacts only after new tables. So when a
//! drained store has gone quiet, the log is moved, and the trees in which most rows are dead are compacted as a whole, on a thread
//! of their own. A busy tree compacts by itself and is left alone, unless the disk is short of room.

use std::sync::Arc;
use std::thread::JoinHandle;
use std::time::Instant;

use super::super::committer::Queue;
use super::super::disk::DiskStore;
use super::super::options::{COMPACTION_BYTES_MAX, ReclaimPolicy};
use super::super::tables::TreeFigures;
use super::super::{Room, StoreError, Tree};

/// Decides when to look, and runs the thread.
pub(super) struct Reclaimer {
    store: DiskStore,
    queue: Arc<Queue>,
    looked: Instant,
    written: u64,
    deletes: u64,
    /// Deletes happened that no look has covered, or the last look could not win back what it found.
    is_due: bool,
    running: Option<JoinHandle<Outcome>>,
}

impl Reclaimer {
    pub(super) fn new(store: DiskStore, queue: Arc<Queue>) -> Self {
        // A restart may have come between the deletes and the look.
        Self { store, queue, looked: Instant::now(), written: 0, deletes: 0, is_due: true, running: None }
    }

    pub(super) fn tick(&mut self) {
        if let Some(run) = self.running.take_if(|run| run.is_finished()) {
            // A look that panicked won nothing back.
            self.is_due |= run.join().unwrap_or(Outcome::TryAgain) == Outcome::TryAgain;
        }
        let policy = *self.store.reclaim_policy();
        let is_short = self.store.room() == Room::BelowReserve;
        let interval = if is_short { policy.short_interval } else { policy.interval };
        if self.looked.elapsed() < interval || self.running.is_some() {
            return;
        }
        self.looked = Instant::now();
        let (written, deletes) = self.store.counters().totals();
        let is_quiet = written - self.written <= policy.quiet_bytes_max;
        self.is_due |= deletes != self.deletes;
        (self.written, self.deletes) = (written, deletes);
        if !self.is_due || !(is_quiet || is_short) {
            return;
        }
        let (store, queue) = (self.store.clone(), self.queue.clone());
        let run = std::thread::Builder::new().name("reclaim".to_owned()).spawn(move || {
            let is_small = |tree| store.tree_figures(tree).bytes < policy.tree_bytes_min;
            if [Tree::Log, Tree::State].into_iter().all(is_small) {
                return Outcome::Settled;
            }
            // Marks that are still in the log hide rows of the tables from nobody who compacts them.
            if let Err(error) = store.move_all() {
                // It writes to the log, which cannot be used after a failure.
                queue.fail(error);
                return Outcome::TryAgain;
            }
            let mut outcome = Outcome::Settled;
            for tree in [Tree::Log, Tree::State] {
                match look(&store, tree, &policy) {
                    Ok(Outcome::Settled) => {}
                    Ok(Outcome::TryAgain) => outcome = Outcome::TryAgain,
                    // A compaction that fails has lost nothing. Damage it met is reported by whoever reads the row.
                    Err(error) => tracing::error!(%error, "could not win space back"),
                }
            }
            outcome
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

/// What a look at a tree came to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Outcome {
    /// There is nothing more to win back, until there are more deletes.
    Settled,
    /// There was no room for it, or no time: look again, whether or not there are more deletes.
    TryAgain,
}

fn look(store: &DiskStore, tree: Tree, policy: &ReclaimPolicy) -> Result<Outcome, StoreError> {
    if store.tree_figures(tree).bytes < policy.tree_bytes_min {
        return Ok(Outcome::Settled);
    }
    let before = store.tree_figures(tree);
    if !is_worth_it(&before, policy) {
        return Ok(Outcome::Settled);
    }
    let needed = live_bytes(&before) + COMPACTION_BYTES_MAX;
    if store.free_bytes() < needed {
        tracing::warn!(
            ?tree,
            free_bytes = store.free_bytes(),
            needed_bytes = needed,
            "no room to win space back"
        );
        return Ok(Outcome::TryAgain);
    }
    let started = Instant::now();
    store.tables().compact(tree)?;
    store.counters().forced_compaction();
    tracing::info!(
        ?tree,
        bytes_before = before.bytes,
        bytes_after = store.tree_figures(tree).bytes,
        seconds = started.elapsed().as_secs_f64(),
        "won space back"
    );
    Ok(Outcome::Settled)
}

fn is_worth_it(figures: &TreeFigures, policy: &ReclaimPolicy) -> bool {
    figures.bytes >= policy.tree_bytes_min
        && dead_rows(figures) * 100 >= figures.rows * policy.dead_percent_min
}

/// The mark and the row that it hides.
fn dead_rows(figures: &TreeFigures) -> u64 {
    (2 * figures.delete_marks).min(figures.rows)
}

/// About what a compaction writes.
fn live_bytes(figures: &TreeFigures) -> u64 {
    let live = figures.rows - dead_rows(figures);
    u64::try_from(u128::from(figures.bytes) * u128::from(live) / u128::from(figures.rows.max(1)))
        .expect("a part of the bytes")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_large_trees_that_are_mostly_dead_are_compacted() {
        let policy = ReclaimPolicy { tree_bytes_min: 1000, dead_percent_min: 50, ..ReclaimPolicy::default() };
        let figures = |bytes, rows, delete_marks| TreeFigures { bytes, rows, delete_marks };
        for (bytes, rows, marks, expected, live) in [
            (1000, 100, 25, true, 500),
            (1000, 100, 24, false, 520),
            (999, 100, 50, false, 0),
            (4000, 100, 80, true, 0),
            (0, 0, 0, false, 0),
        ] {
            let figures = figures(bytes, rows, marks);
            assert_eq!(is_worth_it(&figures, &policy), expected, "{figures:?}");
            assert_eq!(live_bytes(&figures), live, "{figures:?}");
        }
    }
}
