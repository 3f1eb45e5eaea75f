//! Volumes grow, cannot grow, and are lost.

use serde_json::{Value, json};

use super::{
    SHOP, annotate, broker, condition, delete, get, messages, orders, orders_are_placed, ready,
    remember_pods, same_pod, set, three,
};
use crate::cluster::scenario::Scenario;
use crate::cluster::world::{NO_REGISTRY, World};

/// What the operator says of a claim that outlived its Broker.
fn volume(world: &World, claim: &str) -> Value {
    get(world, "PersistentVolumeClaim", claim)["metadata"]["labels"]["cmq.dev/volume"].clone()
}

/// A volume with a backup of the queue `found` with 3 messages.
pub(super) fn backup(world: &World) {
    let claim = json!({
        "apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": { "name": "backup", "namespace": SHOP },
        "spec": { "accessModes": ["ReadWriteOnce"], "resources": { "requests": { "storage": "1Gi" } } },
    });
    world.server.write(|store| crate::cluster::api::created(store, claim));
    world.brokers().keep_backup("backup", "latest", "found", 3);
}

/// A Broker whose first pod started without its backup is stopped, to get new volumes.
fn stop_for_new_volumes(world: &World) {
    assert_eq!(condition(world, "Broker", "bus", "Ready"), "False RestoreFailed");
    set(world, "Broker", "bus", "/spec/stopped", json!(true));
}

fn delete_claims(world: &World) {
    for claim in claims(world).iter().filter_map(|claim| claim["metadata"]["name"].as_str()) {
        delete(world, "PersistentVolumeClaim", claim);
    }
}

fn start(world: &World) {
    set(world, "Broker", "bus", "/spec/stopped", json!(false));
}

fn is_restored(world: &World) {
    ready(world, "Broker", &["bus"]);
    assert_eq!(messages(world, "found"), Some(3));
}

/// The claims of three pods.
fn claims(world: &World) -> [Value; 3] {
    [0, 1, 2].map(|pod| get(world, "PersistentVolumeClaim", &format!("data-bus-cmq-{pod}")))
}

