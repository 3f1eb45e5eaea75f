//! Receiving from a hidden queue. It goes by the queue's number, because a name may pass to another subscription.

use std::sync::Arc;
use std::time::Duration;

use cmq_base::answers::AnswerShare;
use cmq_engine::attributes::QueueId;
use cmq_engine::command::StaleHandle;
use cmq_engine::message::DeliveryId;
use cmq_engine::outcome::VisibilityChange;
use cmq_replication::{GroupId, Receive, Received, Reply, Request};
use tokio::sync::watch;
use tokio::time::sleep;

use super::Job;
use super::memory::{Account, Charge};
use crate::Service;
use crate::types::BATCH_MESSAGES_MAX;

/// How long a dispatcher has for a message before another one gets it.
pub const LEASE: Duration = Duration::from_secs(20);
/// A message ends a long poll at once, so its length only sets what an idle subscription costs.
const LONG_POLL: Duration = Duration::from_secs(300);
/// Pause after a receive that the broker could not take.
const RECEIVE_PAUSE: Duration = Duration::from_millis(500);

/// One dispatcher's access to a hidden queue; cheap to clone.
#[derive(Clone, Debug)]
pub(super) struct Consumer {
    service: Service,
    queue: QueueId,
    open: watch::Receiver<()>,
    memory: Arc<Account>,
}

/// Messages of one receive that are finished or handed back together.
#[derive(Debug)]
pub(super) struct Lease {
    shard: GroupId,
    deliveries: Vec<DeliveryId>,
    _memory: Charge,
}

impl Consumer {
    /// It is closed when the sender of `open` is dropped.
    pub(super) fn new(service: Service, queue: QueueId, job: &Job, open: watch::Receiver<()>) -> Self {
        let memory = Account::new(match job {
            Job::Push(_) => &service.inner.topics.push_memory,
            Job::FanOut | Job::Forward => &service.inner.topics.queue_memory,
        });
        Self { service, queue, open, memory }
    }

    /// None without a message.
    pub(super) fn lease(&self, messages: &[Received]) -> Option<Lease> {
        Some(Lease {
            shard: messages.first()?.shard,
            deliveries: messages.iter().map(|message| message.delivery.id).collect(),
            _memory: self.memory.charge(messages.iter().map(|message| message.delivery.bytes as usize).sum()),
        })
    }

    pub(super) fn service(&self) -> &Service {
        &self.service
    }

    pub(super) fn queue(&self) -> QueueId {
        self.queue
    }

    pub(super) async fn closed(&self) {
        let mut open = self.open.clone();
        while open.changed().await.is_ok() {}
    }

    /// Waits for at least one message; None: the consumer is closed.
    pub(super) async fn receive(&self, max: usize) -> Option<Vec<Received>> {
        tokio::select! {
            biased;
            () = self.closed() => None,
            messages = self.poll(max) => Some(messages),
        }
    }

    async fn poll(&self, max: usize) -> Vec<Received> {
        let receive = Receive {
            queue: self.queue,
            max: max.clamp(1, BATCH_MESSAGES_MAX) as u16,
            wait_ms: LONG_POLL.as_millis() as u64,
            visibility_ms: Some(LEASE.as_millis() as u64),
            attempt: None,
        };
        loop {
            let reply =
                self.service.inner.node.receive(receive, &mut AnswerShare::new(self.memory.clone())).await;
            match reply {
                Reply::Received(messages) if !messages.is_empty() => return messages,
                Reply::Received(_) => {}
                _ => sleep(RECEIVE_PAUSE).await,
            }
        }
    }

    /// If this fails, the lease runs out and the messages are delivered again.
    pub(super) async fn delete(&self, lease: &Lease) {
        let (shard, deliveries) = (lease.shard, lease.deliveries.clone());
        self.service
            .inner
            .node
            .request(Request::Delete { shard, deliveries, stale: StaleHandle::Accept })
            .await;
    }

    /// Sets the lease to end after `duration`. Returns false if it is known to be lost.
    pub(super) async fn hide(&self, lease: &Lease, duration: Duration) -> bool {
        let deliveries =
            lease.deliveries.iter().map(|delivery| (*delivery, duration.as_millis() as u64)).collect();
        let request =
            Request::ChangeVisibility { shard: lease.shard, deliveries, stale: StaleHandle::Refuse };
        match self.service.inner.node.request(request).await {
            Reply::VisibilityChanged(changes) => {
                changes.iter().all(|change| *change == VisibilityChange::Done)
            }
            _ => true,
        }
    }
}
