//! The time of day of this machine. It may jump, so durations are measured with `Instant`.

use std::time::{Duration, UNIX_EPOCH};

/// Time since 1970; zero if the clock shows an earlier date.
pub fn now() -> Duration {
    UNIX_EPOCH.elapsed().unwrap_or_default()
}

/// Unix milliseconds.
pub fn now_ms() -> u64 {
    now().as_millis() as u64
}
