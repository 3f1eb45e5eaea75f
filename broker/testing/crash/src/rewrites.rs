//! Aims kills at rewrites of tables, which the broker's log shows. They take milliseconds, so few random kills would meet one.

use std::path::Path;
use std::time::{Duration, Instant};

/// The value of `CMQ_LOG` with which a broker logs both ends of each rewrite.
pub(crate) const LOG_FILTER: &str = "cmq_storage::keeper::reclaim=debug";

/// For so long a kill waits for a rewrite.
const WAIT_MAX: Duration = Duration::from_secs(5);
const POLL: Duration = Duration::from_millis(1);

/// Whether the broker rewrites tables all the time.
pub(crate) fn are_frequent() -> bool {
    std::env::var_os("CMQ_TEST_SMALL_STORE").is_some()
}

pub(crate) fn is_under_way(log: &Path) -> bool {
    let text = std::fs::read_to_string(log).unwrap_or_default();
    text.rfind("a rewrite begins") > text.rfind("a rewrite ends")
}

pub(crate) async fn wait_for_one(log: &Path) {
    let began = Instant::now();
    while !is_under_way(log) && began.elapsed() < WAIT_MAX {
        tokio::time::sleep(POLL).await;
    }
}
