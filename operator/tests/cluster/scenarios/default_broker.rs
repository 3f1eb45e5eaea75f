//! Queues and Topics that name no Broker go to the chart's default, unless their messages are elsewhere.

use cmq_operator::wakes::Key;
use serde_json::{Value, json};

use super::{
    SHOP, annotate, apply, apply_in, broker, condition, delete, edit, get, messages, orders_are_placed,
    queue, ready, says, set, text,
};
use crate::cluster::api::created;
use crate::cluster::api::kinds::named;
use crate::cluster::api::store::place;
use crate::cluster::scenario::{Act, Scenario};
use crate::cluster::world::World;

/// The ConfigMap that stands for the values of the chart.
const VALUES: &str = "chart-values";
/// The namespace of a Broker that the shop may share.
const PLATFORM: &str = "default";

const OBJECTS: [(&str, &str); 3] = [("Queue", "orders"), ("Topic", "events"), ("Subscription", "billing")];

/// An application on the former default Broker `bus`.
const ON_FORMER_DEFAULT: &[Act] =
    &[bus_is_default, |world| create(world, "old"), fill, |world| default_is_new(world, "next")];

/// A Queue on the default Broker `bus`, which has no room for it.
const REFUSED: &[Act] =
    &[bus_is_default, |world| world.brokers().queues_max = Some(0), own_orders, stays_refused];

