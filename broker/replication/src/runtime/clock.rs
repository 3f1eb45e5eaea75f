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
    /// Unix milliseconds of a clock that only moves when it is turned; None: queues go by the time of day.
    turned: Option<Arc<AtomicU64>>,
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
        Ok(Self { started: Instant::now(), turned: turned.map(|ms| Arc::new(AtomicU64::new(ms))) })
    }

    /// The time of queues, in Unix milliseconds.
    pub(super) fn now_ms(&self) -> u64 {
        self.turned.as_ref().map_or_else(wall_clock::now_ms, |turned| turned.load(Ordering::Acquire))
    }

    /// Turns the clock forward, and answers what it shows then; None: it is not one that can be turned.
    pub(super) fn advance(&self, by_ms: u64) -> Option<u64> {
        Some(self.turned.as_ref()?.fetch_add(by_ms, Ordering::AcqRel) + by_ms)
    }

    pub(super) fn is_manual(&self) -> bool {
        self.turned.is_some()
    }
}
