//! A shard as a tool sees it that works on a volume nobody serves: every message, giving up those that are lost, and taking strays.

use std::sync::Arc;

use super::{Prepared, Shard, Stray};
use crate::attributes::{QueueAttributes, QueueId, RETENTION_SECONDS};
use crate::browse::{BrowseBounds, MessageView, Place, Seen, Visited};
use crate::catalogue::{Catalogue, Change, OrderNumbers};
use crate::chunk::{Chunk, ChunkKey, Pages};
use crate::limits::{CHUNK_MESSAGES, STEPS_MAX};
use crate::message::{BodyRef, LaneId, QueueEpoch};
use crate::outcome::Effects;
use crate::queue::Queue;
use crate::retention::RetentionFloor;

impl Shard {
    /// Visits every message, queue by queue, also those that a rewind or an undo could bring back. `chunk` reads a closed chunk;
    /// None: it cannot be read.
    pub fn survey(&self, chunk: impl FnMut(&ChunkKey) -> Option<Chunk>, visit: impl FnMut(Seen)) {
        Self::survey_queues(self.queues.values(), chunk, visit);
    }

    /// The same for the messages in the trash.
    pub fn survey_trash(&self, chunk: impl FnMut(&ChunkKey) -> Option<Chunk>, visit: impl FnMut(Seen)) {
        Self::survey_queues(self.trash.queues.values(), chunk, visit);
    }

