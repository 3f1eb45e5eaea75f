//! The two ways out of the trash: a deleted queue exists again, or the messages of an entry return to a queue that exists.

use super::{TrashCause, TrashEntry};
use crate::attributes::{
    AttributesPatch, DEAD_LETTER_SOURCES_MAX, DeadLetterChange, QueueAttributes, QueueId, QueueKind,
};
use crate::catalogue::{Applied, Catalogue, CatalogueRefusal, QueueEntry, Role};
use crate::limits::{HOME_SLOTS, QUEUES_MAX};

impl Catalogue {
    pub(super) fn restore_queue(&mut self, entry: &TrashEntry, name: &str) -> Applied {
        let id = entry.queue.id;
        if entry.cause != TrashCause::Deleted || entry.queue.role != Role::Queue || self.has(id) {
            return Err(CatalogueRefusal::Changed);
        }
        if self.queues.contains_key(name) {
            return Err(CatalogueRefusal::NameTaken);
        }
        if self.queues.len() - self.topics.len() >= QUEUES_MAX {
            return Err(CatalogueRefusal::TooManyQueues);
        }
        self.check_labels(None, &entry.queue.labels)?;
        self.stop_returns(|other| other.queue.id == id);
        self.take_from_trash(entry);
        self.unlist_removal(id);
        let queue =
            QueueEntry { name: name.into(), modified_ms: self.stamp_ms, ..QueueEntry::clone(&entry.queue) };
        let stored = self.store(queue)?;
        let has_target = self.reattach_target(entry, name);
        let has_sources = self.reattach_sources(name);
        Ok(if has_target || has_sources { (Some(id), Some(self.reloaded())) } else { stored })
    }

    /// Gives a restored queue its dead-letter queue again: the same one, or else a successor by the rules for successors.
    fn reattach_target(&mut self, entry: &TrashEntry, name: &str) -> bool {
        let Some((former_name, rule)) = entry.queue.labels.detached_dead_letter() else { return false };
        if let Some(queue) = entry.dead_letter_queue.and_then(|id| self.name_of(id)).map(Into::into) {
            let dead_letter = DeadLetterChange::Bind { queue, rule };
            let patch = AttributesPatch { dead_letter, ..AttributesPatch::default() };
            if self.patch(name, &patch, &[], DEAD_LETTER_SOURCES_MAX).is_ok() {
                return true;
            }
        }
        self.queues.contains_key(former_name) && self.reattach_sources(former_name)
    }

    pub(super) fn start_return(&mut self, entry: &TrashEntry, target: QueueId) -> Applied {
        let origin = &entry.queue;
        let is_alike = |it: &QueueEntry| match origin.role {
            Role::Queue => it.role == Role::Queue,
            _ => it.role.topic().is_some() && it.parks_for().is_none(),
        };
        let found = self.entry(target).filter(|it| is_alike(it) && !it.attributes.closed);
        let found = found.ok_or(CatalogueRefusal::RedriveTargetMissing)?;
        if !entry.may_return_to(found) || target != origin.id && self.has(origin.id) {
            return Err(CatalogueRefusal::NameTaken);
        }
        if origin.role == Role::Queue && !found.has_homes_of(origin) {
            return Err(CatalogueRefusal::RedriveKind);
        }
        self.put_in_trash(TrashEntry { returns_to: Some(target), ..entry.clone() });
        self.announce(entry)
    }

    /// A queue that is about to be created. Messages return on their own shard, so a FIFO queue gets the [homes](QueueEntry::home) of the
    /// oldest one of its name that its tenant has in the trash. That skips some ids.
    pub(in crate::catalogue) fn new_queue(
        &self,
        name: &str,
        attributes: &QueueAttributes,
        tenant: Option<&str>,
    ) -> QueueEntry {
        let new =
            QueueEntry::new(QueueId(self.next_id), name, attributes.clone(), self.shards(), self.stamp_ms);
        if attributes.kind == QueueKind::Standard || !self.engine.has_whole_returns() {
            return new;
        }
        let mut earlier = self.trash().map(|entry| &entry.queue);
        let Some(old) = earlier.find(|old| *old.name == *name && old.tenant() == tenant) else { return new };
        let shards = u32::from(old.shards);
        let Some(id) = (self.next_id..u32::MAX).find(|id| id % shards == old.id.0 % shards) else {
            return new;
        };
        let is_pinned = old.labels.is_pinned() && old.attributes.kind == attributes.kind;
        let labels = if is_pinned { new.labels.pinned() } else { new.labels };
        QueueEntry { id: QueueId(id), shards: old.shards, labels, ..new }
    }

    /// Ends the returns to a queue that is about to be purged, deleted or given to another tenant. What is left stays in the trash,
    /// and its time there starts anew.
    pub(in crate::catalogue) fn stop_returns_to(&mut self, target: QueueId) {
        self.stop_returns(|entry| entry.returns_to == Some(target));
    }

    fn stop_returns(&mut self, is_meant: impl Fn(&TrashEntry) -> bool) {
        let meant = self.trash().filter(|entry| entry.returns_to.is_some() && is_meant(entry));
        for entry in Vec::from_iter(meant.cloned()) {
            self.put_in_trash(TrashEntry {
                returns_to: None,
                at_ms: self.stamp_ms,
                ..TrashEntry::clone(&entry)
            });
            // A queue that exists is the target of its own entries, and the caller is about to change it.
            if !self.has(entry.queue.id) {
                _ = self.announce(&entry);
            }
        }
    }
}

impl TrashEntry {
    /// Whether its messages would stay with their tenant. Those without one go with their queue to the tenant that has adopted it.
    /// A ServiceAccount does not get the messages of others by creating a queue of their name.
    pub fn may_return_to(&self, target: &QueueEntry) -> bool {
        let (origin, is_same) = (&self.queue, target.id == self.queue.id);
        let reader = target.labels.creator().filter(|creator| creator.service_account.is_some());
        (target.tenant() == origin.tenant() || origin.tenant().is_none() && is_same)
            && (is_same || reader.is_none() || reader == origin.labels.creator())
    }
}

impl QueueEntry {
    /// Whether it can take the messages of `other` on the shards where they are. A FIFO group on two shards would lose its order.
    fn has_homes_of(&self, other: &Self) -> bool {
        match [self, other].map(|queue| queue.attributes.kind == QueueKind::Standard) {
            [false, false] => (0..HOME_SLOTS).all(|group| self.home(Some(group)) == other.home(Some(group))),
            [one, other] => one && other,
        }
    }
}
