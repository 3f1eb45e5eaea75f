//! Makes a backup a consistent cut for transfers between shards.
//!
//! Shards are captured a moment apart, so a backup could have the delete of a transfer and lack its send. A backup therefore raises a
//! fence in the catalogue, catches up, captures, and lifts the fence. A transfer passes the fence between its send and its delete: either
//! before it is raised, so that the send is captured, or after it is lifted, so that the delete is not.

use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use cmq_engine::attributes::QueueId;
use cmq_engine::catalogue::{
    CatalogueCommand, CatalogueRefusal, FENCE_NAME, Labels, QueueEntry, Settings, TopicCommand, TopicPut,
};
use cmq_replication::{Reply, Request};
use tokio::time::{Instant, timeout_at};

use super::entry::hidden_queue;
use crate::types::ServiceError;
use crate::{Core, failure};

/// The age at which anybody may lift a fence, because its backup has probably died. A backup that still runs then fails.
const FENCE_AGE_MAX: Duration = Duration::from_secs(15);
/// How many concurrent backups one backup waits for.
const RAISE_ATTEMPTS: usize = 10;
const FENCE_LOST: ServiceError = ServiceError::Busy("its shards could not be captured at one moment");

/// Measures the age of a fence by this broker's monotonic clock, so that clock skew between brokers lifts none early.
#[derive(Debug, Default)]
pub(super) struct FenceTimer(Mutex<Option<(QueueId, Instant)>>);

impl FenceTimer {
    fn first_seen(&self, fence: QueueId) -> Instant {
        let mut seen = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        seen.take_if(|(id, _)| *id != fence);
        seen.get_or_insert_with(|| (fence, Instant::now())).1
    }
}

impl Core {
    /// Runs `capture` while no transfer between shards completes.
    pub(crate) async fn fenced<T>(
        &self,
        capture: impl Future<Output = Result<T, ServiceError>>,
    ) -> Result<T, ServiceError> {
        self.refresh().await?;
        if self.directory.shards() == 1 || !self.index().subscriptions().iter().any(|it| it.has_relays()) {
            return capture.await;
        }
        let fence = self.raise_fence().await?;
        let captured = capture.await;
        if self.lift_fence(&fence).await? { captured } else { Err(FENCE_LOST) }
    }

    /// Returns once there was no fence at some moment of this call.
    pub(super) async fn pass_fence(&self) -> Result<(), ServiceError> {
        self.refresh().await?;
        let Some(fence) = self.index().fence() else { return Ok(()) };
        let deadline = self.index().fence_timer().first_seen(fence.id) + FENCE_AGE_MAX;
        let mut changes = self.index().changes();
        let lifted = async { while self.index().has(fence.id) && changes.changed().await.is_ok() {} };
        if timeout_at(deadline, lifted).await.is_err() {
            self.lift_fence(&fence).await?;
        }
        Ok(())
    }

    async fn raise_fence(&self) -> Result<Arc<QueueEntry>, ServiceError> {
        let put = TopicCommand::Put(Box::new(TopicPut {
            name: FENCE_NAME.into(),
            revision: None,
            topic: None,
            attributes: hidden_queue(),
            settings: Settings(Arc::default()),
            labels: Labels::default(),
            owner: None,
        }));
        for _ in 0..RAISE_ATTEMPTS {
            match self.change_fence(put.clone()).await? {
                Some(id) => return self.index().fence().filter(|fence| fence.id == id).ok_or(FENCE_LOST),
                None => self.pass_fence().await?,
            }
        }
        Err(ServiceError::Busy("other backups are being made"))
    }

    /// Returns whether the fence was still there.
    async fn lift_fence(&self, fence: &QueueEntry) -> Result<bool, ServiceError> {
        let delete = TopicCommand::Delete { id: fence.id, revision: fence.revision, cascades: false };
        Ok(self.change_fence(delete).await?.is_some())
    }

    /// None: somebody else was faster.
    async fn change_fence(&self, command: TopicCommand) -> Result<Option<QueueId>, ServiceError> {
        match self.node.request(Request::Catalogue(CatalogueCommand::Topic(command))).await {
            Reply::Catalogue(Ok(id)) => Ok(id),
            Reply::Catalogue(Err(CatalogueRefusal::Changed | CatalogueRefusal::Missing)) => Ok(None),
            other => Err(failure(other)),
        }
    }
}
