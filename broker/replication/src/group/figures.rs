//! What can be seen of a group.

use super::Group;
use crate::Token;
use crate::figures::{GroupFigures, Replica};
use crate::membership::placement::Placement;

impl<T: Token> Group<T> {
    pub(crate) fn replica(&self) -> Replica<'_> {
        Replica {
            committed: self.raw.raft.raft_log.committed,
            applied: self.applied().0,
            members: &self.raw.store().members,
            roles: &self.raw.store().roles,
            revision: self.machine.shard().map(|shard| shard.revision()),
            bodies: self.machine.shard().map_or(0, |shard| shard.bodies()),
        }
    }

    /// One look at the group.
    pub(crate) fn figures(&self, placement: &Placement) -> GroupFigures {
        let applied = self.applied().0;
        GroupFigures {
            is_serving: self.is_serving(),
            is_changing: !placement.wanted().is_empty() && !self.has_settled(placement),
            has_differed: self.hashes.is_reported,
            copied_bytes: self.copied_bytes,
            term: self.raw.raft.term,
            applied,
            unapplied: self.raw.raft.raft_log.last_index().saturating_sub(applied),
            entries_since_checkpoint: self.dirty.entries,
            bytes_since_checkpoint: self.dirty.bytes,
            waiting_bytes: self.pending.bytes(),
            page_bytes: self.pages.bytes(),
            sizes: self.machine.shard().map(|shard| shard.sizes()).unwrap_or_default(),
        }
    }
}
