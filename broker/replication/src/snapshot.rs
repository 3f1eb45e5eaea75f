//! Snapshots: how a replica that is too far behind gets the state of a group, page by page.
//!
//! The sender captures the rows of the state machine at one applied index, then streams what never changes, chunk rows and
//! bodies, in key order without a view of its own: deletes of chunk rows wait meanwhile (`group/spent.rs`). Chunk rows
//! that the state does not need, used up before or closed after it, are left out by the receiver. A body that is deleted
//! meanwhile belongs to a message that the receiver will find finished when it replays the log. The receiver fills the
//! next incarnation of the group and switches to it with one row. Some pages are on their way at once, and each is
//! acknowledged when it is durable. One that got lost is sent again; nothing before it is. It may take any time:
//! what was received is given up when the log was quicker, or the sender falls silent.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::ops::RangeInclusive;

use bytes::Bytes;
use cmq_engine::capture::Capture;
use cmq_engine::faults::{self, Fault};
use cmq_engine::message::BodyRef;
use cmq_engine::row::RowKey;
use cmq_engine::version::EngineVersion;
use cmq_storage::{Part, ScanLimit, Store, StoreError, Tree, Write};
use raft::eraftpb::Message;

use crate::bodies::body;
use crate::log::keys::{KeyPrefix, after};
use crate::membership::upgrade::check_engine;
use crate::state::machine::Machine;
use crate::{GroupId, NodeId};

/// Rows of one page.
const PAGE_ROWS: usize = 4_096;
/// Milliseconds after which a page is sent again.
const RESEND_MS: u64 = 1_000;
/// Milliseconds without a sign of the other side after which either gives up. Progress of another snapshot between the two is such a sign:
/// their pages take turns on one connection.
pub const SILENCE_MS: u64 = 30_000;
/// Milliseconds for which a receiver begins no snapshot after one that did not fit. They double with each further one.
pub const PAUSE_MS_MIN: u64 = 10_000;
/// The longest such pause. A receiver that has got room meanwhile stays behind until it is over, even if its shard needs its vote.
pub const PAUSE_MS_MAX: u64 = 120_000;
/// Pages that wait for their acknowledgement. The snapshots of a node share them; each has one at least.
pub const PAGES_AHEAD: usize = 4;
/// Pages' worth of snapshots that a node takes without room, in equal parts for its shards. They may free much more than they take.
pub(super) const SMALL_PAGES: usize = 32;
/// Bytes that a body is taken to have until it is there.
pub(super) const USUAL_BODY_BYTES: u64 = 1_024;
/// Bytes of header rows that are passed over for one page. They lie between the bodies.
const PASSED_BYTES: usize = 1 << 20;

/// Names a snapshot on its way.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SnapshotId {
    /// Index of the entry.
    pub index: u64,
    /// Term of the entry.
    pub term: u64,
    /// Tells one attempt from another. Bodies are deleted meanwhile, so their pages do not begin at the same places.
    pub attempt: u64,
}

/// A page of rows.
#[derive(Clone, Debug)]
pub struct Page {
    /// The snapshot.
    pub id: SnapshotId,
    /// Pages are numbered from 0.
    pub number: u64,
    /// How many bodies the whole snapshot has, about: those of purged queues may come on top. 0 only where it has none for certain.
    pub bodies: u64,
    /// Tree, key behind the prefix of the group, value.
    pub rows: Vec<(Tree, Bytes, Bytes)>,
    /// On the last page: what the Raft protocol says of the snapshot.
    pub last: Option<Message>,
}

impl Page {
    /// Bytes of its keys and values.
    pub(super) fn bytes(&self) -> usize {
        self.rows.iter().map(|(_, key, row)| key.len() + row.len()).sum()
    }
}

/// What became of a page.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Ack {
    /// The snapshot.
    pub id: SnapshotId,
    /// What the receiver has.
    pub receipt: Receipt,
}

