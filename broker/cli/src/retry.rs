//! The one way in which calls are repeated: exponential backoff with jitter, for a limited time.

use std::cell::Cell;
use std::time::Duration;

use anyhow::{Error, Result};
use tokio::sync::Mutex;
use tokio::time::{Instant, sleep};

use crate::terminal::note;

/// The limit for a command that somebody waits for. It outlasts the election of a leader.
pub(crate) const BRIEF: Duration = Duration::from_secs(10);
/// The limit for one step of long work. It outlasts the restart of a broker.
pub(crate) const PATIENT: Duration = Duration::from_secs(60);
const DELAY_MIN: Duration = Duration::from_millis(100);
const DELAY_MAX: Duration = Duration::from_secs(2);
/// A shorter wait is not worth a note.
const NOTE_AFTER: Duration = Duration::from_secs(2);
const NOTE_INTERVAL: Duration = Duration::from_secs(60);

/// Why one attempt failed. `?` makes an error permanent.
pub(crate) enum Failure {
    Transient(Error),
    Permanent(Error),
}

impl Failure {
    pub(crate) fn transient_if(condition: bool, error: impl Into<Error>) -> Self {
        if condition { Self::Transient(error.into()) } else { Self::Permanent(error.into()) }
    }
}

impl From<Error> for Failure {
    fn from(error: Error) -> Self {
        Self::Permanent(error)
    }
}

/// How long the calls to one server are repeated.
pub(crate) struct Retry {
    limit: Cell<Duration>,
    noted_at: Cell<Option<Instant>>,
    turn: Mutex<()>,
}

impl Retry {
    pub(crate) fn new(limit: Duration) -> Self {
        Self { limit: limit.into(), noted_at: None.into(), turn: Mutex::new(()) }
    }

    /// Lowers the limit to [`BRIEF`], also for the calls that are waiting.
    pub(crate) fn shorten(&self) {
        self.limit.update(|limit| limit.min(BRIEF));
    }

    /// As [`Self::run`], but calls that have failed retry one at a time, in their order, so that none starves under a low quota.
    /// Returns without an error, and with the work undone, once `may_wait` is false.
    pub(crate) async fn run_in_turn(
        &self,
        may_wait: impl Fn() -> bool,
        mut attempt: impl AsyncFnMut() -> Result<(), Failure>,
    ) -> Result<()> {
        match attempt().await {
            Ok(()) => return Ok(()),
            Err(Failure::Permanent(error)) => return Err(error),
            Err(Failure::Transient(_)) => {}
        }
        let _turn = self.turn.lock().await;
        self.run(async || if may_wait() { attempt().await } else { Ok(()) }).await
    }

    /// Repeats `attempt` while its failure is transient. The limit counts from the first failure, which may itself be a long timeout.
    pub(crate) async fn run<T>(&self, mut attempt: impl AsyncFnMut() -> Result<T, Failure>) -> Result<T> {
        let (mut failing_since, mut delay) = (None, DELAY_MIN);
        loop {
            let error = match attempt().await {
                Ok(value) => return Ok(value),
                Err(Failure::Permanent(error)) => return Err(error),
                Err(Failure::Transient(error)) => error,
            };
            let waited = failing_since.get_or_insert_with(Instant::now).elapsed();
            if waited >= self.limit.get() {
                return Err(error);
            }
            if waited >= NOTE_AFTER && self.noted_at.get().is_none_or(|at| at.elapsed() >= NOTE_INTERVAL) {
                self.noted_at.set(Some(Instant::now()));
                let reason = error.to_string();
                let reason = reason.lines().next().unwrap_or_default();
                note(format_args!("Retrying for up to {:?}: {reason}", self.limit.get()));
            }
            sleep(delay.mul_f64(0.5 + fastrand::f64() / 2.0)).await;
            delay = DELAY_MAX.min(delay * 2);
        }
    }
}
