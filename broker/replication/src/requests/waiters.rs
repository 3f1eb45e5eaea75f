//! Receives that wait for a message, in the order of their arrival.

use std::collections::{BTreeMap, BTreeSet};

use cmq_engine::attributes::QueueId;

use crate::GroupId;

/// How often others may take the messages first, before a receive tries only shards that it has not tried yet.
///
/// Beyond it: the receive returns no message once it has tried the remaining shards.
const MISSES_MAX: usize = 5;

/// Long polls that wait for messages of one queue.
///
/// Beyond it: a further long poll gets a retryable error.
pub const WAITERS_PER_QUEUE_MAX: usize = 10_000;
/// Long polls that wait at one broker.
///
/// Beyond it: a further long poll gets a retryable error.
pub const WAITERS_MAX: usize = 100_000;

/// A receive that waits, or is on its way through the log.
#[derive(Debug)]
pub(crate) struct Waiter<T> {
    pub(crate) token: T,
    pub(crate) queue: QueueId,
    pub(crate) max: u16,
    pub(crate) visibility_ms: Option<u64>,
    /// Hash of an attempt id.
    pub(crate) attempt: Option<u128>,
    /// Monotonic milliseconds at which it is answered empty.
    pub(crate) deadline_ms: u64,
    /// Whether it came without any time to wait.
    pub(crate) is_short_poll: bool,
    /// Place in the order of arrival.
    pub(crate) ticket: u64,
    /// While it is on its way through the log of a shard: that shard, and how many of its messages are set aside for it.
    pub(crate) claim: Option<(GroupId, u64)>,
    /// While it is a speculative receive: the monotonic milliseconds before which it does not time out.
    pub(crate) speculates_until_ms: Option<u64>,
    /// Bytes of the message that it was too small for; 0: of none.
    pub(crate) needs_bytes: u32,
    /// The shards that had nothing for it after its time to wait was over, each as often as that happened.
    pub(crate) misses: Vec<GroupId>,
}

impl<T> Waiter<T> {
    /// Whether a shard counts as empty: its leader had nothing at one moment of the call, and others were faster too often to try again.
    pub(crate) fn gives_up_on(&self, shard: GroupId) -> bool {
        self.misses.len() >= MISSES_MAX && self.misses.contains(&shard)
    }
}

/// All waiters of a node.
#[derive(Debug)]
pub(crate) struct Waiters<T> {
    queues: BTreeMap<QueueId, BTreeMap<u64, Waiter<T>>>,
    deadlines: BTreeSet<(u64, u64, QueueId)>,
    /// Queue, attempt id and ticket of those that have such an id.
    attempts: BTreeSet<(QueueId, u128, u64)>,
}

impl<T> Default for Waiters<T> {
    fn default() -> Self {
        Self { queues: BTreeMap::new(), deadlines: BTreeSet::new(), attempts: BTreeSet::new() }
    }
}

impl<T> Waiters<T> {
    pub(crate) fn len(&self) -> usize {
        self.deadlines.len()
    }

    pub(crate) fn of(&self, queue: QueueId) -> usize {
        self.queues.get(&queue).map_or(0, BTreeMap::len)
    }

    /// Whether a bound is reached.
    pub(crate) fn is_full(&self, queue: QueueId) -> bool {
        self.len() >= WAITERS_MAX || self.of(queue) >= WAITERS_PER_QUEUE_MAX
    }

    /// Adds a waiter at its place in the order of arrival; gives it back when a bound is reached.
    #[expect(clippy::result_large_err, reason = "it is the argument, given back")]
    pub(crate) fn push(&mut self, waiter: Waiter<T>) -> Result<(), Waiter<T>> {
        if self.is_full(waiter.queue) {
            return Err(waiter);
        }
        self.deadlines.insert((waiter.deadline_ms, waiter.ticket, waiter.queue));
        self.attempts.extend(waiter.attempt.map(|attempt| (waiter.queue, attempt, waiter.ticket)));
        self.queues.entry(waiter.queue).or_default().insert(waiter.ticket, waiter);
        Ok(())
    }

