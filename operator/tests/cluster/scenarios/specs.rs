//! Specs with fields left out, with deprecated ones, and with side effects.

use serde_json::{Value, json};

use super::{
    apply, broker, condition, decoded, delete, get, messages, orders, queue, ready, remember_pods, same_pod,
    secret, set,
};
use crate::cluster::api::admission::KUBERNETES_1_31;
use crate::cluster::api::kinds::named;
use crate::cluster::scenario::Scenario;
use crate::cluster::world::{NO_RESIZER, World};

fn fifo_without_broker(world: &World) {
    queue(world, "orders.fifo", json!({ "fifo": {} }));
}

fn has_warning(world: &World, kind: &str, reason: &str) -> bool {
    let store = world.server.read();
    let mut events = store.list(named("Event"), None);
    events.any(|event| {
        event["type"] == "Warning" && event["regarding"]["kind"] == kind && event["reason"] == reason
    })
}

/// A text that changes if the StatefulSet of `orders` is recreated, or a claim is written.
fn set_and_claims(world: &World) -> String {
    let uid = get(world, "StatefulSet", "orders-cmq")["metadata"]["uid"].clone();
    let store = world.server.read();
    let claims = store.list(named("PersistentVolumeClaim"), None);
    json!([uid, Vec::from_iter(claims.map(|claim| &claim["metadata"]["resourceVersion"]))]).to_string()
}

