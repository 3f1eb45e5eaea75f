//! What this broker observes of a topic or a subscription, and which part of that the catalogue has yet to hear.

use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use cmq_admin::topics::Failure;
use cmq_base::wall_clock;
use cmq_engine::catalogue::{DeliveryFailure, Health};
use cmq_metrics::topics::{GivenUp, TopicTotals};

use super::FailureCause;

/// Characters of an error that the status keeps.
const ERROR_CHARS_MAX: usize = 300;
/// Least time between two reports that differ only in the text of the error.
const ERROR_REFRESH_MS: u64 = 30_000;
/// The catalogue stores a cause as its position here, so new ones go to the end.
const CAUSES: [FailureCause; 4] = [
    FailureCause::QueueMissing,
    FailureCause::QueueFull,
    FailureCause::EndpointFailing,
    FailureCause::EndpointNotAllowed,
];

/// Why a message is not delivered.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum GiveUpReason {
    /// The retry policy allows no further try.
    RetriesExhausted,
    /// It is too old.
    Expired,
    /// The target queue does not exist.
    QueueMissing,
    /// The target queue has no room.
    QueueFull,
    /// The outbox has no room.
    BacklogFull,
    /// It is too large for the target queue, or has too many attributes.
    Unfit,
}

/// The label of each [`GiveUpReason`] in metrics, in the order of the variants.
const REASONS: [&str; 6] =
    ["retries_exhausted", "expired", "queue_missing", "queue_full", "backlog_full", "unfit"];

/// Messages since the start of the process.
#[derive(Debug, Default)]
pub(super) struct Counters {
    published: AtomicU64,
    delivered: AtomicU64,
    failed_tries: AtomicU64,
    dead_lettered: [AtomicU64; REASONS.len()],
    dropped: [AtomicU64; REASONS.len()],
}

impl Counters {
    pub(super) fn read(&self) -> TopicTotals {
        let given_up = |(at, reason): (usize, &'static str)| GivenUp {
            reason,
            dead_lettered: self.dead_lettered[at].load(Relaxed),
            dropped: self.dropped[at].load(Relaxed),
        };
        TopicTotals {
            published: self.published.load(Relaxed),
            delivered: self.delivered.load(Relaxed),
            failed_tries: self.failed_tries.load(Relaxed),
            given_up: REASONS.into_iter().enumerate().map(given_up).collect(),
        }
    }
}

/// Shared by all revisions of one topic or subscription.
#[derive(Debug)]
pub(super) struct Activity {
    own: Counters,
    /// Of the whole broker.
    all: Arc<Counters>,
    state: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    replicated: Health,
    /// The latest delivery that this broker tried, and the counts that it has not reported.
    local: Health,
    /// Messages that the engine has dropped from the hidden queue, as far as they are counted.
    expired: u64,
}

impl Activity {
    pub(super) fn new(all: Arc<Counters>) -> Self {
        Self { own: Counters::default(), all, state: Mutex::default() }
    }

    pub(super) fn published(&self, messages: usize) {
        self.count(|counters| &counters.published, messages);
    }

    pub(super) fn delivered(&self, messages: usize) {
        self.count(|counters| &counters.delivered, messages);
        self.clear_failure();
    }

    pub(super) fn clear_failure(&self) {
        self.observe(None);
    }

    pub(super) fn failed(&self, cause: FailureCause, error: &str) {
        self.count(|counters| &counters.failed_tries, 1);
        let printable = error.chars().map(|c| if c.is_control() { char::REPLACEMENT_CHARACTER } else { c });
        self.observe(Some(DeliveryFailure {
            since_ms: wall_clock::now_ms(),
            cause: CAUSES.iter().position(|known| *known == cause).map_or(u8::MAX, |at| at as u8),
            error: printable.take(ERROR_CHARS_MAX).collect(),
        }));
    }

    pub(super) fn dead_lettered(&self, reason: GiveUpReason, messages: usize) {
        self.count(|counters| &counters.dead_lettered[reason as usize], messages);
        self.lock().local.dead_lettered += messages as u64;
    }

    pub(super) fn dropped(&self, reason: GiveUpReason, messages: usize) {
        self.count(|counters| &counters.dropped[reason as usize], messages);
        self.lock().local.dropped += messages as u64;
    }

    /// Takes the engine's total of expired messages, and returns by how many it has grown.
    pub(super) fn newly_expired(&self, total: u64) -> usize {
        total.saturating_sub(std::mem::replace(&mut self.lock().expired, total)) as usize
    }

    pub(super) fn totals(&self) -> TopicTotals {
        self.own.read()
    }

    pub(super) fn set_health(&self, health: &Health) {
        self.lock().replicated.clone_from(health);
    }

    /// Messages that all brokers have reported as dead-lettered, and as dropped.
    pub(super) fn given_up(&self) -> (u64, u64) {
        let state = self.lock();
        (state.replicated.dead_lettered, state.replicated.dropped)
    }

    /// The failure that the catalogue knows.
    pub(super) fn failure(&self) -> Option<Failure> {
        self.lock().replicated.failure.as_ref().map(|failure| Failure {
            cause: CAUSES.get(usize::from(failure.cause)).copied().unwrap_or(FailureCause::Other),
            failing_since_ms: failure.since_ms,
            last_error: failure.error.to_string(),
        })
    }

    /// What the catalogue should hear; None while deliveries go as it knows. The counts are taken out.
    pub(super) fn take_report(&self) -> Option<Health> {
        let mut state = self.lock();
        let State { replicated, local, .. } = &mut *state;
        let newer_by_ms = local.observed_ms.saturating_sub(replicated.observed_ms);
        let differs = match (&local.failure, &replicated.failure) {
            (Some(own), Some(known)) => {
                own.cause != known.cause || own.error != known.error && newer_by_ms >= ERROR_REFRESH_MS
            }
            (own, known) => own.is_some() != known.is_some(),
        };
        let is_news = differs && newer_by_ms > 0 || local.dead_lettered + local.dropped > 0;
        let report = is_news.then(|| local.clone());
        (local.dead_lettered, local.dropped) = (0, 0);
        report
    }

    /// Takes back the counts of a report that the catalogue did not get.
    pub(super) fn restore_report(&self, report: &Health) {
        let mut state = self.lock();
        state.local.dead_lettered += report.dead_lettered;
        state.local.dropped += report.dropped;
    }

    fn observe(&self, failure: Option<DeliveryFailure>) {
        let mut state = self.lock();
        // An observation is later than all that this broker has heard of, even if its clock is slow.
        state.local.observed_ms = wall_clock::now_ms().max(state.replicated.observed_ms + 1);
        state.local.failure = failure;
    }

    fn count(&self, counter: impl Fn(&Counters) -> &AtomicU64, messages: usize) {
        counter(&self.own).fetch_add(messages as u64, Relaxed);
        counter(&self.all).fetch_add(messages as u64, Relaxed);
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
