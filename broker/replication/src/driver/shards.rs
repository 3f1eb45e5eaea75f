//! Which shards this node has: those of its volume, and each one that its catalogue adds, from that moment on.
//!
//! So whoever has applied a change of a queue has every shard that may not know of it. A shard that is added later begins with that
//! change. Other nodes may use a shard before this one hears of it: see [`Driver::answer_reads`].

use cmq_engine::faults::{self, Fault};
use cmq_storage::Tree;
use raft::eraftpb::ConfState;

use super::Driver;
use crate::group::Group;
use crate::log::keys;
use crate::offline::shards_row;
use crate::shared::Shared;
use crate::{Fatal, GroupId, Token};

impl<T: Token> Driver<T> {
    /// Opens the groups of a volume. An empty one gets the catalogue and the first shard.
    pub(super) fn open_groups(shared: &mut Shared<T>) -> Result<Vec<Group<T>>, Fatal> {
        match shared.store.get(Tree::Meta, keys::SHARDS)?.and_then(|row| row[..].try_into().ok()) {
            Some(stored) => shared.topology.grow(u16::from_be_bytes(stored).max(1)),
            None => note_shards(1, shared),
        }
        let founders = ConfState::from((shared.config.founders.clone(), []));
        (0..=shared.topology.shards()).map(|id| Group::open(GroupId(id), &founders, shared)).collect()
    }

    /// Applies what is committed, and begins the shards that come of it.
    pub(super) fn drain_ready(&mut self) -> Result<(), Fatal> {
        self.groups[0].drain_ready(&mut self.shared)?;
        self.shared.newest_stamp_ms =
            self.groups.iter().map(|group| group.machine().stamp_ms()).fold(0, u64::max);
        if let Some(catalogue) = self.groups[0].machine().catalogue() {
            self.shared.tracing.refresh(catalogue, self.shared.newest_stamp_ms);
        }
        while let Some(growth) =
            self.catalogue().and_then(|known| known.growth_beyond(self.shared.topology.shards()))
        {
            let members = match faults::is_active(Fault::NewShardsOfFounders) {
                true => ConfState::from((self.shared.config.founders.clone(), [])),
                false => ConfState::from((growth.voters.clone(), growth.learners.clone())),
            };
            let (shards, shared) = (growth.shards, &mut self.shared);
            tracing::info!(shards, voters = ?members.voters, "has more shards");
            for id in shared.topology.shards() + 1..=shards {
                self.groups.push(Group::begin(GroupId(id), &members, shared)?);
            }
            note_shards(shards, shared);
            self.groups.iter_mut().for_each(|group| group.shrink_pages(shared));
        }
        self.groups[1..].iter_mut().try_for_each(|shard| shard.drain_ready(&mut self.shared))
    }
}

fn note_shards<T>(shards: u16, shared: &mut Shared<T>) {
    shared.topology.grow(shards);
    shared.batch.push_synced(shards_row(shards));
}
