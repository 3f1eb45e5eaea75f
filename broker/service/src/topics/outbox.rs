//! The outbox of a subscription, as its dispatcher uses it. A try is a receive, success a delete, and a retry a longer lease.

use std::sync::Arc;
use std::time::Duration;

use cmq_engine::attributes::QueueId;
use cmq_engine::head::MessageHead;
use cmq_replication::Received;
use tokio::sync::watch;
use tokio::time::timeout;

use super::consumer::{Consumer, Lease};
use super::copy::MessageCopy;
use super::{FailureCause, GiveUpReason, Job, MessageKind, PushMessage, Rejection, Subscription};
use crate::Service;

/// The age at which a message that fails is given up.
pub const DELIVER_WITHIN: Duration = Duration::from_secs(86_400);
/// How long a dispatcher whose job has changed waits to be replaced before it looks again.
const REPLACED_WITHIN: Duration = Duration::from_secs(1);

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
    head: MessageHead,
    lease: Lease,
}

impl Leased {
    /// Whether it is older than [`DELIVER_WITHIN`].
    pub fn is_expired(&self) -> bool {
        self.age > DELIVER_WITHIN
    }

    fn copy(&self) -> MessageCopy {
        MessageCopy { head: self.head.clone(), ..MessageCopy::new(self.message.clone()) }
    }
}

impl Outbox {
    /// It is closed when the sender of `open` is dropped.
    pub(crate) fn new(service: Service, subscription: QueueId, job: Job, open: watch::Receiver<()>) -> Self {
        Self { consumer: Consumer::new(service, subscription, &job, open), job }
    }

    /// Waits for 1 to `max` messages, 16 at most; None: the outbox is closed. If the future is dropped, messages that were on their way
    /// come again after their lease.
    pub async fn receive(&self, max: usize) -> Option<Vec<Leased>> {
        loop {
            let received = self.consumer.receive(max).await?;
            let job = self.subscription().and_then(|subscription| self.service().job_of(&subscription));
            if job.as_ref() != Some(&self.job) {
                // What is published after a change must not go to the former endpoint.
                self.consumer.hide(&self.consumer.lease(&received)?, Duration::ZERO).await;
                _ = timeout(REPLACED_WITHIN, self.closed()).await;
                continue;
            }
            let leased = Vec::from_iter(received.iter().filter_map(|message| self.read(message)));
            if !leased.is_empty() {
                return Some(leased);
            }
        }
    }

    /// Ends when the subscription has changed or is gone, or the broker stops.
    pub async fn closed(&self) {
        self.consumer.closed().await;
    }

    /// How many brokers dispatch from this outbox.
    pub fn brokers(&self) -> usize {
        self.service().directory.wanted()
    }

    /// Finishes a message that the endpoint has taken.
    pub async fn ack(&self, leased: Leased) {
        if let Some(subscription) = self.subscription() {
            subscription.activity.delivered(1);
        }
        self.delete(&leased).await;
    }

    /// Has a message come again after `delay`.
    pub async fn retry(&self, leased: Leased, delay: Duration) {
        self.consumer.hide(&leased.lease, delay).await;
    }

    /// Moves a message to the dead-letter queue, or drops it if there is none. It stays while that queue has no room.
    pub async fn give_up(&self, leased: Leased, reason: GiveUpReason) {
        if leased.message.kind == MessageKind::SubscriptionConfirmation {
            // Nobody published it, and its token is for the endpoint alone.
            return self.delete(&leased).await;
        }
        // Another broker may just have acknowledged a dead-letter queue.
        if self.service().refresh().await.is_ok()
            && let Some(subscription) = self.subscription()
            && self.service().give_up(&subscription, &[leased.copy()], reason).await.is_ok()
        {
            self.delete(&leased).await;
        }
    }

    /// Notes a failed try for the status and the metrics.
    pub fn report_failure(&self, cause: FailureCause, error: &str) {
        if let Some(subscription) = self.subscription() {
            subscription.activity.failed(cause, error);
        }
    }

    /// Sends a message to the target queue, and notes the outcome. It stays in the outbox.
    pub(crate) async fn send_to_target(&self, leased: &Leased) -> Result<(), Rejection> {
        let subscription = self.subscription().ok_or(Rejection::Unavailable)?;
        self.service().send_to_target(&subscription, &mut vec![leased.copy()]).await
    }

    pub(crate) async fn delete(&self, leased: &Leased) {
        self.consumer.delete(&leased.lease).await;
    }

    fn read(&self, received: &Received) -> Option<Leased> {
        let Some(MessageCopy { message, head, .. }) =
            MessageCopy::from_outbox(&received.head, received.body.clone())
        else {
            tracing::error!(
                outbox = self.consumer.queue().0,
                "a message that cannot be read stays in its outbox"
            );
            return None;
        };
        Some(Leased {
            message,
            age: Duration::from_millis(self.service().clock().0.saturating_sub(received.delivery.sent_ms)),
            receive_count: received.delivery.receive_count,
            head,
            lease: self.consumer.lease(std::slice::from_ref(received))?,
        })
    }

    fn subscription(&self) -> Option<Arc<Subscription>> {
        self.service().index().subscription(self.consumer.queue())
    }

    fn service(&self) -> &Service {
        self.consumer.service()
    }
}
