//! Who belongs to a group: the leader brings it, a step at a time, to the nodes that the catalogue names.
//!
//! A newcomer learns first, and votes when it is level. Voters change in one joint step: single ones would pass through
//! numbers of voters where one more failure stops the group. Only holders vote (`roles.rs`): a new one gets all bodies before its
//! vote, and an old one keeps them until its vote is gone.

use std::collections::{BTreeMap, BTreeSet};

use cmq_engine::catalogue::{CatalogueCommand, Seat};
use cmq_engine::faults::{self, Fault};
use raft::Progress;
use raft::eraftpb::{
    ConfChangeSingle, ConfChangeTransition, ConfChangeType, ConfChangeV2, ConfState, Entry, EntryType,
};

use super::{Group, raft_failure};
use crate::leadership::pulse::Pulse;
use crate::log::entry;
use crate::membership::placement::Placement;
use crate::membership::roles::Role;
use crate::shared::Shared;
use crate::{Fatal, NodeId, Token};

/// Milliseconds that a newcomer may be behind to vote.
const LEVEL_MS: u64 = 1_000;

/// How many of so many nodes vote. With two, one more vote would only be one more that can be lacking.
fn voters_of(nodes: usize) -> usize {
    match nodes {
        0..=2 => 1,
        3 | 4 => 3,
        _ => 5,
    }
}

/// The nodes that are to vote: as few of one zone as can be, and else those that do already. Nobody waits for a learner that is
/// behind while another node could vote. A node without a zone has one of its own.
fn wanted_voters(
    wanted: &BTreeSet<NodeId>,
    voters: &BTreeSet<NodeId>,
    zones: &BTreeMap<NodeId, Box<str>>,
    is_level: impl Fn(NodeId) -> bool,
) -> BTreeSet<NodeId> {
    let mut chosen = BTreeSet::<NodeId>::new();
    for _ in 0..voters_of(wanted.len()) {
        let best = wanted.difference(&chosen).copied().min_by_key(|node| {
            let (is_new, is_behind) = (!voters.contains(node), !is_level(*node));
            let taken = chosen.iter().filter_map(|voter| zones.get(voter));
            let neighbours = taken.filter(|zone| zones.get(node) == Some(*zone)).count();
            (is_new && is_behind, neighbours, is_new, is_behind, Seat::slot_of(*node))
        });
        chosen.extend(best);
    }
    chosen
}

/// Whether the outgoing voters lose their votes by this entry.
pub(super) fn ends_joint_step(entry: &Entry) -> bool {
    entry.get_entry_type() == EntryType::EntryConfChangeV2 && entry.data.is_empty()
}

fn change(kind: ConfChangeType, node: NodeId) -> ConfChangeSingle {
    ConfChangeSingle { change_type: kind, node_id: node, ..ConfChangeSingle::default() }
}

impl<T: Token> Group<T> {
    /// The members as they are.
    pub(crate) fn members(&self) -> ConfState {
        self.raw.raft.prs().conf().to_conf_state()
    }

    /// The nodes that are members, voting or not.
    pub(crate) fn nodes(&self) -> impl Iterator<Item = NodeId> {
        self.raw.raft.prs().iter().map(|(id, _)| *id)
    }

    /// Whether a node is the only member.
    pub(crate) fn is_only(&self, node: NodeId) -> bool {
        self.nodes().eq([node])
    }

    /// Whether nobody else could lead.
    pub(crate) fn has_only_vote(&self) -> bool {
        let members = self.members();
        members.voters == [self.raw.raft.id] && members.voters_outgoing.is_empty()
    }

    pub(crate) fn has_several_voters(&self) -> bool {
        self.raw.store().members.voters.len() > 1
    }

    pub(crate) fn has_member(&self, node: NodeId) -> bool {
        self.raw.raft.prs().get(node).is_some()
    }

    /// Whether this replica is at the same revision of the catalogue as this node. From there on, its group takes in only those who are
    /// wanted.
    pub(crate) fn is_informed(&self, shared: &Shared<T>) -> bool {
        self.machine.shard().is_none_or(|shard| shard.revision() == shared.catalogue_revision)
    }

