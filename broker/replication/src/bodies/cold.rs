//! Cold reads: bodies that are on this node's disk and not in its memory are read beside the driver, so that the drain of an old
//! backlog holds up neither other queues nor heartbeats.
//!
//! A [`ColdRead`] only fills the cache. Its requests then take the way of those whose bodies were cached all along. So a row that is
//! missing or unreadable is read once more by the driver, which alone decides that a replica is corrupt.
//!
//! A queue has one read at a time on each shard. It thus leaves threads to the others, and nothing is read ahead twice.

use std::collections::{BTreeMap, VecDeque};

use bytes::Bytes;
use cmq_engine::attributes::QueueId;
use cmq_engine::message::BodyRef;
use cmq_engine::outcome::Delivery;
use cmq_storage::{Store, StoreError, Tree};

use super::BodyCache;
use super::cache::{is_sparse, read_ahead};
use crate::log::keys::KeyPrefix;
use crate::requests::waiters::Waiter;
use crate::{GroupId, NodeId};

/// Bodies at which a read takes no further request along. None of them is answered before the read ends.
const READ_BODIES_MAX: usize = 128;
/// Bytes at which a read takes no further request along, and reads no more ahead.
const READ_BYTES_MAX: usize = 2 << 20;
/// Requests that wait for the bodies of one queue on one shard. Those of local clients are bounded by the memory for responses.
///
/// Beyond it: requests of other brokers are dropped, and those brokers ask again.
const COLD_REQUESTS_MAX: usize = 4_096;

/// Who needs bodies.
#[derive(Debug)]
pub(crate) enum Asker<T> {
    /// A receive of a local client.
    Client(Waiter<T>, Vec<Delivery>),
    /// A receive that a node without bodies has forwarded.
    Witness(NodeId, Vec<Delivery>),
    /// A node that has asked for them.
    Peer(NodeId, Vec<BodyRef>),
}

impl<T> Asker<T> {
    fn deliveries(&self) -> &[Delivery] {
        match self {
            Self::Client(_, deliveries) | Self::Witness(_, deliveries) => deliveries,
            Self::Peer(..) => &[],
        }
    }

    /// The bodies, each with whether those behind it will be wanted next.
    fn bodies(&self) -> impl Iterator<Item = (BodyRef, bool)> {
        let asked = if let Self::Peer(_, bodies) = self { &bodies[..] } else { &[] };
        let delivered = self.deliveries().iter().map(|delivery| (delivery.body, delivery.receive_count == 1));
        delivered.chain(asked.iter().map(|body| (*body, false)))
    }

    /// A peer does not say how large its bodies are, so they fill a read.
    fn bytes(&self) -> usize {
        match self {
            Self::Peer(..) => READ_BYTES_MAX,
            _ => self.deliveries().iter().map(|delivery| delivery.bytes as usize).sum(),
        }
    }

    fn is_cached(&self, group: GroupId, cache: &BodyCache) -> bool {
        self.bodies().all(|(body, _)| cache.has(group, body))
    }
}

/// A request whose wait is over.
#[derive(Debug)]
pub(crate) struct Resumed<T> {
    pub(crate) asker: Asker<T>,
    /// The copy of the shard that had its bodies when it began to wait.
    pub(crate) prefix: KeyPrefix,
    /// The bodies whose messages were finished meanwhile. Their rows may be gone.
    pub(crate) finished: Vec<BodyRef>,
}

#[derive(Debug)]
struct Waiting<T> {
    asker: Asker<T>,
    prefix: KeyPrefix,
    /// The last entry that may be read ahead.
    applied: u64,
}

/// The requests for one queue, the oldest first.
#[derive(Debug)]
struct Line<T> {
    waiting: VecDeque<Waiting<T>>,
    /// How many of them the running read is for.
    reading: usize,
}

/// The requests that wait for cold bodies of one shard.
#[derive(Debug)]
pub(crate) struct ColdReads<T> {
    /// What peers ask for is of no queue.
    lines: BTreeMap<Option<QueueId>, Line<T>>,
}

impl<T> ColdReads<T> {
    pub(crate) fn new() -> Self {
        Self { lines: BTreeMap::new() }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.lines.is_empty()
    }

