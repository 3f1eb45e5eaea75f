//! Tells when the disk has stopped answering. The driver cannot: it may be stuck in a read itself.
//!
//! Time is counted in looks of another thread, and not by a clock: a process that was frozen as a whole has a sound disk.

use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

/// A node hangs while a commit, a read of bodies or a turn of the driver has taken longer than this.
///
/// Beyond it: `/readyz` responds with 503, and new calls get a retryable error.
pub const HANGS_AFTER: Duration = Duration::from_secs(5);
/// Time between two calls of [`super::NodeHandle::look_for_hang`].
pub const HANG_LOOKS_EVERY: Duration = Duration::from_millis(HANGS_AFTER.as_millis() as u64 / LOOKS);
/// Looks that may find the same step running.
const LOOKS: u64 = 10;

/// A step that is done again and again, one at a time.
#[derive(Debug, Default)]
pub(super) struct Step {
    /// Looks that have found the running step, plus one; 0: none runs.
    looks: AtomicU64,
}

impl Step {
    pub(super) fn begin(&self) {
        self.looks.store(1, Relaxed);
    }

    /// Ends the step, or begins one unless one runs.
    pub(super) fn set_running(&self, is_running: bool) {
        if is_running { _ = self.looks.fetch_max(1, Relaxed) } else { self.end() }
    }

    pub(super) fn end(&self) {
        self.looks.store(0, Relaxed);
    }

    pub(super) fn look(&self) {
        let _ = self.looks.try_update(Relaxed, Relaxed, |looks| (looks > 0).then_some(looks + 1));
    }

    pub(super) fn hangs(&self) -> bool {
        self.looks.load(Relaxed) > 1 + LOOKS
    }
}
