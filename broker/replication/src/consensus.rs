//! The Raft protocol of one group, on top of the `raft` crate.
//!
//! [`RaftNode`] is the only type that touches the library's state, so every workaround for the library is in this folder.
//! [`pipeline`] keeps messages back until what they promise is durable.

mod elections;
pub(crate) mod latency;
mod members;
mod messages;
pub(crate) mod pipeline;
mod ready;
mod witnesses;

use std::collections::BTreeMap;
use std::fmt;

use bytes::Bytes;
use cmq_engine::faults::{self, Fault};
use raft::ReadOnlyOption::{LeaseBased, Safe};
use raft::{RawNode, StateRole};

use crate::log::GroupLog;
use crate::log::id::LogId;
use crate::random::Random;
use crate::{Fatal, GroupId, NodeId};

/// Ticks of silence after which a follower stands for election.
const ELECTION_TICKS: usize = 12;
/// Ticks between two heartbeats.
const HEARTBEAT_TICKS: usize = 2;
/// Unacknowledged appends, of about 1 MiB at most, for each follower. An outbox has capacity for those of four groups.
///
/// Beyond it: the next append waits.
const APPENDS_AHEAD: usize = 8;
/// Committed entries that a candidate may have yet to apply. Raft reads them all at once, and a backup suspends checkpoints.
///
/// Beyond it: the broker starts no election.
pub(crate) const UNAPPLIED_MAX: u64 = 16_384;

/// The Raft state of one replica, with its log.
pub(crate) struct RaftNode {
    raw: RawNode<GroupLog>,
    /// Ticks so far, including those that the library did not get.
    ticks: u64,
    /// Whether this node lets fitter ones stand for election first.
    holds_back: bool,
    /// When each follower with a stuck disk was last sent entries.
    probed_ms: BTreeMap<NodeId, u64>,
}

impl fmt::Debug for RaftNode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("RaftNode")
            .field("term", &self.term())
            .field("role", &self.raw.raft.state)
            .field("committed", &self.committed())
            .field("members", &self.log().members)
            .finish_non_exhaustive()
    }
}

impl RaftNode {
    /// Opens the replica of `node`. Call [`Self::start`] before the first tick.
    pub(crate) fn open(node: NodeId, log: GroupLog) -> Result<Self, Fatal> {
        let config = raft::Config {
            id: node,
            election_tick: ELECTION_TICKS,
            heartbeat_tick: HEARTBEAT_TICKS,
            applied: log.progress.applied.index,
            max_size_per_msg: 1 << 20,
            max_inflight_msgs: APPENDS_AHEAD,
            check_quorum: true,
            pre_vote: true,
            // `skip_bcast_commit` stays off: followers respond to their clients when they learn of the commit.
            read_only_option: if faults::is_active(Fault::LeadUnconfirmed) { LeaseBased } else { Safe },
            max_uncommitted_size: 64 << 20,
            max_committed_size_per_ready: 4 << 20,
            ..raft::Config::default()
        };
        let (group, logger) = (log.prefix().group, slog::Logger::root(slog::Discard, slog::o!()));
        let raw = RawNode::new(&config, log, &logger).map_err(|error| Fatal::raft(group, error))?;
        Ok(Self { raw, ticks: 0, holds_back: false, probed_ms: BTreeMap::new() })
    }

    /// This node.
    pub(crate) fn node(&self) -> NodeId {
        self.raw.raft.id
    }

    pub(crate) fn group(&self) -> GroupId {
        self.log().prefix().group
    }

    pub(crate) fn log(&self) -> &GroupLog {
        self.raw.store()
    }

    pub(crate) fn log_mut(&mut self) -> &mut GroupLog {
        self.raw.mut_store()
    }

    pub(crate) fn term(&self) -> u64 {
        self.raw.raft.term
    }

    pub(crate) fn leader(&self) -> Option<NodeId> {
        Some(self.raw.raft.leader_id).filter(|leader| *leader != raft::INVALID_ID)
    }

    /// The leader, if it is another node.
    pub(crate) fn leader_elsewhere(&self) -> Option<NodeId> {
        self.leader().filter(|leader| *leader != self.node())
    }

    pub(crate) fn leads(&self) -> bool {
        self.raw.raft.state == StateRole::Leader
    }

    /// Whether this node leads and has applied everything that was committed before its term.
    pub(crate) fn is_serving(&self) -> bool {
        self.leads() && self.applied().term == self.term()
    }

    /// The newest entry of the log.
    pub(crate) fn last(&self) -> LogId {
        LogId { index: self.last_index(), term: self.raw.raft.raft_log.last_term() }
    }

    pub(crate) fn last_index(&self) -> u64 {
        self.raw.raft.raft_log.last_index()
    }

    pub(crate) fn committed(&self) -> u64 {
        self.raw.raft.raft_log.committed
    }

    /// The index up to which the log is on this disk.
    pub(crate) fn persisted_index(&self) -> u64 {
        self.raw.raft.raft_log.persisted
    }

    /// The index up to which entries can be applied: they are committed, and on this disk.
    pub(crate) fn applicable(&self) -> u64 {
        self.committed().min(self.persisted_index())
    }

    pub(crate) fn applied(&self) -> LogId {
        self.log().applied
    }

    /// The applied entry, unless it belongs to a snapshot that is not durable yet.
    pub(crate) fn durably_applied(&self) -> Option<LogId> {
        Some(self.applied()).filter(|applied| applied.index == self.raw.raft.raft_log.applied)
    }

    /// The index up to which the log is truncated.
    pub(crate) fn floor(&self) -> u64 {
        self.log().progress.truncated.index
    }

    pub(crate) fn uncommitted_bytes(&self) -> usize {
        self.raw.raft.uncommitted_size()
    }

    /// Appends an entry as leader, or passes it to the leader. Returns false if Raft dropped it.
    pub(crate) fn propose(&mut self, data: Vec<u8>, random: &mut Random) -> Result<bool, Fatal> {
        match self.drive(random, |raw| raw.propose(Vec::new(), data)) {
            Ok(()) => Ok(true),
            Err(raft::Error::ProposalDropped) => Ok(false),
            Err(error) => Err(Fatal::raft(self.group(), error)),
        }
    }

    /// The data of the entry that was just proposed. It shares the log's memory.
    pub(crate) fn proposed_data(&self) -> Bytes {
        self.raw.raft.raft_log.unstable_entries().last().map(|entry| entry.data.clone()).unwrap_or_default()
    }

    /// Calls the library. With a new term or role it draws an election timeout from the thread's generator, which is replaced here
    /// by a seeded one.
    fn drive<R>(&mut self, random: &mut Random, call: impl FnOnce(&mut RawNode<GroupLog>) -> R) -> R {
        let before = (self.term(), self.raw.raft.state);
        let result = call(&mut self.raw);
        if (self.term(), self.raw.raft.state) != before {
            self.randomize_timeout(random);
        }
        result
    }
}
