//! The receives of this node's clients: those that wait for a message, and those on their way through a shard's log.
//!
//! A long poll waits on the node that has its socket, and wakes when the local replica applies a send, or speculates on one. So a message may
//! wake a receive on every node, and the leader's own comes first. A list of waiters at the leader would spread the work more evenly, but
//! each message reserved for a slow or dead node would have to wait.
//!
//! A receive in the log *claims* the messages that it is likely to get, so that no other waiter is woken for them.

use std::collections::{BTreeMap, BTreeSet};
use std::mem;

use cmq_engine::attributes::QueueId;
use cmq_engine::command::Command;
use cmq_engine::faults::{self, Fault};
use cmq_engine::limits::RECEIVE_BYTES_MAX;
use cmq_engine::outcome::{Delivery, Outcome, Refusal};

use super::sizes::Sizes;
use super::waiters::{Waiter, Waiters};
use crate::{GroupId, Reply, Token};

/// The least memory that is reserved for the messages of a receive, in bytes.
const RECEIVE_BYTES_MIN: u32 = 4 << 10;

/// The receives of one queue that are in the log of one shard.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Claims {
    pub(crate) receives: u64,
    /// How many messages they are likely to take.
    pub(crate) messages: u64,
}

/// What became of a receive that was applied.
#[derive(Debug)]
pub(crate) enum Settled {
    Delivered(Vec<Delivery>),
    /// A limit stopped it before the first message.
    Retry,
    Empty,
    Refused(Refusal),
}

/// All receives of a node.
#[derive(Debug)]
pub(crate) struct Receives<T> {
    waiters: Waiters<T>,
    /// Queues in which a message may have become ready.
    woken: BTreeSet<QueueId>,
    /// Whether a shard has a new leader or a new state, so that any queue may have messages.
    has_shard_changed: bool,
    claims: BTreeMap<(QueueId, GroupId), Claims>,
    /// The shard of each receive in the log that has an attempt id.
    attempts: BTreeMap<(QueueId, u128), GroupId>,
    /// Receives that try again ahead of the waiters.
    retries: Vec<Waiter<T>>,
    /// The queue of each receive that ended empty in this turn.
    emptied: Vec<QueueId>,
    sizes: Sizes,
}

impl<T: Token> Receives<T> {
    pub(crate) fn new() -> Self {
        Self {
            waiters: Waiters::default(),
            woken: BTreeSet::new(),
            has_shard_changed: false,
            claims: BTreeMap::new(),
            attempts: BTreeMap::new(),
            retries: Vec::new(),
            emptied: Vec::new(),
            sizes: Sizes::default(),
        }
    }

    pub(crate) fn waiters(&self) -> &Waiters<T> {
        &self.waiters
    }

    /// Lets a receive wait for a message, and frees its memory for others. Returns its response if too many wait.
    pub(crate) fn park(&mut self, mut waiter: Waiter<T>) -> Option<(T, Reply)> {
        waiter.token.release();
        self.wake(waiter.queue);
        if faults::is_active(Fault::ForgottenWaiter) && self.waiters.of(waiter.queue) > 0 {
            return None;
        }
        let refused = self.waiters.push(waiter).err()?;
        Some((refused.token, Reply::Busy("too many receives wait")))
    }

    /// Takes the oldest waiter of a queue.
    pub(crate) fn pop(&mut self, queue: QueueId) -> Option<Waiter<T>> {
        self.waiters.pop(queue)
    }

    /// Undoes [`Self::pop`]. It cannot fail, because the waiter's place is still free.
    pub(crate) fn put_back(&mut self, waiter: Waiter<T>) {
        _ = self.waiters.push(waiter);
    }

    /// Takes a waiter whose deadline has passed.
    pub(crate) fn pop_due(&mut self, now_ms: u64) -> Option<Waiter<T>> {
        self.waiters.pop_due(now_ms)
    }

    /// Drops a waiter whose client has left.
    pub(crate) fn cancel(&mut self, queue: QueueId, ticket: u64) {
        self.waiters.remove(queue, ticket);
    }

    pub(crate) fn drain(&mut self) -> Vec<Waiter<T>> {
        self.waiters.drain()
    }

    pub(crate) fn wake(&mut self, queue: QueueId) {
        self.woken.insert(queue);
    }

    pub(crate) fn wake_all(&mut self) {
        self.woken.extend(self.waiters.queues());
    }

    /// Has the next [`Self::take_woken`] return every queue with waiters.
    pub(crate) fn shard_changed(&mut self) {
        self.has_shard_changed = true;
    }

    pub(crate) fn has_woken(&self) -> bool {
        !self.woken.is_empty()
    }

    /// Takes the queues whose waiters should look for messages again.
    pub(crate) fn take_woken(&mut self) -> BTreeSet<QueueId> {
        if mem::take(&mut self.has_shard_changed) {
            self.wake_all();
        }
        mem::take(&mut self.woken)
    }

    /// Has a receive try again at once. It keeps its memory, for which it may have waited long.
    pub(crate) fn retry(&mut self, mut waiter: Waiter<T>) {
        waiter.claim = None;
        self.retries.push(waiter);
    }

