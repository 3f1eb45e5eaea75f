//! How many workers a queue needs.
//!
//! An autoscaler takes the largest of its metrics, so it could not bound backlog and age by the work that can run in parallel. The broker
//! therefore computes one number from all three.
//!
//! How many workers a `receivesPerSecond` can feed depends on how long a job takes, which the broker does not know. So it adds workers
//! step by step, until they use the rate up.

use std::num::NonZeroU64;

use cmq_cluster::types::ServiceError;
use cmq_engine::rate::burst;
use cmq_engine::shard::Demand;

use crate::Monitor;

const MESSAGES_PER_WORKER_DEFAULT: NonZeroU64 = NonZeroU64::new(20).expect("it is not zero");

/// When workers are added.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ScalingPolicy {
    /// The backlog for which one worker is enough.
    pub messages_per_worker: NonZeroU64,
    /// For each multiple of this wait of the oldest receivable message, one worker joins the busy ones. None: age does not count.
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

/// How many tasks the rate of a queue has for further workers.
fn fed_by(rate: u32, is_at_rate: bool, demand: &Demand) -> u64 {
    // At the rate, one spare worker takes the next message on time. Below it, the tasks double, as pods do under Kubernetes' defaults.
    if is_at_rate { 1 } else { demand.running.max(burst(rate)) }
}

impl ScalingPolicy {
    fn workers(&self, demand: &Demand, now_ms: u64) -> u64 {
        let busy = demand.running.div_ceil(self.concurrency.get());
        // A worker with half a batch may receive no more until it is done, so its free places do not count.
        let useful = busy + demand.runnable.div_ceil(self.concurrency.get());
        let age_seconds =
            demand.oldest_runnable_ms.map_or(0, |since_ms| now_ms.saturating_sub(since_ms) / 1_000);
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
        let queue = self.queues().known_queue(queue)?;
        let (mut demand, is_at_rate) = self.core.cluster.replica.demand(queue.id).await?;
        if let Some(rate) = queue.attributes.settings.receives_per_second {
            demand.runnable = demand.runnable.min(fed_by(rate, is_at_rate, &demand));
        }
        Ok(policy.workers(&demand, self.cluster().clock().0))
    }
}
