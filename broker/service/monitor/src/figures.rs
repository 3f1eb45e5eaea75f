//! What the metrics show of the node.

use std::collections::HashMap;

use cmq_cluster::room::Member;
use cmq_cluster::types::ServiceError;
use cmq_engine::attributes::QueueId;
use cmq_engine::outcome::Totals;
use cmq_engine::shard::Counts;
use cmq_metrics::node::NodeFigures;
use cmq_metrics::owners::Owners;
use cmq_metrics::queues::{QueueFigures, QueuesFigures, deepest};
use cmq_replication::figures::SurveyCursor;
use cmq_replication::runtime::HANGS_AFTER;
use tokio::time::timeout;

use crate::Monitor;

/// A queue, summed over shards.
#[derive(Default)]
struct Surveyed {
    /// Of all shards. By this every broker chooses the same queues to show, so that their figures add up.
    everywhere: Counts,
    /// Of the shards that this node leads.
    led: Counts,
    totals: Totals,
}

impl Monitor<'_> {
    /// How many shards this node leads.
    ///
    /// # Errors
    /// The broker cannot take the call now.
    pub async fn leads(self) -> Result<u16, ServiceError> {
        let groups = self.core.cluster.replica.figures().await?.groups;
        Ok(groups.iter().skip(1).map(|shard| u16::from(shard.is_serving)).sum())
    }

    /// One look at the node, for metrics, with at most `queues_max` queues by themselves; None when the node is over, hangs, or is
    /// looked at by too many already. The driver's thread is asked for a page of queues at a time and goes on with its work between them.
    pub async fn figures(self, queues_max: usize) -> Option<NodeFigures> {
        let node = &self.core.cluster.node;
        // A look that waits for a stuck driver would hold up all later ones.
        let driver = timeout(HANGS_AFTER, self.core.cluster.replica.figures()).await.ok()?.ok()?;
        let mut queues: HashMap<QueueId, Surveyed> = HashMap::new();
        let mut hidden: HashMap<QueueId, Counts> = HashMap::new();
        let mut all = QueueFigures { totals: driver.totals, ..QueueFigures::default() };
        let mut next = Some(SurveyCursor::default());
        while let Some(cursor) = next {
            let page = timeout(HANGS_AFTER, self.core.cluster.replica.survey(cursor)).await.ok()?.ok()?;
            for (id, counts, totals) in page.queues {
                if self.core.topics.index.has(id) {
                    let sum = hidden.entry(id).or_default();
                    *sum = sum.plus(&counts);
                    continue;
                }
                let queue = queues.entry(id).or_default();
                queue.everywhere = queue.everywhere.plus(&counts);
                queue.totals += totals;
                // What a follower holds is shown by the leader; what a leader counted stays.
                if page.is_serving {
                    queue.led = queue.led.plus(&counts);
                    all.counts = all.counts.plus(&counts);
                }
            }
            next = page.next;
        }
        let (now_ms, _) = self.cluster().clock();
        let age_seconds = |counts: &Counts| {
            counts.waiting_since_ms.map_or(0.0, |since_ms| now_ms.saturating_sub(since_ms) as f64 / 1_000.0)
        };
        all.oldest_age_seconds = age_seconds(&all.counts);
        let count = self.caller.directory.queue_count();
        let queues = queues.into_iter().map(|(id, queue)| (id, queue.everywhere, queue)).collect();
        let mut owners = Owners::default();
        let figures = |(id, _, Surveyed { led: counts, totals, .. })| {
            let entry = self.caller.directory.find_id(id)?;
            owners.add_queue(&entry.name, entry.tenant());
            let name = entry.name.clone();
            Some(QueueFigures { name, oldest_age_seconds: age_seconds(&counts), counts, totals })
        };
        let shown = deepest(queues, queues_max).into_iter().filter_map(figures).collect();
        let queues = QueuesFigures { count, shown, all };
        let (topics, delivery) = self.core.topics.topic_figures(hidden, queues_max, &mut owners);
        let room = self.core.cluster.room.latest();
        let volume = room.members().iter().find(|member| member.node() == node.id());
        let mut figures = NodeFigures {
            trash_bytes: volume.map_or(0, Member::trash_bytes),
            queues,
            topics,
            delivery,
            owners,
            quotas: self.core.queues.quotas.stats(),
            sources: self.core.queues.source_figures(queues_max),
            driver,
            runtime: node.figures(),
            ..NodeFigures::default()
        };
        if let Ok(Ok(schedules)) =
            timeout(HANGS_AFTER, self.core.queues.schedule_figures(&self.caller.directory, queues_max)).await
        {
            figures.schedules = schedules;
        }
        if let Ok(Ok(problems)) = timeout(HANGS_AFTER, self.problem_figures(&figures, queues_max)).await {
            figures.problems = problems;
        }
        Some(figures)
    }
}
