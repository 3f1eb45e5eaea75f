//! Makes a backup a consistent cut for transfers between shards.
//!
//! Shards are captured a moment apart, so a backup could have the delete of a transfer and lack its send. A backup therefore raises a
//! barrier in the catalogue, catches up, captures, and lifts the barrier. A transfer passes the barrier between its send and its delete: either
//! before it is raised, so that the send is captured, or after it is lifted, so that the delete is not.
//!
//! From engine version 6 on, the leaders of shards also hold the deletes of clients back while the barrier is there.
//!
//! The engine stores the barrier as the entry [`FENCE_NAME`].

use std::sync::Arc;
use std::time::Duration;

use cmq_cluster::failure;
use cmq_cluster::types::ServiceError;
use cmq_engine::attributes::QueueId;
use cmq_engine::catalogue::{
    CatalogueCommand, CatalogueRefusal, FENCE_NAME, Labels, QueueEntry, Settings, TopicCommand, TopicPut,
};
use cmq_replication::{Reply, Request};
use parking_lot::Mutex;
use tokio::time::{Instant, timeout_at};

use crate::TopicCore;
use crate::entry::hidden_queue;

/// The age at which anybody may lift a barrier, because its backup has probably died. A backup that still runs then fails.
const BARRIER_AGE_MAX: Duration = Duration::from_secs(15);
/// How many concurrent backups one backup waits for.
const RAISE_ATTEMPTS: usize = 10;
const BARRIER_LOST: ServiceError = ServiceError::Busy("its shards could not be captured at one moment");

/// Measures the age of a barrier by this broker's monotonic clock, so that clock skew between brokers lifts none early.
#[derive(Debug, Default)]
pub(crate) struct BarrierTimer {
    seen: Mutex<Option<(QueueId, Instant)>>,
    /// Each backup that this broker is capturing holds a clone.
    captures: Arc<()>,
}

impl BarrierTimer {
    fn first_seen(&self, barrier: QueueId) -> Instant {
        let mut seen = self.seen.lock();
        seen.take_if(|(id, _)| *id != barrier);
        seen.get_or_insert_with(|| (barrier, Instant::now())).1
    }
}

impl TopicCore {
    /// Whether a message may be on its way from one shard to another.
    pub fn has_transfers(&self) -> bool {
        self.cluster.directory.shards() > 1 && !self.index.subscriptions().is_empty()
    }

    /// Runs `capture` while no transfer between shards completes.
    pub async fn behind_barrier<T>(
        &self,
        capture: impl Future<Output = Result<T, ServiceError>>,
    ) -> Result<T, ServiceError> {
        let _capturing = self.index.barrier_timer().captures.clone();
        let barrier = self.raise_barrier().await?;
        let captured = capture.await;
        if self.lift_barrier(&barrier).await? { captured } else { Err(BARRIER_LOST) }
    }

    /// Returns once there was no barrier at some moment of this call.
    pub async fn pass_barrier(&self) -> Result<(), ServiceError> {
        self.cluster.refresh().await?;
        let Some(barrier) = self.index.barrier() else { return Ok(()) };
        let timer = self.index.barrier_timer();
        // A broker with a manual clock runs alone, so it knows a barrier that a restore has left. An advance would time out behind it.
        let is_left_over = self.cluster.clock().1 && Arc::strong_count(&timer.captures) == 1;
        let deadline =
            timer.first_seen(barrier.id) + if is_left_over { Duration::ZERO } else { BARRIER_AGE_MAX };
        let mut changes = self.index.changes();
        let lifted = async { while self.index.has(barrier.id) && changes.changed().await.is_ok() {} };
        if timeout_at(deadline, lifted).await.is_err() {
            self.lift_barrier(&barrier).await?;
        }
        Ok(())
    }

    async fn raise_barrier(&self) -> Result<Arc<QueueEntry>, ServiceError> {
        let put = TopicCommand::Put(Box::new(TopicPut {
            name: FENCE_NAME.into(),
            revision: None,
            topic: None,
            attributes: hidden_queue(),
            settings: Settings(Arc::default()),
            labels: Labels::default(),
            owner: None,
            archive_seconds: None,
        }));
        for _ in 0..RAISE_ATTEMPTS {
            match self.change_barrier(put.clone()).await? {
                Some(id) => {
                    return self.index.barrier().filter(|barrier| barrier.id == id).ok_or(BARRIER_LOST);
                }
                None => self.pass_barrier().await?,
            }
        }
        Err(ServiceError::Busy("other backups are being made"))
    }

    /// Returns whether the barrier was still there.
    async fn lift_barrier(&self, barrier: &QueueEntry) -> Result<bool, ServiceError> {
        let delete = TopicCommand::Delete { id: barrier.id, revision: barrier.revision, cascades: false };
        Ok(self.change_barrier(delete).await?.is_some())
    }

    /// None: somebody else was faster.
    async fn change_barrier(&self, command: TopicCommand) -> Result<Option<QueueId>, ServiceError> {
        match self.cluster.node.request(Request::Catalogue(CatalogueCommand::Topic(command))).await {
            Reply::Catalogue(Ok(id)) => Ok(id),
            Reply::Catalogue(Err(CatalogueRefusal::Changed | CatalogueRefusal::Missing)) => Ok(None),
            other => Err(failure(other)),
        }
    }
}
