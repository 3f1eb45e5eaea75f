//! What can be seen of a shard without changing it.

use std::ops::Bound;

use super::Shard;
use crate::attributes::{QueueAttributes, QueueId};
use crate::message::{DeliveryId, QueueEpoch};
use crate::outcome::Totals;
use crate::queue::{Next, Queue, RedriveProgress};
use crate::version::EngineVersion;

/// How many messages of a queue are in which state, on this shard.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Counts {
    /// Ready to be received.
    pub active: u64,
    /// Out under a lease.
    pub in_flight: u64,
    /// Hidden by a delay.
    pub delayed: u64,
    /// Deleted, and within reach of a rewind.
    pub rewindable: u64,
    /// Bytes of the bodies of all these. Messages that engine version 1 stored are not counted, nor those from before a repair.
    pub bytes: u64,
    /// When the oldest message that is not finished was sent, wherever it stands. The stamp may be earlier beyond
    /// [`RUNS_MAX`](crate::limits::RUNS_MAX), and for a moment after that message has gone. It may be later if the message came to stand
    /// behind a newer one before engine version 6.
    pub oldest_ms: Option<u64>,
    /// Since when the longest-waiting message could be received, also if it is leased now. None: all wait for a delay or a backoff, or behind
    /// a delay of their FIFO group. The stamp may be later, because it is rounded up and only the heads of some lanes are examined. A message
    /// that was stored before engine version 6 may count from its send.
    pub waiting_since_ms: Option<u64>,
    /// Seconds within which consumers finish 99 % of the messages, where they finish more than 1 % after the lease has ended. Known
    /// only of the last half hour to hour before the newest entry, and only of what this replica applied since its start.
    pub late_work_s: Option<u32>,
}

/// How much state a shard holds in memory, all queues together.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Sizes {
    /// Messages with state of their own: in flight, delayed or returned, and the `holes`.
    pub records: usize,
    /// Messages in flight or delayed.
    pub hidden: usize,
    /// Those of them that are delayed.
    pub delayed: usize,
    /// Messages that an engine version before 6 has removed from the middle of a backlog, at most [`HOLES_MAX`](crate::limits::HOLES_MAX).
    pub holes: usize,
    /// Message groups that hold messages, and one lane a queue.
    pub lanes: usize,
    /// Deduplication ids.
    pub deduplication_ids: usize,
    /// Deleted queues that are not freed yet.
    pub removed_queues: usize,
    /// What records, groups and deduplication ids take together, [estimated](crate::memory).
    pub memory_bytes: usize,
    /// The part of it that sends have caused, and not receives.
    pub sent_memory_bytes: usize,
}

impl Sizes {
    fn with(&self, other: &Self, each: impl Fn(usize, usize) -> usize) -> Self {
        Self {
            records: each(self.records, other.records),
            hidden: each(self.hidden, other.hidden),
            delayed: each(self.delayed, other.delayed),
            holes: each(self.holes, other.holes),
            lanes: each(self.lanes, other.lanes),
            deduplication_ids: each(self.deduplication_ids, other.deduplication_ids),
            removed_queues: each(self.removed_queues, other.removed_queues),
            memory_bytes: each(self.memory_bytes, other.memory_bytes),
            sent_memory_bytes: each(self.sent_memory_bytes, other.sent_memory_bytes),
        }
    }

    pub(crate) fn plus(&self, other: &Self) -> Self {
        self.with(other, |one, other| one + other)
    }

    pub(crate) fn minus(&self, other: &Self) -> Self {
        self.with(other, |one, other| one - other)
    }
}

impl Counts {
    /// Both together.
    #[must_use]
    pub fn plus(&self, other: &Self) -> Self {
        Self {
            active: self.active + other.active,
            in_flight: self.in_flight + other.in_flight,
            delayed: self.delayed + other.delayed,
            rewindable: self.rewindable + other.rewindable,
            bytes: self.bytes + other.bytes,
            oldest_ms: [self.oldest_ms, other.oldest_ms].into_iter().flatten().min(),
            waiting_since_ms: self.waiting_since_ms.into_iter().chain(other.waiting_since_ms).min(),
            late_work_s: self.late_work_s.max(other.late_work_s),
        }
    }
}

