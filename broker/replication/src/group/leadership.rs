//! What a group does at each tick: membership changes, elections and leadership transfers.

use std::collections::BTreeSet;

use cmq_engine::faults::{self, Fault};

use super::Group;
use crate::leadership::leader_transfer::{self, Leader, Motive, Offers, Peer};
use crate::leadership::pulse::DiskState;
use crate::membership::placement::Placement;
use crate::membership::planner::{MembershipStep, Planner};
use crate::requests::forwarder::Call;
use crate::shared::Shared;
use crate::{Fatal, NodeId, Token};

impl<T: Token> Group<T> {
    /// Advances the group by one tick. Nodes that are `staying` must remain members; those that are `fitter` should lead instead.
    pub(crate) fn tick(
        &mut self,
        staying: &BTreeSet<NodeId>,
        fitter: &[NodeId],
        shared: &mut Shared<T>,
    ) -> Result<(), Fatal> {
        self.reconcile_members(staying, shared)?;
        self.raft.hold_back(fitter, &mut shared.random);
        self.tick_raft(shared);
        self.proposer.check_clock(self.id, shared.world, shared.health.pulses());
        self.lag.tick(&self.raft, shared.now_ms());
        if self.is_serving()
            && let Some(newest) = self.hashes.announce()
        {
            self.broadcast_hash(newest, shared);
        }
        self.announce_backfill(shared);

        if shared.is_stopping {
            self.resign(shared);
        } else {
            self.corruption.review_leader_transfer(&self.raft, shared.now_ms());
            if !fitter.is_empty() || self.corruption.pending_leader_transfer().is_some() {
                self.probe_followers(shared)?;
                self.offer_leadership(Motive::Yielding(fitter), shared);
            }
        }
        Ok(())
    }

    /// An election takes a sync of the candidate and then one of each voter. A node's own sync stops its timer, and a candidate's timeout
    /// grows with the syncs of the voters.
    fn tick_raft(&mut self, shared: &mut Shared<T>) {
        let is_electing = self.raft.leader().is_none() && !faults::is_active(Fault::ElectionsIgnoreSyncs);
        let is_paused =
            shared.topology.is_alone() || self.is_congested() || is_electing && !self.is_vote_durable();
        let sync_ms = if is_electing { shared.health.quorum_sync_ms(&self.raft, shared.now_ms()) } else { 0 };
        self.raft.tick(is_paused, sync_ms, &mut shared.random);
    }

    /// If the disk of a leader hangs without an entry of this group, appends an empty one. With it the followers show that theirs do not.
    fn probe_followers(&mut self, shared: &mut Shared<T>) -> Result<(), Fatal> {
        let raft = &mut self.raft;
        if raft.leads() && shared.health.fitness().hangs() && raft.persisted_index() == raft.last_index() {
            raft.propose(Vec::new(), &mut shared.random)?;
        }
        Ok(())
    }

    /// As leader, takes one step towards the planned members for each sample of the commit index.
    fn reconcile_members(&mut self, staying: &BTreeSet<NodeId>, shared: &mut Shared<T>) -> Result<(), Fatal> {
        let is_due = self.membership.sample(self.raft.committed(), shared.now_ms());
        for node in shared.health.pulses().with_disk(DiskState::Stuck, shared.now_ms()) {
            self.raft.unstick_witness(node);
        }
        // This group's log may have overtaken an older catalogue, and `staying` lacks the members of shards that are being added.
        if !is_due
            || !shared.topology.is_known_to(&self.machine)
            || self.proposer.is_adding_shards(&self.raft)
        {
            return Ok(());
        }
        match self.planner(shared).next_step(staying, &shared.config) {
            Some(MembershipStep::Propose(change)) => self.raft.propose_change(change, &mut shared.random)?,
            Some(MembershipStep::TransferTo(node)) => self.raft.transfer_leadership(node, &mut shared.random),
            Some(MembershipStep::Resign) => self.resign(shared),
            None => {}
        }
        Ok(())
    }

