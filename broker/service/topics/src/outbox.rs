//! The outbox of a subscription, as its dispatcher uses it. A try is a receive, success a delete, and a retry a longer lease.

mod forward;

use std::sync::Arc;
use std::time::Duration;

use cmq_cluster::types::BATCH_MESSAGES_MAX;
use cmq_engine::attributes::QueueId;
use cmq_replication::Received;
use tokio::sync::watch;
use tokio::time::Instant;

use crate::consumer::{Consumer, Lease};
use crate::copy::{MessageCopy, Source};
use crate::{
    CopySender, FailureCause, GiveUpReason, Job, MessageKind, Progress, PushMessage, Subscription, TopicCore,
    traced,
};

/// For how long after its first attempt a push is retried at most.
pub const DELIVER_WITHIN: Duration = Duration::from_secs(86_400);
/// How long a dispatcher that cannot go on waits before it looks again.
const RECHECK: Duration = Duration::from_secs(1);
/// The delay of a push that could not be given up. It doubles from the least to the longest.
const GIVE_UP_DELAY_MIN: Duration = Duration::from_secs(60);
const GIVE_UP_DELAY_MAX: Duration = Duration::from_secs(900);

/// A dispatcher's handle of an outbox; cheap to clone. If one of its writes fails, the lease runs out and the message comes again.
#[derive(Clone, Debug)]
pub struct Outbox {
    consumer: Consumer,
    job: Job,
}

/// A message that no other dispatcher gets for the time of a [`super::LEASE`].
#[derive(Debug)]
pub struct Leased {
    /// The message.
    pub message: PushMessage,
    /// Time from its publish to this receive.
    pub age: Duration,
    /// How often it was received, this time included.
    pub receive_count: u32,
    since_first_attempt: Duration,
    retry_time: Duration,
    copy: MessageCopy,
    lease: Lease,
}

impl Leased {
    /// Whether its time for retries is over: at the latest [`DELIVER_WITHIN`] after its first attempt.
    pub fn is_expired(&self) -> bool {
        self.since_first_attempt > self.retry_time
    }
}

impl Outbox {
    /// It is closed when the sender of `open` is dropped.
    pub(crate) fn new(
        sender: CopySender,
        subscription: QueueId,
        job: Job,
        open: watch::Receiver<()>,
    ) -> Self {
        Self { consumer: Consumer::new(sender, subscription, &job, open), job }
    }

    /// Waits for 1 to `max` messages, 16 at most; None: the outbox is closed. If the future is dropped, messages that were on their way
    /// come again after their lease.
    pub async fn receive(&self, max: usize) -> Option<Vec<Leased>> {
        loop {
            let (subscription, received) = self.receive_current(max.min(BATCH_MESSAGES_MAX)).await?;
            let (usage, allowance) = subscription.activity.measurement();
            let leased = Vec::from_iter(
                received.iter().filter_map(|message| self.leased(message, usage.retry_time(&allowance))),
            );
            if !leased.is_empty() {
                return Some(leased);
            }
        }
    }

    /// Receives for a subscription that still has this job.
    async fn receive_current(&self, max: usize) -> Option<(Arc<Subscription>, Vec<Received>)> {
        loop {
            let subscription = self.subscription();
            if subscription.as_ref().is_none_or(|one| one.activity.measurement().1.may_lease) {
                let received =
                    self.consumer.receive(max, subscription.is_some_and(|one| one.is_fifo())).await?;
                if let Some(current) =
                    self.subscription().filter(|one| self.core().job_of(one).as_ref() == Some(&self.job))
                {
                    return Some((current, received));
                }
                // What is published after a change must not go to the former endpoint.
                self.consumer.hide(&self.consumer.lease(&received)?, Duration::ZERO).await;
            }
            self.consumer.pause(RECHECK).await?;
        }
    }

    /// Ends when the subscription has changed or is gone, or the broker stops.
    pub async fn closed(&self) {
        while self.consumer.pause(Duration::MAX).await.is_some() {}
    }

    /// The time for the pauses of a dispatcher: real time, plus all advances of a manual clock.
    pub fn now(&self) -> Instant {
        self.consumer.now()
    }