pub(super) const SCENARIOS: &[Scenario] = &[
    Scenario::new(
        "default Broker: it is written once, and outlasts an apply and another default",
        &[
            |world| create(world, "old"),
            |world| {
                are_on(world, "old", "shop/bus");
                default_is_new(world, "next");
                create(world, "old");
                queue(world, "late", json!({}));
            },
        ],
        |world| {
            are_on(world, "old", "shop/bus");
            ready(world, "Queue", &["late"]);
            assert_eq!(named_broker(world, "Queue", "late"), "shop/next");
            assert_eq!(brokers(world), ["bus", "next"]);
        },
    )
    .after(&[bus_is_default]),
    Scenario::new(
        "default Broker: objects wait until it is the right one, and admits them",
        &[
            |world| create(world, "old"),
            |world| {
                wait(world, "BrokerNotFound", "the default Broker default/typo does not exist");
                set_default(world, "default/shared");
            },
            |world| {
                wait(world, "NamespaceNotAllowed", "default/shared does not serve objects of namespace shop");
                let spec = json!({ "allowedNamespaces": { "names": [SHOP] } });
                apply_in(world, PLATFORM, "Broker", "shared", spec);
            },
        ],
        |world| are_on(world, "old", "default/shared"),
    )
    .after(&[|world| {
        apply_in(world, PLATFORM, "Broker", "shared", json!({}));
        set_default(world, "default/typo");
    }]),
    Scenario::new(
        "default Broker: a Topic says that there is none",
        &[
            |world| apply(world, "Topic", "events", json!({})),
            |world| {
                assert_eq!(condition(world, "Topic", "events", "Stalled"), "True Invalid");
                says(world, "Topic", "events", "has no defaultBroker");
                set_default(world, "shop/bus");
            },
        ],
        |world| ready(world, "Topic", &["events"]),
    )
    .after(&[|world| broker(world, "bus", json!({}))]),
    Scenario::new(
        "default Broker: no Queue leaves its own, or gets another than it asks for",
        &[|world| {
            bus_is_default(world);
            bare(world, "orders");
            queue(world, "alone", json!({ "broker": {} }));
            queue(world, "guest", json!({ "brokerRef": { "name": "orders" } }));
        }],
        |world| {
            has_own_broker(world, "orders", "orders");
            ready(world, "Queue", &["alone", "guest"]);
            assert_eq!(get(world, "Queue", "guest")["status"]["broker"], "shop/orders");
            assert_eq!(brokers(world), ["alone", "bus", "orders"]);
        },
    )
    .after(&[own_orders, orders_are_placed]),
    Scenario::new(
        "default Broker: a refused Queue that is replaced stays on it",
        &[replace_orders],
        stays_refused,
    )
    .after(REFUSED),
    Scenario::new(
        "default Broker: a refused Queue that loses brokerRef stays on it",
        &[drop_reference],
        stays_refused,
    )
    .after(REFUSED),
    Scenario::new("default Broker: a Queue takes its kept volumes back", &[own_orders], |world| {
        has_own_broker(world, "orders", "orders");
    })
    .after(&[own_orders, orders_are_placed, prune_orders, bus_is_default]),
    Scenario::new(
        "default Broker: a Queue adopts volumes",
        &[own_orders, |world| annotate(world, "Queue", "orders", "cmq.dev/adopt", json!("true"))],
        |world| has_own_broker(world, "orders", "orders"),
    )
    .after(&[own_orders, orders_are_placed, prune_orders, bus_is_default, |world| {
        edit(world, "PersistentVolumeClaim", "data-orders-cmq-0", &mut |claim| {
            claim["metadata"]["annotations"] = json!({});
        });
    }]),
    Scenario::new(
        "default Broker: a Queue of the Broker's name adopts what a client has created there",
        &[|world| {
            queue(world, "bus", json!({ "queueName": "found" }));
            annotate(world, "Queue", "bus", "cmq.dev/adopt", json!("true"));
        }],
        |world| {
            ready(world, "Queue", &["bus"]);
            assert_eq!(named_broker(world, "Queue", "bus"), "shop/bus");
            assert_eq!(messages(world, "found"), Some(3));
        },
    )
    .after(&[bus_is_default, |world| world.brokers().make_queue("found", 3)]),
    Scenario::new(
        "default Broker: a renamed Queue inherits an own one",
        &[|world| {
            bare(world, "renamed");
            prune_orders(world);
        }],
        |world| has_own_broker(world, "renamed", "orders"),
    )
    .after(&[own_orders, orders_are_placed, bus_is_default]),
    Scenario::new(
        "default Broker: a Queue that is renamed too late says where its messages are",
        &[|world| bare(world, "renamed")],
        |world| says(world, "Queue", "renamed", "the volumes of the deleted Broker orders may hold messages"),
    )
    .after(&[own_orders, orders_are_placed, prune_orders, bus_is_default]),
    Scenario::new(
        "default Broker: renamed objects stay on the former one",
        &[|world| {
            create(world, "new");
            prune_old(world);
        }],
        is_renamed,
    )
    .after(ON_FORMER_DEFAULT),
    Scenario::new(
        "default Broker: a rename waits until the new objects have it",
        &[
            |world| {
                create(world, "new");
                pause_new(world, &json!("true"));
                prune_old(world);
            },
            |world| {
                for (kind, name) in &OBJECTS[..2] {
                    let status = get(world, kind, &format!("old-{name}"))["status"].to_string();
                    assert!(status.contains("takes over once it has a brokerRef"), "{status}");
                }
                pause_new(world, &Value::Null);
            },
        ],
        is_renamed,
    )
    .after(ON_FORMER_DEFAULT),
];

/// The default Broker that the operator is installed with.
pub(crate) fn of_chart(world: &World) -> Option<Key> {
    let values = get(world, "ConfigMap", VALUES);
    let (namespace, name) = values["data"]["defaultBroker"].as_str()?.split_once('/')?;
    Some(Key::new(namespace, name))
}

