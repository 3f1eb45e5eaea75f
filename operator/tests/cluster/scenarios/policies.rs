//! The quotas and policies of other people's clusters.

use serde_json::{Value, json};

use super::{
    SHOP, broker, condition, delete, edit, get, queue, ready, remember_pods, same_pod, says, set, three,
};
use crate::cluster::api::admission::{CLASS_QUOTA, TEAM_POLICY};
use crate::cluster::api::created;
use crate::cluster::scenario::Scenario;
use crate::cluster::world::World;

const DEFAULT_CONTAINER: &str = "kubectl.kubernetes.io/default-container";

pub(super) const SCENARIOS: &[Scenario] = &[
    Scenario::new(
        "policy: a quota refuses the claims of another class",
        &[
            |world| set(world, "Broker", "bus", "/spec/storage/storageClassName", json!("fixed")),
            |world| {
                assert!((0..3).all(|pod| same_pod(world, &format!("bus-cmq-{pod}"))), "no volume is given up");
                assert_eq!(condition(world, "Broker", "bus", "StorageReady"), "False QuotaExceeded");
                says(world, "Broker", "bus", "exceeded quota: class-quota");
                delete(world, "ConfigMap", CLASS_QUOTA);
            },
        ],
        |world| ready(world, "Broker", &["bus"]),
    )
    .after(&[three, remember_pods, |world| sign(world, CLASS_QUOTA)]),
    Scenario::new(
        "policy: a quota refuses the successor of a claim that was deleted",
        &[|world| delete(world, "PersistentVolumeClaim", "data-bus-cmq-1")],
        |world| {
            says(world, "Broker", "bus", "exceeded quota: class-quota");
            assert_eq!(condition(world, "Broker", "bus", "FaultTolerant"), "False QuotaExceeded");
            assert_eq!(condition(world, "Broker", "bus", "StorageReady"), "False VolumePending");
        },
    )
    .after(&[
        |world| broker(world, "bus", json!({ "replicas": 3, "storage": { "storageClassName": "fixed" } })),
        |world| sign(world, CLASS_QUOTA),
    ]),
    Scenario::new(
        "policy: every child needs a label",
        &[|world| {
            let backup = json!({ "volumeClaimName": "backup" });
            let broker = json!({
                "commonMetadata": metadata(), "tls": { "client": {} }, "networkPolicy": {}, "podMonitor": {}, "backup": backup,
                "quotas": [{ "namespace": "*", "queues": 9 }],
            });
            queue(world, "orders", json!({ "bindingSecretName": "binding", "broker": broker }));
        }],
        |world| {
            ready(world, "Queue", &["orders"]);
            all_children_have_metadata(world);
        },
    )
    .after(&[super::storage::backup, |world| sign(world, TEAM_POLICY)]),
    Scenario::new(
        "policy: labels come later, and then a claim is replaced",
        &[
            |world| set(world, "Broker", "bus", "/spec/commonMetadata", metadata()),
            |world| {
                all_children_have_metadata(world);
                sign(world, TEAM_POLICY);
                delete(world, "PersistentVolumeClaim", "data-bus-cmq-1");
            },
        ],
        |world| ready(world, "Broker", &["bus"]),
    )
    .after(&[three]),
    Scenario::new(
        "policy: the operator's keys are refused in commonMetadata",
        &[|world| set(world, "Broker", "bus", "/spec/commonMetadata/labels", json!({ "cmq.dev/volume": "kept" }))],
        |world| {
            assert_eq!(condition(world, "Broker", "bus", "Stalled"), "True Invalid");
            assert!(get(world, "PodDisruptionBudget", "bus-cmq")["metadata"]["labels"]["cmq.dev/volume"].is_null());
        },
    )
    .after(&[|world| broker(world, "bus", json!({}))]),
    Scenario::new(
        "pods of an earlier release get their default container with the next rollout",
        &[
            |world| set(world, "Broker", "bus", "/spec/storage/size", json!("20Gi")),
            |world| {
                assert!(same_pod(world, "bus-cmq-0") && default_container(world).is_null());
                world.upgrade("registry.test/cmq-broker:2");
            },
        ],
        |world| assert_eq!(default_container(world), "broker"),
    )
    .after(&[
        |world| broker(world, "bus", json!({})),
        |world| {
            edit(world, "StatefulSet", "bus-cmq", &mut |set| {
                set["spec"]["template"]["metadata"].as_object_mut().unwrap().remove("annotations");
            });
        },
        remember_pods,
    ]),
];

fn sign(world: &World, name: &str) {
    let sign =
        json!({ "apiVersion": "v1", "kind": "ConfigMap", "metadata": { "name": name, "namespace": SHOP } });
    world.server.write(|store| created(store, sign));
}

fn metadata() -> Value {
    json!({ "labels": { "team": "a" }, "annotations": { "example.com/owner": "b" } })
}

fn default_container(world: &World) -> Value {
    get(world, "Pod", "bus-cmq-0")["metadata"]["annotations"][DEFAULT_CONTAINER].clone()
}

/// The console key belongs to all Brokers of a namespace, and the revisions to Kubernetes.
fn all_children_have_metadata(world: &World) {
    for ((kind, _, name), object) in world.server.read().all() {
        let metadata = &object.value["metadata"];
        let is_child = metadata["labels"]["app.kubernetes.io/managed-by"] == "cmq-operator";
        if is_child && *kind != "ControllerRevision" && name != "cmq-console" {
            assert_eq!(metadata["labels"]["team"], "a", "{kind} {name}");
            assert_eq!(metadata["annotations"]["example.com/owner"], "b", "{kind} {name}");
        }
    }
}
