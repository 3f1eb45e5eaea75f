//! The time that the driver is told. Timers of the broker itself always run; the time of queues can stand still for tests.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Instant;

use cmq_base::wall_clock;
use cmq_storage::{Store, Tree};

use crate::Fatal;
use crate::log::keys;

/// Time as the driver is told it; cheap to clone.
#[derive(Clone, Debug)]
pub(super) struct Clock {
    pub(super) started: Instant,
    source: Source,
}

/// What queues go by.
#[derive(Clone, Debug)]
enum Source {
    TimeOfDay,
    /// Unix milliseconds of a clock that only moves when it is turned.
    Manual(Arc<AtomicU64>),
    /// Unix milliseconds at an instant of tokio's paused clock.
    #[cfg(feature = "test-support")]
    Simulated(u64, tokio::time::Instant),
}

impl Clock {
    /// One for a volume. A clock that is turned goes on where it stood on this volume.
    ///
    /// # Errors
    /// When the volume ran on the other kind of clock: its stamps would lie in the future or in the past.
    pub(super) fn open(is_manual: bool, store: &impl Store) -> Result<Self, Fatal> {
        let stood = store.get(Tree::Meta, keys::CLOCK)?.and_then(|row| row[..].try_into().ok());
        let is_new = store.get(Tree::Meta, keys::SHARDS)?.is_none();
        let turned = match (is_manual, stood.map(u64::from_be_bytes)) {
            (false, None) => None,
            (true, Some(stood_ms)) => Some(stood_ms),
            (true, None) if is_new => Some(wall_clock::now_ms()),
            (true, None) => return Err(Fatal::RealClock),
            (false, Some(_)) => return Err(Fatal::ManualClock),
        };
        let source = turned.map_or(Source::TimeOfDay, |ms| Source::Manual(Arc::new(AtomicU64::new(ms))));
        Ok(Self { started: Instant::now(), source })
    }

    /// One that shows `wall_ms` now, and follows tokio's clock.
    #[cfg(feature = "test-support")]
    pub(super) fn simulated(wall_ms: u64) -> Self {
        Self { started: Instant::now(), source: Source::Simulated(wall_ms, tokio::time::Instant::now()) }
    }

    /// The time of queues, in Unix milliseconds.
    pub(super) fn now_ms(&self) -> u64 {
        match &self.source {
            Source::TimeOfDay => wall_clock::now_ms(),
            Source::Manual(turned) => turned.load(Ordering::Acquire),
            #[cfg(feature = "test-support")]
            Source::Simulated(wall_ms, at) => wall_ms + at.elapsed().as_millis() as u64,
        }
    }

    /// Turns the clock forward, and answers what it shows then; None: it is not one that can be turned.
    pub(super) fn advance(&self, by_ms: u64) -> Option<u64> {
        let Source::Manual(turned) = &self.source else { return None };
        Some(turned.fetch_add(by_ms, Ordering::AcqRel) + by_ms)
    }

    pub(super) fn is_manual(&self) -> bool {
        matches!(self.source, Source::Manual(_))
    }
}