fn set_default(world: &World, key: &str) {
    if get(world, "ConfigMap", VALUES).is_null() {
        let metadata = json!({ "name": VALUES, "namespace": SHOP });
        let values = json!({ "apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata });
        world.server.write(|store| created(store, values));
    }
    set(world, "ConfigMap", VALUES, "/data", json!({ "defaultBroker": key }));
}

fn default_is_new(world: &World, name: &str) {
    broker(world, name, json!({}));
    set_default(world, &format!("{SHOP}/{name}"));
}

fn bus_is_default(world: &World) {
    default_is_new(world, "bus");
}

fn bare(world: &World, name: &str) {
    queue(world, name, json!({ "queueName": "orders", "deletionPolicy": "Retain" }));
}

fn own_orders(world: &World) {
    bare(world, "orders");
}

fn drop_reference(world: &World) {
    set(world, "Queue", "orders", "/spec/brokerRef", Value::Null);
}

/// `kubectl replace` drops all that the operator has added, but the status.
fn replace_orders(world: &World) {
    edit(world, "Queue", "orders", &mut |queue| {
        queue["spec"].as_object_mut().unwrap().remove("brokerRef");
        queue["metadata"].as_object_mut().unwrap().remove("finalizers");
    });
}

fn stays_refused(world: &World) {
    assert_eq!(brokers(world), ["bus"]);
    assert_eq!(named_broker(world, "Queue", "orders"), "shop/bus");
    let status = &get(world, "Queue", "orders")["status"];
    assert!(status["broker"] == "shop/bus" && status["attributes"].is_null(), "{status:#}");
}

fn prune_orders(world: &World) {
    delete(world, "Queue", "orders");
}

/// Applies [`OBJECTS`], of which none names a Broker. The policy `Delete` shows any withdrawal as a loss.
fn create(world: &World, prefix: &str) {
    let [orders, events, billing] = OBJECTS.map(|(_, name)| format!("{prefix}-{name}"));
    queue(world, &orders, json!({ "queueName": "orders", "deletionPolicy": "Delete" }));
    apply(world, "Topic", &events, json!({ "topicName": "events", "deletionPolicy": "Delete" }));
    let spec =
        json!({ "topicRef": { "name": events }, "queueRef": { "name": orders }, "deletionPolicy": "Delete" });
    apply(world, "Subscription", &billing, spec);
}

fn fill(world: &World) {
    orders_are_placed(world);
    world.brokers().topics.get_mut("bus").unwrap().statuses.entry("old-billing".into()).or_default().parked =
        3;
}

fn pause_new(world: &World, value: &Value) {
    for (kind, name) in &OBJECTS[..2] {
        annotate(world, kind, &format!("new-{name}"), "cmq.dev/paused", value.clone());
    }
}

fn prune_old(world: &World) {
    OBJECTS.iter().for_each(|(kind, name)| delete(world, kind, &format!("old-{name}")));
}

/// `spec.brokerRef` as NAMESPACE/NAME; empty without one.
fn named_broker(world: &World, kind: &str, name: &str) -> String {
    match &get(world, kind, name)["spec"]["brokerRef"] {
        Value::Null => String::new(),
        reference => format!("{}/{}", text(&reference["namespace"]), text(&reference["name"])),
    }
}

/// The names of the Brokers in the shop.
fn brokers(world: &World) -> Vec<String> {
    world.server.read().list(named("Broker"), Some(SHOP)).map(|broker| place(broker).1).collect()
}

fn are_on(world: &World, prefix: &str, key: &str) {
    for (kind, name) in OBJECTS {
        ready(world, kind, &[&format!("{prefix}-{name}")]);
    }
    for (kind, name) in &OBJECTS[..2] {
        assert_eq!(named_broker(world, kind, &format!("{prefix}-{name}")), key, "{kind}");
    }
}

fn wait(world: &World, reason: &str, message: &str) {
    for (kind, name) in &OBJECTS[..2] {
        let name = &format!("old-{name}");
        assert_eq!(condition(world, kind, name, "Ready"), format!("False {reason}"));
        says(world, kind, name, message);
        assert_eq!(named_broker(world, kind, name), "");
    }
    assert_eq!(brokers(world), [""; 0]);
}

fn has_own_broker(world: &World, name: &str, broker: &str) {
    ready(world, "Queue", &[name]);
    assert_eq!(named_broker(world, "Queue", name), "");
    assert_eq!(get(world, "Queue", name)["status"]["broker"], format!("{SHOP}/{broker}"));
    assert_eq!(get(world, "Queue", name)["status"]["backlog"], 7);
}

fn is_renamed(world: &World) {
    are_on(world, "new", "shop/bus");
    for (kind, name) in OBJECTS {
        assert!(get(world, kind, &format!("old-{name}")).is_null(), "{kind} {name}");
    }
    assert_eq!(messages(world, "orders"), Some(7));
    assert_eq!(get(world, "Subscription", "new-billing")["status"]["parked"], 3);
}
