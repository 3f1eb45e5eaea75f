//! What the operator counts about itself. `docs/reference/metrics.md` lists every name.

use std::collections::BTreeSet;
use std::ops::Deref;
use std::sync::Arc;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use cmq_crds::broker::Broker;
use kube::ResourceExt;
use parking_lot::Mutex;
use prometheus::core::Collector;
use prometheus::{
    GaugeVec, HistogramOpts, HistogramVec, IntCounterVec, IntGauge, IntGaugeVec, Opts, Registry,
};
use tokio::time::Instant;

use crate::broker_state::backup_trouble;
use crate::reason::Reason;
use deadlines::Deadlines;
use trouble::Troubles;

mod deadlines;
mod trouble;

/// Begins every name.
const PREFIX: &str = "cmq_operator";

/// The counters, registered.
pub struct Metrics {
    registry: Registry,
    reconciles: IntCounterVec,
    errors: IntCounterVec,
    durations: HistogramVec,
    in_flight: IntGaugeVec,
    watch_last_success: GaugeVec,
    watch_errors: IntCounterVec,
    objects: IntGaugeVec,
    leader: IntGauge,
    broker_calls: IntCounterVec,
    rollout_steps: IntCounterVec,
    resizes: IntCounterVec,
    missing_pods: IntGaugeVec,
    last_roll_step: IntGaugeVec,
    backup_failing: IntGaugeVec,
    backup_stale: IntGaugeVec,
    backup_last_success: IntGaugeVec,
    /// The labels that these four may have.
    brokers: Mutex<BTreeSet<[String; 2]>>,
    troubles: Troubles,
    deadlines: Deadlines,
}

impl Metrics {
    /// Counters that start at zero.
    pub fn new() -> Self {
        let registry = Registry::new();
        let info = gauges(&registry, "build_info", "Always 1. The label names the version.", &["version"]);
        info.with_label_values(&[env!("CARGO_PKG_VERSION")]).set(1);
        let buckets = vec![0.01, 0.05, 0.1, 0.25, 0.5, 1.0, 2.5, 5.0, 10.0, 30.0, 60.0];
        let durations = options("reconcile_duration_seconds", "Time of one reconciliation.");
        let last = options(
            "watch_last_success_timestamp_seconds",
            "Unix time at which the operator last opened a watch. It reopens each \
                every 200 s.",
        );
        let leader = options("leader", "1 while this operator is the active one.");
        // Prometheus gives the label `namespace` to the operator's own.
        let of_broker = ["broker_namespace", "broker"];
        Self {
            reconciles: counters(
                &registry,
                "reconcile_total",
                "Finished reconciliations. The result is ok, error, or cut_off by a shutdown.",
                &["kind", "result"],
            ),
            errors: counters(
                &registry,
                "reconcile_errors_total",
                "Failed reconciliations. The reason is api, forbidden or timeout.",
                &["kind", "reason"],
            ),
            durations: register(
                &registry,
                HistogramVec::new(HistogramOpts::from(durations).buckets(buckets), &["kind"]),
            ),
            in_flight: gauges(&registry, "reconcile_inflight", "Reconciliations in progress.", &["kind"]),
            watch_last_success: register(&registry, GaugeVec::new(last, &["kind"])),
            watch_errors: counters(
                &registry,
                "watch_errors_total",
                "Watches that could not be opened.",
                &["kind"],
            ),
            objects: gauges(&registry, "store_objects", "Objects in the operator's cache.", &["kind"]),
            leader: register(&registry, IntGauge::with_opts(leader)),
            broker_calls: counters(
                &registry,
                "broker_calls_total",
                "Calls of the brokers' admin API. The result is ok, refused or unreachable.",
                &["operation", "result"],
            ),
            rollout_steps: counters(
                &registry,
                "rollout_steps_total",
                "Progress of rolling updates. The result is step, done or stuck.",
                &["result"],
            ),
            resizes: counters(
                &registry,
                "resize_total",
                "Volume expansions. The result is begun, done or refused.",
                &["result"],
            ),
            missing_pods: gauges(
                &registry,
                "missing_pods",
                "Pods of a Broker that should serve, and do not; 0 while it is stopped.",
                &of_broker,
            ),
            last_roll_step: gauges(
                &registry,
                "last_roll_step_timestamp_seconds",
                "Unix time at which this operator last stopped a pod of a Broker in a rolling update; absent before the first.",
                &of_broker,
            ),
            backup_failing: gauges(
                &registry,
                "backup_failing",
                "1 while the last backup of a Broker has failed or is stale, or none can start; 0 while backups are suspended.",
                &of_broker,
            ),
            backup_stale: gauges(
                &registry,
                "backup_stale",
                "1 while no backup of a Broker has succeeded within backup.maxAgeSeconds.",
                &of_broker,
            ),
            backup_last_success: gauges(
                &registry,
                "backup_last_success_timestamp_seconds",
                "Unix time at which the last backup of spec.backup was stored; 0 before the first.",
                &of_broker,
            ),
            brokers: Mutex::default(),
            troubles: Troubles::new(&registry),
            deadlines: Deadlines::new(&registry),
            registry,
        }
    }

