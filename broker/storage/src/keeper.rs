//! The thread that looks after the volume beside the committer: stores the number of the last durable batch, watches the free space,
//! and has space won back. None of it may hold up a commit.

mod reclaim;

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::JoinHandle;

use super::StoreError;
use super::committer::Queue;
use super::disk::DiskStore;
use super::options::KEEPER_INTERVAL;
use reclaim::Reclaimer;

/// Handle of the thread.
pub(super) struct Keeper {
    thread: JoinHandle<()>,
    stop: Arc<AtomicBool>,
}

impl Keeper {
    pub(super) fn start(store: DiskStore, queue: Arc<Queue>) -> Result<Self, StoreError> {
        let stop = Arc::new(AtomicBool::new(false));
        let worker = Worker {
            reclaimer: Reclaimer::new(store.clone(), queue.clone()),
            store,
            queue,
            stop: stop.clone(),
        };
        let thread = std::thread::Builder::new()
            .name("keeper".to_owned())
            .spawn(move || worker.run())
            .map_err(|error| StoreError::Io("start the keeper", error.to_string()))?;
        Ok(Self { thread, stop })
    }

    /// Stops the thread.
    pub(super) fn stop(self) {
        self.stop.store(true, Ordering::Release);
        self.thread.thread().unpark();
        let _ = self.thread.join();
    }
}

struct Worker {
    store: DiskStore,
    queue: Arc<Queue>,
    reclaimer: Reclaimer,
    stop: Arc<AtomicBool>,
}

impl Worker {
    fn run(mut self) {
        while !self.stop.load(Ordering::Acquire) {
            let panicked = |_| Err(StoreError::Io("look after the volume", "the keeper panicked".to_owned()));
            if let Err(error) = catch_unwind(AssertUnwindSafe(|| self.tick())).unwrap_or_else(panicked) {
                return self.queue.fail(error);
            }
            std::thread::park_timeout(KEEPER_INTERVAL);
        }
    }

    fn tick(&mut self) -> Result<(), StoreError> {
        self.store.check_directory()?;
        self.store.tables().check_health()?;
        self.store.space().refresh()?;
        self.store.restore_ballast();
        self.store.files().delete_retired()?;
        self.store.remember(|durable| durable.batch = self.store.durable_batch())?;
        self.reclaimer.tick();
        Ok(())
    }
}