    /// Whether the leader may still follow an earlier order, as far as this replica can tell.
    pub(crate) fn lacks_last_order(&self, shared: &Shared<T>) -> bool {
        self.machine.shard().is_some_and(|shard| shard.revision() < shared.members_revision)
    }

    /// Whether a node votes. While voters change, those before and those after are needed.
    pub(crate) fn has_vote(&self, node: NodeId) -> bool {
        let members = self.members();
        members.voters.contains(&node) || members.voters_outgoing.contains(&node)
    }

    /// Whether a node has to stay: it votes, or might have to after a crash of others.
    pub(crate) fn needs_vote_of(&self, node: NodeId) -> bool {
        self.has_vote(node) || self.former_voters.contains(&node)
    }

    /// The new voters do without the former ones when one of them leads: it has the change on disk before anybody hears of it.
    pub(super) fn release_former_voters(&mut self) {
        if !self.former_voters.is_empty()
            && self.vote_durable_at <= self.persisted_ready
            && self.leader().is_some_and(|leader| self.has_vote(leader))
        {
            self.former_voters.clear();
        }
    }

    /// Whether these nodes can decide without the others.
    pub(crate) fn has_majority(&self, nodes: impl IntoIterator<Item = NodeId>) -> bool {
        self.raw.raft.prs().has_quorum(&nodes.into_iter().collect())
    }

    /// Whether one of these nodes could lead, with the votes of those among them that it reaches.
    pub(crate) fn could_be_led_by(&self, nodes: &[NodeId], shared: &Shared<T>) -> bool {
        nodes.iter().filter(|node| self.has_vote(**node)).any(|leader| {
            let reach = shared.pulses.reach(*leader, shared.world.monotonic_ms);
            self.has_majority(nodes.iter().copied().filter(|node| reach.has(*node)))
        })
    }

    /// Whether the members are those that are wanted, and nothing changes any more.
    pub(crate) fn has_settled(&self, placement: &Placement) -> bool {
        let members = self.members();
        let voters: BTreeSet<NodeId> = members.voters.iter().copied().collect();
        let all: BTreeSet<NodeId> = voters.iter().chain(&members.learners).copied().collect();
        members.voters_outgoing.is_empty()
            && self.former_voters.is_empty()
            && all == *placement.wanted()
            && voters.len() == voters_of(placement.holders(self.id).len())
            && self.has_planned_roles(placement)
    }

    /// All members except this node.
    pub(crate) fn others(&self) -> Vec<NodeId> {
        let own = self.raw.raft.id;
        self.nodes().filter(|id| *id != own).collect()
    }

    /// Lets the shards that the next entry adds begin with the members that the catalogue has at this entry. Most of those voters
    /// are there when it is committed, and nobody gets a vote who has given up all votes and may be gone.
    pub(super) fn name_first_members(&mut self, commands: &mut [CatalogueCommand]) {
        for command in commands {
            if let CatalogueCommand::Grow(growth) = command {
                let (voters, nodes) = (self.members().voters, BTreeSet::from_iter(self.nodes()));
                (growth.voters, growth.learners) = nodes.into_iter().partition(|node| voters.contains(node));
                self.lead.growth_index = self.raw.raft.raft_log.last_index() + 1;
            }
        }
    }

