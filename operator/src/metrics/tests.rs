//! The operator's metrics, and their section of `docs/reference/metrics.md`.

use std::path::Path;

use cmq_crds::broker::{Broker, BrokerSpec, BrokerStatus};

use super::*;

const COMMAND: &str = "CMQ_UPDATE=1 cargo test -p cmq-operator --lib documented";
const HEADING: &str = "\n## Operator\n";

fn row(family: &prometheus::proto::MetricFamily) -> String {
    let kind = format!("{:?}", family.get_field_type()).to_lowercase();
    let labels = Vec::from_iter(family.get_metric()[0].get_label().iter().map(|label| label.name()));
    format!("| `{}` | {kind} | {} | {} |\n", family.name(), labels.join(", "), family.help())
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
    show_deadline(&metrics, Some(0));
    let rows: String = metrics.registry().gather().iter().map(row).collect();
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../docs/reference/metrics.md");
    let written = std::fs::read_to_string(&path).unwrap();
    let (broker, _) = written.split_once(HEADING).expect("the reference has a section for the operator");
    let wanted = format!(
        "{broker}{HEADING}\n<!-- Written by `{COMMAND}`. -->\n\
         The operator serves these metrics at `GET /metrics` on its own port, 8080 by default.\n\n\
         | Name | Type | Labels | Meaning |\n|---|---|---|---|\n{rows}"
    );
    if std::env::var_os("CMQ_UPDATE").is_some() {
        std::fs::write(&path, wanted).unwrap();
    } else {
        assert!(written == wanted, "docs/reference/metrics.md is out of date: {COMMAND}");
    }
}

/// Shows a Broker whose deadline is at 200 s and near from 100 s on, at a Unix time. Without a time, the Broker is gone.
fn show_deadline(metrics: &Metrics, now: Option<i64>) {
    let deadline = serde_json::json!({
        "name": "ClientAuthorityChange", "time": "1970-01-01T00:03:20Z", "warningTime": "1970-01-01T00:01:40Z",
    });
    let broker = serde_json::json!({
        "kind": "Broker", "metadata": { "name": "bus" }, "spec": {}, "status": { "deadlines": [deadline] },
    });
    let brokers = Vec::from_iter(now.map(|_| serde_json::from_value(broker).unwrap()));
    metrics.deadlines().set(&brokers, jiff::Timestamp::from_second(now.unwrap_or_default()).unwrap());
}

#[test]
fn a_deadline_has_one_series_as_long_as_its_broker_is_there() {
    let metrics = Metrics::new();
    for (now, near) in [(Some(99), Some(false)), (Some(100), Some(true)), (None, None)] {
        show_deadline(&metrics, now);
        let page = prometheus::TextEncoder::new().encode_to_string(&metrics.registry().gather()).unwrap();
        let found =
            page.lines().filter_map(|line| line.strip_prefix("cmq_operator_deadline_timestamp_seconds"));
        let labels = r#"broker="bus",broker_namespace="",deadline="ClientAuthorityChange""#;
        let expected = near.map(|near| format!(r#"{{{labels},near="{near}"}} 200"#));
        assert_eq!(Vec::from_iter(found), Vec::from_iter(expected));
    }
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
    metrics.set_brokers(&Vec::<Arc<Broker>>::new());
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
    metrics.set_brokers(&Vec::<Arc<Broker>>::new());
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