    fn survey_queues<'a>(
        queues: impl Iterator<Item = &'a Queue>,
        mut chunk: impl FnMut(&ChunkKey) -> Option<Chunk>,
        mut visit: impl FnMut(Seen),
    ) {
        let visited = Visited::ALL;
        let bounds = BrowseBounds { found_max: usize::MAX, looks_max: usize::MAX, pages_max: 1, lane: None };
        for queue in queues {
            let mut from = Some(Place::FIRST);
            let mut pages = Pages::default();
            while let Some(place) = from {
                let mut accept = |view: &MessageView| {
                    visit(Seen::Message(view.clone()));
                    false
                };
                let step = queue.browse(place, visited, bounds, &pages, &mut accept);
                from = step.next;
                pages.clear();
                for key in step.pages {
                    // An earlier repair may have put an empty one there, for places of which only records say that they are finished.
                    let is_of_use =
                        |chunk: &Chunk| !chunk.slots().is_empty() || queue.waiting_in(&key).is_empty();
                    match chunk(&key).filter(is_of_use) {
                        Some(chunk) => pages.insert(key, Arc::new(chunk)),
                        None => {
                            from =
                                Some(Place { lane: key.lane, sequence: (key.number + 1) * CHUNK_MESSAGES });
                            visit(Seen::Unknown { chunk: key, sequences: queue.waiting_in(&key) });
                        }
                    }
                }
            }
        }
    }

    /// Ends messages that cannot be handed out any more; of deleted ones that a rewind could bring back, all of the same
    /// segment. Only the rows of the shard are right afterwards: restore them into another one.
    pub fn give_up(&mut self, queue: QueueId, lane: LaneId, sequences: &[u64]) {
        self.counted_from = None;
        if let Some(queue) = self.queues.get_mut(&queue) {
            queue.give_up(lane, sequences);
        }
    }

    /// Makes lanes fit their records, which may be of another time. Only the rows of the shard are right afterwards.
    pub fn mend_lanes(&mut self) {
        self.queues.values_mut().chain(self.trash.queues.values_mut()).for_each(Queue::mend_lanes);
    }

    /// Its queues, with what they can tell a catalogue that has lost rows.
    pub fn known_queues(&self) -> impl Iterator<Item = (QueueEpoch, &QueueAttributes, OrderNumbers)> {
        self.queues.values().map(|queue| (queue.epoch, &queue.attributes, queue.orders_begun()))
    }

    /// Takes all queues of a catalogue, whichever revision the shard had. It begins no rewind and no redrive, and keeps no trash.
    pub fn take_whole_catalogue(&mut self, catalogue: &Catalogue) -> Effects {
        let (revision, is_complete, changes) = catalogue.changes_since(0, usize::MAX);
        let of_each = changes.chunk_by(|one, next| one.queue() == next.queue());
        let changes = Vec::from_iter(of_each.filter_map(|of_queue| of_queue.last().cloned()));
        for change in &changes {
            if let Change::Put { queue, rewinds, redrive, .. } = change
                && let Some(queue) = self.queues.get_mut(queue)
            {
                queue.assume_begun(rewinds, redrive.as_ref());
            }
        }
        self.forget_catalogue();
        self.prepared = Prepared { steps_left: STEPS_MAX, ..Prepared::default() };
        self.take_catalogue(revision, is_complete, &changes);
        Vec::from_iter(self.trash()).into_iter().for_each(|epoch| self.erase(epoch));
        std::mem::take(&mut self.prepared.effects)
    }

    /// Turns the epochs of the trash into remains that nobody has asked back, as far as the shard and the catalogue know. Returns how
    /// many messages they held.
    pub fn give_up_trash(&mut self, catalogue: &Catalogue) -> u64 {
        let mut messages = 0;
        for entry in catalogue.trash().filter(|entry| entry.returns_to.is_none()) {
            if let Some(queue) = self.trash.queues.get(&entry.epoch()).filter(|it| it.returns_to().is_none())
            {
                messages += queue.counts().0;
                self.erase(entry.epoch());
            }
        }
        messages
    }

    /// Frees at once all that waits to be freed, and answers its bodies. `chunk` reads a closed chunk; None: it cannot be read.
    pub fn free_remains(&mut self, mut chunk: impl FnMut(&ChunkKey) -> Option<Chunk>) -> Vec<BodyRef> {
        let all = self.queues.values_mut().chain(self.trash.queues.values_mut());
        self.removed.extend(all.map(|queue| (queue.epoch, queue.take_dropped())));
        let mut bodies = Vec::new();
        while self.has_remains() {
            let mut pages = Pages::default();
            if let Some(key) = self.clean_up_page() {
                pages.insert(key, Arc::new(chunk(&key).unwrap_or_default()));
            }
            bodies.extend(self.clean_up(&pages).dead_bodies);
        }
        bodies
    }

    /// Puts a stray behind the other messages of its queue.
    ///
    /// # Panics
    /// When the shard does not have that queue.
    pub fn adopt(&mut self, stray: &Stray) -> Effects {
        self.counted_from = None;
        self.stamp_ms = self.stamp_ms.max(stray.slot.sent_ms);
        let take =
            |id| self.on_queue(id, &Pages::default(), |queue, context| queue.take_stray(stray, context));
        stray.queue.and_then(take).expect("the shard was given the queue of the stray");
        std::mem::take(&mut self.prepared.effects)
    }

    /// Takes a queue whose own row is lost. Its lanes are restored after it.
    pub fn restore_without_row(&mut self, epoch: QueueEpoch, attributes: QueueAttributes) {
        self.counted_from = None;
        // The row may have had a retention floor. The highest possible one lets no message expire early.
        let highest =
            RetentionFloor::starting_at(self.stamp_ms).max(RetentionFloor::of(*RETENTION_SECONDS.end()));
        let floor = if self.engine.has_ledgers() { highest } else { RetentionFloor::default() };
        self.queues.insert(epoch.queue, Queue::without_row(epoch, attributes, floor));
    }

    /// Gives every queue the lane that it must have; answers which ones had lost it.
    pub fn ensure_default_lanes(&mut self) -> Vec<QueueId> {
        self.trash.queues.values_mut().for_each(|queue| _ = queue.ensure_default_lane());
        let queues = self.queues.iter_mut();
        queues.filter_map(|(id, queue)| queue.ensure_default_lane().then_some(*id)).collect()
    }

    /// Forgets how far transfers have come. After a loss their sources may use addresses again, and a duplicate is better than a drop.
    pub fn forget_watermarks(&mut self) {
        let all = self.queues.values_mut().chain(self.trash.queues.values_mut());
        all.for_each(|queue| queue.watermarks = Default::default());
    }

    /// Lets the shard ask for the whole catalogue at its next start.
    pub fn forget_catalogue(&mut self) {
        self.revision = 0;
    }
}
