//! Who calls each queue. A broker counts its own calls, and has a copy of the rows of each other broker.
//!
//! A row is sent whole, so the caller's next call makes up for a message that was lost.

use std::collections::{BTreeMap, BTreeSet, HashMap, VecDeque};

use cmq_admin::trace::Consumer;
use cmq_engine::attributes::QueueId;
use cmq_engine::codec::{DecodeError, Reader, Writer};
use cmq_replication::NodeId;
use parking_lot::{Mutex, RwLock, RwLockReadGuard, RwLockWriteGuard};

use super::caller::{self, CallerName};
use crate::types::MessageId;
use crate::uuid::Uuids;

/// How long a row without a message in flight outlasts its last call.
pub const IDLE_MS: u64 = 300_000;
/// Callers of one queue at one broker. Further ones share a row.
pub const QUEUE_ROWS_MAX: usize = 256;
/// The same for all queues.
pub(crate) const ROWS_MAX: usize = 10_000;
/// Rows that a queue gets whatever the others use.
const QUEUE_ROWS_MIN: usize = 4;
/// Leases that a row remembers.
const LEASES_MAX: usize = 32;
/// Rows in one message to the other brokers.
const SENT_ROWS_MAX: usize = 512;
/// No receive waits so long, so an older count is that of a broker that has gone.
const WAIT_MS_MAX: u64 = 35_000;

/// What one broker has counted of one caller of one queue.
#[derive(Clone, Debug, Default)]
pub struct Row {
    waiting: u64,
    received: u64,
    deleted: u64,
    last_call_ms: u64,
    /// Delivery keys, each with its deadline. Another broker may have ended them, so only the queue can confirm one.
    leases: VecDeque<(u64, u64)>,
    is_unsent: bool,
}

impl Row {
    pub(crate) fn begin_wait(&mut self) {
        self.waiting += 1;
    }

    pub(crate) fn end_wait(&mut self) {
        self.waiting = self.waiting.saturating_sub(1);
    }

    pub(crate) fn receive(&mut self, key: u64, until_ms: u64) {
        self.received += 1;
        self.hold(key, until_ms);
    }

    /// Takes a new visibility timeout, or with None a delete.
    pub(crate) fn settle(&mut self, key: u64, hidden_ms: Option<u64>) {
        if let Some(at) = self.leases.iter().position(|(held, _)| *held == key) {
            self.leases.remove(at);
        }
        match hidden_ms {
            Some(hidden_ms) => self.hold(key, self.last_call_ms.saturating_add(hidden_ms)),
            None => self.deleted += 1,
        }
    }

    fn hold(&mut self, key: u64, until_ms: u64) {
        if self.leases.len() >= LEASES_MAX {
            self.leases.retain(|(_, until_ms)| *until_ms > self.last_call_ms);
        }
        if self.leases.len() >= LEASES_MAX {
            // A job that hangs has one of the oldest.
            self.leases.remove(LEASES_MAX / 2);
        }
        self.leases.push_back((key, until_ms));
    }

    /// The delivery keys of the leases that it remembers, and that have not run out.
    pub fn held(&self, now_ms: u64) -> impl Iterator<Item = u64> {
        self.leases.iter().filter(move |(_, until_ms)| *until_ms > now_ms).map(|(key, _)| *key)
    }

    fn is_active(&self, now_ms: u64) -> bool {
        self.idle_ms(now_ms) < IDLE_MS || self.held(now_ms).next().is_some()
    }

    fn idle_ms(&self, now_ms: u64) -> u64 {
        now_ms.saturating_sub(self.last_call_ms)
    }
}

/// Stands for all callers beyond a limit.
pub fn others() -> CallerName {
    CallerName::new(Some("others"), None, None)
}

/// The rows of one broker.
#[derive(Debug, Default)]
struct Table {
    queues: BTreeMap<QueueId, BTreeMap<CallerName, Mutex<Row>>>,
    len: usize,
}

impl Table {
    fn get(&self, queue: QueueId, caller: &CallerName) -> Option<&Mutex<Row>> {
        self.queues.get(&queue)?.get(caller)
    }

    /// The row of a caller, who becomes `others` if there is no room.
    fn row(&mut self, queue: QueueId, caller: &mut CallerName) -> &Mutex<Row> {
        let rows = self.queues.entry(queue).or_default();
        if (rows.len() >= QUEUE_ROWS_MAX || self.len >= ROWS_MAX && rows.len() >= QUEUE_ROWS_MIN)
            && !rows.contains_key(caller)
        {
            *caller = others();
        }
        rows.entry(caller.clone()).or_insert_with(|| {
            self.len += 1;
            Mutex::default()
        })
    }

    fn rows(&self, queue: QueueId) -> impl Iterator<Item = (CallerName, Row)> {
        self.queues
            .get(&queue)
            .into_iter()
            .flatten()
            .map(|(caller, row)| (caller.clone(), row.lock().clone()))
    }

    fn expire(&mut self, now_ms: u64) {
        self.queues.retain(|_, rows| {
            rows.retain(|_, row| {
                let row = row.lock();
                row.is_unsent || row.is_active(now_ms)
            });
            !rows.is_empty()
        });
        self.len = self.queues.values().map(BTreeMap::len).sum();
    }
}