    /// The first in the order of arrival.
    pub(crate) fn pop(&mut self, queue: QueueId) -> Option<Waiter<T>> {
        let (_, waiter) = self.queues.get_mut(&queue)?.pop_first()?;
        self.forget(&waiter);
        Some(waiter)
    }

    /// One whose time is over.
    pub(crate) fn pop_due(&mut self, now_ms: u64) -> Option<Waiter<T>> {
        let (_, ticket, queue) = self.deadlines.first().copied().filter(|(due_ms, ..)| *due_ms <= now_ms)?;
        self.remove(queue, ticket)
    }

    /// The first one with this attempt id.
    pub(crate) fn pop_attempt(&mut self, queue: QueueId, attempt: u128) -> Option<Waiter<T>> {
        let (.., ticket) = *self.attempts.range((queue, attempt, 0)..=(queue, attempt, u64::MAX)).next()?;
        self.remove(queue, ticket)
    }

    /// Takes one out, if it waits here.
    pub(crate) fn remove(&mut self, queue: QueueId, ticket: u64) -> Option<Waiter<T>> {
        let waiter = self.queues.get_mut(&queue)?.remove(&ticket)?;
        self.forget(&waiter);
        Some(waiter)
    }

    /// Queues for which somebody waits.
    pub(crate) fn queues(&self) -> impl Iterator<Item = QueueId> {
        self.queues.keys().copied()
    }

    fn forget(&mut self, waiter: &Waiter<T>) {
        self.deadlines.remove(&(waiter.deadline_ms, waiter.ticket, waiter.queue));
        if let Some(attempt) = waiter.attempt {
            self.attempts.remove(&(waiter.queue, attempt, waiter.ticket));
        }
        if self.of(waiter.queue) == 0 {
            self.queues.remove(&waiter.queue);
        }
    }

    pub(crate) fn next_due_ms(&self) -> Option<u64> {
        self.deadlines.first().map(|(due_ms, ..)| *due_ms)
    }

    /// Takes all of them, for the end.
    pub(crate) fn drain(&mut self) -> Vec<Waiter<T>> {
        std::mem::take(self).queues.into_values().flat_map(BTreeMap::into_values).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn waiter(queue: u32, ticket: u64) -> Waiter<u64> {
        let queue = QueueId(queue);
        Waiter {
            token: ticket,
            queue,
            max: 1,
            visibility_ms: None,
            attempt: None,
            deadline_ms: ticket,
            is_short_poll: false,
            ticket,
            claim: None,
            speculates_until_ms: None,
            needs_bytes: 0,
            misses: Vec::new(),
        }
    }

    #[test]
    fn a_receive_that_always_loses_tries_every_shard_and_few_of_them_again() {
        let (mut waiter, shards) = (waiter(1, 1), (1..=32).map(GroupId));
        while let Some(shard) = shards.clone().find(|shard| !waiter.gives_up_on(*shard)) {
            waiter.misses.push(shard);
        }
        assert_eq!(waiter.misses.len(), 31 + MISSES_MAX);
        waiter.misses.dedup();
        assert!(waiter.misses.into_iter().eq(shards));
    }

    #[test]
    fn a_queue_and_the_node_are_bounded() {
        let mut waiters = Waiters::default();
        let mut ticket = 0;
        let mut fill = |waiters: &mut Waiters<u64>, queue| {
            let before = waiters.len();
            ticket += 1;
            while waiters.push(waiter(queue, ticket)).is_ok() {
                ticket += 1;
            }
            waiters.len() - before
        };
        for queue in 1..=10 {
            assert_eq!(fill(&mut waiters, queue), WAITERS_PER_QUEUE_MAX);
        }
        assert_eq!(waiters.len(), WAITERS_MAX);
        assert_eq!(fill(&mut waiters, 11), 0);
        assert_eq!(
            waiters.pop(QueueId(3)).map(|waiter| waiter.ticket),
            Some(2 * WAITERS_PER_QUEUE_MAX as u64 + 3)
        );
        assert_eq!((fill(&mut waiters, 11), fill(&mut waiters, 3)), (1, 0));
    }
}
