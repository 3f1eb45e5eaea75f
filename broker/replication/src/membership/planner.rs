//! The next step of a leader towards the members that the catalogue plans.
//!
//! A new member is a learner first, and votes when it is caught up. Voters change by joint consensus: single changes would pass through
//! sizes at which one more failure stops the group. Only holders vote: a new one gets all bodies before its vote, and an old one loses
//! its vote before the bodies.

mod holders;

use std::collections::BTreeSet;

use cmq_engine::faults::{self, Fault};
use raft::eraftpb::ConfChangeType::{self, AddLearnerNode, AddNode, RemoveNode};
use raft::eraftpb::{ConfChangeSingle, ConfChangeTransition, ConfChangeV2};

use super::Membership;
use super::roles::Role;
use super::topology::Topology;
use super::voters::{voters_of, wanted_voters};
use crate::NodeId;
use crate::consensus::RaftNode;
use crate::driver::Config;
use crate::leadership::pulse::{Pulse, Pulses};

/// What a leader has to do next.
#[derive(Debug)]
pub(crate) enum MembershipStep {
    Propose(ConfChangeV2),
    /// The leader is about to lose its vote, so this voter has to lead first.
    TransferTo(NodeId),
    /// The leader has lost its vote. Raft would let it go on.
    Resign,
}

/// Everything that a leader's decisions about members depend on. It changes nothing.
#[derive(Debug)]
pub(crate) struct Planner<'a> {
    raft: &'a RaftNode,
    membership: &'a Membership,
    topology: &'a Topology,
    pulses: &'a Pulses,
    now_ms: u64,
}

impl<'a> Planner<'a> {
    pub(crate) fn new(
        raft: &'a RaftNode,
        membership: &'a Membership,
        topology: &'a Topology,
        pulses: &'a Pulses,
        now_ms: u64,
    ) -> Self {
        Self { raft, membership, topology, pulses, now_ms }
    }

    /// The next step, if one can be taken now. Nodes that are `staying` remain learners, planned or not.
    pub(crate) fn next_step(&self, staying: &BTreeSet<NodeId>, config: &Config) -> Option<MembershipStep> {
        let (raft, wanted) = (self.raft, self.wanted());
        if !raft.is_serving() || wanted.is_empty() || raft.has_pending_change() {
            return None;
        }
        let members = raft.members();
        if !members.voters.contains(&raft.node()) {
            return Some(MembershipStep::Resign);
        }
        if !members.voters_outgoing.is_empty() && !faults::is_active(Fault::JointForEver) {
            // An empty change leaves joint consensus.
            return Some(MembershipStep::Propose(ConfChangeV2::default()));
        }

        let (voters, learners) = (BTreeSet::from_iter(members.voters), BTreeSet::from_iter(members.learners));
        if let Some(new) = wanted.iter().find(|node| !voters.contains(node) && !learners.contains(node)) {
            let role = (!self.planned_holders().contains(new)).then_some(Role::Witness);
            return Some(change_learner(AddLearnerNode, *new, role));
        }
        let holders = self.next_holders();
        if let Some((learner, role)) = self.next_role(&holders) {
            return Some(change_learner(AddLearnerNode, learner, Some(role)));
        }

        let is_in_farewell = self.topology.is_in_farewell(config, self.now_ms);
        let stays = |node: NodeId| {
            wanted.contains(&node) || staying.contains(&node) || is_in_farewell && raft.is_responsive(node)
        };
        let mut next = self.next_voters(&holders);
        if self.successor_among(&next).is_none() {
            // This node keeps its vote until another one can lead.
            next.insert(raft.node());
        }
        if next != voters {
            return self.change_voters(&voters, &self.attainable_voters(&voters, next), stays);
        }

        if let Some(leaver) = learners.into_iter().find(|node| !stays(*node)) {
            return Some(change_learner(RemoveNode, leaver, None));
        }
        if let Some(spare) = self.spare_holder() {
            return Some(change_learner(AddLearnerNode, spare, Some(Role::Witness)));
        }
        // Holders are not recorded, so this erases the role.
        self.stale_role().map(|gone| change_learner(RemoveNode, gone, Some(Role::Holder)))
    }

    /// The voters that are to keep their votes. Any other would transfer leadership straight back.
    pub(crate) fn staying_voters(&self) -> BTreeSet<NodeId> {
        let voters = BTreeSet::from_iter(self.raft.members().voters);
        if self.wanted().is_empty() { voters } else { &self.next_voters(&self.next_holders()) & &voters }
    }