pub(super) const SCENARIOS: &[Scenario] = &[
    Scenario::new(
        "begin with a backup",
        &[
            |world| {
                let restore = json!({ "volumeClaimName": "slip", "name": "of-yesterday" });
                broker(world, "bus", json!({ "replicas": 3, "restore": restore }));
            },
            |world| {
                assert_eq!(condition(world, "Broker", "bus", "Ready"), "False ClaimMissing");
                set(world, "Broker", "bus", "/spec/restore/volumeClaimName", json!("backup"));
            },
            |world| {
                assert_eq!(condition(world, "Broker", "bus", "Ready"), "False RestoreFailed");
                set(world, "Broker", "bus", "/spec/restore/name", json!("latest"));
            },
            |world| {
                assert_eq!(messages(world, "found"), Some(3));
                world.brokers().put_messages("found", 5);
                // What is newer than the backup comes from the others.
                delete(world, "PersistentVolumeClaim", "data-bus-cmq-0");
                delete(world, "Pod", "bus-cmq-0");
            },
        ],
        |world| {
            ready(world, "Broker", &["bus"]);
            assert_eq!(get(world, "StatefulSet", "bus-cmq")["status"]["readyReplicas"], 3);
            assert_eq!(get(world, "Pod", "bus-cmq-0")["spec"]["initContainers"], Value::Null);
            assert_eq!(messages(world, "found"), Some(5));
        },
    )
    .after(&[backup]),
    Scenario::new(
        "a backup is wanted, and an empty volume is adopted",
        &[
            |world| {
                let restore = json!({ "volumeClaimName": "backup", "name": "latest" });
                broker(world, "bus", json!({ "restore": restore }));
                annotate(world, "Broker", "bus", "cmq.dev/adopt", json!("true"));
            },
            stop_for_new_volumes,
            delete_claims,
            start,
        ],
        is_restored,
    )
    .after(&[
        backup,
        |world| broker(world, "bus", json!({ "restore": { "volumeClaimName": "backup", "name": "slip" } })),
        |world| delete(world, "Broker", "bus"),
    ]),
    Scenario::new(
        "a backup is wanted after the first pod was created",
        &[
            |world| {
                set(world, "Broker", "bus", "/spec/restore", json!({ "volumeClaimName": "slip", "name": "latest" }));
                delete(world, "ConfigMap", NO_REGISTRY);
            },
            |world| {
                assert_eq!(condition(world, "Broker", "bus", "Ready"), "False ClaimMissing");
                set(world, "Broker", "bus", "/spec/restore/volumeClaimName", json!("backup"));
            },
            stop_for_new_volumes,
            delete_claims,
            start,
        ],
        is_restored,
    )
    .after(&[backup, |world| {
        let metadata = json!({ "name": NO_REGISTRY, "namespace": SHOP });
        let outage = json!({ "apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata });
        world.server.write(|store| crate::cluster::api::created(store, outage));
        three(world);
    }]),
    Scenario::new(
        "a backup is wanted, and the pod template takes its container away",
        &[
            |world| {
                let restore = json!({ "volumeClaimName": "backup", "name": "latest" });
                let template = json!({ "spec": { "$patch": "replace" } });
                broker(world, "bus", json!({ "restore": restore, "podTemplate": template }));
            },
            |world| {
                assert_eq!(condition(world, "Broker", "bus", "Ready"), "False RestoreFailed");
                set(world, "Broker", "bus", "/spec/restore", json!(null));
            },
        ],
        |world| ready(world, "Broker", &["bus"]),
    )
    .after(&[backup]),
    Scenario::new(
        "grow the volume",
        &[|world| set(world, "Queue", "orders", "/spec/broker/storage/size", json!("20Gi"))],
        |world| {
            ready(world, "Queue", &["orders"]);
            ready(world, "Broker", &["orders"]);
            assert_eq!(get(world, "PersistentVolumeClaim", "data-orders-cmq-0")["status"]["capacity"]["storage"], "20Gi");
            let template = &get(world, "StatefulSet", "orders-cmq")["spec"]["volumeClaimTemplates"][0];
            assert_eq!(template["spec"]["resources"]["requests"]["storage"], "20Gi");
            assert!(same_pod(world, "orders-cmq-0"), "growing needs no new pod");
            assert_eq!(messages(world, "orders"), Some(7));
        },
    )
    .after(&[orders, orders_are_placed, remember_pods]),
    Scenario::new(
        "grow three volumes and change the image at once",
        &[|world| {
            let spec = json!({ "replicas": 3, "storage": { "size": "20Gi" }, "image": "registry.test/cmq-broker:2" });
            broker(world, "bus", spec);
        }],
        |world| {
            ready(world, "Broker", &["bus"]);
            for pod in 0..3 {
                let claim = get(world, "PersistentVolumeClaim", &format!("data-bus-cmq-{pod}"));
                assert_eq!(claim["status"]["capacity"]["storage"], "20Gi");
                assert!(!same_pod(world, &format!("bus-cmq-{pod}")));
            }
        },
    )
    .after(&[three, remember_pods]),
    Scenario::new(
        "a volume that cannot grow",
        &[
            |world| set(world, "Broker", "bus", "/spec/storage/size", json!("20Gi")),
            |world| {
                assert!(condition(world, "Broker", "bus", "StorageReady").starts_with("False"));
                set(world, "Broker", "bus", "/spec/storage/size", json!("10Gi"));
            },
        ],
        |world| {
            ready(world, "Broker", &["bus"]);
            assert!(same_pod(world, "bus-cmq-0"));
        },
    )
    .after(&[|world| broker(world, "bus", json!({ "storage": { "storageClassName": "fixed" } })), remember_pods]),
    Scenario::new(
        "a policy puts a storage class into the claim template",
        &[|world| broker(world, "policed", json!({}))],
        |world| ready(world, "Broker", &["policed"]),
    ),
    Scenario::new(
        "volumes of another storage class",
        &[|world| set(world, "Broker", "bus", "/spec/storage/storageClassName", json!("fixed"))],
        |world| {
            ready(world, "Broker", &["bus"]);
            for claim in claims(world) {
                assert_eq!(claim["spec"]["storageClassName"], "fixed");
            }
            assert_eq!(messages(world, "found"), Some(3));
        },
    )
    .after(&[three, |world| world.brokers().make_queue("found", 3)]),
    Scenario::new(
        "back from a storage class that no pod can mount",
        &[
            |world| set(world, "Broker", "bus", "/spec/storage/storageClassName", json!("broken")),
            |world| set(world, "Broker", "bus", "/spec/storage/storageClassName", json!("grows")),
            |world| {
                let said = get(world, "Broker", "bus")["status"]["conditions"].to_string();
                assert!(said.contains("if bus-cmq-2 cannot use it, delete this claim"), "{said}");
                delete(world, "PersistentVolumeClaim", "data-bus-cmq-2");
            },
        ],
        |world| {
            ready(world, "Broker", &["bus"]);
            assert_eq!(messages(world, "found"), Some(3));
        },
    )
    .after(&[three, |world| world.brokers().make_queue("found", 3)]),
    Scenario::new(
        "three volumes that cannot grow",
        &[|world| set(world, "Broker", "bus", "/spec/storage/size", json!("20Gi"))],
        |world| {
            ready(world, "Broker", &["bus"]);
            for claim in claims(world) {
                assert_eq!(claim["status"]["capacity"]["storage"], "20Gi");
            }
            assert_eq!(messages(world, "found"), Some(3));
        },
    )
    .after(&[
        |world| broker(world, "bus", json!({ "replicas": 3, "storage": { "storageClassName": "fixed" } })),
        |world| world.brokers().make_queue("found", 3),
    ]),
    Scenario::new(
        "the claim of one of three pods is deleted, and they restart",
        &[|world| {
            delete(world, "PersistentVolumeClaim", "data-bus-cmq-1");
            annotate(world, "Broker", "bus", "cmq.dev/restart-at", json!("now"));
        }],
        |world| {
            ready(world, "Broker", &["bus"]);
            assert!((0..3).all(|pod| !same_pod(world, &format!("bus-cmq-{pod}"))));
            assert_eq!(messages(world, "found"), Some(3));
        },
    )
    .after(&[three, remember_pods, |world| world.brokers().make_queue("found", 3)]),
    Scenario::new(
        "smaller volumes take three pods",
        &[
            |world| set(world, "Broker", "bus", "/spec/storage/size", json!("10Gi")),
            |world| {
                assert_eq!(condition(world, "Broker", "bus", "StorageReady"), "False ShrinkRefused");
                set(world, "Broker", "bus", "/spec/replicas", json!(3));
            },
        ],
        |world| {
            ready(world, "Broker", &["bus"]);
            for claim in claims(world) {
                assert_eq!(claim["status"]["capacity"]["storage"], "10Gi");
            }
            assert_eq!(messages(world, "found"), Some(3));
        },
    )
    .after(&[|world| broker(world, "bus", json!({ "storage": { "size": "20Gi" } })), |world| world.brokers().make_queue("found", 3)]),
    Scenario::new(
        "the claim of a pod that serves is deleted",
        &[|world| delete(world, "PersistentVolumeClaim", "data-orders-cmq-0")],
        |world| {
            assert_eq!(condition(world, "Broker", "orders", "Ready"), "True VolumeDeleted");
            assert_eq!(condition(world, "Queue", "orders", "Ready"), "True VolumeDeleted");
            assert!(same_pod(world, "orders-cmq-0"), "its data would go with it");
            assert_eq!(messages(world, "orders"), Some(7));
        },
    )
    .after(&[orders, orders_are_placed, remember_pods]),
    Scenario::new(
        "a lost volume is replaced on order",
        &[
            |world| {
                delete(world, "PersistentVolumeClaim", "data-orders-cmq-0");
                delete(world, "Pod", "orders-cmq-0");
            },
            |world| {
                assert!(condition(world, "Broker", "orders", "Ready").contains("VolumeLost"));
                annotate(world, "Broker", "orders", "cmq.dev/replace-volume", json!("0"));
            },
        ],
        |world| {
            ready(world, "Broker", &["orders"]);
            ready(world, "Queue", &["orders"]);
            assert_eq!(messages(world, "orders"), Some(0));
        },
    )
    .after(&[orders, orders_are_placed])
    .losing(),
    Scenario::new(
        "a broker comes back to its volumes, unless it wants a backup",
        &[
            |world| delete(world, "Broker", "bus"),
            |world| broker(world, "bus", json!({ "restore": { "volumeClaimName": "backup", "name": "latest" } })),
            |world| {
                assert!(condition(world, "Broker", "bus", "Ready").contains("VolumesRetained"));
                assert_eq!(volume(world, "data-bus-cmq-0"), "kept");
                broker(world, "bus", json!({}));
            },
        ],
        |world| {
            ready(world, "Broker", &["bus"]);
            assert_eq!(messages(world, "found"), Some(3));
            assert_eq!(volume(world, "data-bus-cmq-0"), "adopted");
        },
    )
    .after(&[|world| broker(world, "bus", json!({})), |world| world.brokers().make_queue("found", 3)]),
];
