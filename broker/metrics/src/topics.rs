//! Topics and subscriptions. Counters are of this broker, and add up; gauges are of the cluster, and the same at every broker.

use cmq_admin::topics::SubscriptionStatus;
use prometheus::proto::{Metric, MetricFamily, MetricType};

use super::families::{counter, counter_of, family, gauge, gauge_of};

/// One look at the topics.
#[derive(Clone, Debug, Default)]
pub struct TopicsFigures {
    /// Topics that exist.
    pub topics: usize,
    /// Subscriptions that exist.
    pub subscriptions: usize,
    /// Those of them that do not deliver.
    pub failing: usize,
    /// Messages in all outboxes and FIFO topics.
    pub backlog: u64,
    /// Of all topics, also those that are gone.
    pub totals: TopicTotals,
    /// The topics with series of their own, each with its published messages.
    pub published: Vec<(String, u64)>,
    /// The archives with series of their own.
    pub archives: Vec<ArchiveFigures>,
    /// The subscriptions with series of their own.
    pub shown: Vec<SubscriptionFigures>,
}

/// The archive of one topic.
#[derive(Clone, Debug)]
pub struct ArchiveFigures {
    /// The name of the topic.
    pub topic: String,
    /// Bytes of its messages.
    pub bytes: u64,
    /// Age of its oldest message; 0 if it is empty.
    pub age_ms: u64,
}

/// One subscription.
#[derive(Clone, Debug)]
pub struct SubscriptionFigures {
    /// Its status.
    pub status: SubscriptionStatus,
    /// What this broker did for it.
    pub totals: TopicTotals,
}

/// What this broker did since its start.
#[derive(Clone, Debug, Default)]
pub struct TopicTotals {
    /// Messages whose publish was acknowledged.
    pub published: u64,
    /// Copies that a queue or an endpoint took.
    pub delivered: u64,
    /// Tries that a queue or an endpoint refused.
    pub failed_tries: u64,
    /// One for each reason.
    pub given_up: Vec<GivenUp>,
}

/// Copies that were given up for one reason.
#[derive(Clone, Copy, Debug)]
pub struct GivenUp {
    /// The value of the label.
    pub reason: &'static str,
    /// Those that a dead-letter queue took.
    pub dead_lettered: u64,
    /// Those that are lost.
    pub dropped: u64,
}

/// A series of each subscription: its name without prefix, its help and its value.
type Series = (&'static str, &'static str, fn(&SubscriptionFigures) -> f64);

const GAUGES: [Series; 3] = [
    (
        "backlog_messages",
        "Messages that wait for a subscription, including those that its FIFO topic has not fanned \
        out.",
        |one| one.status.backlog as f64,
    ),
    ("oldest_message_age_seconds", "Age of the oldest message that waits for a subscription.", |one| {
        one.status.oldest_age_ms.unwrap_or(0) as f64 / 1_000.0
    }),
    ("failing", "1 while a subscription fails to deliver. Its status has the cause.", |one| {
        f64::from(one.status.failure.is_some())
    }),
];

const COUNTERS: [Series; 3] = [
    ("delivered_messages_total", "Copies that the target of a subscription took.", |one| {
        one.totals.delivered as f64
    }),
    ("failed_deliveries_total", "Delivery attempts of a subscription that failed.", |one| {
        one.totals.failed_tries as f64
    }),
    ("given_up_messages_total", "Copies of a subscription that were dead-lettered or dropped.", |one| {
        one.totals.given_up.iter().map(|given_up| given_up.dead_lettered + given_up.dropped).sum::<u64>()
            as f64
    }),
];

pub(super) fn families(figures: &TopicsFigures) -> Vec<MetricFamily> {
    let totals = &figures.totals;
    let given_up = totals.given_up.iter().flat_map(|given_up| {
        [("dead_lettered", given_up.dead_lettered), ("dropped", given_up.dropped)].map(|(outcome, count)| {
            counter_of(&[("outcome", outcome), ("reason", given_up.reason)], count as f64)
        })
    });
    let published =
        figures.published.iter().map(|(topic, count)| counter_of(&[("topic", topic)], *count as f64));
    let of_archives = |name, help, value: fn(&ArchiveFigures) -> f64| {
        let series = figures.archives.iter().map(|one| gauge_of(&[("topic", &one.topic)], value(one)));
        family(name, help, MetricType::GAUGE, series.collect())
    };
    let mut families = vec![
        gauge("cmq_topics", "Topics that exist.", figures.topics as f64),
        gauge("cmq_subscriptions", "Subscriptions that exist.", figures.subscriptions as f64),
        gauge("cmq_subscriptions_failing", "Subscriptions that do not deliver.", figures.failing as f64),
        gauge(
            "cmq_undelivered_messages",
            "Messages in all outboxes and FIFO topics.",
            figures.backlog as f64,
        ),
        counter("cmq_published_messages_total", "Messages published to topics.", totals.published as f64),
        counter(
            "cmq_delivered_messages_total",
            "Copies that a queue or an endpoint took.",
            totals.delivered as f64,
        ),
        counter(
            "cmq_failed_deliveries_total",
            "Delivery attempts that failed, of all subscriptions.",
            totals.failed_tries as f64,
        ),
        family(
            "cmq_given_up_messages_total",
            "Copies that subscriptions gave up. The outcome is dead_lettered or dropped. The runbook of CmqMessagesGivenUp \
             explains the reasons.",
            MetricType::COUNTER,
            given_up.collect(),
        ),
        family(
            "cmq_topic_published_messages_total",
            "Messages published to a topic.",
            MetricType::COUNTER,
            published.collect(),
        ),
        of_archives("cmq_topic_archive_bytes", "Bytes of the messages in the archive of a topic.", |one| {
            one.bytes as f64
        }),
        of_archives(
            "cmq_topic_archive_age_seconds",
            "Age of the oldest message in the archive of a topic. It stays below the retention if `maxBytes` is the limit.",
            |one| one.age_ms as f64 / 1_000.0,
        ),
    ];
    families.extend(GAUGES.map(|series| of_each(&figures.shown, series, MetricType::GAUGE, gauge_of)));
    families.extend(COUNTERS.map(|series| of_each(&figures.shown, series, MetricType::COUNTER, counter_of)));
    families
}

fn of_each(
    subscriptions: &[SubscriptionFigures],
    (name, help, value): Series,
    kind: MetricType,
    metric: impl Fn(&[(&str, &str)], f64) -> Metric,
) -> MetricFamily {
    let metrics = subscriptions
        .iter()
        .map(|one| metric(&[("subscription", &one.status.name), ("topic", &one.status.topic)], value(one)));
    family(&format!("cmq_subscription_{name}"), help, kind, metrics.collect())
}