/// What a receiver has of a snapshot.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Receipt {
    /// All pages up to this one.
    Page(u64),
    /// All that it needs: its own state is as new.
    Enough,
    /// Nothing, for it was started again meanwhile, or takes another snapshot. No page behind the first helps it.
    Nothing,
}

/// When a snapshot from or to each node last got further, monotonic milliseconds.
#[derive(Debug, Default)]
pub(crate) struct Activity(BTreeMap<NodeId, u64>);

impl Activity {
    pub(crate) fn note(&mut self, node: NodeId, now_ms: u64) {
        self.0.retain(|_, moved_ms| now_ms < *moved_ms + SILENCE_MS);
        self.0.insert(node, now_ms);
    }

    /// 0: not lately.
    pub(crate) fn last_ms(&self, node: NodeId) -> u64 {
        self.0.get(&node).copied().unwrap_or(0)
    }
}

#[derive(Debug)]
enum Phase {
    State,
    Chunks(Bytes),
    Bodies(Bytes),
    /// The last page has left.
    Sent,
    Done,
    Refused,
}

/// What a snapshot is made of.
pub(crate) struct Source<'a> {
    pub(crate) prefix: KeyPrefix,
    pub(crate) machine: &'a Machine,
    /// Bodies of finished messages that are still on disk, for a backup: the receiver would never delete them. None: it is a witness,
    /// and gets no bodies at all.
    pub(crate) finished: Option<BTreeSet<BodyRef>>,
}

/// A snapshot on its way out.
#[derive(Debug)]
pub(crate) struct Sending {
    pub(crate) id: SnapshotId,
    prefix: KeyPrefix,
    message: Message,
    rows: Capture,
    finished: Option<BTreeSet<BodyRef>>,
    bodies: u64,
    phase: Phase,
    /// The pages that wait for their acknowledgement.
    ahead: VecDeque<Page>,
    next_number: u64,
    /// When the oldest of them is sent again.
    resend_ms: u64,
    /// Pages below this one were on their way when one got lost. Those that the next acknowledgement leaves out are lost too.
    doubted_below: u64,
    heard_ms: u64,
    /// The storage has everything that belongs to the snapshot when this batch is durable.
    after_batch: u64,
    page_bytes: usize,
}

/// What a sender does next.
#[derive(Debug)]
pub(crate) enum Step {
    Send(Box<Page>),
    Wait,
    GiveUp,
    Done,
}

impl Sending {
    pub(crate) fn new(
        message: Message,
        id: SnapshotId,
        Source { prefix, machine, finished }: Source<'_>,
        now_ms: u64,
        after_batch: u64,
        page_bytes: usize,
    ) -> Self {
        Self {
            id,
            prefix,
            message,
            rows: machine.capture(),
            bodies: machine.shard().filter(|_| finished.is_some()).map_or(0, |shard| shard.bodies().max(1)),
            finished,
            phase: Phase::State,
            ahead: VecDeque::new(),
            next_number: 0,
            resend_ms: 0,
            doubted_below: 0,
            heard_ms: now_ms,
            after_batch,
            page_bytes,
        }
    }

    /// Takes note of a sign of the receiver.
    pub(crate) fn hear(&mut self, at_ms: u64) {
        self.heard_ms = self.heard_ms.max(at_ms);
    }

    /// Says whether one more page has arrived.
    pub(crate) fn acknowledge(&mut self, ack: Ack, now_ms: u64) -> bool {
        // A receiver that began again by a late first page waits for pages that will not be sent again. It counts as silent.
        let oldest = self.ahead.front().map_or(self.next_number, |page| page.number);
        let is_behind = matches!(ack.receipt, Receipt::Page(number) if number.saturating_add(1) < oldest);
        if ack.id != self.id || is_behind {
            return false;
        }
        self.heard_ms = now_ms;
        let waiting = self.ahead.len();
        match ack.receipt {
            Receipt::Page(number) => {
                while let Some(page) = self.ahead.pop_front_if(|page| page.number <= number) {
                    self.resend_ms =
                        if page.number + 1 < self.doubted_below { now_ms } else { now_ms + RESEND_MS };
                    if page.last.is_some() {
                        self.phase = Phase::Done;
                    }
                }
            }
            Receipt::Enough => self.phase = Phase::Done,
            Receipt::Nothing => self.phase = Phase::Refused,
        }
        self.ahead.len() < waiting
    }