    fn change_voters(
        &self,
        voters: &BTreeSet<NodeId>,
        next: &BTreeSet<NodeId>,
        stays: impl Fn(NodeId) -> bool,
    ) -> Option<MembershipStep> {
        if next == voters {
            return None;
        }
        if !next.contains(&self.raft.node()) {
            return self.successor_among(next).map(MembershipStep::TransferTo);
        }
        let joining = next.difference(voters).map(|node| single(AddNode, *node));
        let leaving = voters
            .difference(next)
            .map(|node| single(if stays(*node) { AddLearnerNode } else { RemoveNode }, *node));
        // Joint even for one voter, because its end is what releases the outgoing voters. The end is proposed separately, by a
        // leader that stays.
        Some(MembershipStep::Propose(ConfChangeV2 {
            transition: ConfChangeTransition::Explicit,
            changes: Vec::from_iter(joining.chain(leaving)).into(),
            ..ConfChangeV2::default()
        }))
    }

    /// Those of the `holders` that are to vote.
    fn next_voters(&self, holders: &BTreeSet<NodeId>) -> BTreeSet<NodeId> {
        // A single voter must be the same in all groups, or both of two nodes would be needed.
        let is_single = voters_of(holders.len()) == 1;
        let voters = if is_single { self.topology.catalogue_voters() } else { self.voters() };
        wanted_voters(holders, &voters.iter().copied().collect(), &self.topology.placement().zones, |node| {
            is_single || self.may_vote(node, self.membership.caught_up_index)
        })
    }

    /// The `next` voters, if all are ready. Otherwise those that are ready replace absent voters, one for one.
    fn attainable_voters(&self, voters: &BTreeSet<NodeId>, next: BTreeSet<NodeId>) -> BTreeSet<NodeId> {
        // The sample may date from when this node was a follower far behind, or when a new shard had no entry.
        let index = self.membership.caught_up_index.max(self.raft.last_change_index()).max(1);
        let is_ready =
            |node: &&NodeId| self.may_vote(**node, index) || faults::is_active(Fault::PromotedEarly);
        if next.iter().all(|node| is_ready(&node)) {
            return next;
        }
        let gone = voters.difference(&next).filter(|node| self.pulses.is_away(**node, self.now_ms));
        let swapped = next.difference(voters).filter(is_ready).zip(gone).flat_map(|(new, old)| [*new, *old]);
        voters ^ &swapped.collect()
    }

    /// A voter among the `next` ones that reaches as many of them as this node. Fit ones come first.
    fn successor_among(&self, next: &BTreeSet<NodeId>) -> Option<NodeId> {
        let Self { pulses, now_ms, .. } = *self;
        let own = pulses.reach(self.raft.node(), now_ms);
        let reached = next.iter().copied().filter(|node| own.has(*node)).collect();
        let voters = self.voters().iter().copied();
        let able = voters.filter(|node| next.contains(node) && pulses.reach(*node, now_ms).has_all(reached));
        able.min_by_key(|node| (!pulses.says(*node, now_ms, Pulse::is_fit), *node))
    }

    /// Whether a node has the entry `index`, and all bodies.
    fn may_vote(&self, node: NodeId, index: u64) -> bool {
        self.raft.is_caught_up(node, index)
            && (self.raft.role(node) == Role::Holder || faults::is_active(Fault::WitnessVotes))
    }

    fn voters(&self) -> &[NodeId] {
        &self.raft.log().members.voters
    }

    fn wanted(&self) -> &BTreeSet<NodeId> {
        self.topology.placement().wanted()
    }

    fn planned_holders(&self) -> &BTreeSet<NodeId> {
        self.topology.placement().holders(self.raft.group())
    }
}

fn change_learner(kind: ConfChangeType, node: NodeId, role: Option<Role>) -> MembershipStep {
    let change = ConfChangeV2 { changes: vec![single(kind, node)].into(), ..ConfChangeV2::default() };
    MembershipStep::Propose(match role {
        Some(role) => role.given_by(change),
        None => change,
    })
}

fn single(kind: ConfChangeType, node: NodeId) -> ConfChangeSingle {
    ConfChangeSingle { change_type: kind, node_id: node, ..ConfChangeSingle::default() }
}
