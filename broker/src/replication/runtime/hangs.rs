//! Tells when the disk has stopped answering. The driver cannot: it may be stuck in a read itself.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

/// A node hangs while a commit, or a turn of the driver, has taken longer than this.
pub const HANGS_AFTER: Duration = Duration::from_secs(5);

/// Times a step that one thread does again and again, for all others to see.
#[derive(Debug)]
pub(super) struct Step {
    origin: Instant,
    /// When the running step will be overdue, in milliseconds after `origin`; `u64::MAX`: none runs.
    overdue_ms: AtomicU64,
}

impl Step {
    pub(super) fn new() -> Self {
        Self { origin: Instant::now(), overdue_ms: AtomicU64::new(u64::MAX) }
    }

    pub(super) fn begin(&self) {
        self.overdue_ms.store((self.origin.elapsed() + HANGS_AFTER).as_millis() as u64, Ordering::Relaxed);
    }

    pub(super) fn end(&self) {
        self.overdue_ms.store(u64::MAX, Ordering::Relaxed);
    }

    pub(super) fn is_overdue(&self) -> bool {
        let overdue_ms = self.overdue_ms.load(Ordering::Relaxed);
        overdue_ms != u64::MAX && u128::from(overdue_ms) < self.origin.elapsed().as_millis()
    }
}