    /// What a scrape reads.
    pub fn registry(&self) -> &Registry {
        &self.registry
    }

    /// A look at an object of a kind (`broker`, `queue`) begins. Dropped without a word, it was cut off.
    pub(crate) fn reconcile(self: &Arc<Self>, kind: &'static str) -> Reconcile {
        self.in_flight.with_label_values(&[kind]).inc();
        Reconcile { metrics: self.clone(), kind, begun: Instant::now(), result: "cut_off" }
    }

    /// A watch of this resource (`queues`) was opened.
    pub(crate) fn watch_opened(&self, resource: &str) {
        self.watch_last_success.with_label_values(&[resource]).set(unix_time().as_secs_f64());
    }

    /// A watch of this resource could not be opened.
    pub(crate) fn watch_failed(&self, resource: &str) {
        self.watch_errors.with_label_values(&[resource]).inc();
    }

    /// So many objects of a kind are known.
    pub(crate) fn set_objects(&self, kind: &str, objects: usize) {
        self.objects.with_label_values(&[kind]).set(i64::try_from(objects).unwrap_or(i64::MAX));
    }

    pub(crate) fn troubles(&self) -> &Troubles {
        &self.troubles
    }

    pub(crate) fn deadlines(&self) -> &Deadlines {
        &self.deadlines
    }

    /// These are all Brokers. No scrape misses one that stays, which would begin the wait of its alerts anew.
    pub(crate) fn set_brokers(&self, brokers: &[impl Deref<Target = Broker>]) {
        self.troubles.set("broker", brokers, |broker| Some(&broker.status.as_ref()?.conditions));
        let mut shown = self.brokers.lock();
        let before = std::mem::take(&mut *shown);
        for broker in brokers {
            let labels = [broker.namespace().unwrap_or_default(), broker.name_any()];
            self.missing_pods.with_label_values(&labels).set(missing_pods(broker).into());
            if broker.spec.backup.is_some() {
                self.set_backups(&labels, broker);
            } else {
                self.forget_backups(&labels);
            }
            shown.insert(labels);
        }
        for gone in before.difference(&shown) {
            _ = self.missing_pods.remove_label_values(gone);
            _ = self.last_roll_step.remove_label_values(gone);
            self.forget_backups(gone);
        }
    }

    fn set_backups(&self, labels: &[String; 2], broker: &Broker) {
        let last = broker.status.as_ref().and_then(|status| status.last_backup_time.as_ref());
        self.backup_last_success.with_label_values(labels).set(last.map_or(0, |time| time.0.as_second()));
        let is_stopped =
            broker.spec.stopped && broker.status.as_ref().is_some_and(|status| status.replicas == Some(0));
        let is_suspended = is_stopped || broker.spec.backup.as_ref().is_some_and(|backup| backup.suspend);
        let fails = !is_suspended && backup_trouble(broker).is_some();
        self.backup_failing.with_label_values(labels).set(fails.into());
        let is_stale = matches!(backup_trouble(broker), Some((Reason::BackupStale, _)));
        self.backup_stale.with_label_values(labels).set(is_stale.into());
    }

