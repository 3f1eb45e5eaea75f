//! Receiving from a hidden queue. It goes by the queue's number, because a name may pass to another subscription.

use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use cmq_base::answers::AnswerShare;
use cmq_engine::attributes::QueueId;
use cmq_engine::command::StaleHandle;
use cmq_engine::message::DeliveryId;
use cmq_engine::outcome::VisibilityChange;
use cmq_replication::{GroupId, Receive, Received, Reply, Request};
use futures_util::future::OptionFuture;
use tokio::sync::watch;
use tokio::time::{Instant, sleep, timeout};

use crate::memory::{Account, Charge, PUSH_BYTES_MIN};
use crate::progress::{Progress, StateGuard};
use crate::{CopySender, Job, TopicCore};

/// How long a dispatcher has for a message before another one gets it.
pub const LEASE: Duration = Duration::from_secs(20);
/// The first lease on an ordered queue, all of whose messages wait for it when a broker dies. Watermarks make an early end harmless.
const SHORT_LEASE: Duration = Duration::from_secs(4);
/// Messages that move between queues at once.
pub(crate) const TRANSFER_MESSAGES_MAX: usize = 256;
/// A message ends a long poll at once, so its length only sets what an idle subscription costs.
const LONG_POLL: Duration = Duration::from_secs(300);
/// Pause after a receive that the broker could not take.
const RECEIVE_PAUSE: Duration = Duration::from_millis(500);
/// How long a closed consumer waits for a receive that may be in the log, whose lease would hold up a FIFO queue.
const CLOSE_GRACE: Duration = Duration::from_millis(200);

/// One dispatcher's access to a hidden queue; cheap to clone.
#[derive(Clone, Debug)]
pub(crate) struct Consumer {
    sender: CopySender,
    queue: QueueId,
    open: watch::Receiver<()>,
    memory: Arc<Account>,
    /// Whether its last work needed a renewal, which on a slow disk could come too late for a short lease.
    is_slow: Arc<AtomicBool>,
    /// None under the system clock.
    progress: Option<Arc<Progress>>,
}

/// Messages of one receive that are finished or handed back together.
#[derive(Debug)]
pub(crate) struct Lease {
    shard: GroupId,
    deliveries: Vec<DeliveryId>,
    _memory: Option<Charge>,
    _progress: Option<StateGuard>,
}

impl Consumer {
    /// It is closed when the sender of `open` is dropped.
    pub(crate) fn new(sender: CopySender, queue: QueueId, job: &Job, open: watch::Receiver<()>) -> Self {
        let core = &sender.core;
        let subscription = core.index.subscription(queue);
        let topic_id = subscription.as_ref().and_then(|one| one.entry.role.topic()).unwrap_or(queue);
        let topic = core.index.topic_by_id(topic_id);
        let namespace =
            subscription.as_ref().and_then(|one| one.tenant()).or_else(|| topic.as_ref()?.namespace());
        let (pool, message_bytes_min) = match job {
            Job::Push(_) => (&core.push_memory, PUSH_BYTES_MIN),
            Job::FanOut | Job::Forward => (&core.queue_memory, 0),
        };
        let memory = Account::new(pool, namespace, topic_id, message_bytes_min);
        let progress = Progress::new(core, queue);
        Self { sender, queue, open, memory, is_slow: Arc::default(), progress }
    }

    /// None without a message.
    pub(crate) fn lease(&self, messages: &[Received]) -> Option<Lease> {
        Some(Lease {
            shard: messages.first()?.shard,
            deliveries: messages.iter().map(|message| message.delivery.id).collect(),
            _memory: Some(
                self.memory.charge(messages.iter().map(|message| message.delivery.bytes as usize).sum()),
            ),
            _progress: self.progress.as_ref().map(Progress::hold_lease),
        })
    }

    pub(crate) fn sender(&self) -> &CopySender {
        &self.sender
    }

    pub(crate) fn core(&self) -> &TopicCore {
        &self.sender.core
    }

    pub(crate) fn queue(&self) -> QueueId {
        self.queue
    }

    pub(crate) async fn closed(&self) {
        let mut open = self.open.clone();
        while open.changed().await.is_ok() {}
    }

    pub(crate) fn progress(&self) -> Option<Arc<Progress>> {
        self.progress.clone()
    }

    pub(crate) fn now(&self) -> Instant {
        self.progress.as_ref().map_or_else(Instant::now, |progress| progress.now(self.core()))
    }

