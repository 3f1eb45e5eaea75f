//! Pods join the others and leave them, or lose their volumes. What the others have stays.

use std::time::Duration;

use serde_json::{Value, json};

use super::{
    annotate, broker, condition, delete, get, messages, orders, orders_are_placed, pod, queue, ready,
    remember_pods, same_pod, set, three,
};
use crate::cluster::scenario::{Act, Scenario};
use crate::cluster::world::World;

const ONE: &[Act] = &[orders, orders_are_placed, remember_pods];
const THREE: &[Act] = &[
    |world| queue(world, "orders", json!({ "broker": { "replicas": 3 } })),
    orders_are_placed,
    remember_pods,
];
const THREE_SHARED: &[Act] = &[three, |world| world.brokers().make_queue("found", 3)];

fn scale(world: &World, replicas: u8) {
    set(world, "Queue", "orders", "/spec/broker/replicas", json!(replicas));
}

/// A user deletes a pod and its volume.
fn lose(world: &World, ordinal: u8) {
    delete(world, "PersistentVolumeClaim", &format!("data-orders-cmq-{ordinal}"));
    delete(world, "Pod", &format!("orders-cmq-{ordinal}"));
}

/// A user sets the annotation that the status of the Queue proposes.
fn force_new_cluster(world: &World) {
    let status = get(world, "Queue", "orders")["status"].to_string();
    let (_, proposed) = status.split_once("cmq.dev/force-new-cluster=").expect(&status);
    annotate(world, "Queue", "orders", "cmq.dev/force-new-cluster", json!(proposed[..32]));
}

/// Sees that so many pods of a Broker serve, and that there are no others, nor volumes of others.
fn has_pods(world: &World, broker: &str, pods: usize) {
    ready(world, "Broker", &[broker]);
    let status = &get(world, "StatefulSet", &format!("{broker}-cmq"))["status"];
    assert_eq!((&status["replicas"], &status["readyReplicas"]), (&json!(pods), &json!(pods)));
    assert_eq!(world.brokers().contents().len(), pods, "members");
    for ordinal in 0..9 {
        let claim = get(world, "PersistentVolumeClaim", &format!("data-{broker}-cmq-{ordinal}"));
        assert_eq!(claim != Value::Null, ordinal < pods, "claim {ordinal}");
    }
}

/// Sees the same, that the queue is ready, and that its messages are there.
fn orders_have_pods(world: &World, pods: usize) {
    ready(world, "Queue", &["orders"]);
    has_pods(world, "orders", pods);
    assert_eq!(messages(world, "orders"), Some(7));
}