/// The calls of known callers share the table, and each locks only its own row.
#[derive(Debug, Default)]
pub struct Consumers {
    own: RwLock<Table>,
    /// The own rows that have changed, the earliest first. No other lock is taken while this one is held.
    unsent: Mutex<VecDeque<(QueueId, CallerName)>>,
    peers: Mutex<BTreeMap<NodeId, Table>>,
}

impl Consumers {
    /// Counts a call, and returns in whose row.
    pub(crate) fn update(
        &self,
        queue: QueueId,
        mut caller: CallerName,
        now_ms: u64,
        change: impl FnOnce(&mut Row),
    ) -> CallerName {
        let count = |row: &Mutex<Row>| {
            let mut row = row.lock();
            row.last_call_ms = now_ms;
            change(&mut row);
            std::mem::replace(&mut row.is_unsent, true)
        };
        let table = self.own();
        let was_unsent = match table.get(queue, &caller) {
            Some(row) => count(row),
            None => {
                drop(table);
                count(self.own_mut().row(queue, &mut caller))
            }
        };
        if !was_unsent {
            self.unsent.lock().push_back((queue, caller.clone()));
        }
        caller
    }

    /// Drops the rows that have been idle for [`IDLE_MS`], unless they hold a lease or have yet to be sent.
    pub fn expire(&self, now_ms: u64) {
        self.own_mut().expire(now_ms);
        self.peers.lock().retain(|_, table| {
            table.expire(now_ms);
            table.len > 0
        });
    }

    /// The rows of a queue at all brokers.
    pub fn rows(&self, queue: QueueId) -> Vec<(CallerName, Row)> {
        let mut rows = Vec::from_iter(self.peers.lock().values().flat_map(|table| table.rows(queue)));
        rows.extend(self.own().rows(queue));
        rows
    }

    /// The callers of a queue at all brokers that have called lately, or whose lease has not run out.
    pub fn count(&self, queue: QueueId, now_ms: u64) -> usize {
        let active = self.rows(queue).into_iter().filter(|(_, row)| row.is_active(now_ms));
        BTreeSet::from_iter(active.map(|(caller, _)| caller)).len()
    }

    /// Encodes changed rows for [`Consumers::merge`].
    pub fn take_unsent(&self) -> Vec<u8> {
        let changed =
            Vec::from_iter(std::iter::from_fn(|| self.unsent.lock().pop_front()).take(SENT_ROWS_MAX));
        let (table, mut out) = (self.own(), Writer::default());
        for (queue, caller) in changed {
            let Some(mut row) = table.get(queue, &caller).map(Mutex::lock) else { continue };
            row.is_unsent = false;
            out.int(queue.0.into()).blob(caller.bytes());
            out.int(row.waiting).int(row.received).int(row.deleted).int(row.last_call_ms);
            out.list(row.leases.make_contiguous(), |(key, until_ms), out| _ = out.int(*key).int(*until_ms));
        }
        out.bytes
    }

    /// Replaces the copies of a peer's rows by those that it has sent. After an error, the rows before the malformed one stay merged.
    pub fn merge(&self, peer: NodeId, rows: &[u8]) -> Result<(), DecodeError> {
        let (mut peers, mut from) = (self.peers.lock(), Reader::new(rows, "the consumers of another broker"));
        while !from.is_empty() {
            let (queue, mut caller) = (QueueId(from.int32()?), CallerName::from_bytes(from.blob()?));
            let row = Row {
                waiting: from.int()?,
                received: from.int()?,
                deleted: from.int()?,
                last_call_ms: from.int()?,
                leases: from.list(rows.len(), |from| Ok((from.int()?, from.int()?)))?.into(),
                is_unsent: false,
            };
            *peers.entry(peer).or_default().row(queue, &mut caller).lock() = row;
        }
        Ok(())
    }

    fn own(&self) -> RwLockReadGuard<'_, Table> {
        self.own.read()
    }

    fn own_mut(&self) -> RwLockWriteGuard<'_, Table> {
        self.own.write()
    }
}

/// One consumer for each caller. `in_flight` has messages by their delivery keys.
pub fn summed(
    rows: Vec<(CallerName, Row)>,
    in_flight: &HashMap<u64, MessageId>,
    uuids: &Uuids,
    now_ms: u64,
) -> Vec<Consumer> {
    let mut sums: BTreeMap<_, Consumer> = BTreeMap::new();
    for (caller, row) in rows {
        let shown = caller::shown(caller.bytes()).unwrap_or_default();
        let sum = sums.entry((shown.to_string(), caller.clone())).or_default();
        let program = caller.program();
        (sum.caller, sum.key_id, sum.user_agent) =
            (shown, program.key_id.map(Into::into), program.user_agent.map(Into::into));
        sum.waiting += if row.idle_ms(now_ms) < WAIT_MS_MAX { row.waiting } else { 0 };
        sum.received += row.received;
        sum.deleted += row.deleted;
        sum.last_call_ms = sum.last_call_ms.max(row.last_call_ms);
        sum.holds.extend(row.held(now_ms).filter_map(|key| Some(uuids.of(*in_flight.get(&key)?))));
        sum.holds.sort_unstable();
        sum.holds.dedup();
    }
    sums.into_values()
        .filter(|sum| now_ms.saturating_sub(sum.last_call_ms) < IDLE_MS || !sum.holds.is_empty())
        .collect()
}
