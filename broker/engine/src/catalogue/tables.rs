//! The tables of the catalogue, and what a shard that is behind lacks.

use std::collections::{BTreeMap, BTreeSet};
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
        self.deleted_names.insert((removal.name.clone(), removal.at_ms, id));
        self.removed.insert(removal.revision, id);
        self.removals.insert(id, removal);
    }

    pub(super) fn unlist_removal(&mut self, id: QueueId) -> Option<Removal> {
        let removal = self.removals.remove(&id)?;
        self.removed.remove(&removal.revision);
        self.deleted_names.remove(&(removal.name.clone(), removal.at_ms, id));
        Some(removal)
    }

    /// When the latest queue of a name was deleted, as long as its removal is remembered.
    pub(super) fn deleted_ms(&self, name: &str) -> Option<u64> {
        let latest = self.deleted_names.range(..=(Box::from(name), u64::MAX, QueueId(u32::MAX))).next_back();
        latest.filter(|(found, ..)| **found == *name).map(|(_, at_ms, _)| *at_ms)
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
            self.unlist_removal(id);
        }
    }

    /// What a shard of revision `since` lacks: whether it is the whole catalogue, and the changes in the order of their
    /// revisions. `limit`, at least 1, bounds the queues unless it is the whole catalogue; the revision that the shard
    /// has afterwards comes first.
    ///
    /// Each epoch that a queue has in the [trash](Catalogue::trash) is a [`Change::Put`] just before the queue's own change.
    pub fn changes_since(&self, since: u64, limit: usize) -> (u64, bool, Vec<Change>) {
        let changes_of = |id: QueueId| {
            let own = self.entry(id).map_or(Change::Remove { queue: id }, |entry| {
                let (epoch, rewinds) = (entry.epoch, entry.rewinds.clone());
                let (redrive, attributes) = (entry.redrive, entry.attributes_in_force());
                Change::Put { queue: id, epoch, rewinds, redrive, attributes }
            });
            self.trash.changes_of(id).chain([own])
        };
        if since < self.complete_below {
            let deleted = BTreeSet::from_iter(self.trash().map(|it| it.queue.id).filter(|id| !self.has(*id)));
            let all = self.queues.values().map(|entry| entry.id).chain(deleted);
            return (self.revision, true, all.flat_map(changes_of).collect());
        }
        let after = |table| BTreeMap::range(table, since + 1..).take(limit);
        let mut changed: Vec<(&u64, &QueueId)> = after(&self.changed).chain(after(&self.removed)).collect();
        changed.sort_unstable();
        changed.truncate(limit);
        let reached = match changed.last() {
            Some((revision, _)) if changed.len() == limit => **revision,
            _ => self.revision,
        };
        (reached, false, changed.into_iter().flat_map(|(_, id)| changes_of(*id)).collect())
    }
}
