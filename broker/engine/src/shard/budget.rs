//! The memory budget for the state of all shards. A broker checks it before a send or receive enters the log. Applying never does, so
//! replicas with different amounts of memory stay alike.

use super::{Shard, Sizes};
use crate::attributes::QueueId;
use crate::command::NewMessage;
use crate::memory::IN_FLIGHT_BYTES;
use crate::shared_lanes;

/// The free memory is divided by at least this to get what one queue may spend on fairness.
const FAIRNESS_PARTS_MIN: usize = 32;
/// Messages that a queue may have in flight however full the memory is, so that it can always be drained.
const IN_FLIGHT_MIN: usize = 100;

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
    /// A queue may use 7/8 of what the sends of the others leave, so a quiet queue finds room. Received messages count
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
        let load = queue.load(self.above_watermark(id, messages).unwrap_or_default(), self.stamp_ms);
        if load.memory_bytes == 0 {
            return Admission::Fits(0);
        }
        let all: usize = shards.clone().map(|shard| shard.sizes.sent_memory_bytes).sum();
        let own = shards
            .flat_map(|shard| shard.sizes_with_dead_letters(id))
            .fold(Sizes::default(), |sum, one| sum.plus(&one));
        let left = budget.saturating_sub(all.saturating_sub(own.sent_memory_bytes));
        // A transfer can wait on disk, so it leaves most of the last quarter to clients, however many targets are unread.
        let can_wait = messages.first().is_some_and(|message| message.transfer().is_some());
        let share = if can_wait { left.saturating_sub(budget / 4).max(left / 16) } else { left / 8 * 7 };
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

    /// How many lanes the groups of a send must [share](shared_lanes::name_among); None: each may have its own. Ask before
    /// [`Shard::admission`], with the same arguments.
    ///
    /// Fairness gives way from half of the budget on, because FIFO and delayed sends cannot. Small queues are exempt: all of them together
    /// take at most twice what stays free.
    pub fn lanes_to_share<'a>(
        &self,
        id: QueueId,
        shards: impl Iterator<Item = &'a Self> + Clone,
        pending: usize,
        budget: usize,
    ) -> Option<usize> {
        self.queues.get(&id).filter(|queue| self.engine.has_memory_budget() && queue.may_share_lanes())?;
        let all = pending + shards.clone().map(|shard| shard.sizes.sent_memory_bytes).sum::<usize>();
        if all < budget / 2 {
            return None;
        }
        let allowance = budget.saturating_sub(all) / FAIRNESS_PARTS_MIN.max(self.queues.len() / 2);
        let parts = shards.clone().flat_map(|shard| shard.sizes_with_dead_letters(id));
        let own: usize = parts.map(|sizes| sizes.sent_memory_bytes).sum();
        (own >= allowance).then(|| shared_lanes::count_within(allowance / shards.count().max(1)))
    }

    /// Whether a queue may hand out more than the `claimed` messages that receives are about to take.
    ///
    /// Beyond the `budget`, a FIFO queue's messages in flight may take as much as they leave free of another fifth. Only those hold a
    /// receive back, and they end by themselves: consumers are slowed, never stopped.
    pub fn admits_receive<'a>(
        id: QueueId,
        shards: impl Iterator<Item = &'a Self> + Clone,
        claimed: usize,
        budget: usize,
    ) -> bool {
        let shards = shards.filter(|shard| shard.engine.has_memory_budget());
        let all = shards.clone().fold(Sizes::default(), |sum, shard| sum.plus(&shard.sizes));
        let Some(excess) = (all.memory_bytes + claimed * IN_FLIGHT_BYTES).checked_sub(budget) else {
            return true;
        };
        let excess_in_flight = excess.min((all.hidden - all.delayed + claimed) * IN_FLIGHT_BYTES);
        let allowed = IN_FLIGHT_MIN.max((budget / 5).saturating_sub(excess_in_flight) / IN_FLIGHT_BYTES);
        let parts = shards.filter_map(|shard| shard.queues.get(&id)).filter(|queue| queue.is_fifo());
        let in_flight = parts.map(|queue| queue.counts().1).reduce(|sum, part| sum + part);
        in_flight.is_none_or(|in_flight| in_flight as usize + claimed < allowed)
    }

    /// The memory that sends have caused for a queue on this shard.
    pub fn sent_memory_bytes(&self, id: QueueId) -> usize {
        self.queues.get(&id).map_or(0, |queue| queue.sizes().sent_memory_bytes)
    }

    /// Dead letters are never refused, so their memory counts for the queue that makes them.
    fn sizes_with_dead_letters(&self, id: QueueId) -> impl Iterator<Item = Sizes> {
        let chain =
            std::iter::successors(self.queues.get(&id), |queue| self.queues.get(&queue.dead_letter_queue()?));
        // A shard that has only a part of the catalogue's changes may see a cycle.
        chain.take(self.queues.len()).map(|queue| queue.sizes())
    }
}
