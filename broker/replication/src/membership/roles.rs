//! Which members of a shard store the bodies of its messages.
//!
//! All members apply the whole log, so each can take any call. Only *holders* store bodies, and only they vote. A *witness* gets
//! entries without them, and borrows those that it hands out. Roles change by entries of the shard's own log, so a replica knows at
//! each entry whether it may come without bodies:
//!
//! ```text
//! holder ──▶ witness ◀──▶ filling ──▶ holder
//! ```

use std::collections::BTreeMap;

use cmq_engine::codec::{DecodeError, Reader, Writer};
use raft::eraftpb::ConfChangeV2;

use crate::NodeId;

/// What a member stores of the bodies.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    /// All of them.
    Holder = 0,
    /// None.
    Witness = 1,
    /// Those of new entries; it is fetching the older ones.
    Filling = 2,
}

impl Role {
    fn decode(byte: u8) -> Option<Self> {
        [Self::Holder, Self::Witness, Self::Filling].get(usize::from(byte)).copied()
    }

    /// Lets a change of one member also give it this role.
    pub(crate) fn given_by(self, change: ConfChangeV2) -> ConfChangeV2 {
        ConfChangeV2 { context: vec![self as u8].into(), ..change }
    }
}

/// The nodes that are no holders, each with the entry that gave it its role. One that has left stays here while it could come back
/// with its data.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Roles(BTreeMap<NodeId, (Role, u64)>);

impl Roles {
    /// The role of a node.
    pub fn of(&self, node: NodeId) -> Role {
        self.since(node).0
    }

    /// The same, and the entry that gave it; 0 for a holder.
    pub(crate) fn since(&self, node: NodeId) -> (Role, u64) {
        self.0.get(&node).copied().unwrap_or((Role::Holder, 0))
    }

    /// The nodes that are no holders.
    pub(crate) fn nodes(&self) -> impl Iterator<Item = NodeId> {
        self.0.keys().copied()
    }

    /// Applies the change of members in an entry.
    pub(crate) fn apply(&mut self, change: &ConfChangeV2, index: u64) {
        let (Some(role), [one]) =
            (change.context.first().copied().and_then(Role::decode), change.get_changes())
        else {
            return;
        };
        match role {
            Role::Holder => self.0.remove(&one.node_id),
            role => self.0.insert(one.node_id, (role, index)),
        };
    }

    pub(crate) fn encode(&self, out: &mut Writer) {
        out.int(self.0.len() as u64);
        self.0.iter().for_each(|(node, (role, index))| _ = out.int(*node).u8(*role as u8).int(*index));
    }

    pub(crate) fn decode(from: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let one = |from: &mut Reader<'_>| {
            Ok((from.int()?, (Role::decode(from.u8()?).ok_or(from.error())?, from.int()?)))
        };
        Ok(Self(from.list(from.rest().len(), one)?.into_iter().collect()))
    }
}