    /// Offers leadership to any other voter. To be repeated until it has moved.
    pub(crate) fn resign(&mut self, shared: &mut Shared<T>) {
        self.offer_leadership(Motive::Leaving, shared);
    }

    fn offer_leadership(&mut self, motive: Motive<'_>, shared: &mut Shared<T>) {
        if !self.raft.leads() {
            return;
        }
        let (health, now_ms) = (&shared.health, shared.now_ms());
        let (corruption, recent_index) =
            (self.corruption.pending_leader_transfer(), self.membership.recent_index());
        let leader = Leader::observe(&self.raft, corruption, recent_index, health, shared.world);
        let peers =
            Peer::observe_all(&self.raft, &self.planner(shared).staying_voters(), health.pulses(), now_ms);
        if let Some(choice) = leader_transfer::choose(motive, leader, &peers)
            && let Some(transferee) = self.offers.next(choice, self.raft.transferee(), now_ms)
        {
            tracing::info!(
                group = self.id.0,
                heir = transferee,
                disk = ?health.disk(shared.world),
                sync_ms = health.fitness().sync_ms(),
                is_clock_off = health.fitness().is_clock_off(),
                "offers the lead"
            );
            self.raft.transfer_leadership(transferee, &mut shared.random);
        }
    }

    /// Transfers leadership for the sake of balance, if this node leads and `to` can take over at once. Returns whether it tried.
    pub(crate) fn rebalance(&mut self, to: NodeId, shared: &mut Shared<T>) -> bool {
        // The next leader would restart a snapshot, and could be about to leave.
        let is_ready = self.is_serving()
            && self.raft.transferee().is_none()
            && self.snapshots() == 0
            && self.membership.recent_index().is_some_and(|index| self.raft.is_caught_up(to, index))
            && self.planner(shared).staying_voters().contains(&to);
        if is_ready {
            self.raft.transfer_leadership(to, &mut shared.random);
        }
        is_ready
    }

    pub(crate) fn has_planned_voters(&self, placement: &Placement) -> bool {
        self.membership.has_planned_voters(&self.raft, placement)
    }

    /// Follows a change of leader.
    pub(super) fn observe_leadership(&mut self, shared: &mut Shared<T>) {
        if self.proposer.observe_leader(&self.raft) {
            shared.receives.shard_changed();
        }
        let Some(unproposed) = self.proposer.observe_term(&self.raft) else { return };
        for (caller, work) in unproposed {
            shared.reroute(Call { caller, group: self.id, work, until_ms: shared.deadline_ms() });
        }
        self.offers = Offers::default();
        if !self.raft.leads() {
            self.snapshot_sender.abort_all();
        }
        shared.receives.shard_changed();
        shared.topology.invalidate();
    }

    /// The connection to a peer broke.
    pub(crate) fn disconnected(&mut self, peer: NodeId, shared: &mut Shared<T>) {
        self.raft.disconnected(peer, &mut shared.random);
    }

    /// Whether this replica is too far behind for its clients, or gets no bodies for them.
    pub(crate) fn lags(&self) -> bool {
        self.lag.is_lagging()
    }

    /// A receive that was forwarded to the leader has timed out.
    pub(crate) fn miss_receive(&mut self, now_ms: u64) {
        self.lag.miss_receive(&self.raft, now_ms);
    }

    pub(crate) fn needs_vote_of(&self, node: NodeId) -> bool {
        self.membership.needs_vote_of(node, &self.raft)
    }

    pub(crate) fn has_settled(&self, placement: &Placement) -> bool {
        self.membership.has_settled(&self.raft, placement)
    }

    fn planner<'a>(&'a self, shared: &'a Shared<T>) -> Planner<'a> {
        Planner::new(&self.raft, &self.membership, &shared.topology, shared.health.pulses(), shared.now_ms())
    }
}
