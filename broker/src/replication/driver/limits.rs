//! Limits of a queue over all shards. Every node has a replica of each, so it counts by itself.

use cmq_engine::attributes::QueueId;
use cmq_engine::command::NewMessage;
use cmq_engine::outcome::Refusal;
use cmq_engine::shard::Headroom;

use super::Driver;
use crate::replication::Token;

impl<T: Token> Driver<T> {
    /// None for a single shard too: it keeps the limits by itself.
    fn headroom(&self, queue: QueueId) -> Option<Headroom> {
        if self.shared.shards == 1 { None } else { Headroom::of(queue, self.shard_machines()) }
    }

    /// The first of some shards that takes messages, or why the first one does not. What would be refused is not worth an entry.
    pub(super) fn admit_send(
        &self,
        queue: QueueId,
        messages: &[NewMessage],
        first: usize,
        mut others: impl Iterator<Item = usize>,
    ) -> Result<usize, Refusal> {
        let refusal = |at: usize| {
            let shard = self.groups[at].machine.shard()?;
            // A queue that the shard does not know yet, or not as open again, comes with the catalogue's changes, before the send.
            let is_behind = shard.revision() < self.shared.catalogue_revision;
            let stays = |refusal: &Refusal| {
                !is_behind || !matches!(refusal, Refusal::QueueMissing | Refusal::QueueClosed)
            };
            shard.refusal(queue, messages).filter(stays)
        };
        let at = match refusal(first) {
            None => first,
            Some(full @ (Refusal::ShardFull | Refusal::TooManyDelayed)) => {
                others.find(|at| refusal(*at).is_none()).ok_or(full)?
            }
            Some(refusal) => return Err(refusal),
        };
        let fits = self.headroom(queue).is_none_or(|room| messages.len() as u64 <= room.messages);
        if fits { Ok(at) } else { Err(Refusal::HeapFull) }
    }

    /// Messages of a queue that receives on their way will take.
    pub(super) fn claimed(&self, queue: QueueId) -> u64 {
        self.shared.claims.get(&queue).copied().unwrap_or(0)
    }

    /// How many messages the next receive may ask for.
    pub(super) fn leases_left(&self, queue: QueueId) -> u64 {
        self.headroom(queue).map_or(u64::MAX, |room| room.leases.saturating_sub(self.claimed(queue)))
    }

    /// Whether a standard queue holds messages back because as many are out as may be.
    pub(super) fn is_at_flight_limit(&self, queue: QueueId) -> bool {
        let claimed = self.claimed(queue);
        let is_reached =
            |room: Headroom| !room.is_fifo && room.leases <= claimed && self.available(queue) > claimed;
        self.headroom(queue).is_some_and(is_reached)
            || self.shard_machines().any(|shard| shard.is_at_flight_limit(queue))
    }
}
