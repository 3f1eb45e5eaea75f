//! Names, types and labels are those of `docs/metrics.md`.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use cmq_crds::broker::{BrokerSpec, BrokerStatus};

use super::*;

type Families = BTreeMap<String, (String, BTreeSet<String>)>;

/// The rows of the page whose names are ours.
fn documented() -> Families {
    let page =
        std::fs::read_to_string(Path::new(env!("CARGO_MANIFEST_DIR")).join("../docs/metrics.md")).unwrap();
    let row = |line: &str| {
        let mut cells = line.split('|').map(str::trim).skip(1);
        let name = cells.next()?.strip_prefix('`')?.strip_suffix('`')?;
        let kind = cells.next()?.to_owned();
        let labels = cells.next()?.split(',').map(str::trim).filter(|label| !label.is_empty());
        name.starts_with(PREFIX).then(|| (name.to_owned(), (kind, labels.map(str::to_owned).collect())))
    };
    page.lines().filter_map(row).collect()
}

#[test]
fn every_metric_is_documented_and_every_documented_one_is_there() {
    let metrics = Arc::new(Metrics::new());
    metrics.reconcile("queue").failed("api");
    metrics.watch_opened("queues");
    metrics.watch_failed("queues");
    metrics.set_objects("queue", 3);
    metrics.set_leader(true);
    metrics.broker_called("declare", "ok");
    metrics.roll_step("", "bus");
    metrics.resize("done");
    metrics.set_brokers(&[backed_up("BackupScheduled"), backed_up("AuthorityMissing")]);
    let family = |family: &prometheus::proto::MetricFamily| {
        let labels = family.get_metric()[0].get_label().iter().map(|label| label.name().to_owned()).collect();
        (family.name().to_owned(), (format!("{:?}", family.get_field_type()).to_lowercase(), labels))
    };
    let shown: Families = metrics.registry().gather().iter().map(family).collect();
    assert_eq!(shown, documented());
}

#[test]
fn a_look_that_is_cut_off_is_counted() {
    let metrics = Arc::new(Metrics::new());
    let look = metrics.reconcile("queue");
    assert_eq!(metrics.in_flight.with_label_values(&["queue"]).get(), 1);
    drop(look);
    metrics.reconcile("queue").done();
    assert_eq!(metrics.in_flight.with_label_values(&["queue"]).get(), 0);
    for result in ["cut_off", "ok"] {
        assert_eq!(metrics.reconciles.with_label_values(&["queue", result]).get(), 1, "{result}");
    }
}

fn backed_up(reason: &str) -> Arc<Broker> {
    let time = "1970-01-01T00:01:00Z";
    let condition =
        serde_json::json!({ "type": "BackupReady", "reason": reason, "lastTransitionTime": time });
    let status = serde_json::json!({ "conditions": [condition], "lastBackupTime": time });
    let backup = serde_json::json!({ "schedule": "0 3 * * *", "volumeClaimName": "backup" });
    let spec = BrokerSpec { backup: serde_json::from_value(backup).unwrap(), ..BrokerSpec::default() };
    Arc::new(Broker { status: serde_json::from_value(status).unwrap(), ..Broker::new("bus", spec) })
}

#[test]
fn backups_are_shown_as_long_as_their_broker_is_there() {
    let metrics = Metrics::new();
    for (reason, failing) in [("BackupFailed", 1), ("BackupSuspended", 0), ("SecretMissing", 1)] {
        metrics.set_brokers(&[backed_up(reason)]);
        assert_eq!(metrics.backup_failing.with_label_values(&["", "bus"]).get(), failing, "{reason}");
    }
    assert_eq!(metrics.backup_last_success.with_label_values(&["", "bus"]).get(), 60);
    metrics.set_brokers(&[]);
    assert!(metrics.registry().gather().iter().all(|family| !family.name().contains("backup")));
}

#[test]
fn backups_are_shown_only_while_they_are_asked_for() {
    let metrics = Metrics::new();
    metrics.set_brokers(&[backed_up("BackupFailed")]);
    metrics.set_brokers(&[Arc::new(Broker::new("bus", BrokerSpec::default()))]);
    assert!(metrics.registry().gather().iter().all(|family| !family.name().contains("backup")));
}

#[test]
fn pods_that_should_serve_and_do_not_are_counted() {
    let metrics = Metrics::new();
    for (what, stopped, there, ready, missing) in [
        ("all serve", false, Some(3), Some(3), 0),
        ("one has no node", false, Some(3), Some(2), 1),
        ("one is not created", false, Some(2), Some(2), 1),
        ("nothing is known yet", false, None, None, 3),
        ("two are to leave", false, Some(5), Some(5), 0),
        ("two are to leave, and one has no node", false, Some(5), Some(4), 1),
        ("stopped", true, Some(0), Some(0), 0),
    ] {
        let spec = BrokerSpec { replicas: 3, stopped, ..BrokerSpec::default() };
        let status = BrokerStatus { replicas: there, ready_replicas: ready, ..BrokerStatus::default() };
        metrics.set_brokers(&[Arc::new(Broker { status: Some(status), ..Broker::new("bus", spec) })]);
        assert_eq!(metrics.missing_pods.with_label_values(&["", "bus"]).get(), missing, "{what}");
    }
    metrics.roll_step("", "one-that-is-gone");
    metrics.set_brokers(&[]);
    let names = Vec::from_iter(metrics.registry().gather().iter().map(|family| family.name().to_owned()));
    assert!(
        names.iter().all(|name| !name.contains("missing_pods") && !name.contains("last_roll")),
        "{names:?}"
    );
}

#[test]
fn suspended_backups_fire_no_alert() {
    let metrics = Metrics::new();
    for (what, stopped, suspend, pods, fails) in [
        ("stopped", true, false, 0, 0),
        ("the stop waits", true, false, 1, 1),
        ("suspended", false, true, 1, 0),
    ] {
        let mut broker = Arc::unwrap_or_clone(backed_up("BackupFailed"));
        broker.spec.stopped = stopped;
        broker.status.as_mut().unwrap().replicas = Some(pods);
        broker.spec.backup.as_mut().unwrap().suspend = suspend;
        metrics.set_brokers(&[Arc::new(broker)]);
        assert_eq!(metrics.backup_failing.with_label_values(&["", "bus"]).get(), fails, "{what}");
    }
}

#[test]
fn stale_backups_fire_an_alert_also_while_suspended() {
    let metrics = Metrics::new();
    for (reason, stale) in [("BackupStale", 1), ("BackupFailed", 0)] {
        let mut broker = Arc::unwrap_or_clone(backed_up(reason));
        broker.spec.backup.as_mut().unwrap().suspend = true;
        metrics.set_brokers(&[Arc::new(broker)]);
        assert_eq!(metrics.backup_stale.with_label_values(&["", "bus"]).get(), stale, "{reason}");
    }
}
