//! Which members of a shard are to store its bodies, and the changes of role that get them there.

use std::collections::BTreeSet;

use super::Planner;
use crate::NodeId;
use crate::leadership::pulse::{DiskState, Pulse};
use crate::membership::roles::Role;

impl Planner<'_> {
    /// The nodes that are to be holders now: the planned ones, with substitutes for those that have no vote yet and are absent or out
    /// of space. A witness substitutes only while a voter is absent too.
    pub(super) fn next_holders(&self) -> BTreeSet<NodeId> {
        let (planned, voters) = (self.planned_holders(), self.voters());
        let lacks_voter = voters.iter().any(|voter| self.pulses.is_away(*voter, self.now_ms));
        let mut members = Vec::from_iter(self.wanted().iter().copied());
        // Without the rotation, the same member would substitute in all shards.
        let first = usize::from(self.raft.group().0).checked_rem(members.len()).unwrap_or(0);
        members.rotate_left(first);
        members.sort_by_cached_key(|node| {
            let (is_new, role) = (!voters.contains(node), self.raft.role(*node));
            // A new volume is a holder from the start. It is stuck if its snapshot does not fit.
            let can_hold = |pulse: &Pulse| match pulse.disk {
                DiskState::HasRoom => true,
                DiskState::Full => role == Role::Holder,
                DiskState::Stuck => false,
            };
            let is_unfit = is_new && !self.pulses.says(*node, self.now_ms, can_hold);
            let is_spared = role == Role::Witness && !planned.contains(node) && !lacks_voter;
            (is_unfit || is_spared, !planned.contains(node), is_new, role == Role::Witness)
        });
        members.into_iter().take(planned.len()).collect()
    }

    /// A learner whose role has to change on the way to these `holders`, and its next role.
    pub(super) fn next_role(&self, holders: &BTreeSet<NodeId>) -> Option<(NodeId, Role)> {
        let (log, planned) = (self.raft.log(), self.planned_holders());
        log.members.learners.iter().find_map(|node| {
            let is_needed = holders.contains(node) || planned.contains(node);
            // A substitute keeps what it has fetched until the change is over, or it might fetch it again and again.
            let may_be_needed =
                self.wanted().contains(node) && !self.voters().iter().all(|voter| planned.contains(voter));
            let has = |disk| self.pulses.has_disk(*node, disk, self.now_ms);
            let next = match log.roles.since(*node) {
                // During a backfill a node gets all new bodies, and no send waits for it. They would use up its reserve.
                (Role::Witness, _) if is_needed && has(DiskState::HasRoom) => Role::Filling,
                (Role::Filling, _) if !is_needed && !may_be_needed => Role::Witness,
                (Role::Filling, since) if self.membership.backfilled.contains(&(*node, since)) => {
                    Role::Holder
                }
                (Role::Filling, _) if has(DiskState::Stuck) => Role::Witness,
                _ => return None,
            };
            Some((*node, next))
        })
    }

    /// A member that stays, and whose bodies nobody needs, because all voters are planned holders and caught up.
    pub(super) fn spare_holder(&self) -> Option<NodeId> {
        let (raft, planned, index) = (self.raft, self.planned_holders(), self.membership.caught_up_index);
        let is_safe = self.membership.former_voters.is_empty()
            && self.voters().iter().all(|voter| planned.contains(voter) && raft.is_caught_up(*voter, index));
        let is_spare =
            |node: &NodeId| raft.log().members.learners.contains(node) && raft.role(*node) == Role::Holder;
        self.wanted().difference(planned).copied().find(is_spare).filter(|_| is_safe)
    }

    /// A node that has left for good, and still has a role.
    pub(super) fn stale_role(&self) -> Option<NodeId> {
        let may_return = &self.topology.placement().seated;
        self.raft.log().roles.nodes().find(|node| !self.raft.has_member(*node) && !may_return.contains(node))
    }
}
