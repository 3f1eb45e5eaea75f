//! The catalogue after a loss, or in another cluster: what must never be used twice moves on.

use std::cmp::Reverse;
use std::sync::Arc;

use super::{Catalogue, QueueEntry, Redrive, TrashEntry};
use crate::attributes::{QueueAttributes, QueueId};
use crate::message::QueueEpoch;
use crate::row::RowKey;
use crate::version::EngineVersion;

/// How many rewinds and redrives a queue has had.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct OrderNumbers {
    /// Number of the last rewind; 0: there was none.
    pub rewind: u64,
    /// Number of the last redrive; 0: there was none.
    pub redrive: u64,
}

impl Catalogue {
    /// Makes rows fit together that may be of different times. Those of one time stay as they are.
    pub fn mend(&mut self) {
        self.topics = Default::default();
        // Where the end of a queue is lost, a newer one may have its name.
        let mut entries = Vec::from_iter(std::mem::take(&mut self.queues).into_values());
        (self.names, self.folded, self.changed, self.sources, self.label_bytes) = Default::default();
        self.detached.clear();
        entries.sort_by_key(|entry| Reverse(entry.revision));
        for mut entry in entries {
            // Dead letters could go round in a circle. The newer rule stays.
            if let Some(policy) = entry.attributes.dead_letter
                && !self.may_keep_link(entry.id, policy.queue)
            {
                Arc::make_mut(&mut entry).attributes.dead_letter = None;
            }
            self.list(entry);
        }
        let newest = self.names.keys().chain(self.removals.keys()).max();
        self.next_id = self.next_id.max(newest.map_or(0, |id| id.0.saturating_add(1)));
        let revisions = self.changed.keys().chain(self.removed.keys());
        self.revision = revisions.copied().fold(self.revision, u64::max);
        self.forget_orphans();
        self.mend_trash();
    }

    /// Learns of a queue from one of `shards` shards, unless it is known to be deleted. One that was unknown is called `recovered-` and
    /// its number; answers whether it was.
    pub fn keep_queue(&mut self, epoch: QueueEpoch, attributes: &QueueAttributes, shards: u16) -> bool {
        let id = epoch.queue;
        let old = self.names.get(&id).map(|name| self.queues[name].clone());
        if self.removals.contains_key(&id) || old.as_ref().is_some_and(|old| old.epoch >= epoch.epoch) {
            return false;
        }
        let mut name = format!("recovered-{}", id.0);
        while self.folded.contains_key(name.as_str()) {
            name.push('_');
        }
        let entry = old.as_deref().cloned().unwrap_or_else(|| {
            let attributes =
                QueueAttributes { closed: false, is_relay: false, is_archive: false, ..attributes.clone() };
            QueueEntry::new(id, &name, attributes, shards, self.stamp_ms)
        });
        old.iter().for_each(|old| self.unlist(old));
        self.revision += 1;
        self.next_id = self.next_id.max(id.0.saturating_add(1));
        self.list(Arc::new(QueueEntry { epoch: epoch.epoch, revision: self.revision, ..entry }));
        old.is_none()
    }

    /// Raises the numbers of a queue's rewinds and redrives to those that a shard has begun, because a shard skips a number that it
    /// knows. What these orders asked for is lost: the rewind reaches no message, and the redrive is stopped.
    pub fn keep_orders(&mut self, id: QueueId, begun: OrderNumbers) {
        let Some(old) = self.names.get(&id).map(|name| self.queues[name].clone()) else { return };
        let mut entry = QueueEntry::clone(&old);
        if begun.rewind > old.last_rewind() {
            entry.note_rewind(begun.rewind, u64::MAX);
        }
        if begun.redrive > old.redrive.map_or(0, |latest| latest.number) {
            entry.redrive = Some(Redrive {
                number: begun.redrive,
                target: None,
                is_by_owner: false,
                is_stopped: true,
                started_ms: self.stamp_ms,
                rate: None,
                shards: 1,
            });
        }
        if entry != *old {
            self.unlist(&old);
            self.revision += 1;
            self.list(Arc::new(QueueEntry { revision: self.revision, ..entry }));
        }
    }

    /// The name of a queue; None: there is no such queue.
    pub fn name_of(&self, id: QueueId) -> Option<&str> {
        self.names.get(&id).map(|name| &**name)
    }

    /// The attributes of a queue.
    pub fn attributes_of(&self, id: QueueId) -> Option<&QueueAttributes> {
        Some(&self.queues.get(self.names.get(&id)?)?.attributes)
    }

    /// The number that the next queue gets.
    pub fn next_id(&self) -> QueueId {
        QueueId(self.next_id)
    }

    /// Goes on after rows, or the newest changes, may have been lost: queue ids are counted on behind `known`, every shard
    /// gets the whole catalogue, and receipt handles of before are no longer valid.
    pub fn go_on_after_loss(&mut self, known: QueueId, lost_ids_max: u32, handle_key: [u8; 32]) {
        let newest = self.names.keys().chain(self.removals.keys()).copied().max().unwrap_or(known).max(known);
        self.next_id = self.next_id.max(newest.0.saturating_add(lost_ids_max));
        self.revision += 1;
        self.complete_below = self.revision;
        self.handle_key = handle_key;
        self.dirty.mark(RowKey::Machine);
    }

    /// Raises the epoch of every queue without a purge. The rows of all shards must move as far.
    pub fn skip_epochs(&mut self, epochs: u32) {
        for entry in self.queues.values_mut().map(Arc::make_mut) {
            entry.epoch = entry.epoch.saturating_add(epochs);
        }
        self.skip_trash_epochs(epochs);
    }

    /// Takes back what its founding had set, after that was lost. The key of receipt handles comes by [`Self::go_on_after_loss`].
    pub fn keep_founding(&mut self, cluster_id: u128, engine: EngineVersion) {
        (self.cluster_id, self.engine) = (cluster_id, EngineVersion::default());
        // A shard may have heard of a version whose conversions this catalogue has missed.
        _ = self.raise(&engine);
        self.dirty.mark(RowKey::Machine);
    }

    /// Becomes that of another cluster, of one node. Receipt handles of the old one are not valid in it: the same deliveries will
    /// mean other messages there.
    pub fn begin_elsewhere(&mut self, cluster_id: u128, handle_key: [u8; 32]) {
        (self.cluster_id, self.handle_key) = (cluster_id, handle_key);
        self.forget_members(1);
    }

    /// Gives each entry of a restored trash the full time of a new one, from `restored_ms` on.
    pub fn restart_trash(&mut self, restored_ms: u64) {
        for entry in Vec::from_iter(self.trash().cloned()) {
            let age_seconds = restored_ms.saturating_sub(entry.at_ms).div_ceil(1_000);
            let seconds = u32::try_from(age_seconds + u64::from(self.trash_seconds())).unwrap_or(u32::MAX);
            let keeps_seconds = seconds.max(entry.keeps_seconds);
            self.dirty.mark(entry.row_key());
            self.trash.insert(TrashEntry { keeps_seconds, ..Arc::unwrap_or_clone(entry) });
        }
    }

    /// Forgets all members, as if `founder` had always run alone.
    pub fn forget_members(&mut self, founder: u64) {
        self.seats.clear();
        self.member_changes.clear();
        // Newcomers with the numbers of the old voters would elect a leader among themselves, of an empty shard.
        for growth in &mut self.growths {
            (growth.voters, growth.learners) = (vec![founder], Vec::new());
        }
        self.dirty.mark(RowKey::Machine);
    }
}
