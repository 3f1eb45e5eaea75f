//! Queues come, change, and find each other.

use serde_json::{Value, json};

use super::{
    SHOP, annotate, broker, condition, delete, get, messages, orders, queue, ready, remember_pods, same_pod,
    set, shared,
};
use crate::cluster::api::kinds::named;
use crate::cluster::scenario::Scenario;
use crate::cluster::world::World;

/// The status of the Queue `invoices` of another team.
fn theirs(world: &World) -> Value {
    world.server.read().get(named("Queue"), "default", "invoices").unwrap()["status"].clone()
}

/// Sees that the other team is refused, and learns nothing of the messages.
fn they_are_refused(world: &World, reason: &str) {
    let status = theirs(world);
    assert_eq!((&status["conditions"][0]["reason"], &status["backlog"]), (&json!(reason), &Value::Null));
}

fn they_want_invoices(world: &World) {
    let spec = json!({ "brokerRef": { "name": "bus", "namespace": SHOP } });
    super::apply_in(world, "default", "Queue", "invoices", spec);
}

fn they_copy_the_finalizer(world: &World) {
    let changed = world.server.write(|store| {
        store.change(
            crate::cluster::api::kinds::named("Queue"),
            "default",
            "invoices",
            "kubectl-edit",
            false,
            |queue| {
                queue["metadata"]["finalizers"] = json!(["cmq.dev/cleanup"]);
                Ok(())
            },
        )
    });
    changed.expect("their Queue is there");
}

fn both_are_paused(world: &World) {
    for (kind, said) in [("Broker", "Paused"), ("Broker", "Ready"), ("Queue", "Paused"), ("Queue", "Ready")] {
        assert_eq!(condition(world, kind, "orders", said), "True Paused", "{said} of the {kind}");
    }
}

fn name_unfit_dead_letters(world: &World) {
    queue(world, "dead.fifo", json!({ "brokerRef": { "name": "orders" }, "fifo": {} }));
    let rule = json!({ "queueRef": { "name": "dead.fifo" }, "maxReceiveCount": 3 });
    set(world, "Queue", "orders", "/spec/deadLetter", rule);
}

fn is_traced(world: &World, name: &str) -> bool {
    world.brokers().contents().iter().any(|(_, queues)| queues[name].labels.is_traced())
}