    /// What to do next, where so many pages may wait for their acknowledgement.
    pub(crate) fn step(
        &mut self,
        store: &dyn Store,
        now_ms: u64,
        persisted_batch: u64,
        ahead_max: usize,
    ) -> Result<Step, StoreError> {
        if self.heard_ms + SILENCE_MS <= now_ms {
            return Ok(Step::GiveUp);
        }
        let has_more = match self.phase {
            Phase::Done => return Ok(Step::Done),
            Phase::Refused => return Ok(Step::GiveUp),
            Phase::Sent => false,
            Phase::State | Phase::Chunks(_) | Phase::Bodies(_) => true,
        };
        match self.ahead.front() {
            None => self.resend_ms = now_ms + RESEND_MS,
            Some(oldest) if self.resend_ms <= now_ms => {
                self.resend_ms = now_ms + RESEND_MS;
                if oldest.number >= self.doubted_below {
                    self.doubted_below = self.next_number;
                }
                return Ok(Step::Send(Box::new(oldest.clone())));
            }
            // The first page goes alone: one that overtook it would be refused.
            Some(oldest) if oldest.number == 0 => return Ok(Step::Wait),
            Some(_) => {}
        }
        if !has_more || self.ahead.len() >= ahead_max || persisted_batch < self.after_batch {
            return Ok(Step::Wait);
        }
        let page = self.next_page(store)?;
        self.ahead.push_back(page.clone());
        Ok(Step::Send(Box::new(page)))
    }

    fn next_page(&mut self, store: &dyn Store) -> Result<Page, StoreError> {
        let mut rows = Vec::new();
        let (mut bytes, mut passed) = (0, 0);
        // A table may be all deleted rows, which take time to pass and fill no page.
        let (mut last, mut is_past_table) = (None, false);
        while rows.len() < PAGE_ROWS && bytes < self.page_bytes && passed < PASSED_BYTES && !is_past_table {
            let limit = ScanLimit { rows: PAGE_ROWS - rows.len(), bytes: self.page_bytes - bytes };
            match &self.phase {
                Phase::State => match self.rows.next() {
                    Some((key, row)) => {
                        let mut suffix = Vec::new();
                        key.encode(&mut suffix);
                        bytes += suffix.len() + row.len();
                        rows.push((Tree::State, suffix.into(), row.into()));
                    }
                    None => self.phase = Phase::Chunks(self.prefix.chunks()),
                },
                Phase::Chunks(from) => {
                    let Part { rows: found, last } =
                        store.scan_part(Tree::State, from, &self.prefix.end(), limit)?;
                    is_past_table = found.is_empty() && last.is_some();
                    self.phase =
                        last.map_or(Phase::Bodies(self.prefix.header(1)), |key| Phase::Chunks(after(&key)));
                    for (key, row) in found {
                        bytes += key.len() + row.len();
                        rows.push((Tree::State, Bytes::copy_from_slice(KeyPrefix::strip(&key)), row));
                    }
                }
                Phase::Bodies(from) => {
                    let end = self.prefix.header(self.id.index + 1);
                    let Part { rows: found, last: read } = match self.finished {
                        Some(_) => store.scan_part(Tree::Log, from, &end, limit)?,
                        None => Part::default(),
                    };
                    is_past_table = found.is_empty() && read.is_some();
                    let is_needed =
                        |body| self.finished.as_ref().is_some_and(|finished| !finished.contains(&body));
                    let is_short = faults::is_active(Fault::ShortSnapshot);
                    for (key, row) in found {
                        let Some(at) = KeyPrefix::body_of(&key).filter(|at| !is_short && is_needed(*at))
                        else {
                            passed += key.len() + row.len();
                            continue;
                        };
                        body::check(&row, &|| self.prefix.body_name(at))?;
                        bytes += key.len() + row.len();
                        rows.push((Tree::Log, Bytes::copy_from_slice(KeyPrefix::strip(&key)), row));
                    }
                    match read {
                        Some(key) => self.phase = Phase::Bodies(after(&key)),
                        None => {
                            last = Some(self.message.clone());
                            self.phase = Phase::Sent;
                        }
                    }
                }
                Phase::Sent | Phase::Done | Phase::Refused => break,
            }
        }
        let number = self.next_number;
        self.next_number += 1;
        Ok(Page { id: self.id, number, bodies: self.bodies, rows, last })
    }
}

