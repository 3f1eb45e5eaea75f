//! A part of the cluster fails for a while. That shows, and holds up only what needs this part.

use serde_json::json;

use super::{SHOP, broker, condition, delete, get, ready, set, three};
use crate::cluster::api::admission::{NO_MONITORS, NO_WEBHOOK};
use crate::cluster::scenario::Scenario;
use crate::cluster::world::{NO_REGISTRY, NO_RESIZER, World};

fn one(world: &World) {
    broker(world, "bus", json!({}));
}

fn begin(world: &World, outage: &str) {
    let metadata = json!({ "name": outage, "namespace": SHOP });
    let sign = json!({ "apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata });
    world.server.write(|store| crate::cluster::api::created(store, sign));
}

fn end(world: &World, outage: &str) {
    delete(world, "ConfigMap", outage);
}

pub(super) const SCENARIOS: &[Scenario] = &[
    Scenario::new(
        "the registry is down while settings change",
        &[
            |world| {
                begin(world, NO_REGISTRY);
                set(world, "Broker", "bus", "/spec/memory", json!("256Mi"));
            },
            |world| end(world, NO_REGISTRY),
            |world| {
                assert_eq!(condition(world, "Broker", "bus", "Ready"), "True RolloutStuck");
                set(world, "Broker", "bus", "/spec/memory", json!("512Mi"));
            },
        ],
        |world| ready(world, "Broker", &["bus"]),
    )
    .after(&[three]),
    Scenario::new(
        "a growth is accepted, and does not happen",
        &[
            |world| {
                begin(world, NO_RESIZER);
                set(world, "Broker", "bus", "/spec/storage/size", json!("20Gi"));
            },
            |world| {
                assert_eq!(condition(world, "Broker", "bus", "Reconciling"), "True Resizing");
                end(world, NO_RESIZER);
            },
        ],
        |world| ready(world, "Broker", &["bus"]),
    )
    .after(&[one]),
    Scenario::new(
        "a growth that does not happen is taken back",
        &[
            |world| {
                begin(world, NO_RESIZER);
                set(world, "Broker", "bus", "/spec/storage/size", json!("20Gi"));
            },
            |world| set(world, "Broker", "bus", "/spec/storage/size", json!("10Gi")),
        ],
        |world| {
            ready(world, "Broker", &["bus"]);
            assert_eq!(condition(world, "Broker", "bus", "StorageReady"), "True StorageReady");
        },
    )
    .after(&[one]),
    Scenario::new(
        "the webhook of cert-manager is down",
        &[
            |world| {
                begin(world, NO_WEBHOOK);
                let tls = json!({ "client": { "issuerRef": { "name": "public" } } });
                broker(world, "bus", json!({ "replicas": 3, "tls": tls }));
            },
            |world| {
                assert_eq!(get(world, "Broker", "bus")["status"]["readyReplicas"], 3);
                assert_eq!(condition(world, "Broker", "bus", "Reconciling"), "True ApiServerFails");
                end(world, NO_WEBHOOK);
            },
        ],
        |world| assert!(get(world, "Certificate", "bus-cmq-client-tls").is_object()),
    )
    .after(&[one]),
    Scenario::new(
        "the PodMonitor is refused",
        &[
            |world| {
                begin(world, NO_MONITORS);
                broker(world, "bus", json!({ "replicas": 3, "podMonitor": {} }));
            },
            |world| {
                assert_eq!(get(world, "Broker", "bus")["status"]["readyReplicas"], 3);
                assert_eq!(condition(world, "Broker", "bus", "Stalled"), "True Refused");
                end(world, NO_MONITORS);
            },
        ],
        |world| ready(world, "Broker", &["bus"]),
    )
    .after(&[one]),
];
