//! Backups on a schedule. No CronJob runs here: the scenarios make the Jobs.

use serde_json::{Value, json};

use super::trust::skip_days;
use super::{
    SHOP, annotate, condition, delete, get, orders, ready, remember_pods, same_pod, says, secret, set,
};
use crate::cluster::api::created;
use crate::cluster::api::kinds::named;
use crate::cluster::scenario::Scenario;
use crate::cluster::world::World;

const RECIPIENT: &str = "age1c897mut5l4e0gxmvzm4ptk58w29w2fnw72qnf45q4h4xe53vvads2m46w7";

fn back_up(world: &World, backup: Value) {
    set(world, "Queue", "orders", "/spec/broker/backup", backup);
}

fn to_s3(world: &World) {
    let s3 = json!({ "bucket": "backups", "credentialsSecretRef": { "name": "s3" } });
    back_up(world, json!({ "schedule": "0 3 * * *", "s3": s3 }));
}

fn credentials(world: &World) {
    secret(world, "s3", &[("AWS_ACCESS_KEY_ID", "a"), ("AWS_SECRET_ACCESS_KEY", "b")]);
}

/// A Job of the CronJob that has ended so.
fn job(world: &World, name: &str, status: Value) {
    let labels = &get(world, "CronJob", "orders-cmq")["spec"]["jobTemplate"]["metadata"]["labels"];
    let metadata = json!({ "name": name, "namespace": SHOP, "labels": labels });
    let ended = world.server.write(|store| {
        created(store, json!({ "apiVersion": "batch/v1", "kind": "Job", "metadata": metadata }));
        store.change(named("Job"), SHOP, name, "kubernetes", true, |job| {
            job["status"] = status;
            Ok(())
        })
    });
    ended.expect("it is there");
}

/// The spec of the next Job's pod.
fn next_pod(world: &World) -> Value {
    let job = &get(world, "CronJob", "orders-cmq")["spec"]["jobTemplate"];
    job["spec"]["template"]["spec"].clone()
}

fn runs_with(world: &World, image: &str, nodes: Value) {
    let pod = next_pod(world);
    assert_eq!(pod["containers"][0]["image"], image);
    assert_eq!(pod["nodeSelector"], nodes);
}

fn encrypts(world: &World) -> bool {
    let flag = json!(format!("--encrypt-to={RECIPIENT}"));
    next_pod(world)["containers"][0]["args"].as_array().is_some_and(|args| args.contains(&flag))
}

/// The ServiceAccount `cloud`, which no Broker may use yet.
pub(super) fn account(world: &World) {
    let metadata = json!({ "name": "cloud", "namespace": SHOP });
    let account = json!({ "apiVersion": "v1", "kind": "ServiceAccount", "metadata": metadata });
    world.server.write(|store| created(store, account));
}

pub(super) fn allow_account(world: &World, brokers: &str) {
    annotate(world, "ServiceAccount", "cloud", "cmq.dev/backups-of", json!(brokers));
}

fn has_no_role(world: &World) {
    say(world, "Invalid");
    let pod = next_pod(world);
    assert_eq!(pod["serviceAccountName"], "orders-cmq");
    assert!(!pod.to_string().contains("--instance-metadata"));
}

/// Both objects serve, and show this reason where users look first.
fn say(world: &World, reason: &str) {
    assert_eq!(condition(world, "Broker", "orders", "BackupReady"), format!("False {reason}"));
    for kind in ["Broker", "Queue"] {
        assert_eq!(condition(world, kind, "orders", "Ready"), format!("True {reason}"), "{kind}");
    }
}

