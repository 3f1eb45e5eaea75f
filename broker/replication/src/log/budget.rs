//! Bounds what one turn reads from disk for other nodes, so that a follower that catches up cannot starve clients.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use crate::driver::CATCH_UP_BYTES_MAX;

/// Bytes read in this turn. Clones share the count, because Raft owns the logs that do most of the reading.
#[derive(Clone, Debug, Default)]
pub(crate) struct ReadBudget(Arc<AtomicUsize>);

impl ReadBudget {
    pub(crate) fn renew(&self) {
        self.0.store(0, Ordering::Relaxed);
    }

    pub(crate) fn spend(&self, bytes: usize) {
        self.0.fetch_add(bytes, Ordering::Relaxed);
    }

    pub(crate) fn is_spent(&self) -> bool {
        self.0.load(Ordering::Relaxed) >= CATCH_UP_BYTES_MAX
    }
}
