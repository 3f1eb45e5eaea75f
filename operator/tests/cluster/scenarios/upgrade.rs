//! Upgrades: how a user finishes one, and what becomes of a Broker that an older release has left.

use cmq_admin::{EngineInfo, EngineWait};
use serde_json::{Value, json};

use super::{
    SHOP, annotate, condition, delete, get, messages, orders, queue, ready, remember_pods, same_pod, set,
    text,
};
use crate::cluster::operator::IMAGE;
use crate::cluster::scenario::{Act, Scenario};
use crate::cluster::world::{NO_REGISTRY, World};

fn upgrade_waits_for(world: &World, nodes: &[u64]) {
    let wait = EngineWait { version: 6, left_ms: 3_600_000, nodes: nodes.into() };
    world.brokers().engine = EngineInfo { version: 5, waits_for: Some(wait) };
}

fn status(world: &World) -> Value {
    get(world, "Broker", "orders")["status"].take()
}

pub(super) const SCENARIOS: &[Scenario] = &[
    Scenario::new(
        "an upgrade is finished by annotation",
        &[
            |world| {
                upgrade_waits_for(world, &[3]);
                annotate(world, "Queue", "orders", "cmq.dev/finish-upgrade", status(world)["version"].take());
            },
            |world| {
                let status = status(world);
                assert_eq!(status["engineVersion"], 5);
                assert!(text(&status["upgrade"]["message"]).ends_with(": orders-cmq-2"), "{status:#}");
                upgrade_waits_for(world, &[]);
            },
        ],
        |world| {
            ready(world, "Broker", &["orders"]);
            assert_eq!(status(world)["engineVersion"], 6);
            assert_eq!(status(world)["upgrade"], Value::Null);
        },
    )
    .after(&[|world| queue(world, "orders", json!({ "broker": { "replicas": 3 } }))]),
    Scenario::new(
        "pods of 0.4.0 roll through 0.5.0",
        &[
            |world| {
                world.upgrade(IMAGE);
                delete(world, "Queue", "empty");
            },
            |world| {
                is_left_alone(world);
                assert_eq!(condition(world, "Queue", "empty", "DeletionBlocked"), "True EngineWaits");
                assert_eq!(messages(world, "empty"), Some(0));
                set(world, "Queue", "orders", "/spec/broker/image", json!("registry.test/cmq-broker:0.5.0"));
            },
            |world| {
                assert_eq!(status(world)["version"], "0.5.0");
                assert_eq!(condition(world, "Broker", "orders", "Reconciling"), "True EngineWaits");
                set(world, "Queue", "orders", "/spec/broker/image", Value::Null);
            },
            |world| world.brokers().engine.version = 5,
        ],
        |world| {
            is_upgraded(world);
            assert!(get(world, "Queue", "empty").is_null() && messages(world, "empty").is_none());
        },
    )
    .after(ON_0_4_0),
    Scenario::new(
        "pods of 0.4.0 stop whole",
        &[
            |world| world.upgrade(IMAGE),
            |world| {
                is_left_alone(world);
                set(world, "Queue", "orders", "/spec/broker/stopped", json!(true));
            },
            |world| {
                let template = &get(world, "StatefulSet", "orders-cmq")["spec"]["template"];
                assert_eq!(template["spec"]["containers"][0]["image"], IMAGE);
                world.brokers().engine.version = 5;
                set(world, "Queue", "orders", "/spec/broker/stopped", json!(false));
            },
        ],
        is_upgraded,
    )
    .after(ON_0_4_0),
    Scenario::new(
        "the spec is corrected before a pod has answered after a stop of 0.4.0",
        &[|world| {
            assert_eq!(status(world)["version"], "0.4.0");
            set(world, "Queue", "orders", "/spec/broker/memory", json!("256Mi"));
        }],
        |world| assert!(!status(world).to_string().contains("pods run release"), "{:#}", status(world)),
    )
    .after(&[
        orders,
        |world| world.upgrade("registry.test/cmq-broker:0.4.0"),
        |world| world.upgrade(IMAGE),
        |world| set(world, "Queue", "orders", "/spec/broker/stopped", json!(true)),
        |world| {
            let metadata = json!({ "name": NO_REGISTRY, "namespace": SHOP });
            let marker = json!({ "apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata });
            world.server.write(|store| crate::cluster::api::created(store, marker));
            set(world, "Queue", "orders", "/spec/broker/stopped", json!(false));
        },
    ]),
    Scenario::new(
        "a ConfigMap that 0.5.0 owned without being its controller",
        &[disown_config_map],
        |world| {
            ready(world, "Broker", &["orders"]);
            assert_eq!(
                get(world, "ConfigMap", "orders-cmq")["metadata"]["ownerReferences"][0]["controller"],
                true
            );
        },
    )
    .after(&[orders]),
];

/// The operator declares nothing to such pods, so they become old afterwards.
const ON_0_4_0: &[Act] = &[
    |world| {
        orders(world);
        queue(world, "empty", json!({ "brokerRef": { "name": "orders" } }));
    },
    |world| {
        world.upgrade("registry.test/cmq-broker:0.4.0");
        world.brokers().engine.version = 4;
    },
    remember_pods,
];

fn is_left_alone(world: &World) {
    assert_eq!(condition(world, "Broker", "orders", "Stalled"), "True BrokerTooOld");
    assert!(condition(world, "Queue", "orders", "Ready").starts_with("True"));
    assert!(same_pod(world, "orders-cmq-0"));
}

fn is_upgraded(world: &World) {
    ready(world, "Broker", &["orders"]);
    ready(world, "Queue", &["orders"]);
    assert_eq!(status(world)["version"], "0.6.0");
}

fn disown_config_map(world: &World) {
    set(world, "ConfigMap", "orders-cmq", "/metadata/ownerReferences/0/controller", json!(false));
}
