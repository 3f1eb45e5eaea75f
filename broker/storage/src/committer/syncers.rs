//! The threads that wait for overlapping syncs. A store on a fast disk never starts them.

use std::sync::Arc;
use std::sync::mpsc::{Receiver, Sender, channel};
use std::thread::JoinHandle;
use std::time::Instant;

use super::{Queue, Reporter};
use crate::disk::{Begun, DiskStore};
use crate::options::SYNCS_MAX;
use crate::{Batch, StoreError};

/// The threads take commits by turns. Commits finish in order, so the next thread is always idle.
pub(super) struct Syncers {
    syncer: Syncer,
    threads: Vec<(Sender<Begun>, JoinHandle<()>)>,
    next: usize,
    has_overlapped: bool,
}

impl Syncers {
    pub(super) fn new(store: DiskStore, queue: Arc<Queue>, reporter: Arc<Reporter>) -> Self {
        Self {
            syncer: Syncer { store, queue, reporter },
            threads: Vec::new(),
            next: 0,
            has_overlapped: false,
        }
    }

    /// Writes batches, and has a thread sync and report them. False: nothing was done, and they need an ordinary commit.
    pub(super) fn begin(&mut self, batches: &[Batch]) -> Result<bool, StoreError> {
        if self.next == self.threads.len() {
            let ((sender, commits), syncer) = (channel(), self.syncer.clone());
            let spawned =
                std::thread::Builder::new().name("syncer".to_owned()).spawn(move || syncer.run(commits));
            let Ok(thread) = spawned else { return Ok(false) };
            self.threads.push((sender, thread));
        }
        let Some(begun) = self.syncer.store.begin_commit(batches)? else { return Ok(false) };
        if begun.overlaps() && !std::mem::replace(&mut self.has_overlapped, true) {
            tracing::info!("overlaps syncs while most take half a millisecond or more");
        }
        self.threads[self.next].0.send(begun).expect("a syncer runs until its sender is dropped");
        self.next = (self.next + 1) % SYNCS_MAX;
        Ok(true)
    }

    /// Waits until every commit is reported or has failed.
    pub(super) fn stop(&mut self) {
        for (sender, thread) in self.threads.drain(..) {
            drop(sender);
            _ = thread.join();
        }
    }
}

#[derive(Clone)]
struct Syncer {
    store: DiskStore,
    queue: Arc<Queue>,
    reporter: Arc<Reporter>,
}

impl Syncer {
    fn run(&self, commits: Receiver<Begun>) {
        for begun in commits {
            let (began, bytes, overlaps) = (Instant::now(), begun.bytes(), begun.overlaps());
            let report = |newest| self.reporter.committed(newest, began.elapsed(), bytes, overlaps);
            if let Err(error) = self.store.finish_commit(begun, report) {
                self.queue.fail(error);
            }
        }
    }
}