/// A snapshot on its way in.
#[derive(Debug)]
pub(crate) struct Receiving {
    pub(crate) id: SnapshotId,
    pub(crate) from: NodeId,
    pub(crate) prefix: KeyPrefix,
    pub(crate) machine: Machine,
    /// Bytes of the pages whose rows were written.
    pub(crate) bytes: usize,
    next_number: u64,
    /// Pages that overtook the next one.
    early: BTreeMap<u64, Page>,
    heard_ms: u64,
}

impl Receiving {
    pub(crate) fn new(group: GroupId, incarnation: u32, from: NodeId, id: SnapshotId) -> Self {
        let prefix = KeyPrefix { group, incarnation };
        Self {
            id,
            from,
            prefix,
            machine: Machine::new(group),
            bytes: 0,
            next_number: 0,
            early: BTreeMap::new(),
            heard_ms: 0,
        }
    }

    /// Takes a sign by [`Activity`] that the sender was there.
    pub(crate) fn hear(&mut self, moved_ms: u64) {
        self.heard_ms = self.heard_ms.max(moved_ms);
    }

    /// Whether nothing will come of it: the log is there already, or the sender is gone.
    pub(crate) fn is_over(&self, applied: u64, now_ms: u64) -> bool {
        self.id.index <= applied || self.heard_ms + SILENCE_MS <= now_ms
    }

    /// What to say when all that was taken is durable.
    pub(crate) fn ack(&self) -> Ack {
        Ack { id: self.id, receipt: self.next_number.checked_sub(1).map_or(Receipt::Nothing, Receipt::Page) }
    }

    /// Takes a page; `writes` gets the rows whose turn has come. After the last one, Raft has to decide about the message.
    pub(crate) fn take(
        &mut self,
        page: Page,
        now_ms: u64,
        engines: &RangeInclusive<u32>,
        writes: &mut Vec<Write>,
    ) -> Result<Option<Message>, StoreError> {
        self.heard_ms = now_ms;
        if (self.next_number..self.next_number + PAGES_AHEAD as u64).contains(&page.number) {
            self.early.insert(page.number, page);
        }
        while let Some(page) = self.early.remove(&self.next_number) {
            self.next_number += 1;
            self.bytes += page.bytes();
            self.write(page.rows, engines, writes)?;
            if page.last.is_some() {
                self.machine.finish_restore();
                return Ok(page.last);
            }
        }
        Ok(None)
    }

    fn write(
        &mut self,
        rows: Vec<(Tree, Bytes, Bytes)>,
        engines: &RangeInclusive<u32>,
        writes: &mut Vec<Write>,
    ) -> Result<(), StoreError> {
        for (tree, suffix, value) in rows {
            if tree == Tree::State {
                let damaged = |error| StoreError::Damaged {
                    place: "a snapshot page".into(),
                    detail: format!("{error}"),
                };
                let key = RowKey::decode(&suffix).map_err(damaged)?;
                if key == RowKey::Machine {
                    let ruling = EngineVersion::of_row(&value).map_err(damaged)?;
                    check_engine(self.prefix.group, &ruling, engines)?;
                }
                if !self.machine.needs(&key) {
                    continue;
                }
                self.machine.restore(&key, &value).map_err(damaged)?;
            }
            let key = [&self.prefix.first()[..], &suffix[..]].concat();
            writes.push(Write::Put(tree, key.into(), value));
        }
        Ok(())
    }
}
