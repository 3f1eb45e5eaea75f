//! How long to wait before an object is looked at again, and since when it fails.

use std::collections::HashMap;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

use crate::wakes::Key;

/// Wait after the first failure.
const FIRST: Duration = Duration::from_secs(1);
/// Wait at most, however often an object failed.
const MOST: Duration = Duration::from_secs(300);

/// Wait before an object that is as it should be is looked at again: what watches miss is found then.
pub(crate) const SETTLED: Duration = Duration::from_secs(300);
/// Wait for something that comes by itself, and whose coming is watched.
pub(crate) const WAITING: Duration = Duration::from_secs(5);
/// Wait for a person to change something; the change itself wakes the object at once.
pub(crate) const USER_ERROR: Duration = Duration::from_secs(3_600);
/// Wait after the API server refused for lack of a right.
pub(crate) const FORBIDDEN: Duration = Duration::from_secs(300);

/// One to two times a wait, so that objects do not come in step.
pub(crate) fn jittered(wait: Duration) -> Duration {
    wait.mul_f64(1.0 + fastrand::f64())
}

/// Failures of an object in a row.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Failing {
    /// How many.
    pub attempts: u32,
    /// When the first was.
    pub since: Instant,
    /// Whether the last one was that its Broker did not serve.
    is_outage: bool,
}

impl Failing {
    /// Wait before the next attempt: from a second on doubling to five minutes, with jitter downwards. It is at most twice as long as the
    /// failures have lasted: changes bring more attempts, also those that an attempt makes to the status.
    pub(crate) fn backoff(&self) -> Duration {
        let doubled = FIRST.saturating_mul(1 << self.attempts.saturating_sub(1).min(16)).min(MOST);
        doubled.min((2 * self.since.elapsed()).max(FIRST)).mul_f64(0.5 + fastrand::f64() / 2.0)
    }
}

/// Objects of a kind that fail. As many entries as objects at most: one goes with its object.
#[derive(Debug, Default)]
pub(crate) struct Failures(Mutex<HashMap<Key, Failing>>);

impl Failures {
    /// Notes one more failure. After an outage the count begins anew: the end of the outage no longer wakes the object.
    pub(crate) fn note(&self, key: &Key) -> Failing {
        self.update(key, |last| {
            let attempts = if last.is_outage { 1 } else { last.attempts.saturating_add(1) };
            Failing { attempts, is_outage: false, ..last }
        })
    }

    /// Notes one more failure, of a call that the Broker did not serve.
    pub(crate) fn note_outage(&self, key: &Key) -> Failing {
        self.update(key, |last| Failing {
            attempts: last.attempts.saturating_add(1),
            is_outage: true,
            ..last
        })
    }

    /// Whether the last failure of an object was that its Broker did not serve.
    pub(crate) fn met_outage(&self, key: &Key) -> bool {
        self.0.lock().get(key).is_some_and(|failing| failing.is_outage)
    }

    /// Notes that an object waits for something that should come by itself: since when is kept, failures begin anew.
    pub(crate) fn waits(&self, key: &Key) -> Failing {
        self.update(key, |last| Failing { attempts: 0, is_outage: false, ..last })
    }

    /// How often an object failed in a row.
    pub(crate) fn attempts(&self, key: &Key) -> u32 {
        self.0.lock().get(key).map_or(0, |failing| failing.attempts)
    }

    /// Since when an object fails or waits.
    pub(crate) fn since(&self, key: &Key) -> Option<Instant> {
        self.0.lock().get(key).map(|failing| failing.since)
    }

    /// Forgets the failures of an object that does well, or is gone.
    pub(crate) fn forget(&self, key: &Key) {
        self.0.lock().remove(key);
    }

    fn update(&self, key: &Key, next: impl FnOnce(Failing) -> Failing) -> Failing {
        let mut all = self.0.lock();
        let failing = all.entry(key.clone()).or_insert(Failing {
            attempts: 0,
            since: Instant::now(),
            is_outage: false,
        });
        *failing = next(*failing);
        *failing
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn many_failures_in_a_short_time_make_no_long_wait() {
        let (failures, key) = (Failures::default(), Key::new("shop", "orders"));
        for _ in 0..10 {
            assert!(failures.note(&key).backoff() <= FIRST);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn waits_double_up_to_the_most_and_are_forgotten() {
        let (failures, key) = (Failures::default(), Key::new("shop", "orders"));
        let mut last = Duration::ZERO;
        for attempt in 1..=40 {
            let failing = failures.note(&key);
            assert_eq!((failing.attempts, failures.attempts(&key)), (attempt, attempt));
            let (wait, whole) =
                (failing.backoff(), FIRST.saturating_mul(1 << (attempt - 1).min(16)).min(MOST));
            assert!(wait >= whole / 2 && wait <= whole, "{attempt}: {wait:?} of {whole:?}");
            last = whole;
            tokio::time::advance(whole).await;
        }
        assert_eq!(last, MOST);
        let since = failures.note(&key).since;
        let waiting = failures.waits(&key);
        assert_eq!((waiting.attempts, waiting.since), (0, since));
        assert_eq!(failures.note(&key).attempts, 1);
        failures.forget(&key);
        assert!(failures.since(&key).is_none() && failures.attempts(&key) == 0);
        assert_eq!(failures.note(&key).attempts, 1);
    }

    #[tokio::test(start_paused = true)]
    async fn a_long_outage_makes_no_long_wait_after_another_failure() {
        let (failures, key) = (Failures::default(), Key::new("shop", "orders"));
        for _ in 0..20 {
            failures.note_outage(&key);
            tokio::time::advance(MOST).await;
        }
        assert!(failures.met_outage(&key));
        assert!(failures.note(&key).backoff() <= FIRST);
        assert_eq!((failures.met_outage(&key), failures.note(&key).attempts), (false, 2));
    }

    #[test]
    fn jitter_never_shortens_a_wait() {
        for _ in 0..100 {
            let wait = jittered(SETTLED);
            assert!((SETTLED..=2 * SETTLED).contains(&wait), "{wait:?}");
        }
    }
}
