//! The limits of a queue that count over all shards. Applying knows one shard only, so whoever lets a call in asks here.

use super::Shard;
use crate::attributes::QueueId;

/// What the limits of a queue still allow.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Headroom {
    /// Messages that may be sent.
    pub messages: u64,
    /// Messages that may be handed out.
    pub leases: u64,
    /// Whether it is a FIFO queue, of whose limit in flight no receiver is told.
    pub is_fifo: bool,
}

impl Headroom {
    /// That of a queue on all `shards` together, by the newest attributes that one of them has; None: that one lacks the queue.
    pub fn of<'a>(queue: QueueId, shards: impl Iterator<Item = &'a Shard> + Clone) -> Option<Self> {
        let newest = shards.clone().max_by_key(|shard| shard.revision())?.queues.get(&queue)?;
        let (mut messages, mut leases) =
            (newest.attributes.settings.max_messages, newest.attributes.settings.max_in_flight);
        // What a shard has yet to purge does not count.
        for part in
            shards.filter_map(|shard| shard.queues.get(&queue)).filter(|part| part.epoch == newest.epoch)
        {
            let (stored, ..) = part.counts();
            messages = messages.saturating_sub(stored);
            leases = leases.saturating_sub(part.leased());
        }
        Some(Self { messages, leases: u64::from(leases), is_fifo: newest.is_fifo() })
    }
}
