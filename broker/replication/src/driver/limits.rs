//! Limits of a queue over all shards. Every node has a replica of each, so it counts by itself.

use cmq_engine::attributes::QueueId;
use cmq_engine::command::NewMessage;
use cmq_engine::outcome::Refusal;
use cmq_engine::shard::Headroom;

use super::Driver;
use crate::Token;

/// With less room in flight or fewer tokens than this, a receive asks for no more messages than it has claimed. By the time that it is applied, sends
/// and delays may have made more of them ready, and each shard would fill the same room.
const LEASES_FEW: u64 = 10_000;

impl<T: Token> Driver<T> {
    /// None for a single shard too: it keeps the limits by itself.
    fn headroom(&self, queue: QueueId) -> Option<Headroom> {
        if self.shared.topology.shards() == 1 { None } else { Headroom::of(queue, self.shard_machines()) }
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
            let shard = self.groups[at].machine().shard()?;
            // A new queue, one that is open again, or a longer retention comes with the catalogue's changes, before the send.
            let is_behind = shard.revision() < self.shared.topology.catalogue_revision();
            let stays = |refusal: &Refusal| {
                !is_behind
                    || !matches!(
                        refusal,
                        Refusal::QueueMissing | Refusal::QueueClosed | Refusal::DelayTooLong
                    )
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
        let shard = self.groups[at].machine().shard();
        let fits = self.headroom(queue).is_none_or(|room| {
            messages.len() as u64 <= room.messages
                || shard.is_some_and(|shard| shard.would_store(queue, messages) <= room.messages)
        });
        if fits { Ok(at) } else { Err(Refusal::HeapFull) }
    }

    /// Messages of a shard that no receive is about to take. The first receive is worth a try in any case: it may end what is due.
    pub(super) fn unclaimed(&self, queue: QueueId, at: usize) -> u64 {
        let group = &self.groups[at];
        let claimed = self.shared.receives.claims(queue, group.id()).unwrap_or_default();
        let available = group.machine().shard().map_or(0, |shard| shard.available(queue, claimed.receives));
        available.saturating_sub(claimed.messages).max(u64::from(claimed.receives == 0))
    }

    /// How urgent the first message of a shard is that no receive is about to take. None: no receive is on its way.
    pub(super) fn unclaimed_rank(&self, queue: QueueId, at: usize) -> Option<u8> {
        let group = &self.groups[at];
        group.machine().shard()?.rank_after(queue, self.shared.receives.claims(queue, group.id())?.messages)
    }

    /// For a receive of up to `wanted` messages from a shard: how many it may ask for, and how many it is likely to take.
    pub(super) fn claim(&self, queue: QueueId, at: usize, wanted: u16) -> (u16, u64) {
        let (group, room) = (&self.groups[at], self.headroom(queue));
        let leases = self.leases_left(queue, room.as_ref());
        let max = leases.clamp(1, wanted.into());
        // A FIFO group that is locked now may be free when the receive is done.
        let is_fifo = room.is_some_and(|room| room.is_fifo);
        let active = group.machine().shard().filter(|_| is_fifo).map(|shard| shard.active(queue));
        let claimed = self.shared.receives.claims(queue, group.id()).map_or(0, |claimed| claimed.messages);
        let left = active.map_or_else(|| self.unclaimed(queue, at), |active| active.saturating_sub(claimed));
        let claim = left.clamp(1, max);
        let asked = if leases < LEASES_FEW { claim } else { max };
        (asked as u16, claim)
    }

    /// The same for a speculative receive behind so many `arriving` messages.
    pub(super) fn claim_arriving(&self, queue: QueueId, arriving: u64, wanted: u16) -> (u16, u64) {
        let leases = self.leases_left(queue, self.headroom(queue).as_ref());
        let claim = arriving.min(leases).clamp(1, wanted.into());
        (if leases < LEASES_FEW { claim as u16 } else { wanted }, claim)
    }

    /// How many messages the next receive may ask for, by the limit in flight and by the rate.
    fn leases_left(&self, queue: QueueId, room: Option<&Headroom>) -> u64 {
        let allowed = room.map_or(u64::MAX, |room| room.leases).min(self.tokens(queue));
        allowed.saturating_sub(self.shared.receives.claimed(queue))
    }

    /// Whether the next receive may ask for any.
    pub(super) fn has_leases_left(&self, queue: QueueId) -> bool {
        self.leases_left(queue, self.headroom(queue).as_ref()) > 0 && self.admits_receive(queue)
    }

    /// Whether a standard queue holds messages back because as many are out as may be.
    pub(super) fn is_at_flight_limit(&self, queue: QueueId) -> bool {
        let claimed = self.shared.receives.claimed(queue);
        let available = self.shard_machines().map(|shard| shard.available(queue, 0)).sum::<u64>();
        let is_reached = |room: Headroom| !room.is_fifo && room.leases <= claimed && available > claimed;
        self.headroom(queue).is_some_and(is_reached)
            || self.shard_machines().any(|shard| shard.is_at_flight_limit(queue))
    }
}