    /// As leader, does the next step towards the members that the catalogue names. Those that are `staying` go on learning,
    /// wanted or not.
    pub(crate) fn settle_members(
        &mut self,
        staying: &BTreeSet<NodeId>,
        shared: &mut Shared<T>,
    ) -> Result<(), Fatal> {
        let now_ms = shared.world.monotonic_ms;
        let committed = self.raw.raft.raft_log.committed;
        let (level, since_ms) = *self.level.get_or_insert((committed, now_ms));
        let is_sampled = since_ms + LEVEL_MS <= now_ms;
        if is_sampled {
            (self.level_before, self.level) = (level, Some((committed, now_ms)));
        }
        self.unstick_witnesses(shared);
        // What an older catalogue says may have been overtaken by this group's log.
        let is_informed = self.is_informed(shared);
        if self.applied().0 < self.lead.growth_index {
            // The members of the new shards are not among those that are `staying` yet.
            return Ok(());
        }
        let (raft, placement, wanted) = (&self.raw.raft, &shared.placement, shared.placement.wanted());
        if !self.is_serving() || !is_informed || wanted.is_empty() || raft.has_pending_conf() || !is_sampled {
            return Ok(());
        }
        let members = self.members();
        if !members.voters.contains(&raft.id) {
            // Raft lets a leader go on that a change has removed.
            self.hand_over(shared);
            return Ok(());
        }
        if !members.voters_outgoing.is_empty() && !faults::is_active(Fault::JointForEver) {
            return self.propose_members(ConfChangeV2::default(), shared);
        }
        let voters: BTreeSet<NodeId> = members.voters.iter().copied().collect();
        let learners: BTreeSet<NodeId> = members.learners.iter().copied().collect();
        let is_farewell = shared.ordered_ms + shared.config.farewell_ms > now_ms;
        let hears = |node: &NodeId| self.raw.raft.prs().get(*node).is_some_and(|other| self.is_there(other));
        let stays =
            |node: &NodeId| wanted.contains(node) || staying.contains(node) || (is_farewell && hears(node));
        let holders = self.next_holders(shared);
        let mut next = self.next_voters(&holders, level, shared);
        if self.heir_among(&next, shared).is_none() {
            // This node stays until somebody can take the lead.
            next.insert(raft.id);
        }
        if let Some(newcomer) = wanted.iter().find(|node| !voters.contains(node) && !learners.contains(node))
        {
            let change = of_learner(ConfChangeType::AddLearnerNode, *newcomer);
            let is_planned = placement.holders(self.id).contains(newcomer);
            return self
                .propose_members(if is_planned { change } else { Role::Witness.given_by(change) }, shared);
        }
        if let Some((learner, role)) = self.role_to_gain(&holders, shared) {
            return self
                .propose_members(role.given_by(of_learner(ConfChangeType::AddLearnerNode, learner)), shared);
        }
        if next != voters {
            let next = self.reachable_voters(next, &voters, level, shared);
            if next == voters {
                return Ok(());
            }
            if !next.contains(&raft.id) {
                // A leader that removes itself would go on leading.
                if let Some(heir) = self.heir_among(&next, shared) {
                    self.with_raft(shared, |raw| raw.transfer_leader(heir));
                }
                return Ok(());
            }
            let joining = next.difference(&voters).map(|node| change(ConfChangeType::AddNode, *node));
            let leaving = voters.difference(&next).map(|node| match stays(node) {
                true => change(ConfChangeType::AddLearnerNode, *node),
                false => change(ConfChangeType::RemoveNode, *node),
            });
            return self.propose_members(of_voters(joining.chain(leaving).collect()), shared);
        }
        let change = if let Some(leaver) = learners.iter().find(|node| !stays(node)) {
            of_learner(ConfChangeType::RemoveNode, *leaver)
        } else if let Some(spare) = self.spare_holder(level, placement) {
            Role::Witness.given_by(of_learner(ConfChangeType::AddLearnerNode, spare))
        } else if let Some(gone) = self.stale_role(placement) {
            Role::Holder.given_by(of_learner(ConfChangeType::RemoveNode, gone))
        } else {
            return Ok(());
        };
        self.propose_members(change, shared)
    }

    /// A voter that could lead the `next` voters: one of them, who reaches as many of them as this node. Fit ones come first.
    fn heir_among(&self, next: &BTreeSet<NodeId>, shared: &Shared<T>) -> Option<NodeId> {
        let (pulses, now_ms) = (&shared.pulses, shared.world.monotonic_ms);
        let own = pulses.reach(self.raw.raft.id, now_ms);
        let reached = next.iter().copied().filter(|node| own.has(*node)).collect();
        let voters = self.raw.store().members.voters.iter().copied();
        let able = voters.filter(|node| next.contains(node) && pulses.reach(*node, now_ms).has_all(reached));
        able.min_by_key(|node| (!pulses.says(*node, now_ms, Pulse::is_fit), *node))
    }

