//! The one thread that writes.
//!
//! Whatever was queued while one commit was being synced becomes the next one. No timer, and no delay unless the mover is behind. Answers come in
//! the order of the batches. The first failure is the last: a failed sync cannot be repeated, for the kernel may have dropped
//! what it could not write.
//!
//! With [`Committer::set_overlap`], the thread writes the next commit while other threads still sync those before it.

mod gauge;
mod queue;
mod syncers;

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::{JoinHandle, Thread};
use std::time::{Duration, Instant};

use parking_lot::Mutex;

use super::disk::DiskStore;
use super::keeper::Keeper;
use super::mover::{Mover, commit_pause_factor};
use super::options::{COMMIT_BYTES_MAX, ROOM_CHECK_BYTES};
use super::scrub::Scrubber;
use super::{Batch, StoreError};
use gauge::Gauge;
pub use gauge::SyncSpeed;
pub(super) use queue::Queue;
use syncers::Syncers;

/// What the committer reports.
#[derive(Debug)]
pub enum CommitEvent {
    /// This batch and all before it are on disk.
    Committed(u64),
    /// A write or sync failed, or moving rows to the tables. Nothing more will be committed or reported; the process has to end.
    Failed(StoreError),
}

/// Called on a thread of the committer for each event, one at a time. It must not block: commits wait for it.
pub type OnCommit = Box<dyn FnMut(CommitEvent) + Send>;

/// Where the threads report their commits.
struct Reporter {
    on_commit: Mutex<OnCommit>,
    gauge: Mutex<Gauge>,
}

impl Reporter {
    fn committed(&self, newest: u64, took: Duration, bytes: usize, overlaps: bool) {
        self.gauge.lock().observe(took, bytes, overlaps);
        self.report(CommitEvent::Committed(newest));
    }

    fn report(&self, event: CommitEvent) {
        (self.on_commit.lock())(event);
    }
}

/// Handle of the thread. One a store.
pub struct Committer {
    store: DiskStore,
    queue: Arc<Queue>,
    reporter: Arc<Reporter>,
    may_overlap: Arc<AtomicBool>,
    thread: Option<JoinHandle<()>>,
    helpers: Option<(Keeper, Mover, Option<Scrubber>)>,
}

impl Committer {
    /// Starts the thread, and those that look after the volume beside it.
    ///
    /// # Errors
    /// When the operating system gives no thread.
    pub fn start(store: DiskStore, on_commit: OnCommit) -> Result<Self, StoreError> {
        let queue = Arc::new(Queue::new(store.last_batch()));
        let keeper = Keeper::start(store.clone(), queue.clone())?;
        let mover = Mover::start(store.clone(), queue.clone())?;
        let scrubber =
            store.scrub_interval().map(|every| Scrubber::start(store.clone(), every)).transpose()?;
        let reporter = Arc::new(Reporter { on_commit: Mutex::new(on_commit), gauge: Mutex::default() });
        let may_overlap = Arc::new(AtomicBool::new(false));
        let mut worker = Worker {
            store: store.clone(),
            queue: queue.clone(),
            wake_mover: mover.waker(),
            reporter: reporter.clone(),
            may_overlap: may_overlap.clone(),
            syncers: Syncers::new(store.clone(), queue.clone(), reporter.clone()),
            bytes_since_look: 0,
        };
        let thread = std::thread::Builder::new()
            .name("committer".to_owned())
            .spawn(move || worker.run_to_the_end())
            .map_err(|error| StoreError::Io("start the committer", error.to_string()))?;
        Ok(Self {
            store,
            queue,
            reporter,
            may_overlap,
            thread: Some(thread),
            helpers: Some((keeper, mover, scrubber)),
        })
    }

    /// Hands over a batch. Batches come in the order of their numbers, without gaps. Blocks while more than
    /// [`COMMIT_QUEUE_BYTES_MAX`](super::options::COMMIT_QUEUE_BYTES_MAX) wait. After a failure it does nothing.
    ///
    /// # Panics
    /// When the number is not the next one: the count of durable batches would lie from then on. When a key is longer
    /// than [`KEY_BYTES_MAX`](super::options::KEY_BYTES_MAX): the log has no place for it.
    pub fn submit(&self, batch: Batch) {
        self.queue.push(batch);
    }

    /// How the latest commits went.
    pub fn sync_speed(&self) -> SyncSpeed {
        self.reporter.gauge.lock().speed()
    }

