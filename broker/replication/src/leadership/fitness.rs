//! Whether another node would lead better than this one.
//!
//! A node judges itself by what lasts, and others by what they say now. It gives way only to one that is clearly better, so that
//! leads stay where they are when all have the same trouble.

use std::collections::VecDeque;

use crate::leadership::pulse::{DiskState, Pulse};

/// Time after which a disk counts as hung, with a batch that is not on it yet, milliseconds.
///
/// Beyond it: if another disk is better, the broker is not ready until a sync is faster. It transfers its leadership if a majority has
/// synced the entry that is stuck.
pub const DISK_HANGS_MS: u64 = 1_000;
/// Milliseconds above which a sync is slow.
///
/// Beyond it: the broker is given no shards to lead.
pub const SLOW_SYNC_MS: u64 = 500;
/// Milliseconds by which a sync must exceed twice that of another disk, to be clearly slower.
///
/// Beyond it: a leader that has been slower than most members for five seconds and eight syncs transfers its leadership.
const SLOWER_BY_MS: u64 = 50;
/// Milliseconds for which the disk of a leader must be slower than most.
const SLOWER_FOR_MS: u64 = 5_000;
/// Milliseconds after which the lead is offered to the next voter.
pub const HEIR_WITHIN_MS: u64 = 300;
/// Milliseconds for which a replica leaves it to others to fill one, after it has met damage in its own rows. It waits
/// as long before it gives up its data: longer than an evicted pod goes on.
pub const DAMAGE_PAUSE_MS: u64 = 10_000;
/// Milliseconds for which a slow sync is remembered.
pub const STALLS_KEPT_MS: u64 = 30_000;
/// The longest sync that counts as a stall, milliseconds. A longer one was an outage, which says little about the load of a disk.
pub const STALL_MS_MAX: u64 = 2_500;
/// Syncs by which a disk is judged.
const SYNCS: usize = 8;
/// How many times as fast another disk must be, to be better.
const FASTER: u64 = 2;
/// Milliseconds for which a clock must seem wrong: a pulse that was held up looks the same.
const CLOCK_OFF_FOR_MS: u64 = 5_000;

/// Whether a disk that syncs in `own_ms` is clearly slower than one that does in `other_ms`.
pub(crate) fn is_slower(own_ms: u64, other_ms: u64) -> bool {
    own_ms.saturating_sub(SLOWER_BY_MS) / FASTER > other_ms
}

/// A slow sync.
#[derive(Clone, Copy, Debug)]
struct Stall {
    ended_ms: u64,
    took_ms: u64,
}

/// When the clock began to differ from the others, and when that was last seen.
#[derive(Clone, Copy, Debug)]
struct Skew {
    since_ms: u64,
    seen_ms: u64,
}

/// What this node has seen of its disk and its clock.
#[derive(Debug, Default)]
pub(crate) struct Fitness {
    /// How long the newest syncs took.
    syncs_ms: [u64; SYNCS],
    /// The stalls of the last [`STALLS_KEPT_MS`].
    stalls: VecDeque<Stall>,
    /// When the newest slow sync that was counted ended.
    slow_until_ms: u64,
    /// For how long the disk hangs; 0: it does not.
    hung_ms: u64,
    /// Since when every sync has been slower than those of most members.
    slower_since_ms: Option<u64>,
    clock_off: Option<Skew>,
}

impl Fitness {
    pub(crate) fn synced(&mut self, took_ms: u64, now_ms: u64) {
        self.hung_ms = 0;
        if took_ms > SLOW_SYNC_MS {
            // One stall delays all syncs that overlap. Counted for each, it would look like a disk that stays slow.
            if now_ms.saturating_sub(took_ms) < self.slow_until_ms {
                return;
            }
            self.slow_until_ms = now_ms;
        }
        self.syncs_ms.rotate_right(1);
        self.syncs_ms[0] = took_ms;
        if took_ms > SLOW_SYNC_MS && took_ms <= STALL_MS_MAX {
            self.stalls.push_back(Stall { ended_ms: now_ms, took_ms });
        }
    }

