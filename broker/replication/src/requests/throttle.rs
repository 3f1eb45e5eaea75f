//! The token buckets by which this node keeps the `receivesPerSecond` of a queue over all shards.
//!
//! Each shard enforces the whole rate, because a FIFO queue may use only one of them. So a node also debits a bucket of its own for every
//! delivery that it applies, whoever asked for it, and admits only the receives that this bucket allows. Nodes that take the same tokens at
//! once, on different shards, all see the debt and repay it.

use std::collections::{BTreeMap, BTreeSet};

use cmq_engine::attributes::QueueId;
use cmq_engine::rate::{TokenBucket, burst};

/// Milliseconds by which the node that had the last delivery lets the others go first. Otherwise the leader's own consumers would get
/// every token. It is less than [`BURST_MS`], so it costs no throughput.
const YIELD_MS: u64 = 40;
/// Milliseconds from the first token of a bucket until it is full.
const BURST_MS: u64 = 100;
/// Milliseconds after its first token for which a bucket counts as drained. It exceeds [`YIELD_MS`] plus the time of a commit, by which
/// waiting consumers come late.
const DRAINED_MS: u64 = 70;
/// Milliseconds between two removals of idle buckets.
const SWEEP_INTERVAL_MS: u64 = 1_000;

/// A receive from a queue with a rate, as a shard has applied it.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Applied {
    pub(crate) queue: QueueId,
    pub(crate) rate: u32,
    /// How many tokens it took.
    pub(crate) messages: u64,
    /// Whether a client of this node asked for it.
    pub(crate) is_own: bool,
    /// Milliseconds until the shard's own bucket has a token again.
    pub(crate) shard_wait_ms: u64,
}

/// What this node knows of the recent deliveries of one queue. The default is a full bucket.
#[derive(Clone, Copy, Debug, Default)]
struct Throttle {
    rate: u32,
    bucket: TokenBucket,
    /// Until when a shard has no token. After a restart or a snapshot, `bucket` has missed deliveries that the shard remembers.
    closed_until_ms: u64,
    /// What is left of [`YIELD_MS`]. It falls with each delivery at another node, so that the nodes take turns.
    yield_ms: u64,
}

impl Throttle {
    fn due_ms(&self, tokens: u64) -> u64 {
        (self.bucket.due_ms(self.rate, tokens) + self.yield_ms).max(self.closed_until_ms)
    }

    /// For how many milliseconds tokens have piled up.
    fn saved_ms(&self, now_ms: u64) -> u64 {
        now_ms.saturating_sub(self.bucket.due_ms(self.rate, 1).max(self.closed_until_ms))
    }
}

/// The buckets of all queues that had a receive lately, and the timers of their long polls. Times are those of
/// [`Shared::rate_clock_ms`](crate::shared::Shared::rate_clock_ms).
#[derive(Debug, Default)]
pub(crate) struct Throttles {
    queues: BTreeMap<QueueId, Throttle>,
    timers: BTreeSet<(u64, QueueId)>,
    swept_ms: u64,
}

impl Throttles {
    /// A new rate begins with a full bucket, so that it takes effect at once.
    fn of(&self, queue: QueueId, rate: u32) -> Option<&Throttle> {
        self.queues.get(&queue).filter(|throttle| throttle.rate == rate)
    }

    /// How many messages the receives of this node may take now.
    pub(crate) fn tokens(&self, queue: QueueId, rate: u32, now_ms: u64) -> u64 {
        match self.of(queue, rate) {
            None => burst(rate),
            Some(throttle) if now_ms < throttle.due_ms(1) => 0,
            Some(throttle) => throttle.bucket.tokens(rate, now_ms - throttle.yield_ms),
        }
    }

    /// Whether consumers take the tokens of a queue about as fast as they come.
    pub(crate) fn is_drained(&self, queue: QueueId, rate: u32, now_ms: u64) -> bool {
        self.of(queue, rate).is_some_and(|throttle| throttle.saved_ms(now_ms) < DRAINED_MS)
    }

