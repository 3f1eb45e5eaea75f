//! Debits the receives that a shard applies to this node's [token buckets](crate::requests::throttle).

use cmq_engine::attributes::QueueId;
use cmq_engine::command::Command;
use cmq_engine::outcome::Outcome;

use super::Group;
use crate::Token;
use crate::requests::pending::ReplyTo;
use crate::requests::throttle::Applied;
use crate::shared::Shared;

impl<T: Token> Group<T> {
    /// The queue and the rate of a receive that is about to take tokens. One that repeats an attempt takes none.
    pub(super) fn throttled(&self, command: &Command, stamp_ms: u64) -> Option<(QueueId, u32)> {
        let Command::Receive { queue, attempt, .. } = *command else { return None };
        let shard = self.machine.shard()?;
        let rate = shard.receive_rate(queue)?;
        attempt.and_then(|attempt| shard.repeats(queue, attempt, stamp_ms)).is_none().then_some((queue, rate))
    }

    /// Debits such a receive after it was applied.
    pub(super) fn debit(
        &self,
        (queue, rate): (QueueId, u32),
        outcome: &Outcome,
        caller: Option<&ReplyTo<T>>,
        shared: &mut Shared<T>,
    ) {
        let (Some(shard), Outcome::Received { deliveries, .. }) = (self.machine.shard(), outcome) else {
            return;
        };
        let applied = Applied {
            queue,
            rate,
            messages: deliveries.len() as u64,
            is_own: matches!(caller, Some(ReplyTo::Receive(_))),
            shard_wait_ms: shard.next_token_ms(queue).unwrap_or(0).saturating_sub(shard.stamp_ms()),
        };
        let (nodes, shards) = (self.raft.nodes().count() as u64, u64::from(shared.topology.shards()));
        shared.throttles.debit(applied, nodes, shards, shared.rate_clock_ms());
        // The timer of the waiters here is out of date.
        shared.receives.wake(queue);
    }
}