    fn forget_backups(&self, labels: &[String; 2]) {
        _ = self.backup_last_success.remove_label_values(labels);
        _ = self.backup_stale.remove_label_values(labels);
        _ = self.backup_failing.remove_label_values(labels);
    }

    /// Whether this process leads.
    pub(crate) fn set_leader(&self, leads: bool) {
        self.leader.set(leads.into());
    }

    /// A call of a broker's admin API ended: `ok`, `refused`, `unreachable`.
    pub(crate) fn broker_called(&self, operation: &str, result: &str) {
        self.broker_calls.with_label_values(&[operation, result]).inc();
    }

    /// A rolling change has ended a pod of this Broker.
    pub(crate) fn roll_step(&self, namespace: &str, broker: &str) {
        self.rollout_steps.with_label_values(&["step"]).inc();
        let labels = [namespace, broker].map(str::to_owned);
        let mut shown = self.brokers.lock();
        self.last_roll_step.with_label_values(&labels).set(unix_time().as_secs() as i64);
        shown.insert(labels);
    }

    /// A rolling change came to an end: `done`, `stuck`.
    pub(crate) fn rollout(&self, result: &str) {
        self.rollout_steps.with_label_values(&[result]).inc();
    }

    /// A growth of volumes: `begun`, `done`, `refused`.
    pub(crate) fn resize(&self, result: &str) {
        self.resizes.with_label_values(&[result]).inc();
    }
}

impl Default for Metrics {
    fn default() -> Self {
        Self::new()
    }
}

/// A look at an object that is under way.
pub(crate) struct Reconcile {
    metrics: Arc<Metrics>,
    kind: &'static str,
    begun: Instant,
    result: &'static str,
}

impl Reconcile {
    /// It did what could be done.
    pub(crate) fn done(mut self) {
        self.result = "ok";
    }

    /// It failed: `api`, `forbidden`, `timeout`.
    pub(crate) fn failed(mut self, reason: &str) {
        self.metrics.errors.with_label_values(&[self.kind, reason]).inc();
        self.result = "error";
    }

    fn took(&self) -> Duration {
        self.begun.elapsed()
    }
}

impl Drop for Reconcile {
    fn drop(&mut self) {
        self.metrics.in_flight.with_label_values(&[self.kind]).dec();
        self.metrics.reconciles.with_label_values(&[self.kind, self.result]).inc();
        self.metrics.durations.with_label_values(&[self.kind]).observe(self.took().as_secs_f64());
    }
}

/// Pods that should serve and do not, by the status. Those that are to leave count too: they may still have messages.
fn missing_pods(broker: &Broker) -> i32 {
    if broker.spec.stopped {
        return 0;
    }
    let status = broker.status.as_ref();
    let there = status.and_then(|status| status.replicas).unwrap_or(0);
    let ready = status.and_then(|status| status.ready_replicas).unwrap_or(0);
    broker.spec.replicas.max(there) - ready
}

fn unix_time() -> Duration {
    SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default()
}

fn options(name: &str, help: &str) -> Opts {
    Opts::new(format!("{PREFIX}_{name}"), help)
}

fn counters(registry: &Registry, name: &str, help: &str, labels: &[&str]) -> IntCounterVec {
    register(registry, IntCounterVec::new(options(name, help), labels))
}

fn gauges(registry: &Registry, name: &str, help: &str, labels: &[&str]) -> IntGaugeVec {
    register(registry, IntGaugeVec::new(options(name, help), labels))
}

fn register<C: Collector + Clone + 'static>(registry: &Registry, collector: prometheus::Result<C>) -> C {
    let collector = collector.expect("names are constant and right");
    registry.register(Box::new(collector.clone())).expect("each name is registered once");
    collector
}

#[cfg(test)]
mod tests;