    /// Waits for so long, or until a manual clock is advanced; None: the consumer is closed.
    pub(crate) async fn pause(&self, duration: Duration) -> Option<()> {
        self.pause_once(duration, None).await
    }

    /// Waits for a time by [`Consumer::now`], at which a manual clock stops; None: the consumer is closed.
    pub(crate) async fn pause_until(&self, until: Instant) -> Option<()> {
        while let Some(left) = until.checked_duration_since(self.now()).filter(|left| !left.is_zero()) {
            self.pause_once(left, Some(until)).await?;
        }
        Some(())
    }

    async fn pause_once(&self, duration: Duration, until: Option<Instant>) -> Option<()> {
        let stepped =
            OptionFuture::from(self.progress.as_ref().map(|progress| progress.pause(self.core(), until)));
        tokio::select! {
            biased;
            closed = timeout(duration, self.closed()) => closed.is_err().then_some(()),
            Some(()) = stepped => Some(()),
        }
    }

    /// Waits for at least one message; None: the consumer is closed.
    pub(crate) async fn receive(&self, max: usize, is_ordered: bool) -> Option<Vec<Received>> {
        self.open.has_changed().ok()?;
        let mut poll =
            pin!(self.poll(max, if is_ordered && !self.is_slow.load(Relaxed) { SHORT_LEASE } else { LEASE }));
        tokio::select! {
            biased;
            () = self.closed() => {}
            messages = &mut poll => return Some(messages),
        }
        let late = timeout(CLOSE_GRACE, poll).await.ok()?;
        self.hide(&self.lease(&late)?, Duration::ZERO).await;
        None
    }

    async fn poll(&self, max: usize, lease: Duration) -> Vec<Received> {
        let receive = Receive {
            queue: self.queue,
            max: max.clamp(1, TRANSFER_MESSAGES_MAX) as u16,
            wait_ms: LONG_POLL.as_millis() as u64,
            visibility_ms: Some(lease.as_millis() as u64),
            attempt: None,
        };
        loop {
            let reply =
                self.core().cluster.node.receive(receive, &mut AnswerShare::new(self.memory.clone())).await;
            match reply {
                Reply::Received(messages) if !messages.is_empty() => return messages,
                Reply::Received(_) => {}
                _ => sleep(RECEIVE_PAUSE).await,
            }
        }
    }

    /// Renews a lease for as long as `work` takes. Otherwise work that outlasts it would be repeated for ever.
    pub(crate) async fn renewing<T>(&self, lease: &Lease, work: impl Future<Output = T>) -> T {
        self.is_slow.store(false, Relaxed);
        let renew = async {
            sleep(SHORT_LEASE / 4).await;
            loop {
                self.is_slow.store(true, Relaxed);
                self.hide(lease, LEASE).await;
                sleep(LEASE / 4).await;
            }
        };
        tokio::select! {
            biased;
            result = work => result,
            never = renew => never,
        }
    }

    /// If this fails, the lease runs out and the messages are delivered again.
    pub(crate) async fn delete(&self, lease: &Lease) {
        let (shard, deliveries) = (lease.shard, lease.deliveries.clone());
        self.core()
            .cluster
            .node
            .request(Request::Delete { shard, deliveries, stale: StaleHandle::Accept })
            .await;
    }

    /// Sets the lease to end after `duration`. Returns false if it is known to be lost.
    pub(crate) async fn hide(&self, lease: &Lease, duration: Duration) -> bool {
        let deliveries =
            lease.deliveries.iter().map(|delivery| (*delivery, duration.as_millis() as u64)).collect();
        let request =
            Request::ChangeVisibility { shard: lease.shard, deliveries, stale: StaleHandle::Refuse };
        match self.core().cluster.node.request(request).await {
            Reply::VisibilityChanged(changes) => {
                changes.iter().all(|change| *change == VisibilityChange::Done)
            }
            _ => true,
        }
    }
}

impl Lease {
    /// The same lease for a dispatcher that has dropped the messages, and only keeps others from them.
    pub(crate) fn without_bodies(self) -> Self {
        Self { shard: self.shard, deliveries: self.deliveries, _memory: None, _progress: None }
    }

    /// Takes out the first `count` messages. The memory of all stays charged to the rest.
    pub(crate) fn split_front(&mut self, count: usize) -> Self {
        Self {
            shard: self.shard,
            deliveries: self.deliveries.drain(..count).collect(),
            _memory: None,
            _progress: None,
        }
    }
}
