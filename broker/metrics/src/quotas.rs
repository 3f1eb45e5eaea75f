//! Quotas of namespaces. The label is `tenant`, because Prometheus gives `namespace` to that of the pod.

use prometheus::proto::{MetricFamily, MetricType};

use super::families::{counter_of, family, gauge_of};

/// What a quota limits.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Resource {
    /// Declared queues.
    Queues,
    /// Messages per second.
    SendRate,
    /// Stored bytes.
    Backlog,
}

/// One limit of one namespace.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct QuotaStats {
    /// The namespace that is charged.
    pub namespace: String,
    /// What is limited.
    pub resource: Resource,
    /// The quota, for all brokers together.
    pub limit: u64,
    /// The usage on all brokers together; `None` for a rate.
    pub used: Option<u64>,
    /// Calls that this broker has refused.
    pub refusals: u64,
}

impl QuotaStats {
    fn labels(&self) -> [(&str, &str); 2] {
        let resource = match self.resource {
            Resource::Queues => "queues",
            Resource::SendRate => "sends_per_second",
            Resource::Backlog => "backlog_bytes",
        };
        [("resource", resource), ("tenant", &self.namespace)]
    }
}

pub(super) fn families(quotas: &[QuotaStats]) -> Vec<MetricFamily> {
    let limits = quotas.iter().map(|quota| gauge_of(&quota.labels(), quota.limit as f64));
    let used = quotas.iter().filter_map(|quota| Some(gauge_of(&quota.labels(), quota.used? as f64)));
    let refusals = quotas.iter().map(|quota| counter_of(&quota.labels(), quota.refusals as f64));
    vec![
        family(
            "cmq_quota_limit",
            "The quota of a namespace. The resource is queues, sends_per_second or \
            backlog_bytes.",
            MetricType::GAUGE,
            limits.collect(),
        ),
        family(
            "cmq_quota_used",
            "Queues or bytes that a namespace used in the whole cluster, about a second \
            ago.",
            MetricType::GAUGE,
            used.collect(),
        ),
        family(
            "cmq_quota_refusals_total",
            "Calls that this broker refused because of a quota.",
            MetricType::COUNTER,
            refusals.collect(),
        ),
    ]
}
