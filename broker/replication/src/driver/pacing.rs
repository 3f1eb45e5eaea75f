//! When the next turn is due, and what the driver is told of its clock and its disk.

use std::num::NonZeroU32;

use cmq_engine::version::OVERLAP_SINCE;
use cmq_storage::committer::SyncSpeed;

use super::Driver;
use crate::Token;
use crate::figures::Shortcuts;
use crate::group::Group;

impl<T: Token> Driver<T> {
    /// Monotonic microseconds at which a turn is due though nothing comes in; None: never.
    pub fn next_wake_us(&mut self) -> Option<u64> {
        if self.shared.receives.has_woken() || self.has_reads_to_answer() {
            return Some(self.shared.now_us());
        }
        let (shared, is_outstanding) = (&self.shared, self.is_outstanding());
        let waits = !shared.forwarder.is_empty()
            || !shared.operations.is_empty()
            || shared.barrier.awaits_round()
            || self.groups.iter().any(Group::has_remote_reads);
        let timers_ms = [
            (!shared.topology.is_alone() || waits).then_some(self.next_tick_ms),
            shared.receives.waiters().next_due_ms(),
            self.throttles_wake_ms(),
            self.upgrade_wake_ms(),
            self.groups.iter().filter_map(Group::dispositions_due_ms).min(),
            shared.batch.flush_due_ms().filter(|_| !is_outstanding),
        ];
        let timers_us = timers_ms.into_iter().flatten().map(|wake_ms| wake_ms.saturating_mul(1_000));
        if is_outstanding {
            // Everything else moves on when the disk takes the next batch.
            return timers_us.chain(shared.batch.due_us(shared.now_us())).min();
        }
        timers_us.chain(self.groups.iter_mut().filter_map(|group| group.next_wake_us(shared))).min()
    }

    /// [`Self::next_wake_us`] in milliseconds, rounded up.
    pub fn next_wake_ms(&mut self) -> Option<u64> {
        self.next_wake_us().map(|wake_us| wake_us.div_ceil(1_000))
    }

    /// Whether the disk takes no batch now, because one is on its way or for its pace: new requests only gather.
    pub fn is_outstanding(&self) -> bool {
        self.shared.batch.is_blocked(self.shared.now_us())
    }

    /// Whether a request may as well wait outside the driver. A read, or one that has to be forwarded, needs no disk, and must not wait for the pace.
    pub(crate) fn defers_requests(&self) -> bool {
        self.is_writing()
            && self.is_outstanding()
            && (!self.shared.batch.is_costly() || self.groups[1..].iter().all(Group::is_serving))
    }

    pub(crate) fn is_writing(&self) -> bool {
        self.shared.batch.is_writing()
    }

    /// Tells the clock of [`World::monotonic_ms`](crate::World::monotonic_ms) in microseconds, before a turn. Without it, batches and
    /// entries are paced in whole milliseconds.
    pub fn report_clock(&mut self, monotonic_us: u64) {
        self.shared.clock_us = monotonic_us;
    }

    /// Says before a turn how the disk syncs. Returns whether turns now put out batches before earlier ones are persisted. The caller must
    /// write them in order, and a crash must leave none without those before it.
    pub fn report_syncs(&mut self, speed: SyncSpeed) -> bool {
        let is_allowed = self.ruling_engine() >= OVERLAP_SINCE;
        self.shared.batch.set_speed(if is_allowed { speed } else { SyncSpeed::Fast });
        self.shared.batch.overlaps()
    }

    /// Spaces all batches but votes, so that a volume with this limit of operations a second never queues them.
    pub fn limit_iops(&mut self, iops: NonZeroU32) {
        self.shared.batch.limit_iops(iops);
    }

    /// The counts since the last call, by which a test knows which states it has reached.
    pub fn take_shortcuts(&mut self) -> Shortcuts {
        self.shared.counters.take_shortcuts()
    }

    /// Whether this node's volume was at its limit of operations or bytes for most of the last seconds.
    pub fn is_throttled(&self) -> bool {
        self.shared.batch.is_throttled(self.shared.now_us())
    }
}
