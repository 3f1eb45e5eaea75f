//! Space that comes back while the process runs, under any load.
//!
//! A delete is a tombstone over a row, and both stay until a compaction meets them. fjall compacts by the bytes of its levels, and tombstones
//! are small: gigabytes of deleted messages can stay for good. So a thread of its own passes over the tables, and rewrites single ones
//! at the pace of the mover:
//!
//! * for space, those in which most bytes are dead (`space`, by the figures of `survey`);
//! * once a day, all that have a deleted row, so that no deleted body stays for long (`erase`).
//!
//! A rewrite keeps a tombstone only while it hides a row of another table. Until then scans must skip deleted rows, so long ones stop at
//! the end of each table (`Store::scan_part`).

mod erase;
mod pass;
mod space;
mod survey;
#[cfg(test)]
mod tests;
mod unflushed;

use std::sync::Arc;
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use super::super::committer::Queue;
use super::super::disk::DiskStore;
use super::super::merges::RUNS_MAX;
use super::super::tables::FullCompaction;
use super::super::{Room, StoreError, Tree};
use erase::Eraser;
use pass::Pass;
use survey::Survey;

/// The trees that grow with the messages.
const TREES: [Tree; 2] = [Tree::Log, Tree::State];
/// By so much the interval grows for each run that waits for a merge which lacks room.
const PAUSE_PER_PILED_RUN: Duration = Duration::from_secs(15);
/// With no more than so many files of the WAL above the reserve, any gain is worth a flush: dead bytes must not make sends wait.
const NEAR_RESERVE_FILES: u64 = 4;
/// Pause between two looks at a pass that is to end.
const END_PAUSE: Duration = Duration::from_millis(1);

/// Decides when a pass is due, and runs the thread.
pub(super) struct Reclaimer {
    store: DiskStore,
    queue: Arc<Queue>,
    last_pass: Instant,
    /// None: the running pass has it, or one that panicked had.
    progress: Option<Progress>,
    running: Option<JoinHandle<Progress>>,
}

/// What one pass leaves to the next.
struct Progress {
    surveys: [Survey; TREES.len()],
    eraser: Eraser,
}

impl Progress {
    fn new(store: &DiskStore) -> Self {
        Self { surveys: TREES.map(Survey::new), eraser: Eraser::new(store) }
    }

    fn pass(&mut self, store: &DiskStore, queue: &Queue) -> Result<(), StoreError> {
        let pass = Pass::new(store, queue);
        for survey in &mut self.surveys {
            let (tree, started) = (survey.tree(), Instant::now());
            let (freed_before, bytes_before) = (pass.freed_bytes(), store.tree_figures(tree).bytes);
            space::win_back(&pass, survey)?;
            if let freed_bytes @ 1.. = pass.freed_bytes() - freed_before {
                let (bytes_after, seconds) =
                    (store.tree_figures(tree).bytes, started.elapsed().as_secs_f64());
                tracing::info!(?tree, freed_bytes, bytes_before, bytes_after, seconds, "won space back");
            }
        }
        unflushed::shrink_log(&pass)?;
        self.eraser.go_on(&pass, Instant::now())
    }
}

impl Reclaimer {
    pub(super) fn new(store: DiskStore, queue: Arc<Queue>) -> Self {
        Self { store, queue, last_pass: Instant::now(), progress: None, running: None }
    }

    pub(super) fn tick(&mut self) {
        if let Some(run) = self.running.take_if(|run| run.is_finished()) {
            self.progress = run.join().ok();
        }
        if self.running.is_some() || self.last_pass.elapsed() < interval(&self.store) {
            return;
        }
        self.last_pass = Instant::now();
        let (store, queue, progress) = (self.store.clone(), self.queue.clone(), self.progress.take());
        let run = std::thread::Builder::new().name("reclaim".to_owned()).spawn(move || {
            let mut progress = progress.unwrap_or_else(|| Progress::new(&store));
            if let Err(error) = progress.pass(&store, &queue) {
                queue.fail(error);
            }
            progress
        });
        self.running = run.inspect_err(|error| tracing::error!(%error, "no thread to win space back")).ok();
    }
}

/// Waits for the pass, which keeps the volume open. But not for a full compaction: that cannot be stopped and may take minutes, and
/// the end of the process cuts it off without harm.
impl Drop for Reclaimer {
    fn drop(&mut self) {
        let Some(run) = self.running.take() else { return };
        while !run.is_finished() {
            if self.store.tables().full_compaction(Tree::Log) == FullCompaction::Running {
                return;
            }
            std::thread::sleep(END_PAUSE);
        }
        // A panic has lost nothing.
        let _ = run.join();
    }
}

/// Each pass may add runs, and a tree can have only so many. While they cannot be merged, passes get rarer, so that slow consumers
/// have days to make room.
fn interval(store: &DiskStore) -> Duration {
    if !is_tight(store) {
        return store.reclaim_policy().interval;
    }
    let runs = TREES.map(|tree| store.tables().runs(tree)).into_iter().fold(0, usize::max);
    let piled = if store.space().holds_up_a_merge() { runs.saturating_sub(RUNS_MAX) } else { 0 };
    store.reclaim_policy().short_interval + PAUSE_PER_PILED_RUN * piled as u32
}

fn is_tight(store: &DiskStore) -> bool {
    let free_later = store.free_bytes().saturating_sub(store.tables().disk_bytes() / 2);
    store.room() == Room::BelowReserve || free_later < store.reclaim_policy().tight_below_bytes
}

fn is_near_reserve(store: &DiskStore) -> bool {
    let near_bytes = store.space().reserve_bytes() + NEAR_RESERVE_FILES * store.files().segment_bytes();
    store.room() == Room::BelowReserve || store.free_bytes() < near_bytes
}
