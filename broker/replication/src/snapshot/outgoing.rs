//! One outgoing snapshot: its pages in key order, and the window of those that are not acknowledged yet.

use std::collections::{BTreeSet, VecDeque};

use bytes::Bytes;
use cmq_engine::capture::Capture;
use cmq_engine::faults::{self, Fault};
use cmq_engine::message::BodyRef;
use cmq_storage::{Part, ScanLimit, Store, StoreError, Tree};
use raft::eraftpb::Message;

use super::{Ack, Page, Receipt, SILENCE_MS, SnapshotId};
use crate::bodies::body;
use crate::log::batch::BatchBuilder;
use crate::log::keys::{KeyPrefix, after};
use crate::state::machine::Machine;

/// Rows of one page.
const PAGE_ROWS: usize = 4_096;
/// Milliseconds after which a page is sent again.
const RESEND_MS: u64 = 1_000;
/// Bytes of header rows that are passed over for one page. They lie between the bodies.
const PASSED_BYTES: usize = 1 << 20;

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
    /// The batch with which all its rows are on disk.
    pub(crate) after_batch: u64,
    pub(crate) page_bytes: usize,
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
        Source { prefix, machine, finished, after_batch, page_bytes }: Source<'_>,
        now_ms: u64,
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
        batch: &BatchBuilder,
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
        if !has_more || self.ahead.len() >= ahead_max || !batch.is_durable(self.after_batch) {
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