impl Shard {
    /// Revision of the catalogue that this shard has.
    pub fn revision(&self) -> u64 {
        self.revision
    }

    /// The engine version that rules it.
    pub fn engine(&self) -> &EngineVersion {
        &self.engine
    }

    /// Stamp of the newest applied entry.
    pub fn stamp_ms(&self) -> u64 {
        self.stamp_ms
    }

    /// Rolling hash over all outcomes; equal on all replicas that applied the same entries.
    pub fn hash(&self) -> u64 {
        self.hash
    }

    /// When something is due next that an [`crate::command::Command::Expire`] would do.
    pub fn next_due_ms(&self) -> Option<u64> {
        self.due.first().map(|(due_ms, _)| *due_ms).into_iter().chain(self.trash.next_due_ms()).min()
    }

    /// What a receive at `stamp_ms` would get first; None: it would find nothing.
    pub fn next(&self, queue: QueueId, stamp_ms: u64) -> Option<Next> {
        self.queues.get(&queue)?.next(stamp_ms)
    }

    /// The [`receives_per_second`](crate::attributes::QueueSettings::receives_per_second) in force. [`Shard::next`] and [`Shard::available`]
    /// ignore it, because time refills the bucket without an entry in the log.
    pub fn receive_rate(&self, queue: QueueId) -> Option<u32> {
        self.queues.get(&queue)?.receive_rate()
    }

    /// How many messages the rate allows a receive at `stamp_ms`; `u64::MAX` without a rate.
    pub fn tokens(&self, queue: QueueId, stamp_ms: u64) -> u64 {
        self.queues.get(&queue).map_or(u64::MAX, |queue| queue.tokens(stamp_ms.max(self.stamp_ms)))
    }

    /// The stamp from which the rate allows a message, which may have passed; None without a rate. No wake-up announces it.
    pub fn next_token_ms(&self, queue: QueueId) -> Option<u64> {
        let queue = self.queues.get(&queue)?;
        Some(queue.bucket(self.stamp_ms).due_ms(queue.receive_rate()?, 1))
    }

    /// The [`Next::rank`] that is left when receives have taken so many messages, about: delayed ones may count as ready.
    pub fn rank_after(&self, queue: QueueId, taken: u64) -> Option<u8> {
        self.queues.get(&queue).map(|queue| queue.rank_after(taken))
    }

    /// How many messages receives can get now, or a few more; fewer than are ready where message groups hold some back.
    ///
    /// Of a FIFO queue all that wait count, as long as a group is left after `receives` receives have locked one each.
    pub fn available(&self, queue: QueueId, receives: u64) -> u64 {
        self.queues.get(&queue).map_or(0, |queue| queue.available(receives))
    }

    /// Until when a receive with this attempt id gets the messages of an earlier one, as things are at `stamp_ms`; None: it
    /// gets others.
    pub fn repeats(&self, queue: QueueId, attempt: u128, stamp_ms: u64) -> Option<u64> {
        self.queues.get(&queue)?.repeats(attempt, stamp_ms)
    }

    /// Whether a standard queue holds messages back because as many are out as may be. Of a FIFO queue nobody is told.
    pub fn is_at_flight_limit(&self, queue: QueueId) -> bool {
        self.queues.get(&queue).is_some_and(Queue::is_at_flight_limit)
    }

    /// The epoch of a queue; None when the shard does not have it.
    pub fn epoch(&self, queue: QueueId) -> Option<QueueEpoch> {
        self.queues.get(&queue).map(|queue| queue.epoch)
    }

    /// The attributes of a queue, as of this shard's revision.
    pub fn attributes(&self, queue: QueueId) -> Option<&QueueAttributes> {
        self.queues.get(&queue).map(|queue| &queue.attributes)
    }

    /// The queues of this shard.
    pub fn queues(&self) -> impl Iterator<Item = QueueId> {
        self.queues_after(None)
    }

    /// The queues of this shard behind `after`, in the order of their numbers; None: from the first.
    pub fn queues_after(&self, after: Option<QueueId>) -> impl Iterator<Item = QueueId> {
        let from = after.map_or(Bound::Unbounded, Bound::Excluded);
        self.queues.range((from, Bound::Unbounded)).map(|(id, _)| *id)
    }

