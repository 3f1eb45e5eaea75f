//! Wrong edits: fields that vanish, typos, and requests that no node can meet.

use serde_json::{Value, json};

use super::{
    SHOP, annotate, broker, condition, get, messages, orders_are_placed, queue, ready, remember_pods,
    same_pod, says, secret, set, shared,
};
use crate::cluster::scenario::Scenario;
use crate::cluster::world::{SMALL_NODE, World};

pub(super) const SCENARIOS: &[Scenario] = &[
    Scenario::new(
        "slip: a Queue loses spec.broker, and gets it back",
        &[lose_broker, |world| {
            is_held(world, "Queue");
            says(
                world,
                "Queue",
                "orders",
                r#"cmq.dev/allow-removal="access,tls.client,networkPolicy,replicas""#,
            );
            protected_queue(world);
        }],
        |world| {
            ready(world, "Queue", &["orders"]);
            assert!(same_pod(world, "orders-cmq-2"));
        },
    )
    .after(&[protected_queue, orders_are_placed, remember_pods]),
    Scenario::new(
        "slip: a Broker loses its spec, with consent at last",
        &[
            |world| broker(world, "orders", json!({ "shards": 1 })),
            |world| {
                is_held(world, "Broker");
                annotate(
                    world,
                    "Broker",
                    "orders",
                    "cmq.dev/allow-removal",
                    json!("access,tls.client,networkPolicy,replicas"),
                );
            },
        ],
        |world| {
            ready(world, "Broker", &["orders"]);
            assert!(
                get(world, "Pod", "orders-cmq-1").is_null()
                    && get(world, "NetworkPolicy", "orders-cmq").is_null()
            );
        },
    )
    .after(&[
        |world| broker(world, "orders", protected(world)),
        |world| {
            queue(
                world,
                "orders",
                json!({ "brokerRef": { "name": "orders" }, "bindingSecretName": "binding" }),
            )
        },
        orders_are_placed,
        remember_pods,
    ]),
    Scenario::new(
        "slip: replicas vanishes, and is then written as 1",
        &[lose_broker, |world| {
            assert_eq!(get(world, "Broker", "orders")["spec"]["replicas"], 3);
            queue(world, "orders", json!({ "bindingSecretName": "binding", "broker": { "replicas": 1 } }));
        }],
        |world| {
            ready(world, "Queue", &["orders"]);
            assert!(get(world, "Pod", "orders-cmq-1").is_null());
        },
    )
    .after(&[|world| queue(world, "orders", json!({ "broker": { "replicas": 3 } }))]),
    Scenario::new(
        "slip: the storage class and allowedNamespaces vanish",
        &[|world| {
            broker(world, "bus", json!({ "replicas": 3 }));
            super::delete(world, "PersistentVolumeClaim", "data-bus-cmq-1");
        }],
        |world| {
            says(
                world,
                "Broker",
                "bus",
                r#"cmq.dev/allow-removal="allowedNamespaces,storage.storageClassName""#,
            );
            let claim = get(world, "PersistentVolumeClaim", "data-bus-cmq-1");
            assert!(claim["metadata"]["deletionTimestamp"].is_null());
            assert_eq!(claim["spec"]["storageClassName"], "fixed");
        },
    )
    .after(&[|world| {
        let teams = json!({ "names": ["bank"] });
        broker(
            world,
            "bus",
            json!({ "replicas": 3, "storage": { "storageClassName": "fixed" }, "allowedNamespaces": teams }),
        );
    }]),
    Scenario::new(
        "slip: a typo in deadLetter.queueRef",
        &[|world| {
            set(world, "Queue", "work", "/spec/deadLetter/queueRef/name", json!("daed"));
            set(world, "Queue", "work", "/spec/delaySeconds", json!(5));
        }],
        |world| {
            says(world, "Queue", "work", "Queue shop/daed does not exist; dead letters still go to dead.");
            let work = world.brokers().contents()[0].1["work"].clone();
            assert_eq!(
                (work.dead_letter.as_deref(), work.attributes.settings.delay_seconds),
                (Some("dead"), 5)
            );
        },
    )
    .after(&[shared]),
    Scenario::new(
        "slip: typos in brokerRef and queueName are corrected",
        &[
            |world| queue(world, "new", json!({ "brokerRef": { "name": "bsu" }, "queueName": "work" })),
            |world| set(world, "Queue", "new", "/spec/brokerRef/name", json!("bus")),
            |world| {
                assert_eq!(condition(world, "Queue", "new", "Ready"), "False Renaming");
                set(world, "Queue", "new", "/spec/queueName", json!("word"));
            },
        ],
        |world| ready(world, "Queue", &["new", "work"]),
    )
    .after(&[shared]),
    Scenario::new(
        "slip: a lower request fits once the pod without a vote has it",
        &[|world| {
            assert_eq!(condition(world, "Broker", "bus", "Reconciling"), "True Unschedulable");
            request(world, "250m");
        }],
        |world| ready(world, "Broker", &["bus"]),
    )
    .after(&[small_node, |world| request(world, "500m")]),
];

