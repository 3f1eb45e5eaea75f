//! The list of problems, the removal counts and the time to expiry. Most values are of the cluster, so brokers must not be summed.

use std::collections::BTreeMap;

use cmq_admin::problems::{CertificateName, ProblemKind, ProblemList, Subject};
use cmq_admin::removals::{RemovalCause, RemovalCount};
use prometheus::proto::{Metric, MetricFamily, MetricType};

use super::families::{counter_of, family, gauge_of};

/// One look at the problems and the ledgers.
#[derive(Clone, Debug, Default)]
pub struct ProblemFigures {
    problems: Vec<Metric>,
    certificates: Vec<Metric>,
    removed: Vec<Metric>,
    last_removals: Vec<Metric>,
    queues: Holders,
    subscriptions: Holders,
}

/// The series of queues, or those of subscriptions.
#[derive(Clone, Debug, Default)]
struct Holders {
    removed: Vec<Metric>,
    times_to_expiry: Vec<Metric>,
}

impl ProblemFigures {
    /// `removals` are those of all queues together.
    pub fn new(list: &ProblemList, removals: impl Iterator<Item = RemovalCount>) -> Self {
        // One series is always there, so that a broker without problems differs from one without this metric.
        let mut counts = BTreeMap::from([((ProblemKind::Lost, [""; 4]), 0)]);
        for problem in &list.problems {
            let Subject { queue, subscription, namespace, topic, .. } = &problem.subject;
            let names =
                [queue, subscription, namespace, topic].map(|name| name.as_deref().unwrap_or_default());
            *counts.entry((problem.kind, names)).or_default() += 1;
        }
        for omitted in &list.omitted {
            *counts.entry((omitted.kind, [""; 4])).or_default() += omitted.count;
        }
        let mut figures = Self::default();
        for ((kind, [queue, subscription, tenant, topic]), count) in counts {
            let kind = label(serde_json::json!(kind));
            let labels = [
                ("kind", &*kind),
                ("queue", queue),
                ("subscription", subscription),
                ("tenant", tenant),
                ("topic", topic),
            ];
            figures.problems.push(gauge_of(&labels, count as f64));
        }
        for name in CertificateName::ALL {
            let used = list.certificates.iter().find(|life| life.name == *name);
            let expiry = used.map_or(0, |life| life.not_after_ms / 1_000);
            let name = label(serde_json::json!(name));
            figures.certificates.push(gauge_of(&[("certificate", &name)], expiry as f64));
        }
        for count in removals {
            let cause = label(serde_json::json!(count.cause));
            figures.removed.push(counter_of(&[("cause", &cause)], count.messages as f64));
            figures.last_removals.push(gauge_of(&[("cause", &cause)], (count.latest_ms / 1_000) as f64));
        }
        figures
    }

    /// Gives a queue series of its own.
    pub fn add_queue(
        &mut self,
        name: &str,
        removals: impl Iterator<Item = RemovalCount>,
        time_to_expiry_ms: u64,
    ) {
        self.queues.add(&[("queue", name)], removals, time_to_expiry_ms);
    }

    /// Gives a subscription series of its own.
    pub fn add_subscription(
        &mut self,
        topic: &str,
        name: &str,
        removals: impl Iterator<Item = RemovalCount>,
        time_to_expiry_ms: u64,
    ) {
        self.subscriptions.add(&[("subscription", name), ("topic", topic)], removals, time_to_expiry_ms);
    }

    pub(super) fn families(&self) -> Vec<MetricFamily> {
        let gauges = |name, help, series: &[Metric]| family(name, help, MetricType::GAUGE, series.to_vec());
        let counters =
            |name, help, series: &[Metric]| family(name, help, MetricType::COUNTER, series.to_vec());
        vec![
            gauges(
                "cmq_problems",
                "The problems and notes that `cmq status` lists, by kind and subject. Those of a kind beyond --metrics-queues are \
                 counted in one series without a subject. Every broker shows those of the whole cluster, and those of its own \
                 volume, files, certificates and refusals.",
                &self.problems,
            ),
            gauges(
                "cmq_certificate_expiry_timestamp_seconds",
                "Unix time at which a certificate expires, or 0 if the broker has none. The certificate is client, admin, admin_ca, \
                 peer, peer_ca or sns_signing.",
                &self.certificates,
            ),
            counters(
                "cmq_removed_messages_total",
                "Messages of all queues and subscriptions that went without a consumer's delete, by cause. The count is replicated, \
                 survives restarts, and is the same on every broker.",
                &self.removed,
            ),
            gauges(
                "cmq_last_removal_timestamp_seconds",
                "Unix time at which a message last went for a cause, or 0 if none has. It is the same on every broker.",
                &self.last_removals,
            ),
            counters(
                "cmq_queue_removed_messages_total",
                "Messages of a queue that went without a consumer's delete, by cause. A cause other than `expired` has a series once \
                 it has occurred. The count survives restarts, and is the same on every broker.",
                &self.queues.removed,
            ),
            gauges(
                "cmq_queue_time_to_expiry_seconds",
                "Time until the oldest message of a queue expires, or the whole retention if the queue is empty. It is the same on \
                 every broker.",
                &self.queues.times_to_expiry,
            ),
            counters(
                "cmq_subscription_removed_messages_total",
                "Waiting and parked copies of a subscription that went undelivered, by cause. A cause other than `expired` has a \
                 series once it has occurred. The count survives restarts, and is the same on every broker.",
                &self.subscriptions.removed,
            ),
            gauges(
                "cmq_subscription_time_to_expiry_seconds",
                "Time until a waiting or parked copy of a subscription expires, or the whole retention if it has none. It is the \
                 same on every broker.",
                &self.subscriptions.times_to_expiry,
            ),
        ]
    }
}

impl Holders {
    fn add(
        &mut self,
        labels: &[(&str, &str)],
        removals: impl Iterator<Item = RemovalCount>,
        time_to_expiry_ms: u64,
    ) {
        // Most causes never occur in a queue, and each would cost a series for every queue.
        for count in removals.filter(|count| count.messages > 0 || count.cause == RemovalCause::Expired) {
            let cause = label(serde_json::json!(count.cause));
            self.removed.push(counter_of(&[&[("cause", &*cause)], labels].concat(), count.messages as f64));
        }
        self.times_to_expiry.push(gauge_of(labels, time_to_expiry_ms as f64 / 1_000.0));
    }
}

/// A variant as the admin API names it.
fn label(variant: serde_json::Value) -> String {
    variant.as_str().unwrap_or_default().into()
}
