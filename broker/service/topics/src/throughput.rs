//! How many messages all brokers have published to each topic, and delivered for each subscription.
//!
//! Neither is in the log, so each broker tells its peers what it has counted since its last report. The sums therefore never fall when
//! a broker restarts, and a report that is lost leaves only a dent in a chart.

use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;

use cmq_engine::attributes::QueueId;
use cmq_engine::codec::{DecodeError, Reader, Writer};
use tokio::task::coop::consume_budget;

use crate::{Subscription, Topic, TopicCore, Topics};

/// The publishes of a topic, or the deliveries of a subscription.
#[derive(Debug, Default)]
pub(crate) struct Throughput {
    /// Of all brokers.
    total: AtomicU64,
    /// Of this broker, since its last report.
    unreported: AtomicU64,
}

impl Throughput {
    pub(crate) fn add(&self, messages: usize) {
        self.total.fetch_add(messages as u64, Relaxed);
        self.unreported.fetch_add(messages as u64, Relaxed);
    }
}

/// The counters of a topic or of a subscription. Only differences are meaningful.
#[derive(Clone, Copy, Debug)]
pub struct Flow {
    /// The hidden queue that has its backlog.
    pub queue: QueueId,
    /// Messages that the topic took; 0 for a subscription.
    pub published: u64,
    /// Copies that the subscription delivered; 0 for a topic.
    pub delivered: u64,
    /// Copies that the subscription moved to its dead-letter queue; 0 for a topic.
    pub dead_lettered: u64,
}

fn flows(topics: &[Arc<Topic>], subscriptions: &[Arc<Subscription>]) -> Vec<Flow> {
    let of_topics = topics.iter().map(|topic| Flow {
        queue: topic.id,
        published: topic.activity.throughput.total.load(Relaxed),
        delivered: 0,
        dead_lettered: 0,
    });
    let of_subscriptions = subscriptions.iter().map(|subscription| Flow {
        queue: subscription.id,
        published: 0,
        delivered: subscription.activity.throughput.total.load(Relaxed),
        dead_lettered: subscription.activity.given_up().0,
    });
    of_topics.chain(of_subscriptions).collect()
}

impl Topics<'_> {
    /// Those of a topic, and of its subscriptions that the caller sees.
    pub fn flows_of(self, topic: &Arc<Topic>) -> Vec<Flow> {
        flows(std::slice::from_ref(topic), &self.visible_subscriptions(topic))
    }
}

impl TopicCore {
    /// Those of all topics and subscriptions.
    pub fn all_flows(&self) -> Vec<Flow> {
        flows(&self.index.topics(), &self.index.subscriptions())
    }

    /// What this broker has counted since the last call, for its peers. Empty if that is nothing.
    pub async fn throughput_report(&self) -> Vec<u8> {
        let topics = self.index.topics().into_iter().map(|one| (one.id, one.activity.clone()));
        let subscriptions = self.index.subscriptions().into_iter().map(|one| (one.id, one.activity.clone()));
        let (all, mut out) = (Vec::from_iter(topics.chain(subscriptions)), Writer::default());
        for (id, activity) in all {
            consume_budget().await;
            if let messages @ 1.. = activity.throughput.unreported.swap(0, Relaxed) {
                out.int(id.0.into()).int(messages);
            }
        }
        out.bytes
    }

    /// Adds the [`TopicCore::throughput_report`] of a peer.
    pub fn take_throughput_report(&self, report: &[u8]) -> Result<(), DecodeError> {
        let mut from = Reader::new(report, "the throughput of topics");
        while !from.is_empty() {
            let (id, messages) = (QueueId(from.int32()?), from.int32()?);
            let of_topic = self.index.topic_by_id(id).map(|topic| topic.activity.clone());
            if let Some(activity) = of_topic.or_else(|| Some(self.index.subscription(id)?.activity.clone())) {
                activity.throughput.total.fetch_add(messages.into(), Relaxed);
            }
        }
        Ok(())
    }
}
