//! The objects that are not as their spec says, for alerts.

use std::collections::{BTreeSet, HashMap};
use std::ops::Deref;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition;
use kube::{Resource, ResourceExt};
use parking_lot::Mutex;
use prometheus::{IntGaugeVec, Registry};

use crate::reason::Reason;

/// One series for each object in trouble, and each of its reasons.
pub(crate) struct Troubles {
    gauge: IntGaugeVec,
    /// The labels of the series, by kind.
    shown: Mutex<HashMap<&'static str, BTreeSet<[String; 4]>>>,
}

impl Troubles {
    pub(super) fn new(registry: &Registry) -> Self {
        let help = "1 while an object is not ready, or its spec waits for a person. It is absent otherwise, and for a stop or a \
            pause, except RevocationPaused.";
        let labels = ["kind", "object_namespace", "name", "reason"];
        Self { gauge: super::gauges(registry, "object_trouble", help, &labels), shown: Mutex::default() }
    }

    /// Replaces the series of a kind. No scrape misses one that stays, which would restart the wait of its alert.
    pub(crate) fn set<K: Resource>(
        &self,
        kind: &'static str,
        objects: &[impl Deref<Target = K>],
        conditions: impl Fn(&K) -> Option<&[Condition]>,
    ) {
        let mut series = BTreeSet::new();
        for object in objects {
            for found in conditions(object).unwrap_or_default().iter().filter(|found| is_trouble(found)) {
                let namespace = object.namespace().unwrap_or_default();
                series.insert([kind.to_owned(), namespace, object.name_any(), found.reason.clone()]);
            }
        }
        series.iter().for_each(|labels| self.gauge.with_label_values(labels).set(1));
        let mut shown = self.shown.lock();
        let shown = shown.entry(kind).or_default();
        shown.difference(&series).for_each(|gone| _ = self.gauge.remove_label_values(gone));
        *shown = series;
    }
}

fn is_trouble(condition: &Condition) -> bool {
    let reason = Reason::named(&condition.reason);
    match (condition.type_.as_str(), reason) {
        (_, Some(Reason::Stopped | Reason::BrokerStopped | Reason::Paused)) => false,
        ("Stalled", _) | (_, Some(Reason::AuthorityMissing | Reason::AuthorityReplaced)) => true,
        ("Ready", _) => condition.status != "True",
        ("Reconciling", _) => reason.is_some_and(Reason::needs_a_person),
        _ => false,
    }
}
