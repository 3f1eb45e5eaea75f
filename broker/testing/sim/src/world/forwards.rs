//! Calls between nodes belong to one term.

use std::collections::BTreeMap;

use cmq_replication::{GroupId, NodeId, PeerBody, PeerMessage, Work};

use super::{Event, World};

/// The calls that nodes put to leaders.
#[derive(Debug, Default)]
pub(super) struct Forwards {
    /// The term of each, by its sender and its number.
    terms: BTreeMap<(NodeId, u64), u64>,
    /// The latest with messages that a node got as the leader of a group, and its sender.
    latest: BTreeMap<(NodeId, GroupId), (NodeId, PeerMessage)>,
}

impl World {
    /// A call that the log has ruled out gets a new number. Until then it goes to no other leader.
    pub(super) fn check_forward(&mut self, from: NodeId, to: NodeId, message: &PeerMessage) {
        let PeerBody::Call(call) = &message.body else { return };
        if *self.forwards.terms.entry((from, call.number)).or_insert(call.term) != call.term {
            self.find("a call is put in two terms", format!("node {from}: {call:?}"));
        }
        if matches!(&call.work, Work::Shard(_, bodies) if !bodies.is_empty()) {
            self.forwards.latest.insert((to, message.group), (from, message.clone()));
        }
    }

    /// A node that is elected again gets a late copy of a call of its former term.
    pub(super) fn forward_again(&mut self, leader: NodeId, group: GroupId) {
        let to = self.node(leader).number;
        if let Some((from, message)) = self.forwards.latest.remove(&(to, group)) {
            self.at(1, Event::Peer { from, to, message: Box::new(message) });
        }
    }
}