    /// How many messages of a queue are in which state. Those that an undo is returning to it count too.
    pub fn counts(&self, queue: QueueId) -> Option<Counts> {
        let own = self.queues.get(&queue)?;
        let all =
            self.returning_to(queue).fold(self.counts_of(own), |sum, epoch| sum.plus(&self.counts_of(epoch)));
        // No receive can get a message before it has returned.
        Some(Counts { waiting_since_ms: own.waiting_since_ms(self.stamp_ms), ..all })
    }

    /// [`Counts::active`], without the search for the longest wait.
    pub fn active(&self, queue: QueueId) -> u64 {
        self.queues.get(&queue).into_iter().chain(self.returning_to(queue)).map(Queue::active).sum()
    }

    fn counts_of(&self, queue: &Queue) -> Counts {
        let (stored, in_flight, delayed) = queue.counts();
        Counts {
            active: queue.active(),
            in_flight,
            delayed,
            rewindable: queue.rewindable(),
            bytes: queue.stored_bytes(),
            oldest_ms: if stored == 0 { None } else { queue.oldest_ms() },
            waiting_since_ms: None,
            late_work_s: queue.late_work_s(self.stamp_ms),
        }
    }

    /// Bodies that its messages need, also those that a rewind or an undo can bring back. More may wait to be freed.
    pub fn bodies(&self) -> u64 {
        let all = self.queues.values().chain(self.trash.queues.values());
        all.map(|queue| queue.counts().0 + queue.rewindable() + queue.trashed()).sum()
    }

    /// The bodies of its queues without the trash, and their bytes as far as [`Counts::bytes`] counts them.
    pub fn live_bodies(&self) -> (u64, u64) {
        let each =
            self.queues.values().map(|queue| (queue.counts().0 + queue.rewindable(), queue.stored_bytes()));
        each.fold((0, 0), |sum, one| (sum.0 + one.0, sum.1 + one.1))
    }

    /// The earliest send time in the oldest segment of a queue's rewind history, and the end of that segment. A
    /// [`Command::Remove`](crate::command::Command::Remove) of it drops the segment, unless a rewind has brought that back.
    pub fn oldest_history(&self, queue: QueueId) -> Option<(u64, DeliveryId)> {
        self.queues.get(&queue)?.oldest_history()
    }

    /// How far the latest redrive of a queue is on this shard.
    pub fn redrive_progress(&self, queue: QueueId) -> Option<RedriveProgress> {
        self.queues.get(&queue).map(Queue::redrive_progress)
    }

    /// What happened on a queue since the process started, as far as it was counted.
    pub fn totals(&self, queue: QueueId) -> Option<Totals> {
        self.queues.get(&queue).map(|queue| queue.totals)
    }

    /// What this replica applied to a queue since the process started, whether it was counting or not.
    pub fn replica_totals(&self, queue: QueueId) -> Option<Totals> {
        let queue = self.queues.get(&queue)?;
        let mut totals = queue.totals;
        totals += queue.uncounted;
        Some(totals)
    }

    /// What happened on all queues since the process started, those that are gone included.
    pub fn all_totals(&self) -> Totals {
        self.totals
    }

    /// Whether what happens from now on is counted in the totals: a message that three replicas store was sent once. Fresh
    /// shards do not count. Totals are no part of the replicated state.
    pub fn set_counting(&mut self, is_counting: bool) {
        self.is_counting = is_counting;
    }

    /// Goes on with the totals of the shard whose place this one takes, so that none of them goes back.
    pub fn inherit_totals(&mut self, replaced: &Self) {
        self.totals = replaced.totals;
        for (id, queue) in &mut self.queues {
            (queue.totals, queue.uncounted) =
                replaced.queues.get(id).map(|old| (old.totals, old.uncounted)).unwrap_or_default();
        }
    }

    /// Counts a receive that was answered without a message, which leaves no trace in the log.
    pub fn count_empty_receive(&mut self, queue: QueueId) {
        if let Some(queue) = self.queues.get_mut(&queue) {
            queue.totals.empty_receives += 1;
            self.totals.empty_receives += 1;
        }
    }

    /// How much of what is bounded by `limits` there is.
    pub fn sizes(&self) -> Sizes {
        Sizes { removed_queues: self.removed.len(), ..self.sizes }
    }
}
