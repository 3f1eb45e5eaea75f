//! Groups that are copied for a backup while they serve.

use std::sync::Arc;

use cmq_engine::catalogue::Catalogue;
use cmq_engine::version::CONSISTENT_BACKUPS_SINCE;

use super::Driver;
use crate::backup::NotNow;
use crate::backup::cut::Mark;
use crate::backup::pin::{Captured, Progress};
use crate::{GroupId, NodeId, PeerMessage, Token};

impl<T: Token> Driver<T> {
    /// How far this node is with removals. None: a copy needs no [mark](crate::backup::cut), because one log or one node orders all
    /// requests, or it cannot insist on one, because older leaders hold no removals back.
    pub(crate) fn removal_mark(&self) -> Option<Mark> {
        let is_in_order = self.groups.len() <= 2 || self.shared.topology.knows_all();
        let can_hold = self.groups[0].machine().engine().number >= CONSISTENT_BACKUPS_SINCE;
        (!is_in_order && can_hold).then(|| self.shared.removals.mark())
    }

    /// Checks that the shards fit together, given that this node has caught up after it took the `mark`.
    pub(crate) fn check_cut(&self, mark: Option<Mark>) -> Result<(), NotNow> {
        if self.removal_mark().is_none_or(|now| Some(now) == mark) { Ok(()) } else { Err(NotNow::Removals) }
    }

    /// The shards whose bodies this node does not store: each with its leader, and the entry that is applied here.
    pub(crate) fn shards_elsewhere(&self) -> Result<Vec<(GroupId, NodeId, u64)>, NotNow> {
        let elsewhere = self.groups.iter().filter(|group| !group.raft().is_holder());
        elsewhere
            .map(|group| {
                Ok((group.id(), group.raft().leader().ok_or(NotNow::Behind)?, group.raft().applied().index))
            })
            .collect()
    }

    /// Captures the state of all groups at this moment, except for those that are `borrowed`, the catalogue as the last one. Keeps on
    /// disk what belongs to each until [`Driver::end_copy`].
    ///
    /// Each borrowed shard comes with the newest entry of its copy. This node must have applied that too: it then knows the removals in
    /// the copy, and what the copy has of the catalogue.
    pub(crate) fn begin_copy(&mut self, borrowed: &[(GroupId, u64)]) -> Result<Vec<Captured>, NotNow> {
        let revision = self.catalogue().map_or(0, Catalogue::revision);
        let has_followed = |&(shard, index): &(GroupId, u64)| {
            let replica = self.groups[usize::from(shard.0)].replica();
            index <= replica.applied && replica.revision <= Some(revision)
        };
        if !borrowed.iter().all(has_followed) {
            return Err(NotNow::Behind);
        }
        let (catalogue, shards) = self.groups.split_at_mut(1);
        let is_own = |id| borrowed.iter().all(|(shard, _)| *shard != id);
        let groups = Vec::from_iter(shards.iter_mut().chain(catalogue).filter(|group| is_own(group.id())));
        groups.iter().try_for_each(|group| group.check_backup(revision, &self.shared))?;
        Ok(groups.into_iter().map(|group| group.begin_backup(&mut self.shared)).collect())
    }

    /// The same for one shard with the entry `index` at least. The node that asks for it takes the catalogue later.
    pub(crate) fn begin_copy_of(&mut self, shard: GroupId, index: u64) -> Result<Vec<Captured>, NotNow> {
        let group =
            self.groups.get_mut(usize::from(shard.0)).filter(|group| index <= group.raft().applied().index);
        let group = group.ok_or(NotNow::Behind)?;
        group.check_backup(u64::MAX, &self.shared)?;
        Ok(vec![group.begin_backup(&mut self.shared)])
    }

    /// Whether the disk has a batch that a copy waits for.
    pub(crate) fn is_durable(&self, batch: u64) -> bool {
        self.shared.batch.is_durable(batch)
    }

    /// Sends a message about a copy with the next turn.
    pub(crate) fn tell(&mut self, to: NodeId, message: PeerMessage) {
        self.shared.send(to, message.group, message.body);
    }

    /// Lets go of what was kept for a copy. Does nothing when that was over already.
    pub(crate) fn end_copy(&mut self, group: GroupId, progress: &Arc<Progress>) {
        if let Some(group) = self.groups.get_mut(usize::from(group.0)) {
            group.end_backup(progress);
        }
    }
}
