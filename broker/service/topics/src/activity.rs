//! What this broker observes of a topic or a subscription, and which part of that the catalogue has yet to hear.

mod record;

use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, OnceLock};

use cmq_admin::topics::Failure;
use cmq_engine::catalogue::{DeliveryFailure, Health, QueueEntry};
use cmq_metrics::topics::{GivenUp, TopicTotals};
use parking_lot::{Mutex, MutexGuard};

use crate::FailureCause;
use crate::bounds::{Allowance, Intake, Usage};
use crate::matches::Tally;
use crate::throughput::Throughput;
use record::HealthRecord;

/// Characters of an error that the status keeps.
const ERROR_CHARS_MAX: usize = 300;
/// Ledgers outlive a restart. Their first reading counts only after an expiry this recent, such as that at the end of an outage.
const EXPIRY_RECENT_MS: u64 = 60_000;
/// The catalogue stores a cause as its position here, so new ones go to the end.
const CAUSES: [FailureCause; 4] = [
    FailureCause::QueueMissing,
    FailureCause::QueueFull,
    FailureCause::EndpointFailing,
    FailureCause::EndpointNotAllowed,
];

/// The first engine version under which a suspension is stored with its cause. Older brokers would keep reporting another one.
pub(crate) const SUSPENSION_CAUSES_SINCE: u32 = 6;
/// The cause of a suspension that may have begun under a release which suspended every kind of subscription by default.
const INHERITED: u8 = 0;
/// The cause of one that ends as soon as the subscription is to miss nothing.
const ALLOWED: u8 = 1;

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

/// The label of each [`GiveUpReason`] in metrics, in the order of the variants; then those of the other ways to lose a copy.
const REASONS: [&str; 8] = [
    "retries_exhausted",
    "expired",
    "queue_missing",
    "queue_full",
    "backlog_full",
    "unfit",
    "suspended",
    "unsubscribed",
];
const SUSPENDED: usize = 6;
const UNSUBSCRIBED: usize = 7;

impl GiveUpReason {
    pub(crate) fn label(self) -> &'static str {
        REASONS[self as usize]
    }
}

/// The two health records of a subscription.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Subject {
    /// On its own entry.
    Delivery,
    /// On the entry of its parked copies: a failure says that it is suspended, and the dropped messages are those that it missed.
    Suspension,
}

/// Messages since the start of the process.
#[derive(Debug, Default)]
pub struct Counters {
    published: AtomicU64,
    delivered: AtomicU64,
    failed_tries: AtomicU64,
    dead_lettered: [AtomicU64; REASONS.len()],
    dropped: [AtomicU64; REASONS.len()],
}

