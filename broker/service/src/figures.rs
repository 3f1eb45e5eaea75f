//! What the metrics show of the node.

use std::collections::HashMap;

use cmq_engine::attributes::QueueId;
use cmq_engine::outcome::Totals;
use cmq_engine::shard::Counts;
use cmq_metrics::node::NodeFigures;
use cmq_metrics::owners::Owners;
use cmq_metrics::queues::{QueueFigures, QueuesFigures, deepest};
use cmq_replication::figures::SurveyCursor;
use cmq_replication::runtime::HANGS_AFTER;
use tokio::time::timeout;

use super::Service;
use super::types::ServiceError;

/// A queue, summed over shards.
#[derive(Default)]
struct Surveyed {
    /// Of all shards. By this every broker chooses the same queues to show, so that their figures add up.
    everywhere: Counts,
    /// Of the shards that this node leads.
    led: Counts,
    totals: Totals,
}

impl Service {
    /// How many shards this node leads.
    ///
    /// # Errors
    /// The broker cannot take the call now.
    pub async fn leads(&self) -> Result<u16, ServiceError> {
        let groups = self.core.replica.figures().await?.groups;
        Ok(groups.iter().skip(1).map(|shard| u16::from(shard.is_serving)).sum())
    }

    /// One look at the node, for metrics, with at most `queues_max` queues by themselves; None when the node is over, hangs, or is
    /// looked at by too many already. The driver's thread is asked for a page of queues at a time and goes on with its work between them.
    pub async fn figures(&self, queues_max: usize) -> Option<NodeFigures> {
        let node = &self.core.node;
        // A look that waits for a stuck driver would hold up all later ones.
        let driver = timeout(HANGS_AFTER, self.core.replica.figures()).await.ok()?.ok()?;
        let mut queues: HashMap<QueueId, Surveyed> = HashMap::new();
        let mut hidden: HashMap<QueueId, Counts> = HashMap::new();
        let mut all = QueueFigures { totals: driver.totals, ..QueueFigures::default() };
        let mut next = Some(SurveyCursor::default());
        while let Some(cursor) = next {
            let page = timeout(HANGS_AFTER, self.core.replica.survey(cursor)).await.ok()?.ok()?;
            for (id, counts, totals) in page.queues {
                if self.directory.topics().has(id) {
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
        let (now_ms, _) = self.clock();
        let age_seconds = |counts: &Counts| {
            counts.oldest_ms.map_or(0.0, |sent_ms| now_ms.saturating_sub(sent_ms) as f64 / 1_000.0)
        };
        all.oldest_age_seconds = age_seconds(&all.counts);
        let count = self.directory.len();
        let queues = queues.into_iter().map(|(id, queue)| (id, queue.everywhere, queue)).collect();
        let mut owners = Owners::default();
        let figures = |(id, _, Surveyed { led: counts, totals, .. })| {
            let entry = self.directory.find_id(id)?;
            owners.add_queue(&entry.name, entry.tenant());
            let name = entry.name.clone();
            Some(QueueFigures { name, oldest_age_seconds: age_seconds(&counts), counts, totals })
        };
        let shown = deepest(queues, queues_max).into_iter().filter_map(figures).collect();
        let queues = QueuesFigures { count, shown, all };
        let (topics, delivery) = self.core.topic_figures(hidden, queues_max, &mut owners);
        let mut figures = NodeFigures {
            queues,
            topics,
            delivery,
            owners,
            quotas: self.core.quotas.stats(),
            driver,
            runtime: node.figures(),
            ..NodeFigures::default()
        };
        if let Ok(Ok(schedules)) =
            timeout(HANGS_AFTER, self.core.schedule_figures(&self.directory, queues_max)).await
        {
            figures.schedules = schedules;
        }
        if let Ok(Ok(problems)) = timeout(HANGS_AFTER, self.problem_figures(&figures, queues_max)).await {
            figures.problems = problems;
        }
        Some(figures)
    }
}

#[cfg(test)]
mod tests {
    use crate::Rules;
    use crate::testing::TestNode;
    use crate::types::Outgoing;

    /// Else a sum over the brokers has only a part of a queue.
    #[tokio::test(flavor = "multi_thread")]
    async fn all_brokers_show_the_same_queues() {
        let nodes = TestNode::start_cluster(3, Rules::default()).await;
        for name in ["empty", "full"] {
            nodes[0].service.create_queue(name, Default::default(), Default::default(), None).await.unwrap();
        }
        nodes[0].service.send("full", vec![Outgoing::text("m")]).await.unwrap();
        for node in &nodes {
            node.service.catch_up().await.unwrap();
            assert_eq!(&*node.service.figures(1).await.unwrap().queues.shown[0].name, "full");
        }
    }
}