    /// Takes what is seen at a tick. `usual_ms` is how fast most members sync.
    pub(crate) fn look(&mut self, hung_ms: u64, usual_ms: u64, is_clock_off: bool, now_ms: u64) {
        self.slower_since_ms =
            is_slower(self.syncs_ms[0], usual_ms).then(|| self.slower_since_ms.unwrap_or(now_ms));
        let since_ms = self.clock_off.map_or(now_ms, |skew| skew.since_ms);
        (self.hung_ms, self.clock_off) =
            (hung_ms, is_clock_off.then_some(Skew { since_ms, seen_ms: now_ms }));
        self.stalls.retain(|stall| now_ms < stall.ended_ms + STALLS_KEPT_MS);
    }

    pub(crate) fn hangs(&self) -> bool {
        self.hung_ms > 0
    }

    /// Whether the disk hangs, or did in its newest sync. The next one may take as long, however idle the disk is now.
    pub(crate) fn is_stalling(&self) -> bool {
        self.newest_ms() >= DISK_HANGS_MS
    }

    /// Whether this disk stalls clearly longer than that of another would. Overloaded disks stall by turns, and each looks fast between its
    /// stalls.
    pub(crate) fn stalls_longer_than(&self, other: &Pulse) -> bool {
        self.is_stalling() && other.sync_ms.max(other.stall_ms) < self.newest_ms() / FASTER
    }

    /// How long the newest sync took, or the one that hangs if that is longer.
    pub(crate) fn newest_ms(&self) -> u64 {
        self.syncs_ms[0].max(self.hung_ms)
    }

    pub(crate) fn is_clock_off(&self) -> bool {
        self.clock_off.is_some()
    }

    /// See [`Pulse::sync_ms`].
    pub(crate) fn sync_ms(&self) -> u64 {
        let mut syncs_ms = self.syncs_ms;
        syncs_ms.sort_unstable();
        syncs_ms[SYNCS / 2].max(self.newest_ms())
    }

    /// See [`Pulse::stall_ms`].
    pub(crate) fn stall_ms(&self) -> u64 {
        let mut stalls_ms = Vec::from_iter(self.stalls.iter().map(|stall| stall.took_ms));
        stalls_ms.sort_unstable();
        stalls_ms.into_iter().nth_back(1).unwrap_or(0)
    }

    /// Whether the sender of a pulse should lead instead of this node. A disk that works counts most, then room, speed, and the clock.
    pub(crate) fn gives_way_to(&self, other: &Pulse, disk: DiskState, now_ms: u64) -> bool {
        if other.disk == DiskState::Stuck {
            return false;
        }
        if self.hangs() {
            return self.stalls_longer_than(other);
        }
        if other.disk != disk {
            let would_hand_back = other.sync_ms >= DISK_HANGS_MS && self.sync_ms() < other.sync_ms / FASTER;
            return other.disk < disk && !would_hand_back;
        }
        let stays_slower = self.slower_since_ms.is_some_and(|since_ms| since_ms + SLOWER_FOR_MS <= now_ms)
            && self.syncs_ms.iter().all(|took_ms| is_slower(*took_ms, other.sync_ms));
        let stays_off =
            self.clock_off.is_some_and(|Skew { since_ms, seen_ms }| since_ms + CLOCK_OFF_FOR_MS <= seen_ms);
        stays_slower || stays_off && other.is_fit()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stall_counts_once_however_many_syncs_it_delays() {
        let mut fitness = Fitness::default();
        for (stalls, sync_ms, stall_ms) in [(1, 0, 0), (2, 0, 600), (3, 0, 600), (4, 600, 600)] {
            (0..8).for_each(|later_ms| fitness.synced(600 - later_ms, stalls * 600));
            assert_eq!(fitness.sync_ms(), 600, "the newest sync shows at once");
            fitness.synced(0, stalls * 600);
            assert_eq!((fitness.sync_ms(), fitness.stall_ms()), (sync_ms, stall_ms), "after {stalls}");
        }
    }
}