impl Counters {
    pub fn read(&self) -> TopicTotals {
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
pub struct Activity {
    own: Counters,
    /// Of the whole broker.
    all: Arc<Counters>,
    pub(crate) throughput: Throughput,
    parked_queue: OnceLock<Arc<QueueEntry>>,
    /// Of a topic: held from the check of a namespace's share until its subscription is stored.
    admission: tokio::sync::Mutex<()>,
    state: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    delivery: HealthRecord,
    suspension: HealthRecord,
    /// What the ledgers of its hidden queues last showed as expired. None: they were not read yet.
    expired: Option<u64>,
    usage: Usage,
    allowance: Allowance,
    tally: Tally,
}

impl State {
    fn record(&mut self, subject: Subject) -> &mut HealthRecord {
        match subject {
            Subject::Delivery => &mut self.delivery,
            Subject::Suspension => &mut self.suspension,
        }
    }
}

impl Activity {
    pub(crate) fn new(all: Arc<Counters>) -> Self {
        Self {
            own: Counters::default(),
            all,
            throughput: Throughput::default(),
            parked_queue: OnceLock::new(),
            admission: tokio::sync::Mutex::default(),
            state: Mutex::default(),
        }
    }

    pub(crate) fn published(&self, messages: usize) {
        self.count(|counters| &counters.published, messages);
        self.throughput.add(messages);
    }

    /// The counts of another filter start anew.
    pub(crate) fn add_tally(&self, new: Tally) {
        let tally = &mut self.lock().tally;
        *tally = new.plus(*tally);
    }

    pub(crate) fn tally(&self) -> Tally {
        self.lock().tally
    }

    pub fn delivered(&self, messages: usize, now_ms: u64) {
        self.count(|counters| &counters.delivered, messages);
        self.throughput.add(messages);
        self.clear_failure(now_ms);
    }

    pub(crate) fn clear_failure(&self, now_ms: u64) {
        self.lock().delivery.observe(None, now_ms);
    }

    pub fn failed(&self, cause: FailureCause, error: &str, now_ms: u64) {
        self.count(|counters| &counters.failed_tries, 1);
        let cause = CAUSES.iter().position(|known| *known == cause).map_or(u8::MAX, |at| at as u8);
        let failure = DeliveryFailure { since_ms: now_ms, cause, error: printable(error).into() };
        self.lock().delivery.observe(Some(failure), now_ms);
    }

    pub(crate) fn dead_lettered(&self, reason: GiveUpReason, messages: usize) {
        self.count(|counters| &counters.dead_lettered[reason as usize], messages);
        self.lock().delivery.local.dead_lettered += messages as u64;
    }

    pub(crate) fn missed(&self, messages: usize) {
        self.lost(SUSPENDED, messages);
        self.lock().suspension.local.dropped += messages as u64;
    }

    pub fn unsubscribed(&self, messages: usize) {
        self.lost(UNSUBSCRIBED, messages);
    }

    fn lost(&self, reason: usize, messages: usize) {
        self.count(|counters| &counters.dropped[reason], messages);
        self.lock().delivery.local.dropped += messages as u64;
    }

    /// Takes the ledgers' count of expired copies with the time of the latest, and adds its growth to the metrics if it `counts`.
    pub(crate) fn count_expired(&self, (total, latest_ms): (u64, u64), now_ms: u64, counts: bool) {
        let is_recent = now_ms.saturating_sub(latest_ms) < EXPIRY_RECENT_MS;
        let known = self.lock().expired.replace(total).unwrap_or(if is_recent { 0 } else { total });
        if counts {
            let grown = total.saturating_sub(known) as usize;
            self.count(|counters| &counters.dropped[GiveUpReason::Expired as usize], grown);
        }
    }

    /// `has_causes`: whether [`SUSPENSION_CAUSES_SINCE`] is reached.
    pub(crate) fn measured(&self, mut usage: Usage, allowance: Allowance, now_ms: u64, has_causes: bool) {
        let mut state = self.lock();
        if allowance.is_pool_full && usage.is_abandoned() {
            usage.offered_bytes = state.usage.offered_bytes;
        }
        (state.usage, state.allowance) = (usage, allowance);
        let since_ms = state.suspension.local.failure.as_ref().map_or(now_ms, |earlier| earlier.since_ms);
        let cause = if has_causes && !usage.misses_nothing() { ALLOWED } else { INHERITED };
        let suspension = DeliveryFailure { since_ms, cause, error: Box::default() };
        state
            .suspension
            .observe((usage.intake(&allowance) == Intake::Suspended).then_some(suspension), now_ms);
    }

    /// Adds to [`Usage::offered_bytes`], and returns the sum.
    pub(crate) fn offer(&self, bytes: u64) -> u64 {
        let usage = &mut self.lock().usage;
        usage.offered_bytes += bytes;
        usage.offered_bytes
    }

    pub(crate) async fn lock_admission(&self) -> tokio::sync::MutexGuard<'_, ()> {
        self.admission.lock().await
    }

    pub fn measurement(&self) -> (Usage, Allowance) {
        let state = self.lock();
        (state.usage, state.allowance)
    }

    pub(crate) fn intake(&self) -> Intake {
        let state = self.lock();
        state.usage.intake(&state.allowance)
    }

    /// Since when it is suspended, and how many messages it has ever missed.
    pub(crate) fn suspension(&self) -> (Option<u64>, u64) {
        let HealthRecord { replicated, local, .. } = &self.lock().suspension;
        let current = local.failure.as_ref().map(|own| replicated.failure.as_ref().unwrap_or(own));
        (current.map(|suspension| suspension.since_ms), replicated.dropped + local.dropped)
    }

    pub(crate) fn has_inherited_suspension(&self) -> bool {
        self.lock().suspension.replicated.failure.as_ref().is_some_and(|it| it.cause == INHERITED)
    }

    pub(crate) fn suspension_reported_ms(&self) -> u64 {
        self.lock().suspension.replicated.observed_ms
    }

    pub(crate) fn totals(&self) -> TopicTotals {
        self.own.read()
    }

    pub(crate) fn parked_queue(&self) -> Option<&Arc<QueueEntry>> {
        self.parked_queue.get()
    }

    pub(crate) fn set_parked_queue(&self, entry: &Arc<QueueEntry>) {
        _ = self.parked_queue.set(entry.clone());
    }

    pub(crate) fn set_health(&self, subject: Subject, health: &Health) {
        self.lock().record(subject).replicated.clone_from(health);
    }

    /// Messages that all brokers have reported as dead-lettered, and as dropped.
    pub(crate) fn given_up(&self) -> (u64, u64) {
        let replicated = &self.lock().delivery.replicated;
        (replicated.dead_lettered, replicated.dropped)
    }

    /// The failure that the catalogue knows.
    pub(crate) fn failure(&self) -> Option<Failure> {
        self.lock().delivery.replicated.failure.as_ref().map(|failure| Failure {
            cause: CAUSES.get(usize::from(failure.cause)).copied().unwrap_or(FailureCause::Other),
            failing_since_ms: failure.since_ms,
            last_error: failure.error.to_string(),
        })
    }

    /// That of this broker's latest attempt; empty if it succeeded.
    pub(crate) fn last_error(&self) -> Box<str> {
        self.lock().delivery.local.failure.as_ref().map(|failure| failure.error.clone()).unwrap_or_default()
    }

    pub(crate) fn take_report(&self, subject: Subject) -> Option<Health> {
        self.lock().record(subject).take_report()
    }

    pub(crate) fn restore_report(&self, subject: Subject, report: &Health) {
        self.lock().record(subject).restore_report(report);
    }

    fn count(&self, counter: impl Fn(&Counters) -> &AtomicU64, messages: usize) {
        counter(&self.own).fetch_add(messages as u64, Relaxed);
        counter(&self.all).fetch_add(messages as u64, Relaxed);
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock()
    }
}

/// An error as it is stored: short, and without control characters.
pub(crate) fn printable(error: &str) -> String {
    error
        .chars()
        .map(|c| if c.is_control() { char::REPLACEMENT_CHARACTER } else { c })
        .take(ERROR_CHARS_MAX)
        .collect()
}
