//! A manifest that is applied again takes back what it has left, and nobody else gets that.

use serde_json::{Value, json};

use super::{
    SHOP, allow_removal, apply, apply_in, broker, condition, delete, events, get, messages,
    orders_are_placed, queue, ready, says, set, text,
};
use crate::cluster::api::created;
use crate::cluster::api::kinds::named;
use crate::cluster::api::store::Deletion;
use crate::cluster::scenario::Scenario;
use crate::cluster::world::World;

const TEAM: &str = "team";
const FORTNIGHT: u32 = 1_209_600;

fn dead_letter() -> Value {
    json!({ "queueRef": { "name": "dead" }, "maxReceiveCount": 3 })
}

/// `orders` with three pods of its own, and a dead-letter queue and a topic on them.
fn application(world: &World) {
    let spec =
        json!({ "deletionPolicy": "Retain", "broker": { "replicas": 3 }, "deadLetter": dead_letter() });
    queue(world, "orders", spec);
    queue(world, "dead", json!({ "deletionPolicy": "Retain", "brokerRef": { "name": "orders" } }));
    apply(world, "Topic", "events", json!({ "brokerRef": { "name": "orders" } }));
}

fn prune_orders(world: &World) {
    delete(world, "Queue", "orders");
}

fn prune_all(world: &World) {
    prune_orders(world);
    delete(world, "Queue", "dead");
    delete(world, "Topic", "events");
}

fn application_is_back(world: &World) {
    ready(world, "Queue", &["orders", "dead"]);
    ready(world, "Topic", &["events"]);
    assert_eq!(messages(world, "orders"), Some(7));
    assert_eq!(world.brokers().contents()[0].1["orders"].dead_letter.as_deref(), Some("dead"));
}

fn single(world: &World) {
    queue(world, "orders", json!({ "deletionPolicy": "Retain", "broker": {} }));
}

fn renamed(world: &World) {
    queue(world, "renamed", json!({ "queueName": "orders", "deletionPolicy": "Retain", "broker": {} }));
}

fn bus(world: &World) {
    broker(world, "bus", json!({ "allowedNamespaces": { "names": [TEAM, "default"] } }));
}

fn create_team(world: &World) {
    let namespace = json!({ "apiVersion": "v1", "kind": "Namespace", "metadata": { "name": TEAM } });
    world.server.write(|store| created(store, namespace));
}

fn on_bus(world: &World, namespace: &str, name: &str) {
    let spec = json!({ "queueName": "orders", "deletionPolicy": "Retain", "brokerRef": { "name": "bus", "namespace": SHOP } });
    apply_in(world, namespace, "Queue", name, spec);
}

fn team_applies(world: &World) {
    on_bus(world, TEAM, "orders");
}

fn remove(world: &World, kind: &str, namespace: &str, name: &str) {
    world.server.write(|store| store.delete(named(kind), namespace, name, &Deletion::default())).unwrap();
}

fn team_prunes(world: &World) {
    remove(world, "Queue", TEAM, "orders");
}

fn is_ready(world: &World, namespace: &str, name: &str) -> bool {
    let store = world.server.read();
    let queue =
        store.list(named("Queue"), Some(namespace)).find(|it| it["metadata"]["name"] == name).unwrap();
    queue["status"]["conditions"]
        .as_array()
        .unwrap()
        .iter()
        .any(|it| it["type"] == "Ready" && it["status"] == "True")
}

fn stays_retained(world: &World) {
    assert_eq!(condition(world, "Broker", "bus", "StorageReady"), "True Retained");
    assert!(get(world, "Broker", "bus")["status"].to_string().contains("without a Queue object: orders."));
    assert_eq!(messages(world, "orders"), Some(7));
}

fn long_kept(world: &World, retention: Option<u32>) {
    let mut spec = json!({ "deletionPolicy": "Retain", "brokerRef": { "name": "bus" } });
    spec.as_object_mut()
        .unwrap()
        .extend(retention.map(|seconds| ("retentionSeconds".into(), seconds.into())));
    queue(world, "orders", spec);
}

