//! How many workers a queue needs.
//!
//! An autoscaler takes the largest of its metrics, so it could not bound backlog and age by the work that can run in parallel. The broker
//! therefore computes one number from all three.

use std::num::NonZeroU64;

use cmq_cluster::types::ServiceError;
use cmq_engine::shard::Demand;

use crate::Monitor;

const MESSAGES_PER_WORKER_DEFAULT: NonZeroU64 = NonZeroU64::new(20).expect("it is not zero");

/// When workers are added.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ScalingPolicy {
    /// The backlog for which one worker is enough.
    pub messages_per_worker: NonZeroU64,
    /// For each multiple of this age of the oldest receivable message, one worker joins the busy ones. None: age does not count.
    pub target_age_seconds: Option<NonZeroU64>,
    /// The messages, or groups of a FIFO queue, that one worker holds at once. The broker cannot tell which share a worker.
    pub concurrency: NonZeroU64,
}

impl Default for ScalingPolicy {
    fn default() -> Self {
        Self {
            messages_per_worker: MESSAGES_PER_WORKER_DEFAULT,
            target_age_seconds: None,
            concurrency: NonZeroU64::MIN,
        }
    }
}

impl ScalingPolicy {
    fn workers(&self, demand: &Demand, now_ms: u64) -> u64 {
        let busy = demand.running.div_ceil(self.concurrency.get());
        // A worker with half a batch may receive no more until it is done, so its free places do not count.
        let useful = busy + demand.runnable.div_ceil(self.concurrency.get());
        let age_seconds =
            demand.oldest_runnable_ms.map_or(0, |sent_ms| now_ms.saturating_sub(sent_ms) / 1_000);
        let by_age = busy + self.target_age_seconds.map_or(0, |target| age_seconds / target);
        let by_backlog = demand.backlog.div_ceil(self.messages_per_worker.get());
        by_backlog.max(by_age).min(useful)
    }
}

impl Monitor<'_> {
    /// The workers that a queue needs: at least those that have messages, and none that would get no message.
    ///
    /// # Errors
    /// Queue missing, or the broker cannot take the call now.
    pub async fn desired_workers(self, queue: &str, policy: &ScalingPolicy) -> Result<u64, ServiceError> {
        // A broker that is cut off must fail: its stale count could stop all workers.
        self.cluster().catch_up().await?;
        let id = self.queues().known_queue(queue)?.id;
        let demand = self.core.cluster.replica.demand(id);
        Ok(policy.workers(&demand.await?, self.cluster().clock().0))
    }
}
