//! How near subscriptions are to the bounds of their backlog and their parked copies. All values are of the cluster.

use cmq_admin::topics::SubscriptionStatus;
use prometheus::proto::{MetricFamily, MetricType};

use super::families::{family, gauge, gauge_of};

/// One look at all subscriptions.
#[derive(Clone, Debug, Default)]
pub struct DeliveryFigures {
    shown: Vec<SubscriptionStatus>,
    sums: [f64; SUMS.len()],
    maxima: [f64; MAXIMA.len()],
}

/// A gauge's name, its help, and its value for one subscription.
type Gauge = (&'static str, &'static str, fn(&SubscriptionStatus) -> f64);

const OF_EACH: [Gauge; 6] = [
    (
        "cmq_subscription_backlog_usage_ratio",
        "Share of its bound that a subscription's backlog takes; 1 is full.",
        backlog_usage,
    ),
    ("cmq_subscription_parked_messages", "Parked copies of a subscription.", parked),
    ("cmq_subscription_parked_usage_ratio", "Share of their bound that parked copies take.", parked_usage),
    ("cmq_subscription_oldest_parked_age_seconds", "Time since the oldest copy was parked.", parked_age),
    (
        "cmq_subscription_suspended",
        "1 while a subscription gets no new copies, because its backlog is full.",
        suspended,
    ),
    (
        "cmq_subscription_missed_messages",
        "Messages that a subscription missed while it was suspended.",
        |one| one.missed as f64,
    ),
];

const SUMS: [Gauge; 2] = [
    ("cmq_parked_messages", "Parked copies of all subscriptions.", parked),
    ("cmq_subscriptions_suspended", "Subscriptions that get no new copies.", suspended),
];

const MAXIMA: [Gauge; 4] = [
    ("cmq_subscriptions_max_backlog_usage_ratio", "Usage of the fullest backlog.", backlog_usage),
    ("cmq_subscriptions_oldest_message_age_seconds", "Age of the oldest copy in any backlog.", backlog_age),
    ("cmq_subscriptions_max_parked_usage_ratio", "Highest usage by parked copies.", parked_usage),
    ("cmq_subscriptions_oldest_parked_age_seconds", "Longest time that any copy is parked.", parked_age),
];

impl DeliveryFigures {
    /// The first `shown_max` of `all` get series of their own. Sums and maxima cover the others too.
    pub fn new(mut all: Vec<SubscriptionStatus>, shown_max: usize) -> Self {
        let sums = SUMS.map(|(.., value)| all.iter().fold(0.0, |sum, one| sum + value(one)));
        let maxima = MAXIMA.map(|(.., value)| all.iter().map(value).fold(0.0, f64::max));
        all.truncate(shown_max);
        Self { shown: all, sums, maxima }
    }

    pub(super) fn families(&self) -> Vec<MetricFamily> {
        let of_each = OF_EACH.map(|(name, help, value)| {
            let series = |one: &SubscriptionStatus| {
                gauge_of(&[("subscription", &one.name), ("topic", &one.topic)], value(one))
            };
            family(name, help, MetricType::GAUGE, self.shown.iter().map(series).collect())
        });
        let of_all = SUMS.into_iter().zip(self.sums).chain(MAXIMA.into_iter().zip(self.maxima));
        of_all.map(|((name, help, _), value)| gauge(name, help, value)).chain(of_each).collect()
    }
}

fn backlog_usage(status: &SubscriptionStatus) -> f64 {
    f64::from(status.backlog_percent) / 100.0
}

fn backlog_age(status: &SubscriptionStatus) -> f64 {
    status.oldest_age_ms.unwrap_or(0) as f64 / 1_000.0
}

fn parked(status: &SubscriptionStatus) -> f64 {
    status.parked as f64
}

fn parked_usage(status: &SubscriptionStatus) -> f64 {
    f64::from(status.parked_percent) / 100.0
}

fn parked_age(status: &SubscriptionStatus) -> f64 {
    status.oldest_parked_age_ms.unwrap_or(0) as f64 / 1_000.0
}

fn suspended(status: &SubscriptionStatus) -> f64 {
    f64::from(status.suspended_since_ms.is_some())
}

#[cfg(test)]
mod tests {
    use prometheus::TextEncoder;

    use super::*;

    fn status(name: &str, scale: u32) -> SubscriptionStatus {
        let mut one = SubscriptionStatus::default();
        (one.topic, one.name) = ("t".into(), name.into());
        (one.backlog_percent, one.parked_percent) = (10 * scale, 20 * scale);
        (one.parked, one.missed, one.suspended_since_ms) = (scale.into(), 7, Some(1));
        one.oldest_age_ms = Some((3_000 * scale).into());
        one.oldest_parked_age_ms = Some((4_000 * scale).into());
        one
    }

    #[test]
    fn a_subscription_without_series_counts_in_sums_and_maxima() {
        let figures = DeliveryFigures::new(vec![status("a", 1), status("b", 2)], 1);
        let page = TextEncoder::new().encode_to_string(&figures.families()).unwrap();
        let expected = [
            "cmq_parked_messages 3",
            "cmq_subscriptions_suspended 2",
            "cmq_subscriptions_max_backlog_usage_ratio 0.2",
            "cmq_subscriptions_oldest_message_age_seconds 6",
            "cmq_subscriptions_max_parked_usage_ratio 0.4",
            "cmq_subscriptions_oldest_parked_age_seconds 8",
            r#"cmq_subscription_backlog_usage_ratio{subscription="a",topic="t"} 0.1"#,
            r#"cmq_subscription_parked_messages{subscription="a",topic="t"} 1"#,
            r#"cmq_subscription_parked_usage_ratio{subscription="a",topic="t"} 0.2"#,
            r#"cmq_subscription_oldest_parked_age_seconds{subscription="a",topic="t"} 4"#,
            r#"cmq_subscription_suspended{subscription="a",topic="t"} 1"#,
            r#"cmq_subscription_missed_messages{subscription="a",topic="t"} 7"#,
        ];
        assert_eq!(Vec::from_iter(page.lines().filter(|line| !line.starts_with('#'))), expected);
    }
}
