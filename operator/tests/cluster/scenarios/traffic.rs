//! `service.trafficDistribution`, on servers that have it and on those that lack it.

use serde_json::{Value, json};

use super::{SHOP, get, orders, ready, remember_pods, same_pod, set};
use crate::cluster::api::admission::KUBERNETES_1_31;
use crate::cluster::api::created;
use crate::cluster::api::traffic::{GATE_OFF, NO_FIELD};
use crate::cluster::scenario::Scenario;
use crate::cluster::world::World;

pub(super) const SCENARIOS: &[Scenario] = &[
    Scenario::new(
        "traffic: the distribution is set, changed and removed without a restart",
        &[
            |world| prefer(world, json!("PreferSameZone")),
            |world| {
                has_distribution(world, Some("PreferSameZone"));
                prefer(world, json!("PreferSameNode"));
            },
            |world| {
                has_distribution(world, Some("PreferSameNode"));
                prefer(world, Value::Null);
            },
        ],
        |world| {
            has_distribution(world, None);
            assert!(same_pod(world, "orders-cmq-0"));
        },
    )
    .after(&[orders, remember_pods]),
    Scenario::new(
        "traffic: a server that lacks the value gets the older one",
        &[|world| prefer(world, json!("PreferSameZone"))],
        |world| has_distribution(world, Some("PreferClose")),
    )
    .after(&[|world| server(world, KUBERNETES_1_31), orders]),
    Scenario::new(
        "traffic: a server that lacks the field gets none",
        &[|world| {
            super::queue(
                world,
                "orders",
                json!({ "broker": { "service": { "trafficDistribution": "PreferClose" } } }),
            )
        }],
        |world| has_distribution(world, None),
    )
    .after(&[|world| server(world, NO_FIELD)]),
    Scenario::new(
        "traffic: a server that drops the field gets none",
        &[|world| prefer(world, json!("PreferSameZone"))],
        |world| has_distribution(world, None),
    )
    .after(&[|world| server(world, GATE_OFF), orders]),
];

fn server(world: &World, sign: &str) {
    let switch =
        json!({ "apiVersion": "v1", "kind": "ConfigMap", "metadata": { "name": sign, "namespace": SHOP } });
    world.server.write(|store| created(store, switch));
}

fn prefer(world: &World, value: Value) {
    set(world, "Queue", "orders", "/spec/broker/service/trafficDistribution", value);
}

/// Sees that the Broker is ready, and that the client Service has this value.
fn has_distribution(world: &World, value: Option<&str>) {
    ready(world, "Broker", &["orders"]);
    let service = get(world, "Service", "orders-cmq");
    assert_eq!(service["spec"]["type"], "ClusterIP");
    assert_eq!(service["spec"]["trafficDistribution"].as_str(), value);

    // A field that the server dropped has an owner too, and each apply of it would be a write.
    let store = world.server.read();
    let applied_to = store.all().filter(|(_, object)| {
        object.managers.iter().any(|manager| manager.fields.contains(".spec.trafficDistribution"))
    });
    let names = Vec::from_iter(applied_to.map(|(key, _)| key.2.as_str()));
    assert_eq!(names, Vec::from_iter(value.map(|_| "orders-cmq")));
}
