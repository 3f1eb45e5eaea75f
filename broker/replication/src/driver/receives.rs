//! Which shard serves a receive, and whose turn it is when a message becomes ready.

use cmq_engine::attributes::QueueId;
use cmq_engine::outcome::Refusal;

use super::Driver;
use crate::group::Group;
use crate::requests::forwarder::{Call, Work};
use crate::requests::pending::ReplyTo;
use crate::requests::waiters::Waiter;
use crate::{Reply, Token};

/// What the oldest message of a shard that another node leads must be older than the local ones, to be received first:
/// milliseconds. The way there and back costs time.
const LEAD_OF_LOCAL_MS: u64 = 1_000;
/// The same where chance decides: a shard that another node leads is taken about 2 to this power times less often.
const LEAD_OF_LOCAL_BITS: u32 = 2;

/// A shard that a receive could take from. The fields decide in this order.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Candidate {
    /// The receive would have to wait there.
    holds_back: bool,
    /// Other receives are about to take all that it has.
    is_claimed: bool,
    /// Of its next message; the most urgent has the least.
    rank: u8,
    /// Of that message's group, where the queue has groups.
    leases: u32,
    /// When that message was sent, or a random number.
    order: u64,
    /// Its place among the groups.
    at: usize,
}

impl<T: Token> Driver<T> {
    /// The shard that has the messages of an earlier receive, which one with the same attempt id repeats. An id may have been
    /// used before on another shard: the latest counts.
    fn shard_of_attempt(&mut self, waiter: &Waiter<T>) -> Option<usize> {
        let (queue, attempt) = (waiter.queue, waiter.attempt?);
        let mut latest = None;
        for at in 1..self.groups.len() {
            let group = &mut self.groups[at];
            let stamp_ms =
                if group.is_serving() { group.stamp_ms(&self.shared) } else { group.machine().stamp_ms() };
            let until_ms = group.machine().shard().and_then(|shard| shard.repeats(queue, attempt, stamp_ms));
            latest = latest.max(until_ms.map(|until_ms| (until_ms, at)));
        }
        latest.map(|(_, at)| at)
    }

    /// The shard from which a receive gets its messages, if there are any.
    pub(super) fn choose_for(&mut self, waiter: &Waiter<T>) -> Option<usize> {
        let repeating = self.shard_of_attempt(waiter).filter(|at| !waiter.gives_up_on(self.groups[*at].id()));
        repeating.or_else(|| self.choose_for_receive(waiter))
    }

    /// The shard from which a receive takes next, of those that have something ready and a leader: the least [`Candidate`]. At equal
    /// rank, the group with the fewest leases goes first. Without groups it is the shard whose message is the oldest; older ones that
    /// are delayed for days do not count. It is any of the equals where a long backlog of one lane, or a message that always fails,
    /// would hold up others. One that repeats a receive which is still on its way follows that.
    fn choose_for_receive(&mut self, waiter: &Waiter<T>) -> Option<usize> {
        let (queue, mut oldest, mut any, mut fairest) = (waiter.queue, None, None, None);
        let (mut takes_turns, mut has_groups) = (false, false);
        let first = |so_far: Option<Candidate>, other| Some(so_far.map_or(other, |best| best.min(other)));
        let followed = self.shared.receives.first_try(waiter);
        for at in 1..self.groups.len() {
            let group = &mut self.groups[at];
            let is_led = group.is_serving();
            if !is_led && group.raft().leader_elsewhere().is_none() || waiter.gives_up_on(group.id()) {
                continue;
            }
            // Only a leader knows what is due now. Others hear of it from the log.
            let stamp_ms = if is_led { group.stamp_ms(&self.shared) } else { group.machine().stamp_ms() };
            let Some(next) = group.machine().shard().and_then(|shard| shard.next(queue, stamp_ms)) else {
                continue;
            };
            if followed == Some(group.id()) {
                // The first try has claimed the room for both.
                return Some(at);
            }
            let sent_ms = next.sent_ms.saturating_add(if is_led { 0 } else { LEAD_OF_LOCAL_MS });
            let chance = self.shared.random.draw() >> if is_led { LEAD_OF_LOCAL_BITS } else { 0 };
            let candidate = Candidate {
                holds_back: self.groups[at].holds_back_receives(&self.shared),
                is_claimed: self.unclaimed(queue, at) == 0,
                rank: self.unclaimed_rank(queue, at).unwrap_or(next.rank),
                leases: 0,
                order: sent_ms,
                at,
            };
            oldest = first(oldest, candidate);
            any = first(any, Candidate { order: chance, ..candidate });
            fairest = first(fairest, Candidate { leases: next.leases, order: chance, ..candidate });
            takes_turns |= next.takes_turns;
            has_groups |= next.has_groups;
        }
        let chosen = match (has_groups, takes_turns) {
            (true, _) => fairest,
            (false, true) => any,
            (false, false) => oldest,
        };
        chosen.map(|chosen| chosen.at).filter(|_| self.has_leases_left(queue))
    }

