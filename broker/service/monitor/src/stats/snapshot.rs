//! The stats of all queues at one time.

use std::collections::HashSet;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use cmq_base::wall_clock;
use cmq_cluster::types::ServiceError;
use cmq_cluster::view;
use cmq_engine::attributes::QueueId;
use cmq_engine::catalogue::QueueEntry;
use cmq_replication::figures::SURVEY_QUEUES;
use tokio::time::Instant;

use super::{QueueStats, stored};
use crate::Monitor;

/// How long a snapshot of many queues is shared, so that its cost does not grow with the number of consoles.
const REUSED_FOR: Duration = Duration::from_secs(2);

/// An order of queues. Ties are in the order of names.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Ranking {
    /// The largest backlog first.
    Backlog,
    /// The longest wait first.
    Age,
}

impl Ranking {
    /// A lower rank comes first.
    fn rank(self, stats: &QueueStats) -> u64 {
        match self {
            Self::Backlog => u64::MAX - stored(&stats.counts),
            Self::Age => stats.counts.waiting_since_ms.unwrap_or(u64::MAX),
        }
    }
}

#[derive(Debug)]
pub(super) struct Snapshot {
    taken: Instant,
    /// In the order of names.
    queues: Vec<Arc<QueueEntry>>,
    /// In the order of `queues`.
    stats: Vec<QueueStats>,
    totals: cmq_admin::Totals,
    dead_letter_queues: HashSet<QueueId>,
    /// For each [`Ranking`], the ranks and indexes of all queues, sorted at first use.
    rankings: [OnceLock<Vec<(u64, usize)>>; 2],
}

impl Snapshot {
    pub(super) async fn take(monitor: Monitor<'_>) -> Result<Self, ServiceError> {
        let queues = monitor.queues().all();
        let stats = monitor.stats_of(&queues).await?;
        let mut sum = QueueStats::default();
        for queue in &stats {
            sum.counts = sum.counts.plus(&queue.counts);
            sum.totals += queue.totals;
        }
        let totals = cmq_admin::Totals {
            queues: queues.len() as u64,
            counts: view::counts(&sum.counts, monitor.cluster().clock().0),
            counters: view::counters(&sum.totals),
            at_ms: wall_clock::now_ms(),
        };
        let of_queues = queues.iter().filter_map(|queue| Some(queue.attributes.dead_letter?.queue));
        let dead_letter_queues =
            of_queues.chain(monitor.core.topics.subscription_dead_letter_queues()).collect();
        Ok(Self {
            taken: Instant::now(),
            queues,
            stats,
            totals,
            dead_letter_queues,
            rankings: Default::default(),
        })
    }

    /// A snapshot of few queues takes one query of the driver, so each caller gets a new one.
    pub(super) fn is_reusable(&self) -> bool {
        self.queues.len() > SURVEY_QUEUES && self.taken.elapsed() < REUSED_FOR
    }

    pub(super) fn totals(&self) -> &cmq_admin::Totals {
        &self.totals
    }

    pub(super) fn is_dead_letter_queue(&self, queue: QueueId) -> bool {
        self.dead_letter_queues.contains(&queue)
    }

    pub(super) fn stats(&self) -> (&[Arc<QueueEntry>], &[QueueStats]) {
        (&self.queues, &self.stats)
    }

    /// The matching queues behind the cursor `after`, and the cursor of the next page.
    pub(super) fn page(
        &self,
        ranking: Ranking,
        after: Option<&str>,
        limit: usize,
        matches: impl Fn(&QueueEntry) -> bool,
    ) -> (Vec<Arc<QueueEntry>>, Option<String>) {
        let ranked = self.rankings[ranking as usize].get_or_init(|| {
            let mut ranked = Vec::from_iter(self.stats.iter().map(|stats| ranking.rank(stats)).zip(0..));
            ranked.sort_unstable();
            ranked
        });
        // With a fixed number of digits, cursors compare as their queues do.
        let cursor = |(rank, index): (u64, usize)| format!("{rank:020}{}", self.queues[index].name);
        let start = after.map_or(0, |after| ranked.partition_point(|queue| cursor(*queue).as_str() <= after));
        let mut matching = ranked[start..].iter().copied().filter(|(_, index)| matches(&self.queues[*index]));
        let page = Vec::from_iter(matching.by_ref().take(limit));
        let next = matching.next().and(page.last().copied()).map(cursor);
        (page.into_iter().map(|(_, index)| self.queues[index].clone()).collect(), next)
    }
}
