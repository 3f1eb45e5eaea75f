//! Judges by the time of recent commits whether overlapping syncs pays.

use std::time::Duration;

/// From this time on, waiting for a sync costs more than the threads and the smaller batches of an overlap.
const SLOW: Duration = Duration::from_millis(1);
/// Larger commits are slow on any disk.
const SMALL_BYTES: usize = 64 << 10;
/// Commits in a row that make a verdict. A busy processor delays single ones.
const IN_A_ROW: u32 = 16;
/// Commits without overlap after the disk was found saturated.
const SATURATED_COMMITS: u32 = 1_024;

/// How the disk syncs.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum SyncSpeed {
    /// Some recent commit took less than a millisecond, or too few were timed.
    #[default]
    Fast,
    /// As a network volume does: syncs are worth overlapping.
    Slow,
    /// Slow, and overlapping syncs only queue up, as at the volume's limit of operations or bytes.
    Saturated,
}

#[derive(Debug, Default)]
pub(super) struct Gauge {
    slow_in_a_row: u32,
    queued_in_a_row: u32,
    saturated_left: u32,
    /// Moving average of the small commits that overlapped no earlier one.
    alone: Duration,
}

impl Gauge {
    pub(super) fn observe(&mut self, took: Duration, bytes: usize, overlaps: bool) {
        self.saturated_left = self.saturated_left.saturating_sub(1);
        if overlaps {
            // Without overlap, a request waits for two syncs at most.
            self.queued_in_a_row = if took > 2 * self.alone { self.queued_in_a_row + 1 } else { 0 };
            if self.queued_in_a_row == IN_A_ROW {
                (self.queued_in_a_row, self.saturated_left) = (0, SATURATED_COMMITS);
            }
        } else if bytes <= SMALL_BYTES {
            self.alone = (7 * self.alone + took) / 8;
            self.slow_in_a_row = self.slow_in_a_row.saturating_add(1);
        }
        if took < SLOW {
            self.slow_in_a_row = 0;
        }
    }

    pub(super) fn speed(&self) -> SyncSpeed {
        match (self.slow_in_a_row, self.saturated_left) {
            (..IN_A_ROW, _) => SyncSpeed::Fast,
            (_, 0) => SyncSpeed::Slow,
            _ => SyncSpeed::Saturated,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_disk_that_is_always_slow_and_takes_syncs_in_parallel_gets_them() {
        let mut gauge = Gauge::default();
        for (commits, took_us, bytes, overlaps, speed) in [
            (100, 5_000, 1 << 20, false, SyncSpeed::Fast),
            (15, 2_000, 1_000, false, SyncSpeed::Fast),
            (1, 2_000, 1_000, false, SyncSpeed::Slow),
            (100, 2_500, 1_000, true, SyncSpeed::Slow),
            (16, 8_000, 1_000, true, SyncSpeed::Saturated),
            (1_023, 2_000, 1_000, false, SyncSpeed::Saturated),
            (1, 2_000, 1_000, false, SyncSpeed::Slow),
            (1, 300, 1_000, true, SyncSpeed::Fast),
        ] {
            (0..commits).for_each(|_| gauge.observe(Duration::from_micros(took_us), bytes, overlaps));
            assert_eq!(gauge.speed(), speed, "after {commits} of {took_us} us");
        }
    }
}
