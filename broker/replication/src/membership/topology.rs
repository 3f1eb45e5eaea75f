//! The shape of the cluster as this node knows it: what the catalogue plans, and what follows for all groups.

use std::mem;

use cmq_engine::catalogue::{Catalogue, CatalogueEvent};

use super::placement::Placement;
use crate::NodeId;
use crate::consensus::RaftNode;
use crate::driver::Config;
use crate::state::machine::Machine;

/// What the groups of a node know about each other.
#[derive(Debug, Default)]
pub(crate) struct Topology {
    placement: Placement,
    /// The voters of the catalogue at the last tick.
    catalogue_voters: Vec<NodeId>,
    catalogue_revision: u64,
    /// A revision of the catalogue that has the current members.
    members_revision: u64,
    /// When the planned members last changed, or a leaving node last had a vote.
    farewell_from_ms: u64,
    /// The shards that this node has opened.
    shards: u16,
    /// Whether members or leaders have changed since `is_alone` was computed.
    is_stale: bool,
    is_alone: bool,
    knows_all: bool,
}

impl Topology {
    pub(crate) fn new(config: &Config) -> Self {
        Self { is_alone: config.founders == [config.node], is_stale: true, ..Self::default() }
    }

    /// Follows a catalogue that was read from disk or from a snapshot.
    pub(crate) fn reload(&mut self, catalogue: &Catalogue, now_ms: u64) {
        self.placement = Placement::of(catalogue);
        self.catalogue_revision = catalogue.revision();
        self.members_revision = catalogue.revision();
        self.farewell_from_ms = now_ms;
        self.invalidate();
    }

    /// Follows a command that the catalogue has applied.
    pub(crate) fn on_catalogue_event(
        &mut self,
        catalogue: &Catalogue,
        event: Option<&CatalogueEvent>,
        now_ms: u64,
    ) {
        self.catalogue_revision = catalogue.revision();
        match event {
            Some(CatalogueEvent::Members(_)) => self.reload(catalogue, now_ms),
            Some(CatalogueEvent::Shards(_)) => self.placement = Placement::of(catalogue),
            _ => {}
        }
    }

    /// Records that this node now has so many shards.
    pub(crate) fn grow(&mut self, shards: u16) {
        self.shards = shards;
        self.invalidate();
    }

    /// Records that the members or the leadership of some group changed.
    pub(crate) fn invalidate(&mut self) {
        self.is_stale = true;
    }

    /// Works out whether this node is the whole cluster. Returns whether anything was invalidated since the last call.
    pub(crate) fn refresh<'a>(
        &mut self,
        own: NodeId,
        mut groups: impl Iterator<Item = &'a RaftNode> + Clone,
    ) -> bool {
        let was_stale = mem::take(&mut self.is_stale);
        if was_stale {
            // A node that is alone does not tick, so it must have won its elections first.
            self.is_alone = self.placement.wanted().iter().all(|node| *node == own)
                && groups.clone().all(|raft| raft.is_sole_member() && raft.leads());
        }
        self.knows_all = self.is_alone && groups.all(RaftNode::is_serving);
        was_stale
    }

    /// Copies the voters of the catalogue's group, which a shard with a single vote follows.
    pub(crate) fn observe_voters(&mut self, catalogue: &RaftNode) {
        self.catalogue_voters.clone_from(&catalogue.log().members.voters);
    }

    /// Restarts the time for which leaving nodes stay learners.
    pub(crate) fn extend_farewell(&mut self, now_ms: u64) {
        self.farewell_from_ms = now_ms;
    }

    /// Whether leaving nodes may stay learners, so that their clients are still served.
    pub(super) fn is_in_farewell(&self, config: &Config, now_ms: u64) -> bool {
        now_ms < self.farewell_from_ms + config.farewell_ms
    }

    /// Whether a replica is at this node's revision of the catalogue. From there on, its group admits only planned members.
    pub(crate) fn is_known_to(&self, machine: &Machine) -> bool {
        machine.shard().is_none_or(|shard| shard.revision() == self.catalogue_revision)
    }

    /// Whether the leader of a replica may still follow an earlier list of members.
    pub(crate) fn has_newer_members_than(&self, machine: &Machine) -> bool {
        machine.shard().is_some_and(|shard| shard.revision() < self.members_revision)
    }

    /// The shards that a catalogue must grow to unasked: those that it begins with, or lost in a repair.
    pub(crate) fn shards_due(&self, catalogue: &Catalogue, config: &Config) -> Option<u16> {
        let decides =
            config.is_meant_for(catalogue) && (config.members.is_empty() || !catalogue.is_founded());
        let shards = if decides { self.shards.max(config.shards_that_fit(catalogue)) } else { self.shards };
        (shards > catalogue.shards()).then_some(shards)
    }

    pub(crate) fn placement(&self) -> &Placement {
        &self.placement
    }

    pub(super) fn catalogue_voters(&self) -> &[NodeId] {
        &self.catalogue_voters
    }

    pub(crate) fn catalogue_revision(&self) -> u64 {
        self.catalogue_revision
    }

    pub(crate) fn shards(&self) -> u16 {
        self.shards
    }

    /// Whether this node is the whole cluster.
    pub(crate) fn is_alone(&self) -> bool {
        self.is_alone
    }

    /// Whether this node is alone and serves all groups, so that its reads need no confirmation.
    pub(crate) fn knows_all(&self) -> bool {
        self.knows_all
    }
}
