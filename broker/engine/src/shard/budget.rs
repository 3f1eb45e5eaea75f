//! The memory budget for the state of all shards. A broker checks it before a send enters the log. Applying never does, so replicas with
//! different amounts of memory stay alike.

use super::{Shard, Sizes};
use crate::attributes::QueueId;
use crate::command::NewMessage;

/// What the memory budget says about a send.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Admission {
    /// It fits, and adds about so many bytes.
    Fits(usize),
    /// It may be stored if its groups go to [shared lanes](crate::shared_lanes).
    InSharedLanes,
    /// It does not fit.
    Refused,
}

impl Shard {
    /// Whether a send to this shard fits into a `budget` of bytes for all `shards`. Sends that were admitted and are not applied yet
    /// will add `pending` bytes.
    ///
    /// A queue may use 7/8 of what the sends of the others leave, so a quiet queue finds room. Receives are never refused, so they count
    /// only against their own queue: one failing consumer must not stop all producers.
    pub fn admission<'a>(
        &self,
        id: QueueId,
        messages: &[NewMessage],
        shards: impl Iterator<Item = &'a Self> + Clone,
        pending: usize,
        budget: usize,
    ) -> Admission {
        let Some(queue) = self.queues.get(&id).filter(|_| self.engine.has_memory_budget()) else {
            return Admission::Fits(0);
        };
        let load = queue.load(messages, self.stamp_ms);
        if load.memory_bytes == 0 {
            return Admission::Fits(0);
        }
        let all: usize = shards.clone().map(|shard| shard.sizes.sent_memory_bytes).sum();
        let own = shards
            .flat_map(|shard| shard.sizes_with_dead_letters(id))
            .fold(Sizes::default(), |sum, one| sum.plus(&one));
        let share = budget.saturating_sub(all.saturating_sub(own.sent_memory_bytes)) / 8 * 7;
        let needs_only_lanes = queue.may_share_lanes() && load.delayed == 0 && load.deduplication_ids == 0;
        if own.memory_bytes + pending + load.memory_bytes <= share {
            Admission::Fits(load.memory_bytes)
        } else if needs_only_lanes && all < budget.saturating_add(budget / 4) {
            // Shared lanes are few for one queue, but there may be thousands of queues.
            Admission::InSharedLanes
        } else {
            Admission::Refused
        }
    }

    /// Dead letters are never refused, so their memory counts for the queue that makes them.
    fn sizes_with_dead_letters(&self, id: QueueId) -> impl Iterator<Item = Sizes> {
        let chain =
            std::iter::successors(self.queues.get(&id), |queue| self.queues.get(&queue.dead_letter_queue()?));
        // A shard that has only a part of the catalogue's changes may see a cycle.
        chain.take(self.queues.len()).map(|queue| queue.sizes())
    }
}
