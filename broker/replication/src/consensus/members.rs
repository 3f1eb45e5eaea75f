//! The configuration of a group as Raft has it, and the leader's view of each follower.

use std::mem;

use raft::eraftpb::{ConfChangeV2, ConfState, Entry};
use raft::{Progress, ProgressState};

use super::RaftNode;
use crate::leadership::pulse::Pulses;
use crate::log::entry;
use crate::membership::roles::Role;
use crate::random::Random;
use crate::{Fatal, NodeId};

impl RaftNode {
    pub(crate) fn members(&self) -> ConfState {
        self.raw.raft.prs().conf().to_conf_state()
    }

    /// All members, voting or not.
    pub(crate) fn nodes(&self) -> impl Iterator<Item = NodeId> {
        self.raw.raft.prs().iter().map(|(id, _)| *id)
    }

    /// All members except this node.
    pub(crate) fn others(&self) -> Vec<NodeId> {
        self.nodes().filter(|node| *node != self.node()).collect()
    }

    pub(crate) fn has_member(&self, node: NodeId) -> bool {
        self.progress(node).is_some()
    }

    pub(crate) fn is_sole_member(&self) -> bool {
        self.nodes().eq([self.node()])
    }

    /// Whether a node votes, in either half of a joint configuration.
    pub(crate) fn has_vote(&self, node: NodeId) -> bool {
        let members = self.members();
        members.voters.contains(&node) || members.voters_outgoing.contains(&node)
    }

    /// Whether no other node could lead.
    pub(crate) fn has_only_vote(&self) -> bool {
        let members = self.members();
        members.voters == [self.node()] && members.voters_outgoing.is_empty()
    }

    pub(crate) fn has_several_voters(&self) -> bool {
        self.log().members.voters.len() > 1
    }

    pub(crate) fn is_quorum(&self, nodes: impl IntoIterator<Item = NodeId>) -> bool {
        self.raw.raft.prs().has_quorum(&nodes.into_iter().collect())
    }

    /// Whether one of `nodes` could be elected by those of them that it reaches.
    pub(crate) fn could_be_led_by(&self, nodes: &[NodeId], pulses: &Pulses, now_ms: u64) -> bool {
        nodes.iter().filter(|node| self.has_vote(**node)).any(|leader| {
            let reach = pulses.reach(*leader, now_ms);
            self.is_quorum(nodes.iter().copied().filter(|node| reach.has(*node)))
        })
    }

    pub(crate) fn role(&self, node: NodeId) -> Role {
        self.log().roles.of(node)
    }

    /// Whether this replica stores all bodies.
    pub(crate) fn is_holder(&self) -> bool {
        self.role(self.node()) == Role::Holder
    }

    /// The index that a member has acknowledged to this leader.
    pub(crate) fn matched(&self, node: NodeId) -> Option<u64> {
        self.progress(node).map(|progress| progress.matched)
    }

    /// [`Self::matched`], if the member has responded since the last quorum check.
    pub(crate) fn matched_if_active(&self, node: NodeId) -> Option<u64> {
        self.progress(node).filter(|progress| progress.recent_active).map(|progress| progress.matched)
    }

    /// Whether a member is active and has the entry `index`.
    pub(crate) fn is_caught_up(&self, node: NodeId, index: u64) -> bool {
        node == self.node() || self.matched_if_active(node) >= Some(index)
    }

    /// Whether a member responds to this leader. A quorum check marks all as inactive, so all get time for the next heartbeat.
    pub(crate) fn is_responsive(&self, node: NodeId) -> bool {
        let raft = &self.raw.raft;
        let was_just_checked = raft.election_elapsed <= 2 * raft.heartbeat_timeout();
        self.progress(node).is_some_and(|progress| progress.recent_active || was_just_checked)
    }

    /// Whether the log may have a membership change that is not applied.
    pub(crate) fn has_pending_change(&self) -> bool {
        self.raw.raft.has_pending_conf()
    }

    /// An index at or after the newest membership change in this leader's log.
    pub(crate) fn last_change_index(&self) -> u64 {
        self.raw.raft.pending_conf_index
    }

    /// Proposes a membership change. If Raft drops it, the planner will find the same step again.
    pub(crate) fn propose_change(&mut self, change: ConfChangeV2, random: &mut Random) -> Result<(), Fatal> {
        match self.drive(random, |raw| raw.propose_conf_change(Vec::new(), change)) {
            Ok(()) | Err(raft::Error::ProposalDropped) => Ok(()),
            Err(error) => Err(Fatal::raft(self.group(), error)),
        }
    }

    /// Applies a committed membership change, and returns the members before it. None: it is invalid, and every replica ignores it.
    pub(crate) fn apply_change(
        &mut self,
        entry: &Entry,
        random: &mut Random,
    ) -> Result<Option<ConfState>, Fatal> {
        let change = entry::change_of_members(entry, self.group())?;
        let Ok(members) = self.drive(random, |raw| raw.apply_conf_change(&change)) else { return Ok(None) };
        tracing::info!(
            group = self.group().0,
            voters = ?members.voters,
            learners = ?members.learners,
            "members changed"
        );
        let before = mem::replace(&mut self.log_mut().members, members);
        self.apply_role(&change, entry.index)?;
        Ok(Some(before))
    }

    fn apply_role(&mut self, change: &ConfChangeV2, index: u64) -> Result<(), Fatal> {
        let (group, own, was_holder) = (self.group(), self.node(), self.is_holder());
        let log = self.log_mut();
        let before = log.roles.since(own);
        log.roles.apply(change, index);
        if log.roles.since(own) != before {
            tracing::info!(group = group.0, role = ?log.roles.of(own), "has another role");
        }
        if was_holder || log.roles.of(own) != Role::Holder {
            return Ok(());
        }
        if log.progress.roles.since(own) != before || log.progress.chore.is_some() {
            return Err(Fatal::missing_bodies(group));
        }
        // Entries in memory may have come without bodies. As leader, this node would pass them on like that.
        log.shrink_window(0);
        Ok(())
    }

    /// As leader, sends a snapshot to a node with a stuck disk, if it cannot reach the entry that made it a witness. The snapshot has
    /// no bodies, and frees those that the node stores.
    pub(crate) fn unstick_witness(&mut self, node: NodeId) {
        if self.is_serving()
            && let (Role::Witness, since) = self.log().roles.since(node)
            && let Some(progress) = self.raw.raft.mut_prs().get_mut(node)
            && progress.state == ProgressState::Probe
            && progress.next_idx <= since
        {
            progress.pending_request_snapshot = since;
        }
    }

    pub(super) fn progress(&self, node: NodeId) -> Option<&Progress> {
        self.raw.raft.prs().get(node)
    }
}
