//! Counts and counters of all queues and topics, for consoles: sums, sorted lists and the last day.
//!
//! Every broker has a replica of every shard, so these are the figures of the whole cluster, and need no other broker.

mod history;
mod series;
mod snapshot;
mod topics;

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use cmq_admin::triage::MarkedHistory;
use cmq_admin::{History, QueueList, QueueSummary};
use cmq_base::wall_clock;
use cmq_cluster::types::{ServiceError, stored};
use cmq_cluster::view;
use cmq_engine::attributes::QueueId;
use cmq_engine::catalogue::QueueEntry;
use cmq_engine::outcome::Totals;
use cmq_engine::shard::Counts;
use parking_lot::{Mutex, MutexGuard};
use tokio::time::{interval, sleep};

use crate::Monitor;
use crate::problems::RemovalLog;
use history::{Reading, Recorder, Sample};
use snapshot::Snapshot;

pub use history::Span;
pub use snapshot::Ranking;

/// The pause before a sample that failed is taken again.
const RETRY_PAUSE: Duration = Duration::from_secs(1);

/// One queue, summed over all shards.
#[derive(Clone, Copy, Debug, Default)]
pub struct QueueStats {
    /// Its messages.
    pub counts: Counts,
    /// What this broker's replicas have applied since it started.
    pub totals: Totals,
    /// Receives that wait at this broker.
    pub waiting: u64,
}

/// Which queues are listed.
#[derive(Debug, Default)]
pub struct QueueQuery {
    /// A part of the name, in any letter case.
    pub search: String,
    /// Whether only dead-letter queues are listed.
    pub only_dead_letters: bool,
    /// None: by name.
    pub ranking: Option<Ranking>,
    /// The cursor of the page before.
    pub after: Option<String>,
    /// Queues on the page.
    pub limit: usize,
    /// Whether each queue comes with its history.
    pub with_history: bool,
}

impl Monitor<'_> {
    /// The stats of each queue, in order. The driver goes on with its work between pages of them.
    ///
    /// # Errors
    /// The broker cannot take the call now.
    pub async fn stats_of(self, queues: &[Arc<QueueEntry>]) -> Result<Vec<QueueStats>, ServiceError> {
        let ids = Vec::from_iter(queues.iter().map(|queue| queue.id));
        let all = self.core.cluster.replica.traffic(&ids).await?.into_iter();
        Ok(all
            .map(|(counts, totals, waiting)| QueueStats { counts, totals, waiting: waiting as u64 })
            .collect())
    }
}

/// The history of all queues and topics, and the snapshot of the queues that callers without a scope share.
#[derive(Debug, Default)]
pub(crate) struct Stats {
    latest: tokio::sync::Mutex<Option<Arc<Snapshot>>>,
    recorder: Mutex<Recorder>,
    topic_recorder: Mutex<Recorder>,
}

impl<'a> Monitor<'a> {
    /// Samples all queues and topics every minute, and logs their removals.
    pub async fn record(self) -> Infallible {
        tokio::select! {
            never = self.record_history() => never,
            never = RemovalLog::default().run(&self.core.problems, self.core) => never,
        }
    }

    /// Missed samples are made up for, so the history stays aligned with the clock.
    async fn record_history(self) -> Infallible {
        let mut ticks = interval(history::STEP);
        loop {
            ticks.tick().await;
            while self.sample().await.is_err() {
                sleep(RETRY_PAUSE).await;
            }
        }
    }

    /// Adds one sample to the histories of all queues and topics.
    pub async fn sample(self) -> Result<(), ServiceError> {
        let snapshot = Snapshot::take(self).await?;
        let sample = self.sample_of(snapshot.stats()).await?;
        let of_topics = self.sample_of_flows(self.core.topics.all_flows()).await?;
        self.recorder().add(&sample);
        self.core.stats.topic_recorder.lock().add(&of_topics);
        Ok(())
    }

    async fn sample_of(
        self,
        (queues, stats): (&[Arc<QueueEntry>], &[QueueStats]),
    ) -> Result<Sample, ServiceError> {
        let dead_letters = self.core.topics.subscription_dead_letters().await;
        let queues = queues.iter().zip(stats).map(|(queue, stats)| Reading {
            id: queue.id,
            stats: *stats,
            epoch: queue.epoch,
            purged_ms: queue.purged_ms,
        });
        Ok(Sample { dead_letters, ..self.sample_with(queues.collect()).await? })
    }

