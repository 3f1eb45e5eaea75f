//! `status.deadlines` of all Brokers, for alerts.

use std::collections::BTreeSet;

use cmq_crds::broker::Broker;
use jiff::Timestamp;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use kube::ResourceExt;
use parking_lot::Mutex;
use prometheus::{IntGaugeVec, Registry};

use crate::consent::InForce;

/// One series for each deadline of each Broker.
pub(crate) struct Deadlines {
    gauge: IntGaugeVec,
    /// The labels of the series.
    shown: Mutex<BTreeSet<[String; 4]>>,
}

impl Deadlines {
    pub(super) fn new(registry: &Registry) -> Self {
        let help = "Unix time at which a certificate or key of a Broker ends, as in its status.deadlines. The label near is true \
            while a person has to act.";
        let labels = ["broker_namespace", "broker", "deadline", "near"];
        let gauge = super::gauges(registry, "deadline_timestamp_seconds", help, &labels);
        Self { gauge, shown: Mutex::default() }
    }

    /// Replaces all series. No scrape misses one that stays, which would restart the wait of its alert.
    pub(crate) fn set(&self, brokers: &[InForce<Broker>], now: Timestamp) {
        let mut shown = self.shown.lock();
        let before = std::mem::take(&mut *shown);
        for broker in brokers {
            for deadline in broker.status.iter().flat_map(|status| &status.deadlines) {
                let (name, near) = (format!("{:?}", deadline.name), deadline.is_near(&Time(now)));
                let labels =
                    [broker.namespace().unwrap_or_default(), broker.name_any(), name, near.to_string()];
                self.gauge.with_label_values(&labels).set(deadline.time.0.as_second());
                shown.insert(labels);
            }
        }
        before.difference(&shown).for_each(|gone| _ = self.gauge.remove_label_values(gone));
    }
}
