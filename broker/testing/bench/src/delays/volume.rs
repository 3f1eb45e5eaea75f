//! The model of a network volume.

use std::time::Duration;

/// The token bucket holds the operations of this time: enough to even out arrivals, too few to carry a round.
const BURST: Duration = Duration::from_millis(50);

/// What the volume of each server adds to its syncs; by default nothing.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Volume {
    /// The mean of the added time.
    pub(crate) delay: Duration,
    /// The standard deviation of the added time, which is log-normal. It needs a `delay`.
    pub(crate) scatter: Duration,
    /// Syncs a second, of any size.
    pub(crate) iops: Option<u32>,
}

impl Volume {
    /// The model in words, for the title of a report.
    pub(crate) fn phrases(self) -> impl Iterator<Item = String> {
        let Self { delay, scatter, iops } = self;
        let added = if scatter.is_zero() {
            format!("{delay:?} more for each sync")
        } else {
            format!("{delay:?} ± {scatter:?} (log-normal) more for each sync")
        };
        let limit = iops.map(|iops| {
            format!(
                "{iops} IOPS for each server (one a sync, bursts of {BURST:?}; only CMQ has a setting for it)"
            )
        });
        (!delay.is_zero()).then_some(added).into_iter().chain(limit)
    }

    /// The time in which the bucket gains one token; zero without a limit.
    pub(crate) fn token_interval(self) -> Duration {
        self.iops.map_or(Duration::ZERO, |iops| Duration::from_secs(1) / iops)
    }

    /// The macros of `preload.c`.
    pub(super) fn macros(self) -> [(&'static str, Duration); 4] {
        [
            ("SYNC_DELAY", self.delay),
            ("SYNC_SCATTER", self.scatter),
            ("TOKEN_INTERVAL", self.token_interval()),
            ("BURST", BURST),
        ]
    }
}
