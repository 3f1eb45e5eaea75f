//! Takes of what walks find, and what the world has to look up to follow the trash lanes.

use std::collections::BTreeSet;

use cmq_engine::browse::{MessageView, Visited};
use cmq_engine::command::Command;
use cmq_engine::ledger::RemovalCause;
use cmq_engine::limits::TAKE_MESSAGES_MAX;
use cmq_engine::message::{BodyRef, QueueEpoch};
use cmq_engine::outcome::{Handled, Outcome};
use cmq_engine::take::{Chosen, Fate};

use crate::model::workload::{Addresses, Choice, SLOTS};
use crate::model::world::World;

pub(crate) const EXPIRED: Visited = Visited { expired: true, ..Visited::NONE };
pub(crate) const DISCARDED: Visited = Visited { discarded: true, ..Visited::NONE };
pub(crate) const DELETED: Visited = Visited { deleted: true, ..Visited::NONE };
pub(crate) const TRASHED: Visited = Visited { discarded: true, ..EXPIRED };

impl World {
    /// Gives messages a fate that a walk has found.
    pub(crate) fn take_views(&mut self, views: &[MessageView], fate: Fate) -> Vec<Handled> {
        let Some(queue) = views.first().map(|view| view.id.queue) else { return Vec::new() };
        let with_group = |view: &MessageView| {
            let group = self.model.group_of_removed(queue.queue, view.slot.body);
            Chosen::of(&MessageView { group, ..view.clone() })
        };
        match self.apply(Command::Take { queue, fate, messages: views.iter().map(with_group).collect() }).0 {
            Outcome::Taken(verdicts) => verdicts,
            other => panic!("a take answered {other:?}"),
        }
    }

    pub(crate) fn take_some(&mut self, slot: usize, choice: Choice, fate: Fate) {
        let mut seen = self.walk_whole(slot, choice.visited);
        let earlier = std::mem::replace(&mut self.walked[slot], seen.clone());
        match choice.addresses {
            Addresses::Fresh => {}
            Addresses::Earlier => seen = earlier,
            Addresses::Shifted => (1..seen.len()).for_each(|at| seen[at - 1].slot.body = seen[at].slot.body),
        }
        let from_first = seen.iter().skip(choice.nth % seen.len().max(1)).step_by(choice.stride);
        self.take_views(&Vec::from_iter(from_first.take(choice.count.min(TAKE_MESSAGES_MAX)).cloned()), fate);
    }

    pub(crate) fn drop_trash(&mut self, slot: usize) {
        let shard = &self.replica.shard;
        if let Some(oldest) = shard.epoch(self.queue(slot)).and_then(|epoch| shard.trash_lanes(epoch).oldest)
        {
            let segment = self.segment_of(&oldest.end);
            let bytes = segment.iter().map(|view| u64::from(view.slot.bytes)).sum();
            assert_eq!((oldest.messages, oldest.bytes), (segment.len() as u64, bytes));
            self.apply(Command::Remove { message: oldest.end });
        }
    }

    /// All that a take can find in an epoch.
    pub(crate) fn present_in(&mut self, epoch: QueueEpoch) -> Vec<MessageView> {
        let is_it = |slot: &usize| self.replica.shard.epoch(self.queue(*slot)) == Some(epoch);
        let Some(slot) = (0..SLOTS).find(is_it) else { return Vec::new() };
        [self.walk_at_rest(slot), self.walk_whole(slot, Visited { deleted: true, ..TRASHED })].concat()
    }

    /// The messages that the latest command has put among the expired ones of the trash. Its effects do not name them.
    pub(crate) fn newly_expired(&mut self) -> Vec<BodyRef> {
        let mut bodies = Vec::new();
        for slot in 0..SLOTS {
            let (queue, shard) = (self.queue(slot), &self.replica.shard);
            let counted = shard.ledger(queue).map_or(0, |it| it.removals.of(RemovalCause::Expired).messages);
            if counted > self.model.counted(queue, RemovalCause::Expired) {
                let known = BTreeSet::from_iter(self.model.trashed_bodies(queue));
                let seen = self.walk_whole(slot, EXPIRED).into_iter().map(|view| view.slot.body);
                bodies.extend(seen.filter(|body| !known.contains(body)));
            }
        }
        bodies
    }
}
