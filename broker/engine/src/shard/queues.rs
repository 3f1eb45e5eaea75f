//! Which queues a shard has: changes of the catalogue, and freeing what deleted and purged queues left behind.
//!
//! Purge raises the queue's epoch. Each shard begins an empty queue, and frees the old one later, unless the trash keeps it.
//! A receipt handle names its epoch, so
//! that old handles are stale.

use std::collections::BTreeSet;

use super::Shard;
use crate::attributes::{QueueAttributes, QueueId};
use crate::catalogue::{Change, Redrive, Rewind};
use crate::chunk::{ChunkKey, NamedPages, Pages};
use crate::faults::{self, Fault};
use crate::ledger::RemovalCause;
use crate::limits::STEPS_MAX;
use crate::message::{DEFAULT_LANE, QueueEpoch};
use crate::outcome::Effects;
use crate::queue::{Context, Queue};
use crate::row::RowKey;
use crate::trace::Step;

impl Shard {
    pub(super) fn take_catalogue(&mut self, revision: u64, is_complete: bool, changes: &[Change]) {
        if revision <= self.revision {
            return;
        }
        self.revision = revision;
        if is_complete {
            let named: BTreeSet<QueueId> = changes.iter().map(Change::queue).collect();
            let gone: Vec<QueueId> = self.queues.keys().filter(|id| !named.contains(id)).copied().collect();
            gone.into_iter().for_each(|id| self.delete(id));
            let erased = Vec::from_iter(self.trash().filter(|epoch| !named.contains(&epoch.queue)));
            erased.into_iter().for_each(|epoch| self.erase(epoch));
        }
        if self.engine.has_trash() {
            self.take_with_trash(changes);
        } else {
            changes.iter().for_each(|change| self.take_change(change));
        }
    }

    pub(super) fn take_change(&mut self, change: &Change) {
        match change {
            Change::Put { queue, epoch, rewinds, redrive, attributes } => {
                let epoch = QueueEpoch { queue: *queue, epoch: *epoch };
                self.put(epoch, rewinds, redrive.as_ref(), attributes);
            }
            Change::Remove { queue } => self.delete(*queue),
        }
    }

    fn put(
        &mut self,
        epoch: QueueEpoch,
        rewinds: &[Rewind],
        redrive: Option<&Redrive>,
        attributes: &QueueAttributes,
    ) {
        let id = epoch.queue;
        let is_purge = |queue: &&Queue| queue.epoch < epoch && !faults::is_active(Fault::PurgeLeaves);
        let known = self.queues.get(&id).filter(|queue| !is_purge(queue));
        let target_before = self.queues.get(&id).and_then(Queue::dead_letter_queue);
        if known.is_none() {
            // A purge: the old epoch becomes remains, and the new one begins empty.
            let mut queue = Queue::new(epoch, attributes.clone());
            queue.is_at_version_6 = self.engine.has_takes();
            self.on_queue(id, &Pages::default(), |purged, context| {
                purged.count_all_removed(RemovalCause::Purged, context);
            });
            if let Some(purged) = self.queues.get(&id) {
                queue.inherit(purged);
                self.trace.of(id, self.stamp_ms).add(None, Step::Purged(epoch.epoch));
            }
            self.remove(id);
            queue.pass_orders(rewinds, redrive);
            self.sizes = self.sizes.plus(&queue.sizes());
            self.dirty.mark(RowKey::Queue(queue.epoch));
            self.dirty.mark(RowKey::Lane(queue.epoch, DEFAULT_LANE));
            self.queues.insert(id, queue);
        } else {
            self.on_queue(id, &Pages::default(), |queue, context| {
                // These happened under the attributes of before.
                queue.take_rewinds(rewinds, context);
                queue.set_attributes(attributes.clone(), context);
                if let Some(redrive) = redrive {
                    queue.take_redrive(redrive, context);
                }
                context.dirty.mark(RowKey::Queue(queue.epoch));
                context.effects.wake(id);
            });
        }
        self.bind(id, target_before);
    }

    fn delete(&mut self, id: QueueId) {
        let target = self.queues.get(&id).and_then(Queue::dead_letter_queue);
        self.count_deleted_queue(id);
        self.remove(id);
        self.bind(id, target);
    }

    /// Tells a queue, and those whose dead letters it takes, which dead-letter queues the shard has, after the queue came,
    /// went or changed. The changes of the catalogue come in parts, and a part may name a queue that comes with the next.
    pub(super) fn bind(&mut self, id: QueueId, target_before: Option<QueueId>) {
        if let Some(target) = target_before {
            self.sources.remove(&(target, id));
        }
        let target = self.queues.get(&id).and_then(Queue::dead_letter_queue);
        self.sources.extend(target.map(|target| (target, id)));
        for source in Vec::from_iter(self.sources_of(id).chain([id])) {
            let is_known = self.knows_dead_letter_queue(source);
            self.on_queue(source, &Pages::default(), |queue, _| queue.know_dead_letter_queue(is_known));
        }
    }

    /// The queues whose dead letters go to this one.
    pub(super) fn sources_of(&self, id: QueueId) -> impl Iterator<Item = QueueId> {
        self.sources.range((id, QueueId(0))..=(id, QueueId(u32::MAX))).map(|(_, source)| *source)
    }

    pub(super) fn knows_dead_letter_queue(&self, id: QueueId) -> bool {
        let target = self.queues.get(&id).and_then(Queue::dead_letter_queue);
        target.is_some_and(|target| self.queues.contains_key(&target))
    }

    fn remove(&mut self, id: QueueId) {
        let Some(queue) = self.queues.remove(&id) else { return };
        if let Some(due_ms) = queue.registered_due_ms {
            self.due.remove(&(due_ms, id));
        }
        self.sizes = self.sizes.minus(&queue.sizes());
        self.dirty.mark(RowKey::Queue(queue.epoch));
        self.prepared.effects.wake(id);
        self.removed.insert(queue.epoch, queue);
    }

    /// The chunk page that the next [`Shard::clean_up`] needs; None when it needs none, or there is nothing to do.
    pub fn clean_up_page(&self) -> Option<ChunkKey> {
        self.removed.first_key_value()?.1.remains_page()
    }

    /// Whether rows or bodies of deleted queues wait to be freed.
    pub fn has_remains(&self) -> bool {
        !self.removed.is_empty()
    }

    /// One bounded step of freeing what deleted queues left behind. Each replica does this in its own time; nothing that
    /// a client can see depends on it. Without the page that [`Shard::clean_up_page`] names it does nothing.
    pub fn clean_up(&mut self, pages: &Pages) -> Effects {
        let named = Vec::from_iter(self.clean_up_page().filter(|key| pages.get(key).is_some()));
        let mut effects = Effects::default();
        let Some(mut entry) = self.removed.first_entry() else { return effects };
        let mut context = Context {
            stamp_ms: self.stamp_ms,
            engine: &self.engine,
            pages: NamedPages { named: &named, pages, closed: &Pages::default() },
            effects: &mut effects,
            dirty: &mut self.dirty,
            moves: &mut Vec::new(),
            removals: &mut self.removals,
            trace: self.trace.of(entry.key().queue, self.stamp_ms),
            steps: STEPS_MAX,
            is_crowded: false,
            trash_seconds: 0,
            counted_from: None,
        };
        if !entry.get_mut().clean_up(&mut context) {
            self.dirty.mark(RowKey::Queue(*entry.key()));
            entry.remove();
        }
        effects
    }
}
