//! What the node under the protocols looks like: its queues, its shards, its storage. Asked for at each look at the page,
//! so that a quiet broker does nothing.

use std::fmt;
use std::future::Future;
use std::pin::Pin;
use std::sync::{Arc, OnceLock};

use cmq_replication::figures::DriverFigures;
use cmq_replication::runtime::RuntimeFigures;
use cmq_storage::budget::MemoryBudget;
use cmq_storage::pressure::StorePressure;
use parking_lot::Mutex;
use prometheus::core::{Collector, Desc};
use prometheus::proto::MetricFamily;

use super::delivery::DeliveryFigures;
use super::owners::Owners;
use super::problems::ProblemFigures;
use super::queues::QueuesFigures;
use super::quotas::{self, QuotaStats};
use super::schedules::ScheduleFigures;
use super::sources::SourceFigures;
use super::topics::TopicsFigures;
use super::{queues, shards, storage, topics};

/// One look at the node.
#[derive(Clone, Debug, Default)]
pub struct NodeFigures {
    /// Its queues.
    pub queues: QueuesFigures,
    /// Its topics and subscriptions.
    pub topics: TopicsFigures,
    /// How near its subscriptions are to their bounds.
    pub delivery: DeliveryFigures,
    /// Whose its queues, topics and subscriptions are.
    pub owners: Owners,
    /// The progress of its schedules.
    pub schedules: ScheduleFigures,
    /// The sources that its queues drain.
    pub sources: SourceFigures,
    /// Its problems, its removal counts, and when messages expire.
    pub problems: ProblemFigures,
    /// The quotas in force.
    pub quotas: Vec<QuotaStats>,
    /// Its driver and groups.
    pub driver: DriverFigures,
    /// What runs the driver.
    pub runtime: RuntimeFigures,
    /// Its storage; None: the disk does not answer.
    pub pressure: Option<StorePressure>,
    /// Whether the volume has room for more messages.
    pub takes_sends: bool,
    /// Whether it is known to hold damaged data.
    pub is_damaged: bool,
    /// About what the trash takes of it.
    pub trash_bytes: u64,
    /// How its memory is split.
    pub memory: Option<MemoryBudget>,
}

/// Asks for the figures; None when the node is not there (yet, or any more).
pub type Source = Box<dyn Fn() -> Pin<Box<dyn Future<Output = Option<NodeFigures>> + Send>> + Send + Sync>;

/// The metrics of the node; clones show the same.
#[derive(Clone, Default)]
pub struct NodeMetrics {
    shared: Arc<CollectorState>,
}

#[derive(Default)]
struct CollectorState {
    source: OnceLock<Source>,
    /// One look at a time, however many ask.
    looking: tokio::sync::Mutex<()>,
    /// None shows nothing: a queue that holds no message is something else than a queue that cannot be seen.
    latest: Mutex<Option<Arc<NodeFigures>>>,
}

impl fmt::Debug for NodeMetrics {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("NodeMetrics").finish_non_exhaustive()
    }
}

impl NodeMetrics {
    /// Says where figures come from. The first one stays.
    pub fn set_source(&self, source: Source) {
        // A process has one node.
        let _ = self.shared.source.set(source);
    }

    /// Gets new figures for the look that follows.
    pub async fn refresh(&self) {
        let Some(source) = self.shared.source.get() else { return };
        let _looking = self.shared.looking.lock().await;
        let figures = source().await.map(Arc::new);
        *self.shared.latest.lock() = figures;
    }
}

impl Collector for NodeMetrics {
    /// The families are made at each look and registered under no name of their own.
    fn desc(&self) -> Vec<&Desc> {
        Vec::new()
    }

    fn collect(&self) -> Vec<MetricFamily> {
        let latest = self.shared.latest.lock().clone();
        let Some(figures) = latest.as_deref() else {
            return Vec::new();
        };
        let families = [
            queues::families(&figures.queues),
            topics::families(&figures.topics),
            figures.delivery.families(),
            figures.owners.families(),
            figures.schedules.families(),
            figures.sources.families(),
            figures.problems.families(),
            quotas::families(&figures.quotas),
            shards::families(&figures.driver, &figures.runtime),
            storage::families(figures),
            storage::memory(figures),
        ];
        families.into_iter().flatten().filter(|family| !family.get_metric().is_empty()).collect()
    }
}

