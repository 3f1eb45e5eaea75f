//! Who belongs to a group that nobody serves.

use raft::eraftpb::{ConfChangeType, ConfChangeV2, ConfState};

use super::GroupImage;
use crate::NodeId;
use crate::membership::roles::{Role, Roles};

impl GroupImage {
    /// Whether a node alone decides what the log of this group holds; None: the members cannot be read.
    pub fn is_decided_by(&self, node: NodeId) -> Option<bool> {
        let ConfState { voters, voters_outgoing, .. } = &self.members;
        (!voters.is_empty()).then(|| voters.iter().chain(voters_outgoing).all(|voter| *voter == node))
    }

    /// Whether a node stores the bodies of this group.
    pub fn is_held_by(&self, node: NodeId) -> bool {
        self.roles.of(node) == Role::Holder
    }

    /// Makes a node the only member, which votes and is expected to have all bodies.
    pub fn leave_to(&mut self, node: NodeId) {
        self.members = ConfState { voters: vec![node], ..ConfState::default() };
        self.roles = Roles::default();
        if let Some(catalogue) = self.machine.catalogue_mut() {
            catalogue.forget_members(node);
        }
    }

    /// Changes the members as Raft would.
    pub(super) fn change_members(&mut self, change: &ConfChangeV2) {
        let ConfState { voters, learners, voters_outgoing, learners_next, .. } = &mut self.members;
        if change.leave_joint() {
            voters_outgoing.clear();
            learners.append(learners_next);
        } else if change.enter_joint().is_some() {
            voters_outgoing.clone_from(voters);
        }
        for one in change.get_changes() {
            let node = one.node_id;
            [&mut *voters, learners].into_iter().for_each(|nodes| nodes.retain(|other| *other != node));
            match one.get_change_type() {
                ConfChangeType::AddNode => voters.push(node),
                ConfChangeType::AddLearnerNode if voters_outgoing.contains(&node) => learners_next.push(node),
                ConfChangeType::AddLearnerNode => learners.push(node),
                ConfChangeType::RemoveNode => {}
            }
        }
    }
}
