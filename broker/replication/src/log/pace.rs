//! Rate limits for the batches of a node, and whether its volume is what limits it.
//!
//! Every batch is charged, whichever group it serves. So the leaders of several shards need no agreement on their shares.

use std::num::NonZeroU32;

/// Percent of a volume's IOPS that commits may use. The rest is for tables and reads.
const COMMITS_PERCENT: u64 = 90;
/// Microseconds over which [`Utilization`] is judged.
const WINDOW_US: u64 = 10_000_000;
/// Percent of a window for which a volume must have been at its limit to count as throttled.
const THROTTLED_PERCENT: u64 = 80;

/// A token bucket that holds two batches. Only rows that are awaited already may use the second token, so that a follower need not
/// delay an append that its leader has paced.
#[derive(Clone, Copy, Debug)]
pub(super) struct Pace {
    interval_us: u64,
    /// When the bucket is full again.
    full_us: u64,
}

impl Pace {
    pub(super) const fn every(interval_us: u64) -> Self {
        Self { interval_us, full_us: 0 }
    }

    /// The pace at which a volume with this limit never queues.
    pub(super) fn of_volume(iops: NonZeroU32) -> Self {
        Self::every(100_000_000_u64.div_ceil(COMMITS_PERCENT * u64::from(iops.get())))
    }

    pub(super) fn interval_us(self) -> u64 {
        self.interval_us
    }

    pub(super) fn due_us(self, is_awaited: bool) -> u64 {
        self.full_us.saturating_sub(if is_awaited { self.interval_us } else { 0 })
    }

    /// Takes a token. A batch that did not wait for one leaves no debt.
    pub(super) fn charge(&mut self, now_us: u64) {
        self.full_us = self.full_us.clamp(now_us, now_us + self.interval_us) + self.interval_us;
    }
}

/// How much of the time the volume was at its limit.
#[derive(Debug, Default)]
pub(super) struct Utilization {
    window: u64,
    used_us: u64,
    used_before_us: u64,
}

impl Utilization {
    pub(super) fn add(&mut self, used_us: u64, now_us: u64) {
        let window = now_us / WINDOW_US;
        if window != self.window {
            *self = Self { window, used_us: 0, used_before_us: self.last_window_us(now_us) };
        }
        self.used_us += used_us;
    }

    pub(super) fn is_throttled(&self, now_us: u64) -> bool {
        100 * self.last_window_us(now_us) >= THROTTLED_PERCENT * WINDOW_US
    }

    fn last_window_us(&self, now_us: u64) -> u64 {
        match (now_us / WINDOW_US).saturating_sub(self.window) {
            0 => self.used_before_us,
            1 => self.used_us,
            _ => 0,
        }
    }
}
