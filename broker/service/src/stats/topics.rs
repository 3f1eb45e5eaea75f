//! The traffic of topics. A recorder takes each topic and each subscription for a queue: a publish is a send to the topic, and a delivery
//! is a receive from the subscription. A topic's figures are the sum of its own and those of the subscriptions that the caller sees.

use std::sync::Arc;

use cmq_admin::topics::TopicTraffic;
use cmq_admin::triage::MarkedHistory;
use cmq_base::wall_clock;
use cmq_engine::outcome::Totals;
use cmq_engine::shard::Counts;

use super::history::{Reading, Sample};
use super::{Monitor, QueueStats, Span};
use crate::Service;
use crate::topics::{Flow, Topic};
use crate::types::{ServiceError, stored};

impl Service {
    /// The backlog and the counters of a topic.
    ///
    /// # Errors
    /// The broker cannot take the call now.
    pub async fn topic_traffic(&self, topic: &Arc<Topic>) -> Result<TopicTraffic, ServiceError> {
        let (mut traffic, mut counts) = (TopicTraffic::default(), Counts::default());
        for Reading { stats, .. } in self.read_flows(self.flows_of(topic)).await? {
            counts = counts.plus(&stats.counts);
            traffic.published += stats.totals.sent;
            traffic.delivered += stats.totals.received;
        }
        traffic.backlog = stored(&counts);
        traffic.oldest_age_ms = counts.oldest_ms.map(|sent_ms| self.clock().0.saturating_sub(sent_ms));
        traffic.at_ms = wall_clock::now_ms();
        Ok(traffic)
    }

    async fn read_flows(&self, flows: Vec<Flow>) -> Result<Vec<Reading>, ServiceError> {
        let queues = Vec::from_iter(flows.iter().map(|flow| flow.queue));
        let all = flows.into_iter().zip(self.core.replica.traffic(&queues).await?);
        let readings = all.map(|(flow, (counts, of_queue, _))| {
            let totals = Totals {
                sent: flow.published,
                received: flow.delivered,
                dead_lettered: flow.dead_lettered,
                expired: of_queue.expired,
                ..Totals::default()
            };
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

impl Monitor {
    /// The history of a topic, with its marks up to this moment. `sent` has its publishes, and `received` its deliveries.
    ///
    /// # Errors
    /// The broker cannot take the call now.
    pub async fn topic_history(&self, topic: &Arc<Topic>, span: Span) -> Result<MarkedHistory, ServiceError> {
        let now = self.sample_of_flows(self.service.flows_of(topic)).await?;
        let parts = Vec::from_iter(now.queues.iter().map(|reading| reading.id));
        Ok(self.topic_recorder.lock().marked_history(Some(&parts), &now, span, |_| None))
    }

    pub(super) async fn sample_of_flows(&self, flows: Vec<Flow>) -> Result<Sample, ServiceError> {
        self.sample_with(self.service.read_flows(flows).await?).await
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Rules;
    use crate::testing::TestNode;
    use crate::topics::testing::{endpoint, message, publish, queue, subscribe, topic};

    #[tokio::test]
    async fn a_topic_has_the_publishes_and_deliveries_of_all_brokers() {
        let node = TestNode::start(1, Rules::default()).await;
        let (service, monitor) = (&node.service, Monitor::new(node.service.clone()));
        queue(service, "audit", 1_000_000).await;
        topic(service, "prices").await;
        topic(service, "quiet").await;
        subscribe(service, "prices", "audit", |_| ()).await;
        subscribe(service, "prices", "mailer", |settings| settings.target = endpoint("mail")).await;
        monitor.sample().await.unwrap();
        for _ in 0..3 {
            publish(service, "prices", message("cheaper")).await.unwrap();
        }
        monitor.sample().await.unwrap();
        // The broker's own report stands for that of a peer.
        let report = service.core.throughput_report().await;
        assert!(service.core.throughput_report().await.is_empty());
        service.core.take_throughput_report(&report).unwrap();
        service.core.take_throughput_report(&report).unwrap();
        monitor.sample().await.unwrap();

        let (prices, quiet) = (service.topic("prices").await.unwrap(), service.topic("quiet").await.unwrap());
        let history = monitor.topic_history(&prices, Span::Hour).await.unwrap().samples;
        assert_eq!((history.sent, history.received, history.backlog), (vec![3, 6], vec![3, 6], vec![3, 3]));
        let traffic = service.topic_traffic(&prices).await.unwrap();
        assert_eq!((traffic.published, traffic.delivered, traffic.backlog), (9, 9, 3));
        assert_eq!(monitor.topic_history(&quiet, Span::Hour).await.unwrap().samples.sent, [0, 0]);
        assert_eq!(monitor.history(None).sent, [3, 0], "the sum of all queues leaves topics out");
        node.end().await;
    }
}
