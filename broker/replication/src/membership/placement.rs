//! What the catalogue says of the members, in the form that groups ask for it.
//!
//! Each shard has `replicationFactor` holders, spread over the zones first and then evenly over the members. The engine makes this
//! plan, and repairs it with few moves after each change of members.

use std::collections::{BTreeMap, BTreeSet};

use cmq_engine::catalogue::{Catalogue, Seat};

use crate::{GroupId, NodeId};

/// Where the members are, and what they are to store.
#[derive(Debug, Default)]
pub(crate) struct Placement {
    wanted: BTreeSet<NodeId>,
    /// The holders of each shard, from the first one on.
    holders: Vec<BTreeSet<NodeId>>,
    /// The zones of the members that have one.
    pub(crate) zones: BTreeMap<NodeId, Box<str>>,
    /// Nodes that are wanted, or may be again with the data that they have.
    pub(crate) seated: BTreeSet<NodeId>,
}

impl Placement {
    pub(crate) fn of(catalogue: &Catalogue) -> Self {
        let seats = catalogue.seats();
        let placed = seats.iter().filter(|seat| !seat.member.zone.is_empty());
        Self {
            wanted: catalogue.members().map(Seat::node).collect(),
            holders: (1..=catalogue.shards())
                .map(|shard| catalogue.holders(shard).map(Seat::node).collect())
                .collect(),
            zones: placed.map(|seat| (seat.node(), seat.member.zone.clone())).collect(),
            seated: seats.iter().map(Seat::node).chain(seats.iter().filter_map(Seat::former_node)).collect(),
        }
    }

    /// The nodes that the Broker is to have; none before it is founded, or while it runs alone.
    pub(crate) fn wanted(&self) -> &BTreeSet<NodeId> {
        &self.wanted
    }

    /// The nodes that are to store all of a group. For the catalogue these are all.
    pub(crate) fn holders(&self, group: GroupId) -> &BTreeSet<NodeId> {
        usize::from(group.0).checked_sub(1).and_then(|at| self.holders.get(at)).unwrap_or(&self.wanted)
    }
}
