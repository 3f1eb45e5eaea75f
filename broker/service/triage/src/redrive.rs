//! Dead letters that are sent back to where they came from.

pub mod revocation;

use cmq_cluster::types::ServiceError;
use cmq_cluster::walk::TriageError;
use cmq_engine::catalogue::{CatalogueCommand, PastRedrive, QueueEntry, Redrive};
use cmq_engine::shard::RedriveProgress;

use crate::Triage;

pub use revocation::watch_redrives;

/// A redrive of a queue.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Redriven {
    /// Name of the queue that the messages go to; None: each goes to the queue that gave it up, or the queue is gone.
    pub to: Option<String>,
    /// Whether a queue was named, and is gone.
    pub is_target_gone: bool,
    /// Unix milliseconds of its begin; None: there was none.
    pub started_ms: Option<u64>,
    /// Messages a second that were asked for at most.
    pub rate: Option<u16>,
    /// Whether somebody ended it before its end.
    pub is_stopped: bool,
    /// Summed over all shards.
    pub progress: RedriveProgress,
}

impl Triage<'_> {
    /// Sends the messages of a queue that are ready to `to`, or each to the queue that gave it up, `rate` messages a second at
    /// most. It goes on by itself after the answer; see [`Triage::redrive_progress`].
    ///
    /// # Errors
    /// A queue missing, closed or of another kind, a redrive that is not over, or the broker cannot take the call now.
    pub async fn redrive(
        self,
        queue: &str,
        to: Option<&str>,
        rate: Option<u16>,
    ) -> Result<Redriven, TriageError> {
        // What is known here of the one before may be old, and is what will be remembered of it.
        self.cluster().catch_up().await?;
        let before = self.redrive_progress(queue).await?.progress;
        if before.is_running {
            return Err(TriageError::RedriveRunning);
        }
        let id = self.queues().find(queue).await?.id;
        if to.is_none() {
            self.caller.add_sources_to_trail(id);
        }
        let counts =
            self.core.cluster.replica.counts_by_shard(&[id]).await.map_err(ServiceError::from)?.concat();
        let shards = counts.iter().filter(|(_, counts)| counts.active > 0).count().max(1) as u16;
        let (name, target) = (queue.into(), to.map(Into::into));
        let ended = Some(before).filter(|before| before.number > 0);
        let command = CatalogueCommand::Redrive { name, target, rate, shards, ended };
        let to = to.map(str::to_owned);
        let log = move |queue: &str| tracing::info!(queue, to = to.as_deref(), "redrive begun");
        match self.queues().change_and_log(command, log).await {
            Err(ServiceError::QueueChanged(_)) => return Err(TriageError::RedriveRunning),
            other => other?,
        };
        // It has begun, so no error may say that it can be ordered again.
        self.redrive_progress(queue).await.map_err(|_| ServiceError::Unknown.into())
    }

    /// Ends the redrive of a number, or the latest: what has not gone yet stays. One that is over keeps its result. Answers how far the
    /// latest is.
    ///
    /// # Errors
    /// Queue missing, or the broker cannot take the call now.
    pub async fn stop_redrive(self, queue: &str, number: Option<u64>) -> Result<Redriven, TriageError> {
        self.cluster().catch_up().await?;
        let before = self.redrive_progress(queue).await?;
        let number = number.unwrap_or(before.progress.number);
        if !before.progress.is_running || number != before.progress.number {
            return Ok(before);
        }
        let command = CatalogueCommand::StopRedrive { name: queue.into(), number };
        self.queues().change_and_log(command, |queue| tracing::info!(queue, "redrive stopped")).await?;
        self.redrive_progress(queue).await
    }

    /// How far the latest redrive of a queue is.
    ///
    /// # Errors
    /// Queue missing, or the broker cannot take the call now.
    pub async fn redrive_progress(self, queue: &str) -> Result<Redriven, TriageError> {
        let entry = self.queues().find(queue).await?;
        let id = entry.id;
        let mut progress =
            self.core.cluster.replica.redrive_progress(id).await.map_err(ServiceError::from)?;
        // By the entry from before, a redrive that was stopped meanwhile would seem to be complete.
        let entry = self.caller.directory.find_id(id).unwrap_or(entry);
        if let Some(latest) = entry.redrive {
            if latest.number > progress.number {
                progress = RedriveProgress { number: latest.number, ..RedriveProgress::default() };
            }
            // Shards that have yet to hear of it may have messages.
            progress.is_running |= progress.shards < self.cluster().shards() && !latest.is_stopped;
        }
        Ok(self.redriven(entry.redrive.as_ref(), progress))
    }

    fn redriven(self, order: Option<&Redrive>, progress: RedriveProgress) -> Redriven {
        let target = order.and_then(|order| order.target);
        let to = target.and_then(|target| self.queues().name_of(target));
        Redriven {
            is_target_gone: target.is_some() && to.is_none(),
            to,
            started_ms: order.map(|order| order.started_ms),
            rate: order.and_then(|order| order.rate),
            is_stopped: order.is_some_and(|order| order.is_stopped),
            progress,
        }
    }

    /// The last redrives of a queue, the latest first, up to [`REDRIVES_MAX`](cmq_engine::limits::REDRIVES_MAX).
    ///
    /// # Errors
    /// Queue missing, or the broker cannot take the call now.
    pub async fn redrives(self, queue: &str) -> Result<Vec<Redriven>, TriageError> {
        self.cluster().catch_up().await?;
        let latest = self.redrive_progress(queue).await?;
        let entry = self.queues().find(queue).await?;
        let past = entry.past_redrives.iter().rev().map(|&PastRedrive { order, total, moved, kept }| {
            let number = order.number;
            self.redriven(
                Some(&order),
                RedriveProgress { number, total, moved, kept, ..RedriveProgress::default() },
            )
        });
        Ok([latest].into_iter().filter(|latest| latest.started_ms.is_some()).chain(past).collect())
    }

    /// The name that the target of a redrive had. A caller with a scope gets none: a deleted queue may have been another team's.
    pub fn former_target(self, source: &QueueEntry, number: u64) -> Option<&str> {
        source.labels.redrive_target(number).filter(|_| self.caller.directory.scope().is_none())
    }
}