    /// Waits until [`Outbox::now`] has reached `until`; None: the outbox was closed meanwhile.
    pub async fn pause_until(&self, until: Instant) -> Option<()> {
        self.consumer.pause_until(until).await
    }

    pub(crate) fn progress(&self) -> Option<Arc<Progress>> {
        self.consumer.progress()
    }

    /// How many brokers dispatch from this outbox.
    pub fn brokers(&self) -> usize {
        self.core().cluster.directory.wanted()
    }

    /// Finishes a message that the endpoint has taken.
    pub async fn ack(&self, leased: Leased) {
        self.trace_attempt(&leased, None);
        if let Some(subscription) = self.subscription() {
            subscription.activity.delivered(1, self.core().cluster.clock().0);
        }
        self.consumer.delete(&leased.lease).await;
    }

    /// Has a message come again after `delay`.
    pub async fn retry(&self, leased: Leased, delay: Duration) {
        self.consumer.hide(&leased.lease, delay).await;
    }

    /// As [`Outbox::give_up_after`], with the failure that was reported last.
    pub async fn give_up(&self, leased: Leased, reason: GiveUpReason) {
        let error = self.subscription().map(|subscription| subscription.activity.last_error());
        self.give_up_after(leased, reason, &error.unwrap_or_default()).await;
    }

    /// Moves a message to the dead-letter queue, or parks it if there is none. It stays while that queue is missing or has no room.
    pub async fn give_up_after(&self, leased: Leased, reason: GiveUpReason, error: &str) {
        let Leased { copy, lease, since_first_attempt, .. } = leased;
        if copy.message.kind == MessageKind::SubscriptionConfirmation {
            // Nobody published it, and its token is for the endpoint alone.
            return self.consumer.delete(&lease).await;
        }
        // Another broker may just have acknowledged a dead-letter queue.
        if self.core().cluster.refresh().await.is_ok()
            && let Some(subscription) = self.subscription()
            && self.consumer.sender().give_up(&subscription, &[copy], reason, error).await.is_ok()
        {
            self.consumer.delete(&lease).await;
        } else {
            self.consumer.hide(&lease, since_first_attempt.clamp(GIVE_UP_DELAY_MIN, GIVE_UP_DELAY_MAX)).await;
        }
    }

    /// Notes a failed try for the status and the metrics.
    pub fn report_failure(&self, cause: FailureCause, error: &str) {
        if let Some(subscription) = self.subscription() {
            subscription.activity.failed(cause, error, self.core().cluster.clock().0);
        }
    }

    /// Notes an attempt for the trace, with its error if it failed. [`Outbox::ack`] does that for a success.
    pub fn trace_attempt(&self, leased: &Leased, error: Option<&str>) {
        self.core()
            .cluster
            .notes(None, self.consumer.queue())
            .inspect(|notes| traced::pushed(notes, leased, error));
    }

    fn read(&self, received: &Received) -> Option<MessageCopy> {
        let Some(copy) =
            MessageCopy::from_outbox(&received.head, received.body.clone(), Source::of(received))
        else {
            tracing::error!(
                outbox = self.consumer.queue().0,
                "a message that cannot be read stays in its outbox"
            );
            return None;
        };
        Some(MessageCopy { attempts: received.delivery.receive_count, ..copy })
    }

    fn leased(&self, received: &Received, retry_time: Duration) -> Option<Leased> {
        let since =
            |stamp_ms: u64| Duration::from_millis(self.core().cluster.clock().0.saturating_sub(stamp_ms));
        let copy = self.read(received)?;
        Some(Leased {
            message: copy.message.clone(),
            age: since(received.delivery.sent_ms),
            receive_count: copy.attempts,
            since_first_attempt: since(received.delivery.first_received_ms),
            retry_time,
            copy,
            lease: self.consumer.lease(std::slice::from_ref(received))?,
        })
    }

    fn subscription(&self) -> Option<Arc<Subscription>> {
        self.core().index.subscription(self.consumer.queue())
    }

    fn core(&self) -> &TopicCore {
        self.consumer.core()
    }
}
