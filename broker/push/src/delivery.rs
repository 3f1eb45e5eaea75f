//! The loop that empties the outbox of one subscription.

use std::sync::Arc;
use std::time::Duration;

use cmq_topics::{FailureCause, GiveUpReason, Leased, MessageKind, Outbox, PushMessage, PushSettings, Retry};
use futures_util::future::OptionFuture;
use tokio::task::JoinSet;
use tokio::time::Instant;

use super::client::{Client, PushError};
use super::flow::{Flow, Limits, Outcome};
use super::retry;

const DEFAULT_CONCURRENCY: u32 = 32;

/// Where pushes go: an HTTP server, or a script of the simulator.
pub(super) trait Endpoint: Send + Sync + 'static {
    fn settings(&self) -> &PushSettings;

    fn post(&self, message: &PushMessage) -> impl Future<Output = Result<(), PushError>> + Send;
}

impl Endpoint for Client {
    fn settings(&self) -> &PushSettings {
        self.settings()
    }

    async fn post(&self, message: &PushMessage) -> Result<(), PushError> {
        self.post(message).await
    }
}

/// Pushes until the outbox is closed, and then lets the attempts in flight end.
pub(super) async fn run(outbox: Outbox, client: Arc<impl Endpoint>) {
    let mut flow = Flow::new(outbox.now());
    let mut attempts = JoinSet::new();
    // A receive outlives the `select!`: cancelling it could strand messages until their lease expires.
    let mut receiving = None;
    loop {
        let limits = limits(client.settings(), outbox.brokers());
        if receiving.is_none() {
            receiving =
                flow.next(attempts.len(), limits).map(|(count, at)| Box::pin(receive(&outbox, count, at)));
        }
        tokio::select! {
            biased;
            Some(received) = OptionFuture::from(receiving.as_mut()) => {
                receiving = None;
                let Some(messages) = received else { break };
                for leased in messages {
                    flow.started(limits, outbox.now());
                    attempts.spawn(attempt(outbox.clone(), client.clone(), leased));
                }
            }
            Some(outcome) = attempts.join_next() => {
                flow.ended(outcome.unwrap_or(Outcome::Rejected), limits, outbox.now());
            }
        }
    }
    while attempts.join_next().await.is_some() {}
}

/// Divides the limits of a subscription among the brokers, which all push.
fn limits(settings: &PushSettings, brokers: usize) -> Limits {
    let brokers = brokers.max(1);
    let interval =
        settings.max_per_second.and_then(|rate| Duration::from_secs(brokers as u64).checked_div(rate));
    Limits {
        concurrency: (settings.target.max_concurrency.unwrap_or(DEFAULT_CONCURRENCY) as usize / brokers)
            .max(1),
        interval: interval.unwrap_or_default(),
        // The owner of a dead-letter queue expects failed messages there on schedule.
        has_breaker: !settings.has_dead_letter_queue,
    }
}

/// Leases up to `count` messages, not before `at`. None: the outbox is closed.
async fn receive(outbox: &Outbox, count: usize, at: Instant) -> Option<Vec<Leased>> {
    outbox.pause_until(at).await?;
    outbox.receive(count).await
}

/// Pushes one message, and settles it in the outbox.
async fn attempt(outbox: Outbox, client: Arc<impl Endpoint>, leased: Leased) -> Outcome {
    let Err(error) = client.post(&leased.message).await else {
        outbox.ack(leased).await;
        return Outcome::Delivered;
    };
    let (cause, outcome, retry_after) = match error {
        PushError::Blocked(_) => (FailureCause::EndpointNotAllowed, Outcome::Overloaded, Duration::ZERO),
        PushError::Transport(_) => (FailureCause::EndpointFailing, Outcome::Overloaded, Duration::ZERO),
        PushError::Status { status, retry_after } => {
            let outcome = match status.as_u16() {
                429 | 502..=504 => Outcome::Overloaded,
                500.. => Outcome::Failed,
                _ => Outcome::Rejected,
            };
            (FailureCause::EndpointFailing, outcome, retry_after)
        }
    };
    let error = error.to_string();
    outbox.report_failure(cause, &error);
    outbox.trace_attempt(&leased, Some(&error));
    let policy = match (client.settings().retry, leased.message.kind) {
        // An endpoint that has not consented is not called for a day.
        (Retry::ExponentialDecay, MessageKind::SubscriptionConfirmation) => Retry::Backoff,
        (policy, _) => policy,
    };
    match retry::delay(policy, leased.receive_count) {
        _ if leased.is_expired() => outbox.give_up_after(leased, GiveUpReason::Expired, &error).await,
        None => outbox.give_up_after(leased, GiveUpReason::RetriesExhausted, &error).await,
        Some(delay) => outbox.retry(leased, delay.max(retry_after)).await,
    }
    outcome
}
