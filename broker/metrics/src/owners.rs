//! Info series that name the namespace behind a queue, topic or subscription, so that alerts can be routed to it.

use prometheus::proto::{Metric, MetricFamily, MetricType};

use super::families::{family, gauge_of};

/// The owners of what has series of its own.
#[derive(Clone, Debug, Default)]
pub struct Owners {
    queues: Vec<Metric>,
    topics: Vec<Metric>,
    subscriptions: Vec<Metric>,
}

impl Owners {
    /// Adds a queue, if it has a tenant.
    pub fn add_queue(&mut self, queue: &str, tenant: Option<&str>) {
        self.queues.extend(tenant.map(|tenant| gauge_of(&[("queue", queue), ("tenant", tenant)], 1.0)));
    }

    /// Adds a topic, if it has a tenant.
    pub fn add_topic(&mut self, topic: &str, tenant: Option<&str>) {
        self.topics.extend(tenant.map(|tenant| gauge_of(&[("tenant", tenant), ("topic", topic)], 1.0)));
    }

    /// Adds a subscription, if it has a tenant.
    pub fn add_subscription(&mut self, topic: &str, name: &str, tenant: Option<&str>) {
        let series = |tenant| gauge_of(&[("subscription", name), ("tenant", tenant), ("topic", topic)], 1.0);
        self.subscriptions.extend(tenant.map(series));
    }

    pub(super) fn families(&self) -> Vec<MetricFamily> {
        let info = |name, help, series: &[Metric]| family(name, help, MetricType::GAUGE, series.to_vec());
        vec![
            info(
                "cmq_queue_owner",
                "Always 1. The tenant is the namespace that is charged for the queue.",
                &self.queues,
            ),
            info(
                "cmq_topic_owner",
                "Always 1. The tenant is the namespace that is charged for the topic.",
                &self.topics,
            ),
            info(
                "cmq_subscription_owner",
                "Always 1. The tenant is the namespace that is charged for the \
                subscription.",
                &self.subscriptions,
            ),
        ]
    }
}