    /// Lets a request wait for its bodies. Returns it if it need not.
    pub(crate) fn wait(
        &mut self,
        asker: Asker<T>,
        prefix: KeyPrefix,
        applied: u64,
        cache: &mut BodyCache,
    ) -> Option<Asker<T>> {
        if !cache.is_filled_apart() || asker.is_cached(prefix.group, cache) {
            return Some(asker);
        }
        let queue = asker.deliveries().first().map(|delivery| delivery.id.queue.queue);
        let line = self.lines.entry(queue).or_insert(Line { waiting: VecDeque::new(), reading: 0 });
        if line.waiting.len() < COLD_REQUESTS_MAX || matches!(asker, Asker::Client(..)) {
            asker.bodies().for_each(|(body, _)| cache.watch(prefix.group, body));
            line.waiting.push_back(Waiting { asker, prefix, applied });
        }
        None
    }

    /// Begins a read for each queue that has none.
    pub(crate) fn begin(&mut self, cache: &mut BodyCache, reads: &mut Vec<ColdRead>) {
        for (&queue, line) in self.lines.iter_mut().filter(|(_, line)| line.reading == 0) {
            let prefix = line.waiting[0].prefix;
            let (mut wanted, mut bytes) = (Vec::new(), 0);
            for Waiting { asker, applied, .. } in line.waiting.iter().take_while(|it| it.prefix == prefix) {
                for (body, is_first) in asker.bodies() {
                    if !cache.has(prefix.group, body) {
                        let is_ahead =
                            is_first && queue.is_some_and(|it| !cache.reads_singly(prefix.group, it));
                        // The entry that was being applied may both store and deliver the message.
                        wanted.push((body, is_ahead.then_some(body.index.max(*applied))));
                    }
                }
                line.reading += 1;
                bytes += asker.bytes();
                if wanted.len() >= READ_BODIES_MAX || bytes >= READ_BYTES_MAX {
                    break;
                }
            }
            reads.push(ColdRead { prefix, queue, wanted, rows: BTreeMap::new(), is_sparse: false });
        }
    }

    /// Puts the rows of a read into the cache. Returns the requests that it was for, and those that it has read ahead for.
    pub(crate) fn end(&mut self, read: ColdRead, cache: &mut BodyCache) -> Vec<Resumed<T>> {
        let ColdRead { prefix: KeyPrefix { group, .. }, queue, rows, is_sparse, .. } = read;
        let Some(line) = self.lines.get_mut(&queue) else { return Vec::new() };
        rows.into_iter().for_each(|(body, row)| cache.insert(group, body, row));
        if let Some(queue) = queue.filter(|_| is_sparse) {
            cache.note_sparse(group, queue);
        }
        let read_for = std::mem::take(&mut line.reading);
        let cached = line.waiting.iter().skip(read_for).take_while(|it| it.asker.is_cached(group, cache));
        let count = read_for + cached.count();
        let resume = |Waiting { asker, prefix, .. }: Waiting<T>| {
            let bodies = asker.bodies().map(|(body, _)| body);
            let finished = bodies.filter(|body| cache.unwatch(group, *body)).collect();
            Resumed { asker, prefix, finished }
        };
        let resumed = line.waiting.drain(..count).map(resume).collect();
        if line.waiting.is_empty() {
            self.lines.remove(&queue);
        }
        resumed
    }
}

/// Bodies that the driver wants read. Any thread may [run](Self::run) it. It must then go back to the driver.
#[derive(Debug)]
pub struct ColdRead {
    prefix: KeyPrefix,
    queue: Option<QueueId>,
    /// Each with the last entry that may be read ahead, if any may.
    wanted: Vec<(BodyRef, Option<u64>)>,
    rows: BTreeMap<BodyRef, Bytes>,
    is_sparse: bool,
}

impl ColdRead {
    /// Reads the rows, which are committed and so never change. It blocks.
    pub fn run(&mut self, store: &dyn Store) {
        let mut bytes = 0;
        for (body, ahead) in std::mem::take(&mut self.wanted) {
            if self.rows.contains_key(&body) {
                continue;
            }
            // The driver meets the error again, when it misses the row.
            let Ok(rows) = self.read(body, ahead.filter(|_| bytes < READ_BYTES_MAX), store) else { continue };
            bytes += rows.iter().map(|(_, row)| row.len()).sum::<usize>();
            self.rows.extend(rows);
        }
    }

    fn read(
        &mut self,
        body: BodyRef,
        ahead: Option<u64>,
        store: &dyn Store,
    ) -> Result<Vec<(BodyRef, Bytes)>, StoreError> {
        let Some(applied) = ahead.filter(|_| !self.is_sparse) else {
            return Ok(Vec::from_iter(store.get(Tree::Log, &self.prefix.body(body))?.map(|row| (body, row))));
        };
        let rows = read_ahead(self.prefix, body, applied, store)?;
        self.is_sparse = is_sparse(&rows);
        Ok(rows)
    }

    pub(crate) fn group(&self) -> GroupId {
        self.prefix.group
    }
}
