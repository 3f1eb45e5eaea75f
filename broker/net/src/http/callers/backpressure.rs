//! Backpressure for large request bodies. While the broker has enough of them to work on, further ones stay in their sockets. Otherwise
//! they would use up the memory for requests, and every client would be refused.

use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::time::Duration;

use tokio::sync::{Mutex, MutexGuard};
use tokio::time::{Instant, sleep, timeout, timeout_at};

use super::{Caller, Resource};
use crate::http::limits::LARGE_BODY_WAIT;

/// How often the first body in line looks for room.
const POLL_INTERVAL: Duration = Duration::from_millis(2);
/// How long a body may be the only one that is read. It then goes on beside the next one, so a slow client cannot block the line.
const TURN_MAX: Duration = Duration::from_millis(10);

/// The large bodies of a port.
#[derive(Debug, Default)]
pub(super) struct LargeBodies {
    /// Bytes of those that have arrived, and are not answered yet. Only these are sure to be freed soon.
    in_progress: AtomicUsize,
    /// Fair, so bodies are read in the order of their arrival.
    line: Mutex<()>,
}

impl LargeBodies {
    pub(super) fn arrived(&self, bytes: usize) {
        self.in_progress.fetch_add(bytes, Relaxed);
    }

    pub(super) fn answered(&self, bytes: usize) {
        self.in_progress.fetch_sub(bytes, Relaxed);
    }
}

/// The place of one large body in the line.
#[derive(Debug, Default)]
pub(in crate::http) enum Turn<'a> {
    /// Memory has not been short yet.
    #[default]
    NotNeeded,
    /// The others wait for this body, until a deadline.
    Held { _line: MutexGuard<'a, ()>, until: Instant },
    /// A body waits only once.
    Over,
}

impl<'a> Turn<'a> {
    /// Reads the next frame of the body, after waiting in line if half of the memory for requests is in use.
    pub(in crate::http) async fn read<F: Future + Unpin>(
        &mut self,
        caller: &'a Caller,
        mut frame: F,
    ) -> F::Output {
        let port = &caller.0.port;
        let all = port.all[Resource::RequestBytes as usize];
        let is_short = || port.free[Resource::RequestBytes as usize].load(Relaxed) < (all / 2).cast_signed();
        if matches!(self, Self::NotNeeded) && is_short() {
            let turn = async {
                let line = port.large_bodies.line.lock().await;
                while is_short() && port.large_bodies.in_progress.load(Relaxed) > all / 4 {
                    sleep(POLL_INTERVAL).await;
                }
                Self::Held { _line: line, until: Instant::now() + TURN_MAX }
            };
            *self = timeout(LARGE_BODY_WAIT, turn).await.unwrap_or(Self::Over);
        }
        if let Self::Held { until, .. } = self {
            match timeout_at(*until, &mut frame).await {
                Ok(frame) => return frame,
                Err(_) => *self = Self::Over,
            }
        }
        frame.await
    }
}
