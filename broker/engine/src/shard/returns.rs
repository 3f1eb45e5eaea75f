//! The messages of an undo on their way from the trash into a queue. Until they arrive, that queue counts them as its own.

use super::Shard;
use crate::attributes::QueueId;
use crate::chunk::{ChunkKey, Pages};
use crate::limits::LANES_TOUCHED_MAX;
use crate::message::QueueEpoch;
use crate::outcome::Moved;
use crate::queue::{Context, Move, Queue};
use crate::retention::RetentionFloor;
use crate::trace::Step;

impl Shard {
    /// The epochs that still have messages for a queue, oldest first.
    pub(super) fn returning_to(&self, target: QueueId) -> impl Iterator<Item = &Queue> {
        let first = (target, QueueEpoch { queue: QueueId(0), epoch: 0 });
        let own = self.trash.returning.range(first..).take_while(move |(other, _)| *other == target);
        own.map(|(_, epoch)| &self.trash.queues[epoch])
    }

    /// Whether somebody has asked for the messages of an epoch in the trash.
    pub(super) fn is_returning(&self, epoch: QueueEpoch) -> bool {
        self.trash.queues.get(&epoch).is_some_and(|queue| queue.returns_to().is_some())
    }

    /// Lets the returns that began under engine version 4 go on by the rules of version 5.
    pub(super) fn restart_returns(&mut self) {
        for (target, epoch) in self.trash.returning.clone() {
            self.on_trashed(epoch, &Pages::default(), |queue, context| {
                queue.set_return(Some(target), context)
            });
        }
    }

    /// The first phase of an [`Expire`](crate::command::Command::Expire), with the lanes that timers have left. A queue gets the messages of
    /// one epoch after the other, which keeps the order of a group that is in several.
    pub(super) fn prefetch_returns(&mut self) -> Vec<ChunkKey> {
        let (mut pages, mut previous) = (Vec::new(), None);
        let prepared = &mut self.prepared;
        let lanes_max = LANES_TOUCHED_MAX - prepared.aged.len() - prepared.aged_in_trash.len();
        for (target, epoch) in self.trash.returning.iter().filter(|_| self.engine.has_whole_returns()) {
            if previous.replace(*target) != Some(*target) {
                let queue = &self.trash.queues[epoch];
                for lane in queue.filled_lanes().take(lanes_max - prepared.returning.len()) {
                    pages.extend(queue.lane_pages(lane));
                    prepared.returning.push((*epoch, lane));
                }
            }
        }
        pages
    }

    /// The second phase.
    pub(super) fn return_messages(&mut self, pages: &Pages) {
        for (epoch, lane) in std::mem::take(&mut self.prepared.returning) {
            self.pass_retention_back(epoch);
            self.on_trashed(epoch, pages, |queue, context| queue.return_lane(lane, context));
        }
    }

    /// Lets the target of a return keep the messages for as long as their epoch would.
    pub(super) fn pass_retention_back(&mut self, epoch: QueueEpoch) {
        let Some(source) = self.trash.queues.get(&epoch) else { return };
        let Some(target) = source.returns_to().and_then(|id| self.queues.get(&id)) else { return };
        let (floor, seconds) = (source.floor(), source.attributes.settings.retention_seconds);
        if floor.is_set() || seconds > target.attributes.settings.retention_seconds {
            let raise = |queue: &mut Queue, context: &mut Context<'_>| {
                queue.raise_floor(floor, context);
                queue.raise_floor(RetentionFloor::of(seconds), context);
            };
            self.on_queue(target.epoch.queue, &Pages::default(), raise);
        }
    }

    /// Stores a message that has left the trash. Limits of the target do not hold: it had accepted the message before.
    pub(super) fn finish_return(&mut self, mut message: Move) {
        let moved = Moved { from: message.source, to: message.target, body: message.slot.body };
        message.group = self.shared_lane_for(&message).or(message.group);
        let adopted =
            self.on_queue(moved.to, &Pages::default(), |queue, context| queue.adopt(&message, context));
        adopted.expect("a return ends with the change that takes its target away");
        self.prepared.effects.moved.push(moved);
        self.trace.of(moved.to, self.stamp_ms).add(moved.body, Step::MovedIn(moved.from));
    }
}
