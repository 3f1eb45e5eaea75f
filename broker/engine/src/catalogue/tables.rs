//! The tables of the catalogue, and what a shard that is behind lacks.

use std::sync::Arc;

use super::{Catalogue, Change, QueueEntry, Removal, row_key};
use crate::attributes::QueueId;
use crate::limits::REMOVALS_MAX;

impl Catalogue {
    pub(super) fn list(&mut self, entry: Arc<QueueEntry>) {
        if let Some(policy) = entry.attributes.dead_letter {
            *self.sources.entry(policy.queue).or_default() += 1;
        }
        self.label_bytes += entry.labels.bytes() + entry.role.bytes();
        self.topics.insert(&entry);
        self.names.insert(entry.id, entry.name.clone());
        *self.folded.entry(entry.name.to_lowercase().into()).or_default() += 1;
        if let Some((target, _)) = entry.labels.detached_dead_letter() {
            self.detached.insert((target.into(), entry.id));
        }
        self.changed.insert(entry.revision, entry.id);
        self.queues.insert(entry.name.clone(), entry);
    }

    pub(super) fn unlist(&mut self, entry: &QueueEntry) {
        if let Some(policy) = entry.attributes.dead_letter
            && let Some(count) = self.sources.get_mut(&policy.queue)
        {
            *count -= 1;
            if *count == 0 {
                self.sources.remove(&policy.queue);
            }
        }
        self.label_bytes -= entry.labels.bytes() + entry.role.bytes();
        self.topics.remove(entry);
        self.names.remove(&entry.id);
        if let Some((name, count @ 2..)) = self.folded.remove_entry(entry.name.to_lowercase().as_str()) {
            self.folded.insert(name, count - 1);
        }
        if let Some((target, _)) = entry.labels.detached_dead_letter() {
            self.detached.remove(&(target.into(), entry.id));
        }
        self.changed.remove(&entry.revision);
        self.queues.remove(&entry.name);
    }

    pub(super) fn list_removal(&mut self, id: QueueId, removal: Removal) {
        let latest = self.deleted_names.entry(removal.name.clone()).or_insert(id);
        *latest = id.max(*latest);
        self.removed.insert(removal.revision, id);
        self.removals.insert(id, removal);
    }

    /// The name and the [tenant](QueueEntry::tenant) of a deleted queue, as long as its removal is remembered.
    pub fn removed_queue(&self, id: QueueId) -> Option<(&str, Option<&str>)> {
        self.removals.get(&id).map(|removal| (&*removal.name, removal.tenant.as_deref()))
    }

    /// Forgets the oldest removals beyond the bound.
    pub(super) fn forget_removals(&mut self) {
        while self.removed.len() > REMOVALS_MAX
            && let Some((revision, id)) = self.removed.pop_first()
        {
            self.complete_below = revision;
            self.dirty.mark(row_key(id));
            if let Some(removal) = self.removals.remove(&id)
                && self.deleted_names.get(&removal.name) == Some(&id)
            {
                self.deleted_names.remove(&removal.name);
            }
        }
    }

    /// What a shard of revision `since` lacks: whether it is the whole catalogue, and the changes in the order of their
    /// revisions. `limit`, at least 1, bounds the changes unless it is the whole catalogue; the revision that the shard
    /// has afterwards comes first.
    pub fn changes_since(&self, since: u64, limit: usize) -> (u64, bool, Vec<Change>) {
        let put = |id: &QueueId| {
            let entry = &self.queues[&self.names[id]];
            let (epoch, rewinds) = (entry.epoch, entry.rewinds.clone());
            let (redrive, attributes) = (entry.redrive, entry.attributes_in_force());
            Change::Put { queue: *id, epoch, rewinds, redrive, attributes }
        };
        if since < self.complete_below {
            return (self.revision, true, self.queues.values().map(|entry| put(&entry.id)).collect());
        }
        let after = since + 1..;
        let puts = self.changed.range(after.clone()).map(|(revision, id)| (*revision, put(id)));
        let removals =
            self.removed.range(after).map(|(revision, id)| (*revision, Change::Remove { queue: *id }));
        let mut changes: Vec<(u64, Change)> = puts.take(limit).chain(removals.take(limit)).collect();
        changes.sort_unstable_by_key(|(revision, _)| *revision);
        changes.truncate(limit);
        let reached = match changes.last() {
            Some((revision, _)) if changes.len() == limit => *revision,
            _ => self.revision,
        };
        (reached, false, changes.into_iter().map(|(_, change)| change).collect())
    }
}