pub(super) const SCENARIOS: &[Scenario] = &[
    Scenario::new("take back a pruned application", &[application], application_is_back).after(&[
        application,
        orders_are_placed,
        prune_all,
    ]),
    Scenario::new(
        "take back the Broker that a topic and a queue still use",
        &[prune_orders, |world| {
            assert!(get(world, "Queue", "orders").is_null());
            assert_eq!(condition(world, "Broker", "orders", "DeletionBlocked"), "True InUse");
            application(world);
        }],
        application_is_back,
    )
    .after(&[application, orders_are_placed])
    .robbing(),
    Scenario::new(
        "take back a dead-letter queue",
        &[|world| delete(world, "Queue", "dead"), application],
        application_is_back,
    )
    .after(&[application, orders_are_placed]),
    Scenario::new("take back the Broker of a renamed queue", &[renamed], |world| {
        assert_eq!(condition(world, "Queue", "renamed", "Ready"), "True Declared");
        assert!(get(world, "Broker", "renamed").is_null());
        assert_eq!(messages(world, "orders"), Some(7));
    })
    .after(&[single, orders_are_placed, renamed, prune_orders, |world| delete(world, "Queue", "renamed")]),
    Scenario::new(
        "take back no volumes with fewer replicas, but by consent",
        &[
            |world| queue(world, "orders", json!({ "broker": {}, "deadLetter": dead_letter() })),
            |world| {
                assert_eq!(condition(world, "Queue", "orders", "Stalled"), "True ConsentRequired");
                says(world, "Queue", "orders", "allow-removal=\"replicas\"");
                assert!(get(world, "StatefulSet", "orders-cmq").is_null());
                allow_removal(world, "Queue", "orders", "replicas");
                queue(world, "dead", json!({ "brokerRef": { "name": "orders" } }));
            },
        ],
        |world| {
            ready(world, "Queue", &["orders", "dead"]);
            assert_eq!(messages(world, "orders"), Some(7));
        },
    )
    .after(&[application, orders_are_placed, prune_all]),
    Scenario::new(
        "take back no volumes by a consent that stayed in the manifest",
        &[|world| {
            single(world);
            allow_removal(world, "Queue", "orders", "replicas");
        }],
        |world| {
            assert_eq!(condition(world, "Queue", "orders", "Stalled"), "True ConsentRequired");
            assert!(get(world, "PersistentVolumeClaim", "data-orders-cmq-2").is_object());
        },
    )
    .after(&[application, |world| allow_removal(world, "Queue", "orders", "replicas"), prune_all]),
    Scenario::new("take back no dead-letter policy that was never withdrawn", &[single], |world| {
        assert_eq!(condition(world, "Queue", "orders", "Stalled"), "True ConsentRequired");
        assert_eq!(world.brokers().contents()[0].1["orders"].dead_letter.as_deref(), Some("dead"));
    })
    .after(&[
        |world| {
            queue(
                world,
                "orders",
                json!({ "deletionPolicy": "Retain", "broker": {}, "deadLetter": dead_letter() }),
            );
            queue(world, "dead", json!({ "deletionPolicy": "Retain", "brokerRef": { "name": "orders" } }));
        },
        |world| set(world, "Queue", "orders", "/spec/broker/stopped", json!(true)),
        |world| ["orders", "dead"].into_iter().for_each(|name| delete(world, "Queue", name)),
    ]),
    Scenario::new("take back no Broker in use with fewer replicas", &[single], |world| {
        assert_eq!(condition(world, "Queue", "orders", "Stalled"), "True ConsentRequired");
        assert!(super::same_pod(world, "orders-cmq-2"));
    })
    .after(&[application, super::remember_pods, prune_orders]),
    Scenario::new(
        "take back no volumes of another kind of object",
        &[|world| broker(world, "orders", json!({}))],
        |world| {
            assert_eq!(condition(world, "Broker", "orders", "Ready"), "False VolumesRetained");
        },
    )
    .after(&[single, prune_orders]),
    Scenario::new("take back no copy of a claim", &[single], |world| {
        assert_eq!(condition(world, "Queue", "orders", "Ready"), "False VolumesRetained");
    })
    .after(&[single, prune_orders, |world| {
        let mut copy = get(world, "PersistentVolumeClaim", "data-orders-cmq-0");
        let former = text(&copy["metadata"]["annotations"]["cmq.dev/former-broker"])
            .replace(&text(&copy["metadata"]["uid"].take()), "other");
        super::annotate(
            world,
            "PersistentVolumeClaim",
            "data-orders-cmq-0",
            "cmq.dev/former-broker",
            json!(former),
        );
    }]),
    Scenario::new(
        "take back a queue on a shared Broker while others want it",
        &[
            |world| on_bus(world, "default", "orders"),
            |world| on_bus(world, TEAM, "other"),
            |world| {
                stays_retained(world);
                team_applies(world);
            },
        ],
        |world| {
            let queues = [(TEAM, "orders"), (TEAM, "other"), ("default", "orders")];
            assert_eq!(
                queues.map(|(namespace, name)| is_ready(world, namespace, name)),
                [true, false, false]
            );
            assert_eq!(condition(world, "Broker", "bus", "StorageReady"), "True StorageReady");
            assert_eq!(messages(world, "orders"), Some(7));
        },
    )
    .after(&[create_team, bus, team_applies, orders_are_placed, team_prunes]),
    Scenario::new("take back nothing in a namespace that was created again", &[team_applies], |world| {
        assert!(!is_ready(world, TEAM, "orders"));
        stays_retained(world);
    })
    .after(&[
        create_team,
        bus,
        team_applies,
        orders_are_placed,
        |world| remove(world, "Namespace", "", TEAM),
        create_team,
    ]),
    Scenario::new(
        "take back no queue whose retention the spec leaves out",
        &[
            |world| long_kept(world, None),
            |world| {
                assert_eq!(condition(world, "Queue", "orders", "Stalled"), "True ConsentRequired");
                stays_retained(world);
                long_kept(world, Some(FORTNIGHT));
            },
        ],
        |world| ready(world, "Queue", &["orders"]),
    )
    .after(&[bus, |world| long_kept(world, Some(FORTNIGHT)), orders_are_placed, prune_orders]),
    Scenario::new(
        "take back a queue that waits with NotEmpty",
        &[
            |world| {
                says(world, "Queue", "orders", "set spec.deletionPolicy to Retain, and then apply");
                set(world, "Queue", "orders", "/spec/deletionPolicy", json!("Retain"));
            },
            super::orders,
        ],
        |world| {
            ready(world, "Queue", &["orders"]);
            assert_eq!(messages(world, "orders"), Some(7));
        },
    )
    .after(&[super::orders, orders_are_placed, prune_orders]),
    Scenario::new("take back a claim that never had a volume", &[super::orders], |world| {
        ready(world, "Queue", &["orders"])
    })
    .after(&[
        |world| queue(world, "orders", json!({ "broker": { "storage": { "storageClassName": "missing" } } })),
        prune_orders,
    ]),
    Scenario::new(
        "dropped messages give a warning",
        &[|world| set(world, "Broker", "bus", "/spec/apiQueues", json!("Deny"))],
        |world| {
            let [event] = &events(world, "MessagesDropped")[..] else { panic!("not one event") };
            assert_eq!(event["type"], "Warning");
            assert!(
                text(&event["note"])
                    .contains("dropped: 7. Apply the Queue again, and `kubectl cmq -n shop undo orders`"),
                "{event}"
            );
        },
    )
    .after(&[
        bus,
        |world| queue(world, "orders", json!({ "deletionPolicy": "Delete", "brokerRef": { "name": "bus" } })),
        orders_are_placed,
        prune_orders,
    ])
    .losing(),
];