pub(super) const SCENARIOS: &[Scenario] = &[
    Scenario::new("spec: a Queue that names no Broker gets its own", &[fifo_without_broker], |world| {
        ready(world, "Queue", &["orders.fifo"]);
        ready(world, "Broker", &["orders-fifo"]);
        assert_eq!(get(world, "Queue", "orders.fifo")["spec"]["broker"]["replicas"], 1);
    }),
    Scenario::new(
        "spec: a deleted Broker with a derived name returns with its volume",
        &[|world| delete(world, "Broker", "orders-fifo")],
        |world| {
            ready(world, "Queue", &["orders.fifo"]);
            assert_eq!(messages(world, "orders.fifo"), Some(7));
        },
    )
    .after(&[
        fifo_without_broker,
        |world| set(world, "Queue", "orders.fifo", "/spec/broker/storage/deletionPolicy", json!("Delete")),
        |world| world.brokers().put_messages("orders.fifo", 7),
    ]),
    Scenario::new(
        "spec: a second Queue does not get the same derived Broker",
        &[
            |world| queue(world, "orders-fifo", json!({ "broker": {} })),
            |world| {
                assert_eq!(condition(world, "Queue", "orders-fifo", "Ready"), "False NameConflict");
                delete(world, "Queue", "orders-fifo");
            },
        ],
        |world| ready(world, "Queue", &["orders.fifo"]),
    )
    .after(&[fifo_without_broker]),
    Scenario::new(
        "spec: deprecated fields keep their meaning",
        &[
            |world| {
                let spec = json!({ "paused": true, "maxVoters": 5, "purgeWaitSeconds": 60, "recreateWaitSeconds": 30 });
                queue(world, "orders", json!({ "broker": spec }));
            },
            |world| {
                assert_eq!(condition(world, "Broker", "orders", "Paused"), "True Paused");
                assert_eq!(get(world, "StatefulSet", "orders-cmq"), Value::Null);
                set(world, "Queue", "orders", "/spec/broker/paused", json!(false));
            },
        ],
        |world| {
            ready(world, "Queue", &["orders"]);
            let pod = super::pod(world, "orders-cmq-0");
            let brokers = world.brokers();
            assert_eq!(brokers.replication_factor(&pod), Some(5));
            assert_eq!(brokers.setting("shop/orders-cmq-0", "CMQ_PURGE_WAIT"), "60");
            assert_eq!(brokers.setting("shop/orders-cmq-0", "CMQ_RECREATE_WAIT"), "30");
            assert_eq!(brokers.setting("shop/orders-cmq-0", "CMQ_ACCOUNT_ID"), Value::Null);
            assert_eq!(brokers.setting("shop/orders-cmq-0", "CMQ_UNDO_SECONDS"), Value::Null);
            assert_eq!(brokers.setting("shop/orders-cmq-0", "CMQ_DISK_IOPS"), Value::Null);
        },
    ),
    Scenario::new(
        "spec: an undo time of 0 reaches the pods",
        &[|world| queue(world, "orders", json!({ "broker": { "undoSeconds": 0 } }))],
        |world| {
            ready(world, "Queue", &["orders"]);
            assert_eq!(world.brokers().setting("shop/orders-cmq-0", "CMQ_UNDO_SECONDS"), "0");
        },
    ),
    Scenario::new(
        "spec: other IOPS roll the pods, and leave the StatefulSet and the claims",
        &[|world| set(world, "Queue", "orders", "/spec/broker/storage/iops", json!(500))],
        |world| {
            ready(world, "Queue", &["orders"]);
            for pod in ["orders-cmq-0", "orders-cmq-1", "orders-cmq-2"] {
                assert!(!same_pod(world, pod), "{pod}");
                assert_eq!(world.brokers().setting(&format!("shop/{pod}"), "CMQ_DISK_IOPS"), "500");
            }
            assert_eq!(get(world, "ConfigMap", "before")["data"]["storage"], set_and_claims(world));
        },
    )
    .after(&[
        |world| queue(world, "orders", json!({ "broker": { "replicas": 3, "storage": { "iops": 240 } } })),
        remember_pods,
        |world| {
            let note = json!({
                "apiVersion": "v1", "kind": "ConfigMap", "metadata": { "name": "before", "namespace": super::SHOP },
                "data": { "storage": set_and_claims(world) },
            });
            world.server.write(|store| crate::cluster::api::created(store, note));
        },
    ]),
    Scenario::new(
        "spec: the account id and the external host reach the binding",
        &[|world| set(world, "Broker", "bus", "/spec/accountId", json!("123456789012"))],
        |world| {
            assert_eq!(world.brokers().setting("shop/bus-cmq-0", "CMQ_ACCOUNT_ID"), "123456789012");
            let url = decoded(&get(world, "Secret", "work")["data"]["QUEUE_URL"]);
            assert_eq!(url, "https://queues.example:9324/123456789012/work");
        },
    )
    .after(&[|world| {
        let client = json!({ "dnsNames": ["queues.example"], "omitServiceNames": true });
        broker(world, "bus", json!({ "tls": { "client": client } }));
        queue(world, "work", json!({ "brokerRef": { "name": "bus" }, "bindingSecretName": "work" }));
    }]),
    Scenario::new(
        "spec: the region reaches the pods, statuses and bindings",
        &[|world| set(world, "Broker", "bus", "/spec/region", json!("eu-west-1"))],
        |world| {
            assert_eq!(world.brokers().setting("shop/bus-cmq-0", "CMQ_REGION"), "eu-west-1");
            assert_eq!(get(world, "Topic", "events")["status"]["arn"], "arn:eu-west-1:events");
            let entry = |secret, name: &str| decoded(&get(world, "Secret", secret)["data"][name]);
            assert_eq!(entry("events", "TOPIC_ARN"), "arn:eu-west-1:events");
            assert_eq!([entry("events", "AWS_REGION"), entry("work", "AWS_REGION")], ["eu-west-1"; 2]);
        },
    )
    .after(&[|world| {
        broker(world, "bus", json!({ "replicas": 3 }));
        for (kind, name) in [("Queue", "work"), ("Topic", "events")] {
            apply(world, kind, name, json!({ "brokerRef": { "name": "bus" }, "bindingSecretName": name }));
        }
    }]),
    Scenario::new(
        "spec: backups need no schedule",
        &[|world| {
            secret(world, "s3", &[("AWS_ACCESS_KEY_ID", "a"), ("AWS_SECRET_ACCESS_KEY", "b")]);
            let s3 = json!({ "bucket": "backups", "credentialsSecretRef": { "name": "s3" } });
            set(world, "Queue", "orders", "/spec/broker/backup", json!({ "s3": s3 }));
        }],
        |world| {
            ready(world, "Broker", &["orders"]);
            assert_eq!(condition(world, "Broker", "orders", "BackupReady"), "True BackupOnDemand");
        },
    )
    .after(&[orders]),
    Scenario::new(
        "spec: two replicas and added shards cause warnings",
        &[|world| set(world, "Queue", "orders", "/spec/broker/shards", json!(2))],
        |world| {
            for kind in ["Queue", "Broker"] {
                assert_eq!(condition(world, kind, "orders", "FaultTolerant"), "False TwoReplicas");
                assert!(has_warning(world, kind, "TwoReplicas"), "{kind}");
                assert!(has_warning(world, kind, "AddingShards"), "{kind}");
            }
        },
    )
    .after(&[|world| queue(world, "orders", json!({ "broker": { "replicas": 2 } }))]),
    Scenario::new(
        "spec: a pending growth is lowered on Kubernetes 1.31",
        &[|world| set(world, "Queue", "orders", "/spec/broker/storage/size", json!("20Gi"))],
        |world| {
            assert_eq!(condition(world, "Broker", "orders", "StorageReady"), "False Resizing");
            let template = &get(world, "StatefulSet", "orders-cmq")["spec"]["volumeClaimTemplates"][0];
            assert_eq!(template["spec"]["resources"]["requests"]["storage"], "20Gi");
        },
    )
    .after(&[orders, |world| {
        for name in [KUBERNETES_1_31, NO_RESIZER] {
            let metadata = json!({ "name": name, "namespace": super::SHOP });
            let switch = json!({ "apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata });
            world.server.write(|store| crate::cluster::api::created(store, switch));
        }
        set(world, "Queue", "orders", "/spec/broker/storage/size", json!("200Gi"));
    }]),
];
