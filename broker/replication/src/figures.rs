//! What the driver counts and what it looks like inside, for metrics.

use cmq_engine::attributes::QueueId;
use cmq_engine::catalogue::Seat;
use cmq_engine::outcome::Totals;
use cmq_engine::shard::{Counts, Sizes};
use cmq_storage::pressure::{Histogram, HistogramFigures};
use raft::eraftpb::ConfState;

use crate::GroupId;
use crate::membership::roles::Roles;

/// Bounds for the requests in one log entry.
const REQUESTS: &[u64] = &[1, 2, 4, 8, 16, 32, 64, 128, 256, 512, 1_024, 4_096];
/// Bounds for the bytes of one log entry.
const BYTES: &[u64] = &[256, 1_024, 4_096, 16_384, 65_536, 262_144, 1_048_576, 4_194_304];

/// Queues of one page of a survey: some tens of microseconds on the driver's thread.
pub const SURVEY_QUEUES: usize = 256;

/// What the driver counts while it turns.
#[derive(Debug)]
pub(crate) struct Counters {
    entry_requests: Histogram,
    entry_bytes: Histogram,
    shortcuts: Shortcuts,
}

/// How often requests did not wait for a commit.
#[derive(Clone, Copy, Debug, Default)]
pub struct Shortcuts {
    /// Entries that were pipelined behind uncommitted ones.
    pub pipelined_entries: u64,
    /// Long polls that followed an uncommitted send into the log.
    pub speculative_receives: u64,
}

impl Default for Counters {
    fn default() -> Self {
        Self {
            entry_requests: Histogram::new(REQUESTS),
            entry_bytes: Histogram::new(BYTES),
            shortcuts: Shortcuts::default(),
        }
    }
}

impl Counters {
    pub(crate) fn proposed(&mut self, requests: usize, bytes: usize, is_pipelined: bool) {
        self.shortcuts.pipelined_entries += u64::from(is_pipelined);
        self.entry_requests.observe(requests as u64);
        self.entry_bytes.observe(bytes as u64);
    }

    pub(crate) fn speculated(&mut self) {
        self.shortcuts.speculative_receives += 1;
    }

    pub(crate) fn take_shortcuts(&mut self) -> Shortcuts {
        std::mem::take(&mut self.shortcuts)
    }

    pub(super) fn fill(&self, figures: &mut DriverFigures) {
        figures.entry_requests = self.entry_requests.figures();
        figures.entry_bytes = self.entry_bytes.figures();
    }
}

/// How far one group is on one node, for comparing replicas.
#[derive(Clone, Copy, Debug)]
pub struct Replica<'a> {
    /// The newest entry that it knows to be committed.
    pub committed: u64,
    /// The newest entry that is applied.
    pub applied: u64,
    /// The members at that entry.
    pub members: &'a ConfState,
    /// Their roles.
    pub roles: &'a Roles,
    /// The revision of the catalogue that a shard has; None: it is the catalogue.
    pub revision: Option<u64>,
    /// Bodies that a holder has at least.
    pub bodies: u64,
}

/// What a member does for the groups.
#[derive(Clone, Debug)]
pub struct Standing {
    /// The member.
    pub seat: Seat,
    /// Groups that have its vote.
    pub votes: u16,
    /// Shards in which it votes now.
    pub shard_votes: u16,
    /// Groups that it only follows.
    pub follows: u16,
    /// Shards whose bodies it stores.
    pub holds: u16,
    /// Shards whose bodies it has yet to fetch.
    pub fills: u16,
    /// Whether it is this node, or its pulses arrive here.
    pub is_reachable: bool,
    /// The groups that it leads.
    pub leads: Vec<GroupId>,
}

/// One look at a driver.
#[derive(Clone, Debug, Default)]
pub struct DriverFigures {
    /// For each group, the catalogue first.
    pub groups: Vec<GroupFigures>,
    /// Receives that wait for a message.
    pub waiters: usize,
    /// Bytes of bodies in memory.
    pub body_bytes: usize,
    /// The memory budget for the state of all shards: the smallest of all members.
    pub state_budget_bytes: usize,
    /// What happened on all queues while this node led, since the process started.
    pub totals: Totals,
    /// Requests in the log entries that this node proposed.
    pub entry_requests: HistogramFigures,
    /// Bytes of these entries.
    pub entry_bytes: HistogramFigures,
}

/// One look at a group of this node.
#[derive(Clone, Copy, Debug, Default)]
pub struct GroupFigures {
    /// Whether this node leads it and answers for it.
    pub is_serving: bool,
    /// Whether its members or their roles are not yet as ordered.
    pub is_changing: bool,
    /// Whether another replica had another state after the same entry, since this process started.
    pub has_differed: bool,
    /// Bytes that came by snapshots and by fetching, since this process started.
    pub copied_bytes: usize,
    /// Term of the Raft protocol.
    pub term: u64,
    /// Index of the newest applied entry.
    pub applied: u64,
    /// Entries behind the applied one.
    pub unapplied: u64,
    /// Applied entries that a restart would apply again.
    pub entries_since_checkpoint: u64,
    /// Bytes of entries that a restart would read again.
    pub bytes_since_checkpoint: usize,
    /// Bytes of requests that wait for an entry.
    pub waiting_bytes: usize,
    /// Bytes of pages in memory.
    pub page_bytes: usize,
    /// State in memory; 0 for the catalogue.
    pub sizes: Sizes,
}

/// A part of the queues of a node.
#[derive(Clone, Debug, Default)]
pub struct SurveyPage {
    /// Queues of one shard: what they hold, and what happened on them while this node led the shard.
    pub queues: Vec<(QueueId, Counts, Totals)>,
    /// Whether it leads the shard now.
    pub is_serving: bool,
    /// Where the next page begins; None: there is none.
    pub next: Option<SurveyCursor>,
}

/// A place in the queues of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SurveyCursor {
    /// Place among the groups.
    pub(super) group: usize,
    /// The queue before it on this shard.
    pub(super) after: Option<QueueId>,
}

impl Default for SurveyCursor {
    /// The beginning.
    fn default() -> Self {
        Self { group: 1, after: None }
    }
}
