//! Restores with a private key, with a cloud role, and with pushes paused.

use serde_json::{Value, json};

use super::backups::{account, allow_account};
use super::storage::backup;
use super::{broker, condition, get, messages, queue, ready, secret, set};
use crate::cluster::scenario::Scenario;
use crate::cluster::world::World;

fn paused_pods(world: &World) -> usize {
    let flag = |ordinal: i32| world.brokers().setting(&format!("shop/bus-cmq-{ordinal}"), "CMQ_PUSH_PAUSED");
    (0..3).filter(|ordinal| flag(*ordinal) == "true").count()
}

pub(super) const SCENARIOS: &[Scenario] = &[
    Scenario::new(
        "only the restore has the private key and the cloud role",
        &[
            |world| {
                let restore = json!({
                    "volumeClaimName": "backup", "name": "slip", "serviceAccountName": "cloud",
                    "decryptionKeySecretRef": { "name": "private", "key": "backup.key" },
                });
                queue(world, "orders", json!({ "broker": { "restore": restore } }));
            },
            |world| {
                assert_eq!(condition(world, "Broker", "orders", "Ready"), "False Invalid");
                assert_eq!(get(world, "StatefulSet", "orders-cmq"), Value::Null);
                allow_account(world, "orders");
            },
            |world| {
                assert_eq!(condition(world, "Broker", "orders", "Ready"), "False SecretMissing");
                secret(world, "private", &[("backup.key", "a")]);
            },
            |world| {
                assert_eq!(condition(world, "Broker", "orders", "Ready"), "False RestoreFailed");
                let pod = &get(world, "Pod", "orders-cmq-0")["spec"];
                assert_eq!(pod["serviceAccountName"], "cloud");
                let restore = &pod["initContainers"][0];
                assert_eq!(restore["args"][6], "--decrypt-with=/etc/cmq/cmq-restore-key/backup.key");
                assert_eq!(restore["volumeMounts"][2]["mountPath"], "/etc/cmq/cmq-restore-key");
                assert!(!pod["containers"].to_string().contains("restore-key"));
                set(world, "Queue", "orders", "/spec/broker/restore/name", json!("latest"));
            },
        ],
        |world| {
            ready(world, "Queue", &["orders"]);
            assert_eq!(messages(world, "found"), Some(3));
            let pod = &get(world, "Pod", "orders-cmq-0")["spec"];
            assert_eq!(pod["serviceAccountName"], "orders-cmq");
            assert!(!pod.to_string().contains("restore-key"));
        },
    )
    .after(&[backup, account]),
    Scenario::new(
        "pushes stay paused after a restore until somebody writes false",
        &[
            |world| {
                let restore = json!({ "volumeClaimName": "backup", "name": "latest" });
                broker(
                    world,
                    "bus",
                    json!({ "replicas": 3, "restore": restore, "push": { "paused": true } }),
                );
            },
            |world| {
                assert_eq!((messages(world, "found"), paused_pods(world)), (Some(3), 3));
                broker(world, "bus", json!({ "replicas": 3 }));
            },
            |world| {
                assert_eq!(condition(world, "Broker", "bus", "Stalled"), "True ConsentRequired");
                assert_eq!(paused_pods(world), 3);
                broker(world, "bus", json!({ "replicas": 3, "push": { "paused": false } }));
            },
        ],
        |world| {
            ready(world, "Broker", &["bus"]);
            assert_eq!(paused_pods(world), 0);
        },
    )
    .after(&[backup]),
];
