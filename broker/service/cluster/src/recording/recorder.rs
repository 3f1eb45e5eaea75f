//! Where the driver, the calls and the other brokers leave their records. No lock here is held for I/O or for a scan.
//!
//! The driver never waits for the store. It leaves its reports in a bounded list, and whoever locks the store next takes them in.

use std::collections::BTreeSet;
use std::sync::{Arc, OnceLock};

use bytes::Bytes;
use cmq_engine::attributes::QueueId;
use cmq_replication::NodeId;
use cmq_replication::runtime::{NodeHandle, Observer};
use cmq_replication::trace::Report;
use parking_lot::{Mutex, MutexGuard, RwLock};
use tokio::sync::mpsc;

use super::consumers::Consumers;
use super::record::{Chunk, Kind, Record};
use super::store::{Cause, Store};
use super::uses::Uses;

/// Bytes of records that wait for the other brokers, and for the log.
const SPOOL_BYTES_MAX: usize = 2 << 20;
/// Events of the driver that wait for the store.
pub const PENDING_EVENTS_MAX: usize = 65_536;
/// Messages of other brokers that wait to be read.
const HEARD_MAX: usize = 16;

/// The traces and the lists of consumers of one broker.
#[derive(Debug)]
pub struct Recorder {
    started_ms: u64,
    /// Apart from the store, so that the calls of other queues do not wait for it.
    traced: RwLock<BTreeSet<QueueId>>,
    pending: Mutex<Pending>,
    store: Mutex<Store>,
    consumers: Consumers,
    uses: Uses,
    for_peers: Mutex<Spool>,
    for_log: Mutex<Option<Spool>>,
    heard: OnceLock<mpsc::Sender<(NodeId, Bytes)>>,
}

#[derive(Debug, Default)]
struct Pending {
    reports: Vec<Report>,
    events: usize,
    /// The first and last time of the events that found no room, and their number.
    lost: Option<(u64, u64, u64)>,
}

impl Pending {
    fn push(&mut self, report: Report) {
        if let Report::Applied { events, .. } = &report {
            if self.events >= PENDING_EVENTS_MAX {
                for event in events {
                    let (from_ms, to_ms, count) = self.lost.unwrap_or((u64::MAX, 0, 0));
                    self.lost = Some((from_ms.min(event.at_ms), to_ms.max(event.at_ms), count + 1));
                }
                return;
            }
            self.events += events.len();
        }
        self.reports.push(report);
    }
}

/// Records on their way out.
#[derive(Debug, Default)]
pub struct Spool {
    /// Those that found room.
    pub chunk: Chunk,
    /// Those that found no room.
    pub lost: u64,
}

impl Spool {
    fn push(&mut self, record: &Record<'_>) {
        if self.chunk.bytes().len() < SPOOL_BYTES_MAX { self.chunk.push(record) } else { self.lost += 1 }
    }
}

impl Recorder {
    pub(crate) fn attach(node: &NodeHandle) -> Arc<Self> {
        let recorder = Arc::new(Self {
            started_ms: node.clock().0,
            traced: RwLock::default(),
            pending: Mutex::default(),
            store: Mutex::new(Store::new()),
            consumers: Consumers::default(),
            uses: Uses::default(),
            for_peers: Mutex::default(),
            for_log: Mutex::default(),
            heard: OnceLock::new(),
        });
        node.observe(recorder.clone());
        recorder
    }

    /// When this broker began to record, by the time of queues in Unix milliseconds.
    pub fn started_ms(&self) -> u64 {
        self.started_ms
    }

    /// Whether a queue, topic or subscription is traced now. It does not wait for the store.
    pub fn is_traced(&self, place: QueueId) -> bool {
        self.traced.read().contains(&place)
    }

    /// Locks the store, and takes in the reports that the driver has left. Traced calls wait for the lock, so scan a clone.
    pub fn store(&self) -> MutexGuard<'_, Store> {
        let mut store = self.store.lock();
        self.take_pending(&mut store);
        store
    }

    /// Who calls each queue, traced or not.
    pub fn consumers(&self) -> &Consumers {
        &self.consumers
    }

    /// Who has sent and received at this broker, on their way to the catalogue.
    pub fn uses(&self) -> &Uses {
        &self.uses
    }

    pub(crate) fn add_notes<'a>(&self, notes: impl IntoIterator<Item = Record<'a>>) {
        let (mut store, mut log, mut peers) = (self.store(), self.for_log.lock(), self.for_peers.lock());
        for note in notes.into_iter().filter(|note| store.add(note)) {
            log.iter_mut().chain([&mut *peers]).for_each(|spool| spool.push(&note));
        }
    }

    /// Takes the notes for the other brokers. A broker without any collects them too: it may have peers by the next call.
    pub fn take_for_peers(&self) -> Spool {
        std::mem::take(&mut *self.for_peers.lock())
    }

    /// Takes the records for the log. They are collected from the first call on.
    pub fn take_for_log(&self) -> Spool {
        let _current = self.store();
        self.for_log.lock().replace(Spool::default()).unwrap_or_default()
    }

    /// The gossip of other brokers, for the first who asks.
    pub fn listen(&self) -> mpsc::Receiver<(NodeId, Bytes)> {
        let (sender, receiver) = mpsc::channel(HEARD_MAX);
        _ = self.heard.set(sender);
        receiver
    }

    fn take_pending(&self, store: &mut Store) {
        let Pending { reports, lost, .. } = std::mem::take(&mut *self.pending.lock());
        // It is locked only under the store's lock, so the driver does not wait here either.
        let mut log = self.for_log.lock();
        if let Some((from_ms, to_ms, count)) = lost {
            store.add_gap(Cause::Snapshot, from_ms, to_ms);
            log.iter_mut().for_each(|log| log.lost += count);
        }
        for report in reports {
            match report {
                Report::Traced { queues, deleted, after_ms } => {
                    for record in deleted.into_iter().map(|id| Record::new(Kind::QueueDeleted, id, after_ms))
                    {
                        store.add(&record);
                        log.iter_mut().for_each(|log| log.push(&record));
                    }
                    store.set_traced(queues, after_ms.max(self.started_ms));
                }
                Report::Applied { shard, is_leader, events, .. } => {
                    for record in events.iter().filter_map(|event| Record::of_event(shard, event)) {
                        if store.add(&record) && is_leader {
                            log.iter_mut().for_each(|log| log.push(&record));
                        }
                    }
                }
                Report::Skipped { from_ms, to_ms } => store.add_gap(Cause::Snapshot, from_ms, to_ms),
            }
        }
    }
}

impl Observer for Recorder {
    fn trace(&self, reports: Vec<Report>) {
        for report in reports {
            if let Report::Traced { queues, .. } = &report {
                *self.traced.write() = queues.iter().map(|entry| entry.id).collect();
            }
            self.pending.lock().push(report);
        }
        if let Some(mut store) = self.store.try_lock() {
            self.take_pending(&mut store);
        }
    }

    fn hear(&self, from: NodeId, gossip: Bytes) {
        // The next message shows the loss of this one.
        _ = self.heard.get().map(|heard| heard.try_send((from, gossip)));
    }
}
