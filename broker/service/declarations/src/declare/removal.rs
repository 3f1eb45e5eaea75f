//! The policy `Delete` in two steps, so that a grace period can lie between them: close the queue, then delete it.

use std::sync::Arc;

use cmq_cluster::types::ServiceError;
use cmq_engine::catalogue::QueueEntry;
use cmq_engine::shard::Counts;

use super::{Problem, Step, in_parallel};
use crate::Declarations;

impl Declarations<'_> {
    /// The counts of each queue, over all shards.
    pub async fn counts_of(self, queues: &[Arc<QueueEntry>]) -> Result<Vec<Counts>, ServiceError> {
        let ids = Vec::from_iter(queues.iter().map(|queue| queue.id));
        Ok(self.core.cluster.replica.counts(&ids).await?)
    }

    /// The retention in force for each queue in seconds, which dead letters and an undo can make longer than its own.
    pub async fn retentions_of(self, queues: &[Arc<QueueEntry>]) -> Result<Vec<u32>, ServiceError> {
        let ids = Vec::from_iter(queues.iter().map(|queue| queue.id));
        let longest = self.core.cluster.replica.retentions(&ids);
        let in_force = |(queue, seconds): (&Arc<QueueEntry>, u32)| {
            seconds.max(queue.attributes.settings.retention_seconds)
        };
        Ok(queues.iter().zip(longest.await?).map(in_force).collect())
    }

    /// Makes declared queues refuse sends. Unlike a withdrawal, this keeps their deletion policy in the catalogue.
    pub async fn close_declared(self, queues: &[Arc<QueueEntry>]) -> Result<(), ServiceError> {
        let close = |queue: &Arc<QueueEntry>| {
            let policy = queue.attributes.dead_letter;
            Some(Step::Close {
                entry: queue.clone(),
                owner: queue.owner.clone()?,
                bound: policy
                    .and_then(|it| Some((self.caller.directory.find_id(it.queue)?.name.clone(), it.rule))),
            })
        };
        let steps = queues.iter().filter_map(close).collect();
        for (step, result) in self.carry_out_all(steps).await {
            result?;
            step.log();
        }
        Ok(())
    }

    /// Carries out the deletion policy of declared queues, unless they have changed since they were read.
    pub async fn withdraw_declared(self, queues: &[Arc<QueueEntry>]) -> Vec<Problem> {
        let withdraw = |queue: &Arc<QueueEntry>| {
            Some(Step::Withdraw {
                entry: queue.clone(),
                owner: queue.owner.clone()?,
                revision: queue.revision,
            })
        };
        let steps = queues.iter().filter_map(withdraw).collect();
        let mut problems = Vec::new();
        for (step, result) in self.carry_out_all(steps).await {
            match result {
                Ok(()) => step.log(),
                Err(error) => problems.push(step.problem(error)),
            }
        }
        problems
    }

    async fn carry_out_all(self, steps: Vec<Step>) -> Vec<(Step, Result<(), ServiceError>)> {
        if !steps.is_empty() {
            self.core.topics.note_queue_owners().await;
        }
        let done = in_parallel(steps, |step: Step| async move {
            let result = self.carry_out(&step).await;
            (step, result)
        });
        done.await
    }
}
