//! Sources: a Queue that drains another by agreement, and one that drains a URL.

use cmq_engine::catalogue::Labels;
use serde_json::{Value, json};

use super::{
    SHOP, apply_in, broker, condition, delete, events, get, orders, orders_are_placed, queue, ready, secret,
    set,
};
use crate::cluster::api::kinds::named;
use crate::cluster::scenario::{Act, Scenario};
use crate::cluster::world::World;

const BANK: &str = "bank";
const DRAIN_SECRET: &str = "orders-cmq-drain";

pub(super) const SCENARIOS: &[Scenario] = &[
    Scenario::new("moving: a deleted Queue is drained from another namespace", EARLY_PRUNE, |world| {
        for (kind, name) in [("Queue", "orders"), ("Broker", "orders"), ("Secret", DRAIN_SECRET)] {
            assert!(get(world, kind, name).is_null(), "{kind}");
        }
        assert_eq!(conditions_in_bank(world), ["True Declared", "False SourceNotAgreed"]);
        assert!(!labels(world, BANK, "orders").has_source());
    })
    .after(AGREEMENT),
    Scenario::new("moving: a source is no rename, and a refused spec still revokes", REVOCATION, |world| {
        assert_eq!(condition(world, "Queue", "orders", "Stalled"), "True DeadLetterOnOtherBroker");
        assert_eq!(condition(world, "Queue", "orders", "Drainable"), "");
        assert_eq!(labels(world, SHOP, "orders").drain_key(), None);
        assert!(get(world, "Secret", DRAIN_SECRET).is_null());
        assert!(!labels(world, SHOP, "next").has_source());
        ready(world, "Queue", &["next"]);
    })
    .after(&[orders]),
    Scenario::new("moving: a bridge follows its Secret", BRIDGE, |world| {
        assert!(labels(world, SHOP, "orders").source_key().unwrap().contains("made-up-2"));
        assert_eq!(condition(world, "Queue", "orders", "SourceDrained"), "False SourceFailing");
        ready(world, "Queue", &["orders"]);
        assert!(events(world, "DriftCorrected").is_empty());
    })
    .after(&[|world| broker(world, "bus", json!({})), bridge]),
];

const AGREEMENT: &[Act] = &[
    |world| {
        queue(world, "orders", json!({ "broker": { "networkPolicy": {}, "tls": { "client": {} } } }));
        world.server.write(|store| store.create_namespace(BANK));
        apply_in(world, BANK, "Broker", "bus", json!({}));
        let source = json!({ "queueRef": { "name": "orders", "namespace": SHOP } });
        let spec = json!({ "brokerRef": { "name": "bus" }, "queueName": "moved", "source": source });
        apply_in(world, BANK, "Queue", "orders", spec);
    },
    |world| {
        assert_eq!(conditions_in_bank(world), ["True Declared", "False SourceNotAgreed"]);
        assert!(!labels(world, BANK, "orders").has_source());
        assert!(puller(world).is_null());
        orders_are_placed(world);
        set(world, "Queue", "orders", "/spec/deletionPolicy", json!("Delete"));
        set(world, "Queue", "orders", "/spec/drainTo", json!({ "name": "orders", "namespace": BANK }));
    },
];

const EARLY_PRUNE: &[Act] = &[
    |world| {
        is_moving(world);
        delete(world, "Queue", "orders");
        // No declaration can bring the new key to a closed queue.
        delete(world, "Secret", DRAIN_SECRET);
    },
    |world| {
        assert_eq!(condition(world, "Queue", "orders", "DeletionBlocked"), "True AwaitsDrain");
        is_moving(world);
        world.brokers().put_messages("orders", 0);
    },
];

const REVOCATION: &[Act] = &[
    |world| {
        let source = json!({ "queueRef": { "name": "orders" } });
        queue(world, "next", json!({ "broker": {}, "queueName": "orders", "source": source }));
        set(world, "Queue", "orders", "/spec/drainTo", json!({ "name": "next" }));
    },
    |world| {
        ready(world, "Queue", &["orders", "next"]);
        assert_eq!(get(world, "Queue", "next")["status"]["broker"], "shop/next");
        assert_eq!(condition(world, "Queue", "next", "SourceDrained"), "True Drained");
        let elsewhere = json!({ "queueRef": { "name": "next" }, "maxReceiveCount": 3 });
        set(world, "Queue", "orders", "/spec/deadLetter", elsewhere);
        set(world, "Queue", "orders", "/spec/drainTo", Value::Null);
    },
];

const BRIDGE: &[Act] = &[
    |world| {
        ready(world, "Queue", &["orders"]);
        assert_eq!(condition(world, "Queue", "orders", "SourceDrained"), "False SecretMissing");
        let stored = labels(world, SHOP, "orders");
        assert!(stored.has_source() && stored.source_key().is_none());
        key(world, "made-up-1");
    },
    |world| key(world, "made-up-2"),
];

fn bridge(world: &World) {
    let url = "http://moto.shop.svc:5000/123456789012/orders";
    let source = json!({ "url": url, "secretRef": { "name": "aws" } });
    queue(world, "orders", json!({ "brokerRef": { "name": "bus" }, "source": source }));
}

fn key(world: &World, text: &str) {
    secret(world, "aws", &[("AWS_ACCESS_KEY_ID", "AKIDtest"), ("AWS_SECRET_ACCESS_KEY", text)]);
}

/// The simulated puller counts only if the old queue has its key.
fn is_moving(world: &World) {
    assert_eq!(conditions_in_bank(world), ["True Declared", "False SourceMoving"]);
    assert_eq!(status_in_bank(world)["source"]["ready"], 7);
    let source: Value = serde_json::from_str(labels(world, BANK, "orders").source().unwrap()).unwrap();
    assert_eq!(source["url"], "https://orders-cmq.shop.svc:9324/000000000000/orders");
    assert_eq!(source["agreedNamespace"], SHOP);
    assert!(source["ca"].is_string());
    let puller = puller(world);
    assert_eq!(puller["namespaceSelector"]["matchExpressions"][0]["values"], json!([BANK]));
    assert_eq!(puller["podSelector"]["matchLabels"]["app.kubernetes.io/instance"], "bus");
}

/// Whom the old Broker admits beside its usual callers.
fn puller(world: &World) -> Value {
    get(world, "NetworkPolicy", "orders-cmq")["spec"]["ingress"][3]["from"][0].clone()
}

/// The labels of the queue that an object declares.
fn labels(world: &World, namespace: &str, name: &str) -> Labels {
    let brokers = world.brokers();
    let mut all = brokers.contents().into_iter().flat_map(|(_, queues)| queues.into_values());
    all.find(|held| held.is_declared_by(namespace, name)).expect("a broker has it").labels
}

fn status_in_bank(world: &World) -> Value {
    world.server.read().get(named("Queue"), BANK, "orders").unwrap()["status"].clone()
}

/// `Ready` and `SourceDrained` of the new Queue.
fn conditions_in_bank(world: &World) -> [String; 2] {
    let status = status_in_bank(world);
    ["Ready", "SourceDrained"].map(|kind| {
        let found = status["conditions"].as_array().unwrap().iter().find(|it| it["type"] == kind).unwrap();
        format!("{} {}", found["status"].as_str().unwrap(), found["reason"].as_str().unwrap())
    })
}
