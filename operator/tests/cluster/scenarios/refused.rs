//! The API server refuses what a spec asks for, or a node cannot start it.

use serde_json::{Value, json};

use super::{
    broker, condition, delete, edit, get, orders, orders_are_placed, pod, ready, remember_pods, same_pod,
    secret, set, shared, three,
};
use crate::cluster::api::admission::QUOTA;
use crate::cluster::scenario::Scenario;
use crate::cluster::world::World;

/// A priority class that the cluster lacks.
fn unknown_class() -> Value {
    json!({ "priorityClassName": "missing" })
}

/// A quota that is used up.
pub(crate) fn quota(world: &World) {
    let metadata = json!({ "name": QUOTA, "namespace": super::SHOP });
    let quota = json!({ "apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata });
    world.server.write(|store| crate::cluster::api::created(store, quota));
}

/// The message of a condition.
fn message(world: &World, name: &str, condition: &str) -> String {
    let conditions = get(world, "Broker", name)["status"]["conditions"].clone();
    let found = conditions.as_array().into_iter().flatten().find(|found| found["type"] == condition);
    found.map_or_else(String::new, |found| super::text(&found["message"]))
}

pub(super) const SCENARIOS: &[Scenario] = &[
    Scenario::new(
        "the only pod is refused after a change",
        &[|world| set(world, "Queue", "orders", "/spec/broker/placement", unknown_class())],
        |world| {
            assert_eq!(condition(world, "Queue", "orders", "Stalled"), "True Refused");
            super::says(world, "Queue", "orders", "no PriorityClass");
            assert!(super::same_pod(world, "orders-cmq-0"));
        },
    )
    .after(&[orders, orders_are_placed, super::remember_pods]),
    Scenario::new(
        "the pods of a new Broker of three are refused",
        &[
            |world| broker(world, "bus", json!({ "replicas": 3, "placement": unknown_class() })),
            |world| {
                assert_eq!(pod(world, "bus-cmq-0"), "");
                assert_eq!(condition(world, "Broker", "bus", "Ready"), "False Refused");
                let said = message(world, "bus", "Ready");
                assert!(
                    said.contains("does not create bus-cmq-0: pods is forbidden: no PriorityClass"),
                    "{said}"
                );
                set(world, "Broker", "bus", "/spec/placement", json!({}));
            },
        ],
        |world| ready(world, "Broker", &["bus"]),
    ),
    Scenario::new(
        "a new Broker of three names a Secret that is not there",
        &[
            |world| {
                let volume = json!({ "name": "extra", "secret": { "secretName": "slip" } });
                let template = json!({ "spec": { "volumes": [volume] } });
                broker(world, "bus", json!({ "replicas": 3, "podTemplate": template }));
            },
            |world| {
                secret(world, "extra", &[]);
                edit(world, "Broker", "bus", &mut |broker| {
                    broker["spec"]["podTemplate"]["spec"]["volumes"][0]["secret"]["secretName"] =
                        json!("extra");
                });
            },
        ],
        |world| ready(world, "Broker", &["bus"]),
    ),
    Scenario::new(
        "a new version of the operator leaves a Broker alone that lacks a pod",
        &[
            |world| {
                quota(world);
                delete(world, "Pod", "bus-cmq-1");
            },
            |world| {
                assert_eq!(condition(world, "Broker", "bus", "Ready"), "True QuotaExceeded");
                assert_eq!(condition(world, "Broker", "bus", "FaultTolerant"), "False QuotaExceeded");
                world.upgrade("registry.test/cmq-broker:2");
            },
            |world| {
                assert!(same_pod(world, "bus-cmq-0") && same_pod(world, "bus-cmq-2"), "they are a majority");
                delete(world, "ConfigMap", QUOTA);
            },
        ],
        |world| {
            ready(world, "Broker", &["bus"]);
            assert!(!same_pod(world, "bus-cmq-0") && !same_pod(world, "bus-cmq-2"));
        },
    )
    .after(&[three, remember_pods]),
    Scenario::new(
        "the Service is refused",
        &[
            |world| {
                edit(world, "Broker", "bus", &mut |broker| {
                    broker["spec"]["service"]["annotations"] = json!({ "not a key": "x" });
                    broker["spec"]["networkPolicy"] = json!({ "clients": { "names": ["shop"] } });
                });
            },
            |world| {
                assert_eq!(condition(world, "Broker", "bus", "Ready"), "True Refused");
                assert_eq!(condition(world, "Broker", "bus", "Stalled"), "True Refused");
                assert!(get(world, "NetworkPolicy", "bus-cmq").is_object(), "the rest goes on");
                set(world, "Broker", "bus", "/spec/service/annotations", json!({}));
            },
        ],
        |world| ready(world, "Broker", &["bus"]),
    )
    .after(&[shared]),
    Scenario::new(
        "a quota refuses larger volumes",
        &[
            |world| broker(world, "bus", json!({ "replicas": 1, "storage": { "size": "20Gi" } })),
            |world| {
                assert_eq!(pod(world, "bus-cmq-1"), "", "the rest goes on");
                assert_eq!(condition(world, "Broker", "bus", "Ready"), "True QuotaExceeded");
                delete(world, "ConfigMap", QUOTA);
            },
        ],
        |world| ready(world, "Broker", &["bus"]),
    )
    .after(&[three, quota]),
];
