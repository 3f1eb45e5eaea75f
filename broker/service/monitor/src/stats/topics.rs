//! The traffic of topics. A recorder takes each topic and each subscription for a queue: a publish is a send to the topic, and a delivery
//! is a receive from the subscription. A topic's figures are the sum of its own and those of the subscriptions that the caller sees.

use std::sync::Arc;

use cmq_admin::topics::TopicTraffic;
use cmq_admin::triage::MarkedHistory;
use cmq_base::wall_clock;
use cmq_cluster::types::{ServiceError, stored};
use cmq_engine::outcome::Totals;
use cmq_engine::shard::Counts;
use cmq_topics::{Flow, Topic};

use super::history::{Reading, Sample};
use super::{QueueStats, Span};
use crate::Monitor;

impl Monitor<'_> {
    /// The backlog and the counters of a topic.
    ///
    /// # Errors
    /// The broker cannot take the call now.
    pub async fn topic_traffic(self, topic: &Arc<Topic>) -> Result<TopicTraffic, ServiceError> {
        let (mut traffic, mut counts) = (TopicTraffic::default(), Counts::default());
        for Reading { stats, .. } in self.read_flows(self.topics().flows_of(topic)).await? {
            counts = counts.plus(&stats.counts);
            traffic.published += stats.totals.sent;
            traffic.delivered += stats.totals.received;
        }
        traffic.backlog = stored(&counts);
        traffic.oldest_age_ms =
            counts.oldest_ms.map(|sent_ms| self.cluster().clock().0.saturating_sub(sent_ms));
        traffic.at_ms = wall_clock::now_ms();
        Ok(traffic)
    }

    async fn read_flows(self, flows: Vec<Flow>) -> Result<Vec<Reading>, ServiceError> {
        let queues = Vec::from_iter(flows.iter().map(|flow| flow.queue));
        let all = flows.into_iter().zip(self.core.cluster.replica.traffic(&queues).await?);
        let readings = all.map(|(flow, (counts, of_queue, _))| {
            let totals = Totals {
                sent: flow.published,
                received: flow.delivered,
                dead_lettered: flow.dead_lettered,
                expired: of_queue.expired,
                ..Totals::default()
            };
            // A copy waits from its publish on. What delays it is the backoff after a failed delivery, which its subscriber must see.
            let counts = Counts { waiting_since_ms: counts.oldest_ms, ..counts };
            Reading {
                id: flow.queue,
                stats: QueueStats { counts, totals, waiting: 0 },
                epoch: 0,
                purged_ms: None,
            }
        });
        Ok(readings.collect())
    }
}

impl Monitor<'_> {
    /// The history of a topic, with its marks up to this moment. `sent` has its publishes, and `received` its deliveries.
    ///
    /// # Errors
    /// The broker cannot take the call now.
    pub async fn topic_history(self, topic: &Arc<Topic>, span: Span) -> Result<MarkedHistory, ServiceError> {
        let now = self.sample_of_flows(self.topics().flows_of(topic)).await?;
        let parts = Vec::from_iter(now.queues.iter().map(|reading| reading.id));
        Ok(self.core.stats.topic_recorder.lock().marked_history(Some(&parts), &now, span, |_| None))
    }

    pub(super) async fn sample_of_flows(self, flows: Vec<Flow>) -> Result<Sample, ServiceError> {
        self.sample_with(self.read_flows(flows).await?).await
    }
}