pub(super) const SCENARIOS: &[Scenario] = &[
    Scenario::new(
        "a new FIFO queue waits for the shards of its Broker",
        &[
            |world| {
                annotate(world, "Broker", "bus", "cmq.dev/paused", json!("true"));
                set(world, "Broker", "bus", "/spec/shards", json!(4));
                queue(world, "payments.fifo", json!({ "brokerRef": { "name": "bus" }, "fifo": {} }));
                queue(world, "mails", json!({ "brokerRef": { "name": "bus" } }));
            },
            |world| {
                assert_eq!(condition(world, "Queue", "payments.fifo", "Ready"), "False Scaling");
                ready(world, "Queue", &["mails"]);
                annotate(world, "Broker", "bus", "cmq.dev/paused", json!(null));
            },
        ],
        |world| ready(world, "Queue", &["payments.fifo"]),
    )
    .after(&[|world| broker(world, "bus", json!({}))]),
    Scenario::new(
        "the trace follows the spec",
        &[
            |world| set(world, "Queue", "work", "/spec/trace", json!(true)),
            |world| {
                assert!(is_traced(world, "work") && !is_traced(world, "dead"));
                set(world, "Queue", "work", "/spec/trace", json!(false));
            },
        ],
        |world| assert!(!is_traced(world, "work")),
    )
    .after(&[shared]),
    Scenario::new("create with own pods", &[orders], |world| {
        ready(world, "Queue", &["orders"]);
        ready(world, "Broker", &["orders"]);
        assert_eq!(messages(world, "orders"), Some(0));
        assert_eq!(get(world, "Pod", "orders-cmq-0")["status"]["phase"], "Running");
    }),
    Scenario::new("create on a shared broker", &[shared], |world| {
        ready(world, "Queue", &["work", "dead"]);
        ready(world, "Broker", &["bus"]);
        assert_eq!(messages(world, "work"), Some(0));
        let brokers = world.brokers();
        assert_eq!(brokers.contents()[0].1["work"].dead_letter.as_deref(), Some("dead"));
    }),
    Scenario::new(
        "the dead-letter queue comes later",
        &[
            |world| {
                let dead_letter = json!({ "queueRef": { "name": "dead" }, "maxReceiveCount": 3 });
                queue(world, "work", json!({ "brokerRef": { "name": "bus" }, "deadLetter": dead_letter }));
            },
            |world| queue(world, "dead", json!({ "brokerRef": { "name": "bus" } })),
        ],
        |world| {
            ready(world, "Queue", &["work", "dead"]);
            assert_eq!(world.brokers().contents()[0].1["work"].dead_letter.as_deref(), Some("dead"));
        },
    )
    .after(&[|world| broker(world, "bus", json!({}))]),
    Scenario::new(
        "the broker comes later",
        &[
            |world| queue(world, "work", json!({ "brokerRef": { "name": "bus" } })),
            |world| {
                broker(world, "bus", json!({}));
            },
        ],
        |world| ready(world, "Queue", &["work"]),
    ),
    Scenario::new(
        "change attributes",
        &[|world| set(world, "Queue", "orders", "/spec/visibilityTimeoutSeconds", json!(60))],
        |world| {
            ready(world, "Queue", &["orders"]);
            assert_eq!(
                world.brokers().contents()[0].1["orders"].attributes.settings.visibility_timeout_seconds,
                60
            );
            assert!(same_pod(world, "orders-cmq-0"), "attributes need no new pod");
        },
    )
    .after(&[orders, super::orders_are_placed, remember_pods]),
    Scenario::new(
        "a queue waits for room on a full broker",
        &[
            |world| queue(world, "mails", json!({ "brokerRef": { "name": "bus" } })),
            |world| {
                assert_eq!(condition(world, "Queue", "mails", "Ready"), "False TooManyQueues");
                ready(world, "Queue", &["work", "dead"]);
                delete(world, "Queue", "work");
            },
        ],
        |world| ready(world, "Queue", &["mails"]),
    )
    .after(&[shared, |world| world.brokers().queues_max = Some(2)]),
    Scenario::new(
        "adopt a queue that a call made",
        &[
            |world| queue(world, "found", json!({ "brokerRef": { "name": "bus" } })),
            |world| {
                annotate(world, "Queue", "found", "cmq.dev/adopt", json!("true"));
            },
        ],
        |world| {
            ready(world, "Queue", &["found"]);
            assert_eq!(messages(world, "found"), Some(3));
        },
    )
    .after(&[|world| broker(world, "bus", json!({})), |world| world.brokers().make_queue("found", 3)]),
    Scenario::new(
        "a broker is unreachable for some time",
        &[
            |world| {
                world.brokers().unreachable.insert("shop/bus-cmq-0".into());
                queue(world, "late", json!({ "brokerRef": { "name": "bus" } }));
            },
            |world| {
                let _ = world.brokers().unreachable.remove("shop/bus-cmq-0");
            },
            // Nothing tells the operator; it asks again within some minutes.
            |_| {},
        ],
        |world| ready(world, "Queue", &["late"]),
    )
    .after(&[|world| broker(world, "bus", json!({}))]),
    Scenario::new(
        "two objects want one name",
        &[|world| queue(world, "second", json!({ "brokerRef": { "name": "bus" }, "queueName": "work" }))],
        |world| {
            ready(world, "Queue", &["work"]);
            assert!(condition(world, "Queue", "second", "Ready").starts_with("False"));
        },
    )
    .after(&[shared]),
    Scenario::new(
        "another team wants a queue that was kept",
        &[
            |world| {
                let annotations = json!({ "cmq.dev/adopt": "true" });
                let queue = json!({
                    "apiVersion": "cmq.dev/v1alpha1", "kind": "Queue",
                    "metadata": { "name": "invoices", "namespace": "default", "annotations": annotations },
                    "spec": { "brokerRef": { "name": "bus", "namespace": SHOP } },
                });
                world.server.write(|store| crate::cluster::api::created(store, queue));
            },
            |world| {
                they_are_refused(world, "OtherQueueDeclares");
                delete(world, "Queue", "invoices");
            },
            |world| {
                they_are_refused(world, "AdoptionNotAllowed");
                annotate(world, "Broker", "bus", "cmq.dev/may-adopt", json!("default/invoices"));
            },
        ],
        |world| {
            assert_eq!(theirs(world)["conditions"][0]["reason"], "Declared");
            assert_eq!(messages(world, "invoices"), Some(7));
        },
    )
    .after(&[
        |world| {
            broker(world, "bus", json!({ "allowedNamespaces": { "names": ["default"] } }));
            queue(world, "invoices", json!({ "brokerRef": { "name": "bus" }, "deletionPolicy": "Retain" }));
        },
        |world| world.brokers().put_messages("invoices", 7),
    ]),
    Scenario::new(
        "the volume of a shared broker is full for some time",
        &[
            |world| world.brokers().are_full = true,
            |world| {
                assert_eq!(condition(world, "Queue", "work", "Ready"), "True DiskFull");
                world.brokers().are_full = false;
            },
        ],
        |world| assert_eq!(condition(world, "Queue", "work", "Ready"), "True Declared"),
    )
    .after(&[shared]),
    Scenario::new(
        "a team that is not let in holds no name",
        &[|world| queue(world, "invoices", json!({ "brokerRef": { "name": "bus" } }))],
        |world| {
            ready(world, "Queue", &["invoices"]);
            they_are_refused(world, "NamespaceNotAllowed");
        },
    )
    .after(&[|world| broker(world, "bus", json!({})), they_want_invoices]),
    Scenario::new(
        "a team that is not let in keeps no queue from its own broker",
        &[|world| queue(world, "bus", json!({ "broker": {}, "queueName": "invoices" }))],
        |world| {
            ready(world, "Queue", &["bus"]);
            they_are_refused(world, "NamespaceNotAllowed");
        },
    )
    .after(&[they_want_invoices]),
    Scenario::new(
        "a team that is not let in holds up no deletion",
        &[|world| super::delete(world, "Queue", "bus")],
        |world| assert!(["Queue", "Broker"].iter().all(|kind| get(world, kind, "bus").is_null())),
    )
    .after(&[
        |world| queue(world, "bus", json!({ "broker": {} })),
        they_want_invoices,
        they_copy_the_finalizer,
    ]),
    Scenario::new(
        "a team that may not adopt holds no name",
        &[|world| {
            they_are_refused(world, "AdoptionNotAllowed");
            queue(world, "invoices", json!({ "brokerRef": { "name": "bus" } }));
            annotate(world, "Queue", "invoices", "cmq.dev/adopt", json!("true"));
        }],
        |world| ready(world, "Queue", &["invoices"]),
    )
    .after(&[
        |world| broker(world, "bus", json!({ "allowedNamespaces": { "names": ["default"] } })),
        |world| world.brokers().make_queue("invoices", 3),
        they_want_invoices,
    ]),
    Scenario::new(
        "a queue is scaled while its broker is paused",
        &[|world| set(world, "Queue", "orders", "/spec/broker/replicas", json!(3))],
        both_are_paused,
    )
    .after(&[orders, |world| annotate(world, "Broker", "orders", "cmq.dev/paused", json!("true"))]),
    Scenario::new(
        "a queue is paused with its broker",
        &[
            |world| {
                annotate(world, "Queue", "orders", "cmq.dev/paused", json!("true"));
                set(world, "Queue", "orders", "/spec/broker/apiQueues", json!("Deny"));
            },
            |world| {
                both_are_paused(world);
                assert_eq!(get(world, "Broker", "orders")["spec"]["apiQueues"], "Allow");
                annotate(world, "Queue", "orders", "cmq.dev/paused", Value::Null);
            },
        ],
        |world| assert_eq!(condition(world, "Queue", "orders", "Ready"), "True Declared"),
    )
    .after(&[orders]),
    Scenario::new(
        "the pods of queues that are wrong or paused end",
        &[|world| {
            assert_eq!(condition(world, "Queue", "dead", "Ready"), "True DeadLetterCycle");
            set(world, "Broker", "bus", "/spec/stopped", json!(true));
        }],
        |world| {
            assert_eq!(condition(world, "Queue", "dead", "Ready"), "False DeadLetterCycle");
            assert_eq!(condition(world, "Queue", "work", "Ready"), "Unknown Paused");
        },
    )
    .after(&[shared, |world| {
        annotate(world, "Queue", "work", "cmq.dev/paused", json!("true"));
        let back = json!({ "queueRef": { "name": "work" }, "maxReceiveCount": 3 });
        set(world, "Queue", "dead", "/spec/deadLetter", back);
    }]),
    Scenario::new(
        "a new queue asks for pods that cannot be",
        &[
            |world| queue(world, "orders", json!({ "broker": { "memory": "2Gi" } })),
            |world| {
                assert_eq!(condition(world, "Queue", "orders", "Stalled"), "True Invalid");
                assert_eq!(condition(world, "Queue", "orders", "Reconciling"), "");
                set(world, "Queue", "orders", "/spec/broker/memory", json!("128Mi"));
            },
        ],
        |world| ready(world, "Queue", &["orders"]),
    ),
    Scenario::new(
        "a volume grows while a dead-letter rule is refused",
        &[|world| set(world, "Queue", "orders", "/spec/broker/storage/size", json!("20Gi"))],
        |world| assert_eq!(get(world, "Broker", "orders")["spec"]["storage"]["size"], "20Gi"),
    )
    .after(&[orders, name_unfit_dead_letters]),
];
