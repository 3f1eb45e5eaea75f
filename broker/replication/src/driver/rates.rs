//! The `receivesPerSecond` of a queue: how many messages this node may ask for, and when its long polls try again.

use cmq_engine::attributes::QueueId;

use super::Driver;
use crate::Token;

impl<T: Token> Driver<T> {
    /// By the shard that has the newest attributes.
    fn receive_rate(&self, queue: QueueId) -> Option<u32> {
        self.shard_machines().max_by_key(|shard| shard.revision())?.receive_rate(queue)
    }

    /// How many messages the rate allows now, including those that receives have claimed.
    pub(super) fn tokens(&self, queue: QueueId) -> u64 {
        let tokens = |rate| self.shared.throttles.tokens(queue, rate, self.shared.rate_clock_ms());
        self.receive_rate(queue).map_or(u64::MAX, tokens)
    }

    /// Whether a queue has `receivesPerSecond`, and its deliveries on all shards had used that up at the last turn.
    pub fn is_at_rate(&self, queue: QueueId) -> bool {
        let is_drained = |rate| self.shared.throttles.is_drained(queue, rate, self.shared.rate_clock_ms());
        self.receive_rate(queue).is_some_and(is_drained)
    }

    /// Has the waiters of a queue woken when the rate allows another message. Nothing in the log announces that.
    pub(super) fn await_token(&mut self, queue: QueueId) {
        if let Some(rate) = self.receive_rate(queue) {
            let (claimed, now_ms) = (self.shared.receives.claimed(queue), self.shared.rate_clock_ms());
            self.shared.throttles.await_token(queue, rate, claimed, now_ms);
        }
    }

    /// Gives new tokens to the long polls that waited for them. It precedes the requests of a turn, or short polls could take them all.
    pub(super) fn serve_throttled(&mut self) {
        let (now_ms, mut is_any_due) = (self.shared.rate_clock_ms(), false);
        self.shared.throttles.sweep(now_ms);
        while let Some(queue) = self.shared.throttles.pop_due(now_ms) {
            self.shared.receives.wake(queue);
            is_any_due = true;
        }
        if is_any_due {
            self.wake();
        }
    }

    /// When the throttles need a turn. A manual clock advances only with an input.
    pub(super) fn throttles_wake_ms(&self) -> Option<u64> {
        self.shared.throttles.next_due_ms().filter(|_| !self.shared.config.is_clock_manual)
    }
}
