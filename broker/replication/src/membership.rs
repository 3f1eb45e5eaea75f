//! Who belongs to each group, and in which role.
//!
//! The catalogue lists the members: a slot, a volume, an address and a zone for each. A member with another volume is another node,
//! with another number. The catalogue also plans which members hold the bodies of each shard (`placement`, [`roles`]). The leader of
//! each group follows that plan one step at a time (`planner`).
//!
//! A node that is removed gives up its votes, and stays a learner until it exits, so that its clients are served. It leaves the
//! catalogue's group last, because it learns there that it has to transfer its leaderships.

pub(crate) mod placement;
pub(crate) mod planner;
pub mod roles;
pub(crate) mod topology;
pub mod upgrade;
mod voters;

use std::collections::BTreeSet;
use std::mem;

use raft::eraftpb::ConfState;

use crate::NodeId;
use crate::consensus::RaftNode;
use crate::consensus::pipeline::ReadyPipeline;
use placement::Placement;
use roles::{Role, Roles};

/// Milliseconds between two samples of the commit index: how far a member may be behind and still count as caught up.
const SAMPLE_MS: u64 = 1_000;

/// The commit index at one time.
#[derive(Clone, Copy, Debug)]
struct Sample {
    index: u64,
    at_ms: u64,
}

/// What one replica remembers about the members of its group, beyond Raft's configuration.
#[derive(Debug, Default)]
pub(crate) struct Membership {
    /// The voters before the latest change, as long as a crash of the new ones could make them needed again.
    former_voters: Vec<NodeId>,
    latest: Option<Sample>,
    /// The index of the sample before `latest`.
    caught_up_index: u64,
    /// Members that have reported a complete backfill, each with the entry that began it.
    backfilled: BTreeSet<(NodeId, u64)>,
}

impl Membership {
    /// Samples the commit index if it is time, and returns whether [`Self::caught_up_index`] was renewed.
    pub(crate) fn sample(&mut self, committed: u64, now_ms: u64) -> bool {
        let new = Sample { index: committed, at_ms: now_ms };
        let latest = self.latest.get_or_insert(new);
        let is_due = latest.at_ms + SAMPLE_MS <= now_ms;
        if is_due {
            self.caught_up_index = mem::replace(latest, new).index;
        }
        is_due
    }

    /// An index that was committed at least [`SAMPLE_MS`] ago. A member that has it is caught up.
    pub(crate) fn caught_up_index(&self) -> u64 {
        self.caught_up_index
    }

    /// The latest sample, which may be only a moment old. A transferee must have it.
    pub(crate) fn recent_index(&self) -> Option<u64> {
        self.latest.map(|sample| sample.index)
    }

    /// Records a membership change, given the configuration before it.
    pub(crate) fn changed(&mut self, before: ConfState) {
        self.former_voters.extend(before.voters_outgoing);
    }

    /// Lets the former voters go once a new voter leads: a leader has the change on disk before anybody hears of it.
    pub(crate) fn release_former_voters(&mut self, raft: &RaftNode, pipeline: &ReadyPipeline) {
        if !self.former_voters.is_empty()
            && pipeline.is_vote_durable()
            && raft.leader().is_some_and(|leader| raft.has_vote(leader))
        {
            self.former_voters.clear();
        }
    }

    /// Whether a node has to stay: it votes, or might have to after a crash of others.
    pub(crate) fn needs_vote_of(&self, node: NodeId, raft: &RaftNode) -> bool {
        raft.has_vote(node) || self.former_voters.contains(&node)
    }

    /// Records that `node` has completed the backfill that began at the entry `since`. Stale reports are dropped.
    pub(crate) fn backfill_completed(&mut self, node: NodeId, since: u64, roles: &Roles) {
        self.backfilled.insert((node, since));
        self.backfilled.retain(|(node, since)| roles.since(*node) == (Role::Filling, *since));
    }

    /// Whether the votes are where the plan wants them. Learners may still have to leave or to change their roles.
    pub(crate) fn has_planned_voters(&self, raft: &RaftNode, placement: &Placement) -> bool {
        let (members, holders) = (&raft.log().members, placement.holders(raft.group()));
        members.voters_outgoing.is_empty()
            && self.former_voters.is_empty()
            && members.voters.len() == voters::voters_of(holders.len())
            && members.voters.iter().all(|voter| holders.contains(voter))
    }

    /// Whether the group has the planned members, each in its planned role, and no change is in progress.
    pub(crate) fn has_settled(&self, raft: &RaftNode, placement: &Placement) -> bool {
        let (members, holders) = (raft.members(), placement.holders(raft.group()));
        let all: BTreeSet<NodeId> = members.voters.iter().chain(&members.learners).copied().collect();
        let planned_role = |node: &NodeId| if holders.contains(node) { Role::Holder } else { Role::Witness };
        members.voters_outgoing.is_empty()
            && self.former_voters.is_empty()
            && all == *placement.wanted()
            && members.voters.len() == voters::voters_of(holders.len())
            && all.iter().all(|node| raft.role(*node) == planned_role(node))
    }
}
