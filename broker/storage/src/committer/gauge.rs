//! Judges by the time of recent commits whether overlapping syncs pays.

use std::time::Duration;

/// From this time on, waiting for a sync costs more than the threads and the smaller batches of an overlap.
const SLOW: Duration = Duration::from_micros(500);
/// Larger commits are slow on any disk.
const SMALL_BYTES: usize = 64 << 10;
/// Nanoseconds for a byte at the 125 MB/s of a common cloud volume. A commit that takes longer only for its size has not queued.
const BYTE_NANOS: u64 = 8;
/// Overlapping commits in a row that must queue up before the disk counts as saturated.
const IN_A_ROW: u32 = 16;
/// Commits without overlap after the disk was found saturated.
const SATURATED_COMMITS: u32 = 1_024;

/// How the disk syncs.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum SyncSpeed {
    /// The median of the last 16 small commits is below half a millisecond, or too few were timed.
    #[default]
    Fast,
    /// As a network volume does: syncs are worth overlapping.
    Slow,
    /// Slow, and overlapping syncs only queue up, as at the volume's limit of operations or bytes.
    Saturated,
}

#[derive(Debug, Default)]
pub(super) struct Gauge {
    /// One bit for each of the last small commits, set if it was slow.
    recent: u16,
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
            let is_queued = took > 2 * self.alone + Duration::from_nanos(BYTE_NANOS * bytes as u64);
            self.queued_in_a_row = if is_queued { self.queued_in_a_row + 1 } else { 0 };
            if self.queued_in_a_row == IN_A_ROW {
                (self.queued_in_a_row, self.saturated_left) = (0, SATURATED_COMMITS);
            }
        }
        if bytes <= SMALL_BYTES {
            self.recent = self.recent << 1 | u16::from(took >= SLOW);
            if !overlaps {
                self.alone = (3 * self.alone + took) / 4;
            }
        }
    }

    pub(super) fn speed(&self) -> SyncSpeed {
        match (self.recent.count_ones() > u16::BITS / 2, self.saturated_left) {
            (false, _) => SyncSpeed::Fast,
            (true, 0) => SyncSpeed::Slow,
            (true, _) => SyncSpeed::Saturated,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_disk_that_is_mostly_slow_and_takes_syncs_in_parallel_gets_them() {
        let mut gauge = Gauge::default();
        for (commits, took_us, bytes, overlaps, speed) in [
            (100, 5_000, 1 << 20, false, SyncSpeed::Fast),
            (8, 2_000, 1_000, false, SyncSpeed::Fast),
            (1, 2_000, 1_000, false, SyncSpeed::Slow),
            (100, 2_500, 1_000, true, SyncSpeed::Slow),
            (100, 6_000, 500_000, true, SyncSpeed::Slow),
            (16, 8_000, 1_000, true, SyncSpeed::Saturated),
            (1_023, 2_000, 1_000, false, SyncSpeed::Saturated),
            (1, 2_000, 1_000, false, SyncSpeed::Slow),
            (7, 300, 1_000, true, SyncSpeed::Slow),
            (1, 300, 1_000, true, SyncSpeed::Fast),
        ] {
            (0..commits).for_each(|_| gauge.observe(Duration::from_micros(took_us), bytes, overlaps));
            assert_eq!(gauge.speed(), speed, "after {commits} of {took_us} us");
        }
    }

    #[test]
    fn scattered_syncs_keep_the_verdict_of_their_median() {
        for (median_us, speed) in
            [(250.0, SyncSpeed::Fast), (700.0, SyncSpeed::Slow), (1_400.0, SyncSpeed::Slow)]
        {
            let (mut gauge, mut rng) = (Gauge::default(), fastrand::Rng::with_seed(1));
            let verdicts = (0..10_000).filter(|at| {
                // Log-normal, with the spread of a gp3 volume.
                let normal = (0..12).map(|_| rng.f64()).sum::<f64>() - 6.0;
                let took = Duration::from_micros((median_us * (0.33 * normal).exp()) as u64);
                gauge.observe(took, 1_000, at % 4 != 0);
                gauge.speed() == speed
            });
            assert!(verdicts.count() > 9_900, "{median_us} us");
        }
    }
}
