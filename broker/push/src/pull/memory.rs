//! What all sources of a broker may hold together.
//!
//! Each source can always have one round with a small response, so none waits for another unless its messages are large. Responses
//! take [`POOL_BYTES`] at most, plus [`SMALL_BYTES`] for each source and each of [`EXTRA_ROUNDS_MAX`]. Decoding one doubles it for a moment.

use std::sync::Arc;

use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// Bytes of one response: ten of the largest messages, with the escapes of JSON.
///
/// Beyond it: the receive fails, and the status says so.
pub(super) const RESPONSE_BYTES_MAX: usize = 32 << 20;
/// Bytes of the large responses of all sources.
///
/// Beyond it: a response is not read yet.
const POOL_BYTES: usize = 64 << 20;
/// The part of the pool that one source may hold or wait for, unless it is one response.
pub(super) const SHARE_BYTES: usize = 16 << 20;
/// A response up to this size takes nothing of the pool.
const SMALL_BYTES: usize = 64 << 10;
/// Rounds of all sources beside the first of each.
///
/// Beyond it: a source gets no faster.
const EXTRA_ROUNDS_MAX: usize = 256;

#[derive(Clone)]
pub(super) struct Pool {
    bytes: Arc<Semaphore>,
    rounds: Arc<Semaphore>,
}

/// The pool as one source uses it.
pub(super) struct Share {
    pool: Pool,
    bytes: Arc<Semaphore>,
}

/// The memory of a large response, until it is dropped.
pub(super) struct Reservation {
    _permits: [OwnedSemaphorePermit; 2],
}

impl Pool {
    pub(super) fn new() -> Self {
        Self {
            bytes: Arc::new(Semaphore::new(POOL_BYTES)),
            rounds: Arc::new(Semaphore::new(EXTRA_ROUNDS_MAX)),
        }
    }

    pub(super) fn share(&self) -> Share {
        Share { pool: self.clone(), bytes: Arc::new(Semaphore::new(SHARE_BYTES)) }
    }
}

impl Share {
    pub(super) fn extra_round(&self) -> Option<OwnedSemaphorePermit> {
        self.pool.rounds.clone().try_acquire_owned().ok()
    }

    /// Waits for room for a response, in the order of arrival. None: it is small.
    pub(super) async fn reserve(&self, bytes: usize) -> Option<Reservation> {
        if bytes <= SMALL_BYTES {
            return None;
        }
        let own = self.bytes.clone().acquire_many_owned(bytes.min(SHARE_BYTES) as u32).await.ok()?;
        let all = self.pool.bytes.clone().acquire_many_owned(bytes.min(POOL_BYTES) as u32).await.ok()?;
        Some(Reservation { _permits: [own, all] })
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;

    use super::*;

    #[tokio::test]
    async fn a_source_that_holds_its_share_holds_up_no_other() {
        let pool = Pool::new();
        let (greedy, other) = (pool.share(), pool.share());
        let _held = greedy.reserve(RESPONSE_BYTES_MAX).await;
        assert!(greedy.reserve(SMALL_BYTES + 1).now_or_never().is_none());
        let _all = other.reserve(RESPONSE_BYTES_MAX).now_or_never().unwrap();
        assert!(pool.share().reserve(SMALL_BYTES + 1).now_or_never().is_none());
        assert!(pool.share().reserve(SMALL_BYTES).now_or_never().is_some());
    }
}