    /// Sets whether up to [`SYNCS_MAX`](super::options::SYNCS_MAX) commits may be synced at once. A power cut can then tear several, which
    /// releases before 0.3.0 take for damage.
    pub fn set_overlap(&self, may_overlap: bool) {
        self.may_overlap.store(may_overlap, Ordering::Relaxed);
    }

    /// Commits what is queued, stores the number of the last batch and stops.
    ///
    /// # Errors
    /// When something could not be made durable. What was reported is.
    pub fn close(mut self) -> Result<(), StoreError> {
        self.stop()
    }

    fn stop(&mut self) -> Result<(), StoreError> {
        let Some(thread) = self.thread.take() else { return Ok(()) };
        self.queue.close();
        let committed =
            thread.join().map_err(|_| StoreError::Io("commit", "the committer panicked".to_owned()));
        if let Some((keeper, mover, scrubber)) = self.helpers.take() {
            scrubber.into_iter().for_each(Scrubber::stop);
            mover.stop();
            keeper.stop();
        }
        committed?;
        if self.queue.is_dead() {
            return Err(StoreError::Io("close the store", "an earlier write had failed".to_owned()));
        }
        self.store.remember(|durable| durable.batch = self.store.durable_batch())
    }
}

impl Drop for Committer {
    fn drop(&mut self) {
        if let Err(error) = self.stop() {
            tracing::error!(%error, "the store did not close cleanly");
        }
    }
}

/// The longest pause for the mover: a commit that hung says little about the next.
const COMMIT_PAUSE_MAX: Duration = Duration::from_millis(750);

struct Worker {
    store: DiskStore,
    queue: Arc<Queue>,
    wake_mover: Thread,
    reporter: Arc<Reporter>,
    may_overlap: Arc<AtomicBool>,
    syncers: Syncers,
    /// Bytes written since the free space was looked at.
    bytes_since_look: u64,
}

impl Worker {
    /// Whatever ends the thread but a close is reported, or its callers would wait for ever.
    fn run_to_the_end(&mut self) {
        let ended = catch_unwind(AssertUnwindSafe(|| self.run()))
            .unwrap_or_else(|_| Err(StoreError::Io("commit", "the committer panicked".to_owned())));
        self.syncers.stop();
        if let Err(error) = ended {
            self.queue.kill();
            self.reporter.report(CommitEvent::Failed(error));
        }
    }

    fn run(&mut self) -> Result<(), StoreError> {
        let mut batches = Vec::new();
        while self.queue.take(&mut batches, COMMIT_BYTES_MAX)? {
            let bytes = batches.iter().map(Batch::bytes).sum::<usize>() as u64;
            self.wait_for_room(bytes)?;
            let took = self.commit(&batches, bytes as usize)?;
            batches.clear();
            if self.store.wants_move() {
                self.wake_mover.unpark();
                std::thread::sleep(
                    took.mul_f64(commit_pause_factor(self.store.free_part())).min(COMMIT_PAUSE_MAX),
                );
            }
            self.bytes_since_look += bytes;
            if self.bytes_since_look >= ROOM_CHECK_BYTES {
                self.bytes_since_look = 0;
                self.store.space().refresh()?;
            }
        }
        self.store.synced_log().map(drop)
    }

    /// Returns how long this thread waited for the disk.
    fn commit(&mut self, batches: &[Batch], bytes: usize) -> Result<Duration, StoreError> {
        // A mover that is behind needs the disk to itself between two commits.
        let is_mover_behind = || commit_pause_factor(self.store.free_part()) > 0.0;
        if self.may_overlap.load(Ordering::Relaxed) && !is_mover_behind() && self.syncers.begin(batches)? {
            return Ok(Duration::ZERO);
        }
        let began = Instant::now();
        self.store.commit(batches)?;
        let took = began.elapsed();
        self.reporter.committed(self.store.durable_batch(), took, bytes, false);
        Ok(took)
    }

    /// Waits while the log or its index is full, and the mover can help.
    fn wait_for_room(&mut self, bytes: u64) -> Result<(), StoreError> {
        const STEP: Duration = Duration::from_millis(1);
        if !self.store.is_log_full(bytes) {
            return Ok(());
        }
        self.store.counters().held_back();
        while self.store.is_log_full(bytes) {
            self.queue.check()?;
            self.wake_mover.unpark();
            std::thread::sleep(STEP);
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests;
