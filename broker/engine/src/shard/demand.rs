//! The demand of a queue over all shards.

use super::{Demand, Headroom, Shard};
use crate::attributes::QueueId;

impl Demand {
    /// That of a queue on all `shards` together. It looks at no more than `looks_max` lanes, and estimates the rest.
    pub fn of<'a>(queue: QueueId, shards: impl Iterator<Item = &'a Shard> + Clone, looks_max: usize) -> Self {
        let mut sum = Self::default();
        let Some(headroom) = Headroom::of(queue, shards.clone()) else { return sum };
        // Each shard makes two passes over its lanes.
        let lanes_max = looks_max / (2 * shards.clone().count());
        for part in shards.filter_map(|shard| shard.queues.get(&queue)).map(|part| part.demand(lanes_max)) {
            sum.running += part.running;
            sum.runnable += part.runnable;
            sum.backlog += part.backlog;
            sum.oldest_runnable_ms = sum.oldest_runnable_ms.into_iter().chain(part.oldest_runnable_ms).min();
        }
        let runnable = sum.runnable.min(headroom.leases);
        Self { runnable, oldest_runnable_ms: sum.oldest_runnable_ms.filter(|_| runnable > 0), ..sum }
    }
}