    /// Retries the waiter that repeats an attempt which just got messages. It must not wait behind others, for which there are none.
    pub(crate) fn retry_attempt(&mut self, queue: QueueId, attempt: u128) {
        if let Some(repeat) = self.waiters.pop_attempt(queue, attempt) {
            self.retry(repeat);
        }
    }

    pub(crate) fn take_retries(&mut self) -> Vec<Waiter<T>> {
        mem::take(&mut self.retries)
    }

    /// Claims `messages` of a shard for a receive, and returns its command, which asks for up to `max`.
    pub(crate) fn claim(
        &mut self,
        waiter: &mut Waiter<T>,
        shard: GroupId,
        max: u16,
        messages: u64,
    ) -> Command {
        let Waiter { queue, attempt, visibility_ms, .. } = *waiter;
        (waiter.claim, waiter.speculates_until_ms) = (Some((shard, messages)), None);
        let claims = self.claims.entry((queue, shard)).or_default();
        claims.receives += 1;
        claims.messages += messages;
        self.attempts.extend(attempt.map(|attempt| ((queue, attempt), shard)));
        // Twice the estimate. What does not fit comes with the next receive.
        let bytes = u32::try_from(2 * usize::from(waiter.max) * self.sizes.of(queue)).unwrap_or(u32::MAX);
        let max_bytes = bytes.clamp(RECEIVE_BYTES_MIN, RECEIVE_BYTES_MAX).max(waiter.needs_bytes);
        Command::Receive { queue, max, max_bytes, visibility_ms, attempt }
    }

    /// Frees what a receive has claimed for other waiters.
    pub(crate) fn release(&mut self, waiter: &Waiter<T>) {
        self.wake(waiter.queue);
        if let Some(attempt) = waiter.attempt {
            self.attempts.remove(&(waiter.queue, attempt));
        }
        if let Some((shard, messages)) = waiter.claim
            && let Some(claims) = self.claims.get_mut(&(waiter.queue, shard))
            && !faults::is_active(Fault::ClaimKept)
        {
            claims.receives -= 1;
            claims.messages -= messages;
            if claims.receives == 0 {
                self.claims.remove(&(waiter.queue, shard));
            }
        }
    }

    pub(crate) fn claims(&self, queue: QueueId, shard: GroupId) -> Option<Claims> {
        self.claims.get(&(queue, shard)).copied()
    }

    /// The claimed messages of a queue on all shards.
    pub(crate) fn claimed(&self, queue: QueueId) -> u64 {
        let shards = self.claims.range((queue, GroupId(0))..=(queue, GroupId(u16::MAX)));
        shards.map(|(_, claims)| claims.messages).sum()
    }

    /// The shard whose log has a receive with the same attempt id.
    pub(crate) fn first_try(&self, waiter: &Waiter<T>) -> Option<GroupId> {
        self.attempts.get(&(waiter.queue, waiter.attempt?)).copied()
    }

    /// Ends the claim of a receive that `shard` has applied, and learns the size of the queue's messages from its outcome.
    pub(crate) fn settle(
        &mut self,
        waiter: &mut Waiter<T>,
        shard: GroupId,
        outcome: Outcome,
        now_ms: u64,
    ) -> Settled {
        self.release(waiter);
        let (deliveries, is_partial, next_bytes) = match outcome {
            Outcome::Received { deliveries, is_partial, next_bytes } => (deliveries, is_partial, next_bytes),
            Outcome::Refused(refusal) => return Settled::Refused(refusal),
            Outcome::Done
            | Outcome::Sent(_)
            | Outcome::Deleted(_)
            | Outcome::VisibilityChanged(_)
            | Outcome::Taken(_)
            | Outcome::Handled(_) => return Settled::Retry,
        };
        if next_bytes > 0 {
            self.observe_size(waiter.queue, next_bytes as usize);
        }
        if !deliveries.is_empty() {
            let bytes: usize = deliveries.iter().map(|delivery| delivery.bytes as usize).sum();
            self.observe_size(waiter.queue, bytes / deliveries.len());
            return Settled::Delivered(deliveries);
        }
        waiter.needs_bytes = next_bytes;
        if is_partial || next_bytes > 0 {
            return Settled::Retry;
        }
        if waiter.deadline_ms <= now_ms {
            waiter.misses.push(shard);
        }
        Settled::Empty
    }

    pub(crate) fn observe_size(&mut self, queue: QueueId, bytes: usize) {
        self.sizes.saw(queue, bytes);
    }

    /// The estimated size of a message of the queue.
    pub(crate) fn message_bytes(&self, queue: QueueId) -> usize {
        self.sizes.of(queue)
    }

    /// Counts a receive as empty, and returns its response.
    pub(crate) fn end_empty(&mut self, waiter: Waiter<T>) -> (T, Reply) {
        self.emptied.push(waiter.queue);
        (waiter.token, Reply::Received(Vec::new()))
    }

    pub(crate) fn take_emptied(&mut self) -> Vec<QueueId> {
        mem::take(&mut self.emptied)
    }

    #[cfg(test)]
    pub(crate) fn is_all_released(&self) -> bool {
        self.claims.is_empty() && self.attempts.is_empty()
    }
}