#[cfg(test)]
mod tests {
    use cmq_engine::outcome::Totals;
    use cmq_engine::shard::Counts;
    use cmq_replication::figures::GroupFigures;
    use cmq_storage::pressure::HistogramFigures;
    use prometheus::TextEncoder;

    use super::super::queues::QueueFigures;
    use super::*;

    fn figures() -> NodeFigures {
        let orders = QueueFigures {
            name: "orders".into(),
            counts: Counts { active: 3, ..Counts::default() },
            oldest_age_seconds: 4.5,
            totals: Totals { deleted: 7, empty_receives: 2, ..Totals::default() },
        };
        let all = QueueFigures { totals: Totals { deleted: 8, ..orders.totals }, ..orders.clone() };
        let commit_micros = HistogramFigures { bounds: &[100, 1_000], counts: vec![2, 3, 1], sum: 6_000 };
        let leads = GroupFigures { is_serving: true, applied: 12, ..GroupFigures::default() };
        let groups = vec![leads, GroupFigures::default()];
        NodeFigures {
            queues: QueuesFigures { count: 2, shown: vec![orders], all },
            driver: DriverFigures { groups, waiters: 2, ..DriverFigures::default() },
            pressure: Some(StorePressure { commit_micros, log_rows: 99, ..StorePressure::default() }),
            memory: Some(MemoryBudget::split(64 << 20).unwrap()),
            ..NodeFigures::default()
        }
    }

    fn page(metrics: &crate::Metrics) -> String {
        TextEncoder::new().encode_to_string(&metrics.registry().gather()).unwrap()
    }

    #[tokio::test]
    async fn shows_what_the_source_says() {
        let metrics = crate::Metrics::new();
        metrics.node.set_source(Box::new(|| Box::pin(async { Some(figures()) })));
        metrics.node.refresh().await;
        let page = page(&metrics);
        for line in [
            "cmq_queue_messages{queue=\"orders\",state=\"active\"} 3",
            "cmq_queue_deleted_messages_total{queue=\"orders\"} 7",
            "cmq_queue_empty_receives_total{queue=\"orders\"} 2",
            "cmq_queue_oldest_message_age_seconds{queue=\"orders\"} 4.5",
            "cmq_deleted_messages_total 8",
            "cmq_messages{state=\"active\"} 3",
            "cmq_queues 2",
            "cmq_queues_shown 1",
            "cmq_shard_leader{shard=\"catalogue\"} 1",
            "cmq_shard_leader{shard=\"1\"} 0",
            "cmq_shard_applied_index{shard=\"catalogue\"} 12",
            "cmq_waiting_receives 2",
            "cmq_memory_used_bytes{part=\"log_index\"} 9900",
            "cmq_storage_commit_seconds_bucket{le=\"0.001\"} 5",
            "cmq_storage_commit_seconds_bucket{le=\"+Inf\"} 6",
            "cmq_storage_commit_seconds_sum 0.006",
        ] {
            assert!(page.lines().any(|found| found == line), "{line} is not in\n{page}");
        }
    }

    #[tokio::test]
    async fn without_figures_of_the_storage_the_rest_is_shown() {
        let metrics = crate::Metrics::new();
        metrics
            .node
            .set_source(Box::new(|| Box::pin(async { Some(NodeFigures { pressure: None, ..figures() }) })));
        metrics.node.refresh().await;
        let page = page(&metrics);
        assert!(page.contains("cmq_shard_leader") && page.contains("cmq_storage_takes_sends"), "{page}");
        assert!(!page.contains("cmq_storage_free_bytes"), "{page}");
    }

    #[tokio::test]
    async fn a_node_that_is_over_shows_nothing() {
        let metrics = crate::Metrics::new();
        let source = Arc::new(Mutex::new(Some(figures())));
        let asked = source.clone();
        metrics.node.set_source(Box::new(move || {
            let figures = asked.lock().clone();
            Box::pin(async { figures })
        }));
        metrics.node.refresh().await;
        assert!(page(&metrics).contains("cmq_queue_messages"));
        *source.lock() = None;
        metrics.node.refresh().await;
        assert!(!page(&metrics).contains("cmq_queue_messages"));
    }
}