    async fn sample_with(self, queues: Vec<Reading>) -> Result<Sample, ServiceError> {
        let terms = self.core.cluster.replica.terms().await?.into_iter().skip(1).collect();
        let (now_ms, wall_ms) = (self.cluster().clock().0, wall_clock::now_ms());
        Ok(Sample { queues, terms, now_ms, wall_ms, ..Sample::default() })
    }

    /// The last hour of a queue, or of all together.
    pub fn history(self, queue: Option<QueueId>) -> History {
        let queues = self.summed(queue);
        self.recorder().history(queues.as_deref(), Span::Hour)
    }

    /// The history of a queue, or of all together, with its marks up to this moment.
    ///
    /// # Errors
    /// The broker cannot take the call now.
    pub async fn marked_history(
        self,
        queue: Option<Arc<QueueEntry>>,
        span: Span,
    ) -> Result<MarkedHistory, ServiceError> {
        let now = match queue.as_slice() {
            [] => self.sample_of(self.snapshot().await?.stats()).await?,
            one => self.sample_of((one, &self.stats_of(one).await?)).await?,
        };
        let queues = self.summed(queue.map(|queue| queue.id));
        Ok(self
            .recorder()
            .marked_history(queues.as_deref(), &now, span, |queue| self.queues().name_of(queue)))
    }

    /// The queues whose sum a history shows; None: all.
    fn summed(self, queue: Option<QueueId>) -> Option<Vec<QueueId>> {
        let in_scope = |_| self.queues().all().iter().map(|queue| queue.id).collect();
        queue.map(|queue| vec![queue]).or_else(|| self.caller.directory.scope().map(in_scope))
    }

    /// The sums over all queues.
    ///
    /// # Errors
    /// The broker cannot take the call now.
    pub async fn queue_totals(self) -> Result<cmq_admin::Totals, ServiceError> {
        Ok(self.snapshot().await?.totals().clone())
    }

    /// One page of queues. Their figures are always current; a ranking is that of the snapshot.
    ///
    /// # Errors
    /// The broker cannot take the call now.
    pub async fn list_queues(self, query: &QueueQuery) -> Result<QueueList, ServiceError> {
        let (snapshot, after) = (self.snapshot().await?, query.after.as_deref());
        let search = query.search.to_ascii_lowercase();
        let matches = |queue: &QueueEntry| {
            (!query.only_dead_letters || snapshot.is_dead_letter_queue(queue.id))
                && queue.name.to_ascii_lowercase().contains(&search)
        };
        let (queues, cursor) = match query.ranking {
            Some(ranking) => snapshot.page(ranking, after, query.limit, matches),
            None => {
                let (queues, has_more) = self.caller.directory.page_after(after, query.limit, matches);
                let cursor = queues.last().filter(|_| has_more).map(|last| last.name.to_string());
                (queues, cursor)
            }
        };
        let stats = self.stats_of(&queues).await?;
        let (now_ms, _) = self.cluster().clock();
        let summaries = queues.iter().zip(stats).map(|(queue, stats)| QueueSummary {
            name: queue.name.to_string(),
            kind: view::kind(&queue.attributes),
            declared_by: queue.owner.as_ref().map(|owner| view::declared_by(&owner.object)),
            counts: view::counts(&stats.counts, now_ms),
            counters: view::counters(&stats.totals),
            waiting_here: stats.waiting,
            paused: queue.attributes.settings.paused,
            dead_letter_queue: queue.attributes.dead_letter.and_then(|it| self.queues().name_of(it.queue)),
            is_dead_letter_queue: snapshot.is_dead_letter_queue(queue.id),
            history: query.with_history.then(|| self.history(Some(queue.id))),
            created_by: view::created_by(&queue.labels),
            closed: queue.attributes.closed,
            drains_to: cmq_cluster::moving::drain_target(queue).map(Into::into),
            consumers: self.core.cluster.recorder.consumers().count(queue.id, now_ms) as u64,
            source: self.core.queues.source_status(queue),
        });
        Ok(QueueList { queues: summaries.collect(), cursor, at_ms: wall_clock::now_ms() })
    }

    async fn snapshot(self) -> Result<Arc<Snapshot>, ServiceError> {
        if self.caller.directory.scope().is_some() {
            return Ok(Arc::new(Snapshot::take(self).await?));
        }
        let mut latest = self.core.stats.latest.lock().await;
        if let Some(snapshot) = latest.as_ref().filter(|snapshot| snapshot.is_reusable()) {
            return Ok(snapshot.clone());
        }
        let snapshot = Arc::new(Snapshot::take(self).await?);
        Ok(latest.insert(snapshot).clone())
    }

    fn recorder(self) -> MutexGuard<'a, Recorder> {
        self.core.stats.recorder.lock()
    }
}