    /// The voters that can be had now on the way to the `next` ones: these, if all are ready. Otherwise those that are ready take the
    /// votes of those that are gone, one for one.
    fn reachable_voters(
        &self,
        next: BTreeSet<NodeId>,
        voters: &BTreeSet<NodeId>,
        level: u64,
        shared: &Shared<T>,
    ) -> BTreeSet<NodeId> {
        // The sample may be of a time when this node followed, and was far behind, or when a new shard had no entry.
        let level = level.max(self.raw.raft.pending_conf_index).max(1);
        let is_ready =
            |node: &&NodeId| self.may_vote(**node, level) || faults::is_active(Fault::PromotedEarly);
        if next.iter().all(|node| is_ready(&node)) {
            return next;
        }
        let gone = voters.difference(&next).filter(|node| shared.is_away(**node));
        let swapped = next.difference(voters).filter(is_ready).zip(gone).flat_map(|(new, old)| [*new, *old]);
        voters ^ &swapped.collect()
    }

    /// Whether a node has the entry `level`, and all bodies.
    fn may_vote(&self, node: NodeId, level: u64) -> bool {
        self.is_level(node, level)
            && (self.role(node) == Role::Holder || faults::is_active(Fault::WitnessVotes))
    }

    /// Whether a member answers this leader.
    fn is_there(&self, member: &Progress) -> bool {
        let raft = &self.raw.raft;
        // Raft forgets now and then whom it heard, and hears them again at the next heartbeat.
        member.recent_active || raft.election_elapsed <= 2 * raft.heartbeat_timeout()
    }

    /// Whether a node has what was committed some time ago, as far as this leader has heard.
    pub(super) fn is_level(&self, node: NodeId, level: u64) -> bool {
        let raft = &self.raw.raft;
        let has_all = |progress: &Progress| progress.recent_active && progress.matched >= level;
        node == raft.id || raft.prs().get(node).is_some_and(has_all)
    }

    /// The voters that are to keep their votes. Any other would hand a lead back.
    pub(super) fn staying_voters(&self, shared: &Shared<T>) -> BTreeSet<NodeId> {
        &self.next_voters(&self.next_holders(shared), self.level_before, shared)
            & &BTreeSet::from_iter(self.members().voters)
    }

    /// Those of these holders that are to vote, where a node is level that has the entry `level`.
    fn next_voters(&self, holders: &BTreeSet<NodeId>, level: u64, shared: &Shared<T>) -> BTreeSet<NodeId> {
        // A single vote must be the same in all groups, or each of two nodes would be needed.
        let is_single = voters_of(holders.len()) == 1;
        let voters = if is_single { &shared.catalogue_voters } else { &self.raw.store().members.voters };
        let voters = voters.iter().copied().collect();
        wanted_voters(holders, &voters, &shared.placement.zones, |node| {
            is_single || self.may_vote(node, level)
        })
    }

    /// Hands the lead to the fit voter that leads the fewest shards, if it has two less than this node. `led` has how many each
    /// leads.
    pub(crate) fn share_lead(&mut self, led: &mut BTreeMap<NodeId, usize>, shared: &mut Shared<T>) {
        let own = self.raw.raft.id;
        // Who leads next begins a snapshot anew, and could be one that is about to leave.
        let is_free = self.is_serving() && self.sending.is_empty() && self.has_settled(&shared.placement);
        let Some((level, _)) = self.level.filter(|_| is_free) else { return };
        let count = |node: &NodeId| led.get(node).copied().unwrap_or(0);
        let (pulses, now_ms) = (&shared.pulses, shared.world.monotonic_ms);
        let reaches_all = |node: &NodeId| pulses.reach(*node, now_ms).has_all(pulses.reach(own, now_ms));
        let fit = pulses.present(now_ms, Pulse::is_fit).filter(reaches_all);
        let staying = self.staying_voters(shared);
        let able = fit.filter(|node| staying.contains(node) && self.is_level(*node, level));
        let Some(heir) = able.min_by_key(count).filter(|heir| count(heir) + 2 <= count(&own)) else {
            return;
        };
        *led.entry(heir).or_default() += 1;
        led.entry(own).and_modify(|count| *count -= 1);
        self.with_raft(shared, |raw| raw.transfer_leader(heir));
    }