#[test]
fn a_rollout_that_lacks_a_node_says_so_and_ends_no_voter() {
    use std::sync::Mutex;
    static SEEN: Mutex<Vec<String>> = Mutex::new(Vec::new());
    const SCENARIO: Scenario = Scenario::new(
        "a request is raised too far",
        &[|world| {
            request(world, "900m");
            let world = world.clone();
            tokio::spawn(async move {
                tokio::time::sleep(std::time::Duration::from_secs(120)).await;
                let kinds = ["Reconciling", "AllReplicasReady"];
                SEEN.lock().unwrap().extend(kinds.map(|kind| condition(&world, "Broker", "bus", kind)));
            });
        }],
        |world| {
            assert_eq!(*SEEN.lock().unwrap(), ["True Unschedulable", "False Unschedulable"]);
            says(world, "Broker", "bus", "Insufficient cpu");
            assert_eq!((0..3).filter(|pod| same_pod(world, &format!("bus-cmq-{pod}"))).count(), 2);
        },
    )
    .after(&[small_node, |world| request(world, "250m"), remember_pods]);
    SCENARIO.record();
}

fn protected(world: &World) -> Value {
    secret(world, "keys", &[("keys.yaml", "- {id: a, secret: b}")]);
    let access = json!({ "keysSecretRef": { "name": "keys", "key": "keys.yaml" } });
    json!({ "replicas": 3, "access": access, "tls": { "client": {} }, "networkPolicy": {}, "memory": "128Mi" })
}

fn protected_queue(world: &World) {
    queue(world, "orders", json!({ "bindingSecretName": "binding", "broker": protected(world) }));
}

fn lose_broker(world: &World) {
    queue(world, "orders", json!({ "bindingSecretName": "binding" }));
}

/// Sees that the status asks for consent, and that pods, messages, policy and binding are as they were.
fn is_held(world: &World, kind: &str) {
    assert_eq!(condition(world, kind, "orders", "Stalled"), "True ConsentRequired");
    assert!((0..3).all(|pod| same_pod(world, &format!("orders-cmq-{pod}"))));
    assert!(get(world, "NetworkPolicy", "orders-cmq").is_object());
    assert_eq!(super::decoded(&get(world, "Secret", "binding")["data"]["password"]), "b");
    assert_eq!(messages(world, "orders"), Some(7));
}

fn small_node(world: &World) {
    let sign = json!({ "apiVersion": "v1", "kind": "ConfigMap", "metadata": { "name": SMALL_NODE, "namespace": SHOP } });
    world.server.write(|store| crate::cluster::api::created(store, sign));
}

fn request(world: &World, cpu: &str) {
    broker(world, "bus", json!({ "replicas": 3, "resources": { "requests": { "cpu": cpu } } }));
}
