//! Overlapping commits finish in the order in which they began, and none succeeds after one has failed.

use std::panic::{AssertUnwindSafe, catch_unwind};

use parking_lot::{Condvar, Mutex, MutexGuard};

use crate::StoreError;

/// The commits that have begun and not finished.
#[derive(Default)]
pub(super) struct InFlight {
    state: Mutex<State>,
    changed: Condvar,
}

#[derive(Default)]
struct State {
    begun: u64,
    finished: u64,
    failure: Option<StoreError>,
}

impl InFlight {
    /// Returns the ticket for [`Self::finish`].
    pub(super) fn begin(&self) -> u64 {
        let mut state = self.state.lock();
        state.begun += 1;
        state.begun
    }

    /// Runs `publish` once all earlier commits have succeeded.
    pub(super) fn finish(
        &self,
        ticket: u64,
        publish: impl FnOnce() -> Result<(), StoreError>,
    ) -> Result<(), StoreError> {
        let mut state = self.wait_until(|state| state.finished + 1 == ticket)?;
        debug_assert!(ticket <= state.begun, "only a commit that has begun can finish");
        let published = catch_unwind(AssertUnwindSafe(publish))
            .unwrap_or_else(|_| Err(StoreError::Io("commit", "the committer panicked".to_owned())));
        (state.finished, state.failure) = (ticket, published.clone().err());
        drop(state);
        self.changed.notify_all();
        published
    }

    /// Returns how many commits are in flight then.
    pub(super) fn wait_for_fewer_than(&self, limit: usize) -> Result<usize, StoreError> {
        let count = |state: &State| (state.begun - state.finished) as usize;
        self.wait_until(|state| count(state) < limit).map(|state| count(&state))
    }

    fn wait_until(&self, is_due: impl Fn(&State) -> bool) -> Result<MutexGuard<'_, State>, StoreError> {
        let waits = |state: &mut State| state.failure.is_none() && !is_due(state);
        let mut state = self.state.lock();
        self.changed.wait_while(&mut state, waits);
        state.failure.clone().map_or(Ok(state), Err)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn commits_finish_in_order_and_a_failure_fails_all_after_it() {
        let (in_flight, published) = (InFlight::default(), Mutex::new(Vec::new()));
        let tickets = Vec::from_iter((0..8).map(|_| in_flight.begin()));
        let finish = &|ticket| {
            let finished = in_flight.finish(ticket, || {
                published.lock().push(ticket);
                if ticket == 5 { Err(StoreError::Io("sync", "made by the test".to_owned())) } else { Ok(()) }
            });
            assert_eq!(finished.is_ok(), ticket < 5);
        };
        std::thread::scope(|scope| {
            tickets.into_iter().rev().for_each(|ticket| _ = scope.spawn(move || finish(ticket)))
        });
        assert_eq!(*published.lock(), [1, 2, 3, 4, 5]);
        assert!(in_flight.wait_for_fewer_than(8).is_err(), "nothing more may be written");
    }
}