    fn propose_members(&mut self, change: ConfChangeV2, shared: &mut Shared<T>) -> Result<(), Fatal> {
        match self.with_raft(shared, |raw| raw.propose_conf_change(Vec::new(), change)) {
            // Raft may take it for one too many, and propose nothing: the next look finds the members as they are.
            Ok(()) | Err(raft::Error::ProposalDropped) => Ok(()),
            Err(error) => Err(raft_failure(self.id, &error)),
        }
    }

    /// Applies a committed change of the members.
    pub(super) fn apply_members(&mut self, entry: &Entry, shared: &mut Shared<T>) -> Result<(), Fatal> {
        let change = entry::change_of_members(entry, self.id)?;
        // One that cannot be applied cannot be applied anywhere.
        if let Ok(members) = self.with_raft(shared, |raw| raw.apply_conf_change(&change)) {
            tracing::info!(
                group = self.id.0,
                voters = ?members.voters,
                learners = ?members.learners,
                "members changed"
            );
            let before = std::mem::replace(&mut self.raw.mut_store().members, members);
            self.former_voters.extend(before.voters_outgoing);
            shared.members_changed = true;
            self.apply_role(&change, entry.index)?;
        }
        Ok(())
    }
}

fn of_learner(kind: ConfChangeType, node: NodeId) -> ConfChangeV2 {
    ConfChangeV2 { changes: vec![change(kind, node)].into(), ..ConfChangeV2::default() }
}

/// A joint step, also for one voter: its end is what lets the outgoing voters go. That is proposed on its own, once whoever leads then is
/// to stay.
fn of_voters(changes: Vec<ConfChangeSingle>) -> ConfChangeV2 {
    let transition = ConfChangeTransition::Explicit;
    ConfChangeV2 { transition, changes: changes.into(), ..ConfChangeV2::default() }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn who_votes_goes_on_voting_and_an_even_number_never_does() {
        let set = |nodes: &[NodeId]| nodes.iter().copied().collect::<BTreeSet<_>>();
        for (wanted, voters, next) in [
            (&[1][..], &[1][..], &[1][..]),
            (&[1, 2], &[1], &[1]),
            (&[1, 2], &[2], &[2]),
            (&[1, 2, 3], &[1], &[1, 2, 3]),
            (&[1, 2, 3, 4], &[1, 2, 4], &[1, 2, 4]),
            (&[1, 2, 3, 4, 5], &[1, 2, 4], &[1, 2, 3, 4, 5]),
            (&[2, 3, 4], &[1, 2, 3], &[2, 3, 4]),
            (&[3], &[1, 2, 3], &[3]),
        ] {
            assert_eq!(
                wanted_voters(&set(wanted), &set(voters), &BTreeMap::new(), |_| true),
                set(next),
                "{wanted:?} of {voters:?}"
            );
        }
    }

    #[test]
    fn votes_spread_over_zones_and_then_stay() {
        for (names, behind, next) in [
            ("aabc", 0, &[1, 3, 4][..]),
            ("aabc", 4, &[1, 2, 3]),
            ("aabb", 0, &[1, 2, 3]),
            ("aaabbc", 0, &[1, 2, 4, 5, 6]),
            ("aaabbbccc", 7, &[1, 2, 4, 5, 8]),
        ] {
            let zones: BTreeMap<NodeId, Box<str>> =
                (1..).zip(names.chars().map(|name| name.to_string().into())).collect();
            let (wanted, first) = (zones.keys().copied().collect(), (1..=next.len() as u64).collect());
            let voters = wanted_voters(&wanted, &first, &zones, |node| node != behind);
            assert!(voters.iter().eq(next), "{names}: {voters:?}");
            assert_eq!(wanted_voters(&wanted, &voters, &zones, |node| node != behind && node != 1), voters);
        }
    }

    #[test]
    fn of_two_that_stay_the_first_slot_votes_also_with_a_new_volume() {
        let first: NodeId = 1 | 1 << 8;
        let (wanted, voters) = (BTreeSet::from([first, 2]), BTreeSet::from([first, 2, 3]));
        assert_eq!(wanted_voters(&wanted, &voters, &BTreeMap::new(), |_| true), BTreeSet::from([first]));
    }
}
