//! The threads that run the driver's [cold reads](ColdRead).

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::{Arc, mpsc};
use std::thread::JoinHandle;

use cmq_storage::StoreError;
use cmq_storage::disk::DiskStore;
use parking_lot::Mutex;

use super::inbox::{Inbox, Urgency};
use crate::bodies::ColdRead;

/// Threads that read the bodies which are not in memory. A queue uses one at a time on each shard.
///
/// Beyond it: reads wait for their turn.
const READERS_MAX: usize = 4;

/// Dropping it waits for the threads, because they keep the volume open.
pub(super) struct Readers {
    /// None only while it is dropped.
    reads: Option<mpsc::Sender<ColdRead>>,
    threads: Vec<JoinHandle<()>>,
    /// Reads that the driver has not got back.
    running: usize,
}

impl Readers {
    /// Each read that has run goes into `inbox`.
    pub(super) fn start(store: &DiskStore, inbox: &Arc<Inbox>) -> Result<Self, StoreError> {
        let (sender, receiver) = mpsc::channel();
        let receiver = Arc::new(Mutex::new(receiver));
        let mut readers = Self { reads: Some(sender), threads: Vec::new(), running: 0 };
        for _ in 0..READERS_MAX {
            let (receiver, store, inbox) = (receiver.clone(), store.clone(), inbox.clone());
            let thread = std::thread::Builder::new().name("reader".into());
            let started = thread.spawn(move || serve(&receiver, &store, &inbox));
            readers
                .threads
                .push(started.map_err(|error| StoreError::Io("start a reader", error.to_string()))?);
        }
        Ok(readers)
    }

    pub(super) fn submit(&mut self, read: ColdRead) {
        self.running += 1;
        if let Some(reads) = &self.reads {
            reads.send(read).expect("the readers run until this is dropped");
        }
    }

    pub(super) fn returned(&mut self) {
        self.running -= 1;
    }

    pub(super) fn is_busy(&self) -> bool {
        self.running > 0
    }
}

impl Drop for Readers {
    fn drop(&mut self) {
        self.reads = None;
        self.threads.drain(..).for_each(|thread| _ = thread.join());
    }
}

fn serve(reads: &Mutex<mpsc::Receiver<ColdRead>>, store: &DiskStore, inbox: &Inbox) {
    let next = || reads.lock().recv();
    while let Ok(mut read) = next() {
        if inbox.lock().is_over {
            continue;
        }
        // The driver reads what is missing itself, so a panic of the store ends the node there.
        _ = catch_unwind(AssertUnwindSafe(|| read.run(store)));
        inbox.read.end();
        inbox.put(Urgency::Now, |mail| mail.reads.push(read));
    }
}