pub(super) const SCENARIOS: &[Scenario] = &[
    Scenario::new(
        "backups wait for what they need",
        &[
            |world| back_up(world, json!({ "schedule": "nightly", "volumeClaimName": "missing" })),
            |world| {
                say(world, "Refused");
                set(world, "Queue", "orders", "/spec/broker/backup/schedule", json!("0 3 * * *"));
            },
            |world| {
                say(world, "ClaimMissing");
                to_s3(world);
            },
            |world| {
                say(world, "SecretMissing");
                assert_eq!(get(world, "CronJob", "orders-cmq")["spec"]["suspend"], true);
                credentials(world);
            },
            |world| delete(world, "CronJob", "orders-cmq"),
        ],
        |world| {
            ready(world, "Broker", &["orders"]);
            assert_eq!(condition(world, "Broker", "orders", "BackupReady"), "True BackupScheduled");
            assert!(same_pod(world, "orders-cmq-0"));
        },
    )
    .after(&[orders, remember_pods]),
    Scenario::new(
        "backups fail, succeed, and are given up",
        &[
            |world| job(world, "first", json!({ "conditions": [{ "type": "Failed", "status": "True" }] })),
            |world| {
                say(world, "BackupFailed");
                assert_eq!(get(world, "Broker", "orders")["status"]["lastBackupTime"], Value::Null);
                let now = world.server.read().now();
                job(world, "second", json!({ "completionTime": now }));
            },
            |world| {
                assert_eq!(condition(world, "Queue", "orders", "Ready"), "True Declared");
                super::allow_removal(world, "Queue", "orders", "backup");
                back_up(world, Value::Null);
            },
        ],
        |world| {
            ready(world, "Broker", &["orders"]);
            assert!(get(world, "Broker", "orders")["status"]["lastBackupTime"].is_string());
            assert_eq!(condition(world, "Broker", "orders", "BackupReady"), "");
            assert_eq!(get(world, "Secret", "orders-cmq-backup-tls"), Value::Null);
        },
    )
    .after(&[orders, credentials, to_s3]),
    Scenario::new(
        "backups are made with the image and on the nodes that serve",
        &[
            |world| {
                set(world, "Queue", "orders", "/spec/broker/image", json!("registry.test/cmq-broker:bad"));
                set(world, "Queue", "orders", "/spec/broker/placement/nodeSelector", json!({ "pool": "b" }));
            },
            |world| {
                runs_with(world, crate::cluster::operator::IMAGE, Value::Null);
                set(world, "Queue", "orders", "/spec/broker/image", json!("registry.test/cmq-broker:2"));
            },
        ],
        |world| runs_with(world, "registry.test/cmq-broker:2", json!({ "pool": "b" })),
    )
    .after(&[orders, credentials, to_s3]),
    Scenario::new(
        "deleting a failed Job makes no backup",
        &[
            |world| {
                job(world, "first", json!({ "conditions": [{ "type": "FailureTarget", "status": "True" }] }))
            },
            |world| {
                say(world, "BackupFailed");
                delete(world, "Job", "first");
            },
        ],
        |world| say(world, "BackupFailed"),
    )
    .after(&[orders, credentials, to_s3]),
    Scenario::new(
        "a pause does not hide that no backup can start",
        &[|world| {
            say(world, "SecretMissing");
            set(world, "Queue", "orders", "/metadata/annotations", json!({ "cmq.dev/paused": "true" }));
        }],
        |world| {
            assert_eq!(condition(world, "Broker", "orders", "Paused"), "True Paused");
            assert_eq!(get(world, "CronJob", "orders-cmq")["spec"]["suspend"], true);
            assert_eq!(condition(world, "Broker", "orders", "BackupReady"), "False SecretMissing");
        },
    )
    .after(&[orders, to_s3]),
    Scenario::new(
        "suspended backups become stale, before the first and after it",
        &[
            |world| {
                assert_eq!(condition(world, "Broker", "orders", "BackupReady"), "False BackupSuspended");
                skip_days(world, 2);
            },
            |world| {
                say(world, "BackupStale");
                let now = world.server.read().now();
                job(world, "first", json!({ "completionTime": now }));
            },
            |world| {
                assert_eq!(condition(world, "Queue", "orders", "Ready"), "True Declared");
                job(world, "second", json!({ "conditions": [{ "type": "Failed", "status": "True" }] }));
            },
            |world| {
                say(world, "BackupFailed");
                skip_days(world, 2);
            },
        ],
        |world| {
            say(world, "BackupStale");
            says(world, "Queue", "orders", "Job second");
        },
    )
    .after(&[orders, credentials, |world| {
        to_s3(world);
        set(world, "Queue", "orders", "/spec/broker/backup/suspend", json!(true));
        set(world, "Queue", "orders", "/spec/broker/backup/maxAgeSeconds", json!(86_400));
    }]),
    Scenario::new(
        "backups stay encrypted until somebody consents",
        &[
            |world| set(world, "Queue", "orders", "/spec/broker/backup/encryptTo", json!([RECIPIENT])),
            |world| {
                assert!(encrypts(world));
                to_s3(world);
            },
            |world| {
                assert_eq!(condition(world, "Queue", "orders", "Stalled"), "True ConsentRequired");
                assert!(encrypts(world));
                super::allow_removal(world, "Queue", "orders", "backup.encryptTo");
            },
        ],
        |world| {
            ready(world, "Queue", &["orders"]);
            assert!(!encrypts(world));
            assert!(same_pod(world, "orders-cmq-0"));
        },
    )
    .after(&[orders, credentials, to_s3, remember_pods]),
    Scenario::new(
        "backups have a cloud role only while its ServiceAccount lists the Broker",
        &[
            |world| {
                let backup = json!({
                    "s3": { "bucket": "backups" }, "serviceAccountName": "cloud", "instanceMetadata": true,
                    "podLabels": { "role": "backups" },
                });
                back_up(world, backup);
            },
            |world| {
                has_no_role(world);
                allow_account(world, "bus, orders");
            },
            |world| {
                assert_eq!(condition(world, "Broker", "orders", "BackupReady"), "True BackupOnDemand");
                let job = &get(world, "CronJob", "orders-cmq")["spec"]["jobTemplate"];
                assert_eq!(job["spec"]["template"]["metadata"]["labels"]["role"], "backups");
                let pod = next_pod(world);
                assert_eq!(pod["serviceAccountName"], "cloud");
                assert_eq!(pod["automountServiceAccountToken"], false);
                assert!(pod.to_string().contains("--instance-metadata"));
                allow_account(world, "orders-2");
            },
            |world| {
                has_no_role(world);
                let labels = json!({ "app.kubernetes.io/instance": "bus" });
                set(world, "Queue", "orders", "/spec/broker/backup/podLabels", labels);
            },
        ],
        |world| says(world, "Broker", "orders", "podLabels[app.kubernetes.io/instance]"),
    )
    .after(&[orders, account]),
];
