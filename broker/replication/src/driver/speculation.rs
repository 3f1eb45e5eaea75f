//! Where commits are slow, a long poll follows a send into the log before that is committed, which saves it a commit.
//!
//! Such a *speculative receive* is an ordinary command. A leader puts it into the entry of the send, and a follower forwards it when it
//! appends that entry. If it gets nothing, or another leader overwrites it, the long poll waits on at its old place.

use cmq_engine::attributes::{DeadLetterRule, QueueId};

use super::Driver;
use crate::Token;
use crate::group::Group;
use crate::requests::forwarder::{CALL_WITHIN_MS, Call, Work};
use crate::requests::pending::ReplyTo;
use crate::requests::waiters::Waiter;
use crate::shared::Shared;

impl<T: Token> Driver<T> {
    /// Lets waiters follow the messages that `arrivals` counts for each shard.
    pub(super) fn speculate<A>(&mut self, arrivals: impl Fn(&mut Group<T>, &Shared<T>) -> A)
    where
        A: IntoIterator<Item = (QueueId, u64)>,
    {
        for at in 1..self.groups.len() {
            for (queue, arriving) in arrivals(&mut self.groups[at], &self.shared) {
                self.speculate_on(queue, at, arriving);
            }
        }
    }

    fn speculate_on(&mut self, queue: QueueId, at: usize, mut arriving: u64) {
        let Some(attributes) = self.groups[at].machine().shard().and_then(|shard| shard.attributes(queue))
        else {
            return;
        };
        // A stall alone must not make a dead letter. It can cost one delivery, or several if leases end within it.
        let lease_ms_min = match attributes.dead_letter.map(|policy| policy.rule) {
            Some(DeadLetterRule::MaxReceiveCount(1)) => return,
            Some(DeadLetterRule::MaxReceiveCount(_)) => 2 * CALL_WITHIN_MS,
            _ => 0,
        };
        let visibility_ms = u64::from(attributes.settings.visibility_timeout_seconds) * 1_000;
        while arriving > 0
            && self.has_leases_left(queue)
            && self.shared.forwarder.has_spare_room(0)
            && let Some(waiter) = self.shared.receives.pop(queue)
        {
            // An attempt id may tie it to another shard.
            if waiter.attempt.is_some() || waiter.visibility_ms.unwrap_or(visibility_ms) < lease_ms_min {
                return self.shared.receives.put_back(waiter);
            }
            if !waiter.token.is_gone() {
                arriving -= self.speculate_on_send(waiter, at, arriving, visibility_ms);
            }
        }
    }

    /// Returns how many of the `arriving` messages the waiter has claimed.
    fn speculate_on_send(
        &mut self,
        mut waiter: Waiter<T>,
        at: usize,
        arriving: u64,
        visibility_ms: u64,
    ) -> u64 {
        let (max, claim) = self.claim_arriving(waiter.queue, arriving, waiter.max);
        let (group, shared) = (&mut self.groups[at], &mut self.shared);
        let command = shared.receives.claim(&mut waiter, group.id(), max, claim);
        // The long poll outlasts a send that times out, so that a late commit still reaches it. But its lease runs from now.
        let half_lease_ms = waiter.visibility_ms.unwrap_or(visibility_ms) / 2;
        let until_ms = waiter.deadline_ms.min(shared.now_ms() + half_lease_ms).max(shared.deadline_ms());
        waiter.speculates_until_ms = Some(until_ms);
        shared.counters.speculated();
        if group.is_serving() {
            group.take_receive(waiter, command, shared);
        } else {
            let (caller, work) = (ReplyTo::Receive(waiter), Work::Shard(command, Vec::new()));
            shared.forwarder.wait(Call { caller, group: group.id(), work, until_ms });
        }
        claim
    }
}
