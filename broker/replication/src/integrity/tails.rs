//! Members remember for each other how far their logs have come. An older copy of a whole volume fits together in itself: only the
//! others can tell that it lacks what it had acknowledged.
//!
//! A member names only entries that are committed, and on its disk. No kill, power cut or new leader takes such an entry away.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use cmq_engine::codec::{DecodeError, Reader, Writer};
use cmq_engine::limits::SHARDS_MAX;

use crate::NodeId;

const FORMAT: u8 = 1;
const GROUPS_MAX: usize = SHARDS_MAX as usize + 1;
/// Milliseconds between two reports to a member.
const REPORT_MS: u64 = 1_000;
/// Milliseconds between two lines of the log about nodes of another lineage.
const COMPLAINT_MS: u64 = 10_000;
/// Nodes that count as heard. Beyond that, those that are no members have to report again.
pub const HEARD_MAX: usize = 64;

/// Index and term of an entry; zeros: none is known.
pub type Tail = (u64, u64);

/// What a member tells another one of their logs. Lists go by the number of the group.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Report {
    /// Names the history of the sender's data: a restore, or a repair with losses, begins another one. 0: it has none yet.
    pub lineage: u64,
    /// Stamp of the latest change of the members that the sender has applied.
    pub members_changed_ms: u64,
    /// The node that alone votes in all groups, as far as the sender knows; 0: none does.
    pub sole_voter: NodeId,
    /// The newest entries that the sender has for good.
    pub own: Vec<Tail>,
    /// The newest that the receiver ever said it has.
    pub yours: Vec<Tail>,
    /// The entries up to which the sender has cut its logs off.
    pub floors: Vec<u64>,
    /// Whether the sender has had no report of the receiver since it started.
    pub asks: bool,
    /// Whether a person let the sender go on with less than it had.
    pub accepts_loss: bool,
}

impl Report {
    /// Writes the wire form.
    pub fn encode(&self, out: &mut Writer) {
        put_tails(out.int(self.lineage).int(self.members_changed_ms).int(self.sole_voter), &self.own);
        put_tails(out, &self.yours);
        out.int(self.floors.len() as u64);
        self.floors.iter().for_each(|floor| _ = out.int(*floor));
        out.u8(u8::from(self.asks)).u8(u8::from(self.accepts_loss));
    }

    /// Reads the wire form.
    pub fn decode(from: &mut Reader<'_>) -> Result<Self, DecodeError> {
        Ok(Self {
            lineage: from.int()?,
            members_changed_ms: from.int()?,
            sole_voter: from.int()?,
            own: get_tails(from)?,
            yours: get_tails(from)?,
            floors: from.list(GROUPS_MAX, Reader::int)?,
            asks: from.flag()?,
            accepts_loss: from.flag()?,
        })
    }
}

/// What a node knows of the logs of others.
#[derive(Debug, Default)]
pub(crate) struct Tails {
    known: BTreeMap<NodeId, Vec<Tail>>,
    /// Whether the disk lacks some of that.
    is_changed: bool,
    /// Who has reported since this node started, has data that fits, and knew of nothing that it lacks.
    pub(crate) heard: BTreeSet<NodeId>,
    /// When the next reports are due, monotonic milliseconds.
    due_ms: u64,
    /// When the log may name a node of another lineage again, monotonic milliseconds.
    complains_ms: u64,
}

impl Tails {
    pub(crate) fn decode(row: &[u8]) -> Result<Self, DecodeError> {
        let mut from = Reader::with_format(row, FORMAT, "how far other members have come")?;
        let known = from.list(row.len(), |from| Ok((from.int()?, get_tails(from)?)))?;
        Ok(Self { known: known.into_iter().collect(), ..Self::default() })
    }

    /// The row to write, if there is something new.
    pub(crate) fn take_row(&mut self) -> Option<Bytes> {
        std::mem::take(&mut self.is_changed).then(|| {
            let mut out = Writer::with_format(FORMAT);
            out.int(self.known.len() as u64);
            self.known.iter().for_each(|(node, tails)| put_tails(out.int(*node), tails));
            out.bytes.into()
        })
    }

    /// Whether all members are to get a report again.
    pub(crate) fn take_turn(&mut self, now_ms: u64) -> bool {
        let is_due = self.due_ms <= now_ms;
        if is_due {
            self.due_ms = now_ms + REPORT_MS;
        }
        is_due
    }

    /// Says now and then that the data of a node is of another lineage.
    pub(crate) fn complain(&mut self, node: NodeId, now_ms: u64) {
        if self.complains_ms <= now_ms {
            self.complains_ms = now_ms + COMPLAINT_MS;
            tracing::error!(
                peer = node,
                "does not work with another broker, because one of the two was restored, or repaired with losses: give an empty \
                 volume to the one whose data is not wanted"
            );
        }
    }

    pub(crate) fn of(&self, member: NodeId) -> &[Tail] {
        self.known.get(&member).map_or(&[], Vec::as_slice)
    }

    pub(crate) fn note(&mut self, member: NodeId, report: &Report) {
        let mut tails = if report.accepts_loss { Vec::new() } else { self.of(member).to_vec() };
        tails.resize(tails.len().max(report.own.len()), (0, 0));
        tails.iter_mut().zip(&report.own).for_each(|(known, told)| *known = (*known).max(*told));
        self.is_changed |= tails != self.of(member);
        self.known.insert(member, tails);
    }

    /// Forgets those that have left.
    pub(crate) fn keep(&mut self, members: &[NodeId]) {
        self.known.retain(|node, _| members.contains(node));
        if self.heard.len() > HEARD_MAX {
            self.heard.retain(|node| members.contains(node));
        }
    }
}

fn put_tails(out: &mut Writer, tails: &[Tail]) {
    out.int(tails.len() as u64);
    tails.iter().for_each(|(index, term)| _ = out.int(*index).int(*term));
}

fn get_tails(from: &mut Reader<'_>) -> Result<Vec<Tail>, DecodeError> {
    from.list(GROUPS_MAX, |from| Ok((from.int()?, from.int()?)))
}