pub(super) const SCENARIOS: &[Scenario] = &[
    Scenario::new("scale up", &[|world| scale(world, 3)], |world| {
        orders_have_pods(world, 3);
        assert!(same_pod(world, "orders-cmq-0"), "who is there serves on");
    })
    .after(ONE),
    Scenario::new("scale down", &[|world| scale(world, 1)], |world| {
        orders_have_pods(world, 1);
        assert!(same_pod(world, "orders-cmq-0"), "who stays serves on");
    })
    .after(THREE),
    Scenario::new(
        "more shards and copies",
        &[|world| {
            set(world, "Queue", "orders", "/spec/broker/shards", json!(4));
            set(world, "Queue", "orders", "/spec/broker/replicationFactor", json!(5));
        }],
        |world| {
            orders_have_pods(world, 3);
            for name in ["orders-cmq-0", "orders-cmq-1", "orders-cmq-2"] {
                let uid = pod(world, name);
                assert_eq!(world.brokers().shards(&uid), Some(4));
                assert!(same_pod(world, name), "no pod restarts for it");
            }
        },
    )
    .after(THREE),
    Scenario::new(
        "scale to five and back",
        &[
            |world| scale(world, 5),
            |world| {
                orders_have_pods(world, 5);
                scale(world, 3);
            },
        ],
        |world| {
            orders_have_pods(world, 3);
            assert_eq!(
                get(world, "Broker", "orders")["spec"]["shards"],
                5,
                "one for each pod, and they stay"
            );
            assert!((0..3).all(|pod| same_pod(world, &format!("orders-cmq-{pod}"))));
        },
    )
    .after(THREE),
    Scenario::new(
        "scale down, and up again meanwhile",
        &[|world| {
            set(world, "Broker", "bus", "/spec/replicas", json!(1));
            let world = world.clone();
            tokio::spawn(async move {
                // The votes have moved then, and the pods that left are about to go.
                tokio::time::sleep(Duration::from_secs(4)).await;
                set(&world, "Broker", "bus", "/spec/replicas", json!(3));
            });
        }],
        |world| {
            has_pods(world, "bus", 3);
            assert_eq!(messages(world, "found"), Some(3));
        },
    )
    .after(THREE_SHARED),
    Scenario::new(
        "fewer pods after a stop",
        &[
            |world| set(world, "Queue", "orders", "/spec/broker/stopped", json!(true)),
            |world| {
                assert_eq!(pod(world, "orders-cmq-0"), "", "no pod runs");
                scale(world, 1);
                set(world, "Queue", "orders", "/spec/broker/stopped", json!(false));
            },
        ],
        |world| orders_have_pods(world, 1),
    )
    .after(THREE),
    Scenario::new(
        "a claim is deleted before its pod joins",
        &[
            |world| {
                world.brokers().unreachable.insert("shop/orders-cmq-1".into());
                scale(world, 3);
            },
            |world| {
                assert_eq!(
                    world.brokers().contents().len(),
                    2,
                    "the last one joined, and the second did not"
                );
                delete(world, "PersistentVolumeClaim", "data-orders-cmq-1");
                world.brokers().unreachable.clear();
            },
            |_| {},
        ],
        |world| orders_have_pods(world, 3),
    )
    .after(ONE),
    Scenario::new("a volume of three is lost", &[|world| lose(world, 1)], |world| {
        orders_have_pods(world, 3);
        assert!(same_pod(world, "orders-cmq-0") && same_pod(world, "orders-cmq-2"));
    })
    .after(THREE),
    Scenario::new(
        "two volumes of three are lost",
        &[|world| {
            lose(world, 0);
            lose(world, 1);
        }],
        |world| {
            for kind in ["Broker", "Queue"] {
                assert_eq!(condition(world, kind, "orders", "Ready"), "False QuorumLost");
            }
            assert_eq!(world.brokers().contents().len(), 1, "nobody begins anew beside the last one");
            assert_eq!(messages(world, "orders"), Some(7));
            assert!(same_pod(world, "orders-cmq-2"));
        },
    )
    .after(THREE)
    .losing(),
    Scenario::new(
        "a new cluster is forced on the last volume",
        &[
            |world| {
                (0..2).for_each(|ordinal| lose(world, ordinal));
                annotate(world, "Queue", "orders", "cmq.dev/force-new-cluster", json!("true"));
            },
            |world| {
                let status = get(world, "Broker", "orders")["status"].to_string();
                assert!(status.contains("names no surviving volume"), "{status}");
                assert!(same_pod(world, "orders-cmq-2"));
                force_new_cluster(world);
            },
            |world| {
                orders_have_pods(world, 3);
                assert_eq!(
                    get(world, "ConfigMap", "orders-cmq")["data"]["CMQ_FORCE_NEW_CLUSTER"],
                    Value::Null
                );
                (0..2).for_each(|ordinal| lose(world, ordinal));
            },
        ],
        |world| assert_eq!(condition(world, "Broker", "orders", "Ready"), "False QuorumLost", "it acts once"),
    )
    .after(THREE)
    .losing(),
    Scenario::new(
        "a new cluster is forced beside another survivor",
        &[force_new_cluster, |world| {
            assert_eq!(condition(world, "Broker", "orders", "Ready"), "True VolumeLost");
            assert_eq!(get(world, "Broker", "orders")["status"]["readyReplicas"], 4);
            lose(world, 4);
        }],
        |world| orders_have_pods(world, 5),
    )
    .after(&[
        |world| queue(world, "orders", json!({ "broker": { "replicas": 5, "replicationFactor": 5 } })),
        orders_are_placed,
        |world| (0..3).for_each(|ordinal| lose(world, ordinal)),
    ])
    .losing(),
    Scenario::new(
        "three lost volumes are replaced on order",
        &[
            |world| (0..3).for_each(|ordinal| lose(world, ordinal)),
            |world| {
                assert!(condition(world, "Broker", "orders", "Ready").contains("VolumeLost"));
                annotate(world, "Broker", "orders", "cmq.dev/replace-volume", json!("0,1,2"));
            },
        ],
        |world| {
            ready(world, "Queue", &["orders"]);
            has_pods(world, "orders", 3);
            assert_eq!(messages(world, "orders"), Some(0));
        },
    )
    .after(THREE)
    .losing(),
    Scenario::new(
        "a broker of one comes back to three volumes",
        &[
            |world| delete(world, "Broker", "bus"),
            |world| broker(world, "bus", json!({ "replicas": 1 })),
            |world| {
                assert!(condition(world, "Broker", "bus", "Ready").contains("VolumesRetained"));
                super::says(world, "Broker", "bus", "so set replicas to 3");
                annotate(world, "Broker", "bus", "cmq.dev/adopt", json!("true"));
            },
            |world| {
                assert_eq!(condition(world, "Broker", "bus", "Stalled"), "True ConsentRequired");
                assert!(get(world, "PersistentVolumeClaim", "data-bus-cmq-2").is_object());
                super::allow_removal(world, "Broker", "bus", "replicas");
            },
        ],
        |world| {
            has_pods(world, "bus", 1);
            assert_eq!(messages(world, "found"), Some(3));
        },
    )
    .after(THREE_SHARED),
    Scenario::new(
        "scale down to a pod whose claim is being deleted",
        &[
            |world| {
                delete(world, "PersistentVolumeClaim", "data-bus-cmq-0");
                set(world, "Broker", "bus", "/spec/replicas", json!(1));
            },
            |world| {
                assert_eq!(condition(world, "Broker", "bus", "Ready"), "True VolumeDeleted");
                assert_eq!(world.brokers().contents().len(), 3, "nobody left");
                set(world, "Broker", "bus", "/spec/replicas", json!(3));
            },
        ],
        |world| has_pods(world, "bus", 3),
    )
    .after(THREE_SHARED),
];