    /// A shard that may have messages ready, and no leader that this node knows of.
    pub(super) fn leaderless_with_messages(&self, queue: QueueId) -> Option<usize> {
        let may_have = |group: &Group<T>| {
            let stamp_ms = group.machine().stamp_ms();
            group.machine().shard().is_some_and(|shard| shard.next(queue, stamp_ms).is_some())
        };
        let is_led = |group: &Group<T>| group.is_serving() || group.raft().leader_elsewhere().is_some();
        let found =
            (1..self.groups.len()).find(|at| !is_led(&self.groups[*at]) && may_have(&self.groups[*at]));
        found.filter(|_| self.has_leases_left(queue))
    }

    pub(super) fn receive(&mut self, waiter: Waiter<T>) {
        if let Some(at) = self.shard_of_attempt(&waiter) {
            // Its messages are out already: nobody else waits for them.
            return self.enter(waiter, at);
        }
        let is_first = self.shared.receives.waiters().of(waiter.queue) == 0;
        let waits = waiter.deadline_ms > self.shared.now_ms();
        match self.choose_for_receive(&waiter) {
            Some(at) if self.shared.receives.first_try(&waiter) == Some(self.groups[at].id()) => {
                self.enter(waiter, at)
            }
            Some(at) if !waits || is_first && self.unclaimed(waiter.queue, at) > 0 => self.enter(waiter, at),
            _ if waits => self.shared.out.replies.extend(self.shared.receives.park(waiter)),
            _ => self.shared.confirm_empty(waiter),
        }
    }

    /// Puts a receive that just came on its way through the log of a shard, if there is room.
    fn enter(&mut self, waiter: Waiter<T>, at: usize) {
        if self.groups[at].accepts_receive(waiter.queue) {
            self.forward(waiter, at);
        } else {
            let busy = Reply::PENDING_FULL;
            self.shared.reply(waiter.token, busy);
        }
    }

    /// Counts the receives that were answered empty, on the first shard.
    pub(super) fn count_empty_receives(&mut self) {
        for queue in self.shared.receives.take_emptied() {
            self.groups[1].count_empty_receive(queue);
        }
    }

    /// Puts a receive on its way through the log of a shard. One that has waited goes whatever else waits there: it has
    /// its place already.
    pub(super) fn forward(&mut self, mut waiter: Waiter<T>, at: usize) {
        let queue = waiter.queue;
        // Also for one that is repeated: if its messages are deleted before it is applied, it takes new ones.
        let (max, claim) = self.claim(queue, at, waiter.max);
        let group = &mut self.groups[at];
        let command = self.shared.receives.claim(&mut waiter, group.id(), max, claim);
        if group.is_serving() && !group.holds_back_receives(&self.shared) {
            group.take_receive(waiter, command, &self.shared);
        } else {
            let (caller, group, until_ms) = (ReplyTo::Receive(waiter), group.id(), self.shared.deadline_ms());
            self.place(Call { caller, group, work: Work::Shard(command, Vec::new()), until_ms });
        }
    }

    /// Serves waiters of queues in which something may have become ready, in the order of their arrival.
    pub(super) fn wake(&mut self) {
        for waiter in self.shared.receives.take_retries() {
            match self.choose_for(&waiter) {
                Some(at) => self.forward(waiter, at),
                None => self.shared.wait_on(waiter),
            }
        }
        for queue in self.shared.receives.take_woken() {
            while let Some(waiter) = self.shared.receives.pop(queue) {
                let Some(at) = self.offer(&waiter) else {
                    self.shared.receives.put_back(waiter);
                    self.await_token(queue);
                    self.dismiss_if_removed(queue);
                    break;
                };
                if !waiter.token.is_gone() {
                    self.forward(waiter, at);
                }
            }
        }
    }

    /// The shard that has something for a waiter which no other receive is about to take. A waiter that repeats a receive on its way
    /// may get none, and holds up those behind it until that one is answered.
    fn offer(&mut self, waiter: &Waiter<T>) -> Option<usize> {
        self.shard_of_attempt(waiter)
            .or_else(|| self.choose_for_receive(waiter).filter(|at| self.unclaimed(waiter.queue, *at) > 0))
    }

    /// The catalogue tells it: a shard may not know the queue yet.
    pub(super) fn is_removed(&self, queue: QueueId) -> bool {
        self.groups[0].machine().catalogue().is_some_and(|catalogue| !catalogue.has(queue))
    }

    /// Nobody waits for a queue that is gone.
    fn dismiss_if_removed(&mut self, queue: QueueId) {
        if !self.is_removed(queue) {
            return;
        }
        while let Some(waiter) = self.shared.receives.pop(queue) {
            self.shared.reply(waiter.token, Reply::Refused(Refusal::QueueMissing));
        }
    }
}