    /// Debits a receive, in a cluster of so many `nodes` and `shards`.
    pub(crate) fn debit(&mut self, applied: Applied, nodes: u64, shards: u64, now_ms: u64) {
        let Applied { queue, rate, messages, is_own, shard_wait_ms } = applied;
        let mut throttle = self.of(queue, rate).copied().unwrap_or(Throttle { rate, ..Throttle::default() });
        if shard_wait_ms > 0 {
            throttle.closed_until_ms = throttle.closed_until_ms.max(now_ms + shard_wait_ms);
        }
        if messages > 0 {
            throttle.bucket.take(rate, messages, now_ms);
            throttle.yield_ms = match nodes.saturating_sub(1) {
                0 => 0,
                _ if is_own => YIELD_MS,
                others => throttle.yield_ms.saturating_sub(YIELD_MS.div_ceil(others)),
            };
        }
        // A node that catches up applies the deliveries of minutes at once. It owes only the bursts that can be taken together.
        let mut deepest = TokenBucket::default();
        deepest.take(rate, (1 + nodes.min(shards)) * burst(rate), now_ms);
        if deepest.due_ms(rate, 1) < throttle.bucket.due_ms(rate, 1) {
            throttle.bucket = deepest;
        }
        self.queues.insert(queue, throttle);
    }

    /// Forgets the buckets that are full, now and then.
    pub(crate) fn sweep(&mut self, now_ms: u64) {
        if self.swept_ms + SWEEP_INTERVAL_MS <= now_ms {
            self.swept_ms = now_ms;
            self.queues.retain(|_, throttle| throttle.saved_ms(now_ms) < BURST_MS);
        }
    }

    /// Sets a timer for when a queue has more than the `claimed` tokens. Beyond a burst, only the end of a claim can free one.
    pub(crate) fn await_token(&mut self, queue: QueueId, rate: u32, claimed: u64, now_ms: u64) {
        let throttle = self.of(queue, rate).filter(|_| claimed < burst(rate));
        let due_ms = throttle.map(|throttle| throttle.due_ms(claimed + 1)).filter(|due_ms| *due_ms > now_ms);
        self.timers.extend(due_ms.map(|due_ms| (due_ms, queue)));
    }

    /// When a timer or a sweep is due. The sweeps also keep the clock of an idle node moving, by which [`Self::is_drained`] is asked.
    pub(crate) fn next_due_ms(&self) -> Option<u64> {
        let sweep_ms = (!self.queues.is_empty()).then_some(self.swept_ms + SWEEP_INTERVAL_MS);
        self.timers.first().map(|(due_ms, _)| *due_ms).into_iter().chain(sweep_ms).min()
    }

    /// Takes a queue whose timer has run out.
    pub(crate) fn pop_due(&mut self, now_ms: u64) -> Option<QueueId> {
        self.timers.first().filter(|(due_ms, _)| *due_ms <= now_ms)?;
        self.timers.pop_first().map(|(_, queue)| queue)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn delivery(queue: u32) -> Applied {
        Applied { queue: QueueId(queue), rate: 1, messages: 1, is_own: false, shard_wait_ms: 0 }
    }

    #[test]
    fn a_node_that_catches_up_owes_only_a_few_bursts() {
        let mut throttles = Throttles::default();
        (0..600).for_each(|_| throttles.debit(delivery(0), 3, 64, 10_000));
        assert_eq!([13_900, 13_901].map(|now_ms| throttles.tokens(QueueId(0), 1, now_ms)), [0, 1]);
    }

    #[test]
    fn only_consumers_that_keep_up_with_the_rate_drain_the_bucket() {
        for (messages_max, is_drained) in [(1, false), (u64::MAX, true)] {
            let (mut throttles, queue, rate) = (Throttles::default(), QueueId(0), 1_000);
            for now_ms in (10_000..11_000).step_by(10) {
                let messages = throttles.tokens(queue, rate, now_ms).min(messages_max);
                throttles.debit(Applied { rate, messages, is_own: true, ..delivery(0) }, 3, 3, now_ms);
                assert_eq!(throttles.is_drained(queue, rate, now_ms + 10), is_drained);
            }
        }
    }

    #[test]
    fn idle_buckets_take_no_memory() {
        let mut throttles = Throttles::default();
        (0..100).for_each(|queue| throttles.debit(delivery(queue), 3, 3, 10_000));
        throttles.debit(delivery(100), 3, 3, 12_000);
        throttles.sweep(12_000);
        assert_eq!((throttles.queues.len(), throttles.next_due_ms()), (1, Some(13_000)));
        throttles.sweep(14_000);
        assert_eq!(throttles.next_due_ms(), None);
    }
}
