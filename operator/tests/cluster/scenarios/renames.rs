//! Objects get other names, and keep their names on the wire. The policy `Delete` shows any withdrawal as a loss.

use std::time::Duration;

use cmq_crds::annotation::BROKER_NAME;
use serde_json::json;

use super::{
    annotate, apply, broker, condition, delete, delete_in_foreground, get, messages, orders_are_placed,
    queue, ready, says, set,
};
use crate::cluster::scenario::{Act, Scenario};
use crate::cluster::world::World;

const OBJECTS: [(&str, &str); 4] =
    [("Queue", "dead"), ("Queue", "orders"), ("Topic", "events"), ("Subscription", "billing")];
const OLD: &[Act] = &[|world| broker(world, "bus", json!({})), |world| create(world, "old"), fill];
const OWN: &[Act] = &[|world| own_queue(world, "orders"), orders_are_placed];

pub(super) const SCENARIOS: &[Scenario] = &[
    Scenario::new(
        "rename: all objects, and the old ones are pruned later",
        &[|world| create(world, "new"), prune],
        is_renamed,
    )
    .after(OLD),
    Scenario::new(
        "rename: all objects, and the old ones are pruned first",
        &[|world| {
            prune(world);
            let world = world.clone();
            tokio::spawn(async move {
                tokio::time::sleep(Duration::from_secs(2)).await;
                create(&world, "new");
            });
        }],
        is_renamed,
    )
    .after(OLD),
    Scenario::new(
        "rename: all objects, and the old Subscription is pruned last",
        &[
            |world| {
                create(world, "new");
                OBJECTS[..3].iter().for_each(|(kind, name)| delete(world, kind, &format!("old-{name}")));
            },
            |world| {
                says(world, "Queue", "old-orders", "old-billing first completes its own rename");
                delete(world, "Subscription", "old-billing");
            },
        ],
        is_renamed,
    )
    .after(OLD),
    Scenario::new(
        "rename: a Subscription gets no copy twice",
        &[
            |world| subscribe(world, "new-billing", "old"),
            |world| {
                assert_eq!(
                    condition(world, "Subscription", "new-billing", "Ready"),
                    "False OtherSubscriptionDeclares"
                );
                delete(world, "Subscription", "old-billing");
            },
        ],
        |world| keeps_backlog(world, "new-billing"),
    )
    .after(OLD),
    Scenario::new(
        "rename: the Subscriptions of a Topic follow later",
        &[
            |world| {
                topic(world, "new-events", "events");
                topic(world, "other", "other");
                set(world, "Subscription", "old-billing", "/spec/topicRef/name", json!("other"));
            },
            |world| {
                says(world, "Subscription", "old-billing", "another topic needs a new Subscription");
                delete(world, "Topic", "old-events");
            },
            |world| {
                assert!(get(world, "Topic", "old-events").is_null());
                set(world, "Subscription", "old-billing", "/spec/topicRef/name", json!("new-events"));
            },
        ],
        |world| keeps_backlog(world, "old-billing"),
    )
    .after(OLD),
    Scenario::new(
        "rename: the references to Queues follow in a later wave",
        &[
            |world| {
                for name in ["dead", "orders"] {
                    let mut spec = get(world, "Queue", &format!("old-{name}"))["spec"].take();
                    if let Some(target) = spec.pointer_mut("/deadLetter/queueRef/name") {
                        *target = json!("new-dead");
                    }
                    super::queue(world, &format!("new-{name}"), spec);
                    delete(world, "Queue", &format!("old-{name}"));
                }
            },
            |world| {
                super::ready(world, "Queue", &["new-dead", "new-orders"]);
                set(world, "Subscription", "old-billing", "/spec/queueRef/name", json!("new-orders"));
            },
        ],
        |world| keeps_backlog(world, "old-billing"),
    )
    .after(OLD),
    Scenario::new(
        "rename: a successor without the dead-letter policy needs consent",
        &[
            |world| {
                create(world, "new");
                set(world, "Queue", "new-orders", "/spec/deadLetter", json!(null));
                prune(world);
            },
            |world| {
                says(
                    world,
                    "Queue",
                    "old-orders",
                    "new-orders does not take over, because it leaves out deadLetter",
                );
                assert!(!world.brokers().contents()[0].1["orders"].attributes.closed);
                annotate(world, "Queue", "new-orders", "cmq.dev/allow-removal", json!("deadLetter"));
            },
        ],
        is_renamed,
    )
    .after(OLD),
    Scenario::new(
        "rename: a Queue inherits the own Broker of its predecessor",
        &[
            |world| {
                own_queue(world, "renamed");
                delete(world, "Queue", "orders");
            },
            |world| annotate(world, "Queue", "renamed", BROKER_NAME, json!(null)),
        ],
        has_inherited,
    )
    .after(OWN),
    Scenario::new(
        "rename: a Queue that names the own Broker of its predecessor waits for it",
        &[
            |world| {
                own_queue(world, "renamed");
                annotate(world, "Queue", "renamed", BROKER_NAME, json!("orders"));
            },
            |world| delete(world, "Queue", "orders"),
        ],
        has_inherited,
    )
    .after(OWN),
    Scenario::new(
        "rename: a Queue without an annotation waits for its predecessor, however long",
        &[
            |world| own_queue(world, "renamed"),
            |world| {
                assert_eq!(condition(world, "Queue", "renamed", "Reconciling"), "True Renaming");
                assert!(get(world, "Broker", "renamed").is_null());
                delete(world, "Queue", "orders");
            },
        ],
        has_inherited,
    )
    .after(OWN),
    Scenario::new("rename: it is taken back while it waits, and done again", TAKEN_BACK, is_renamed)
        .after(OLD),
    Scenario::new(
        "rename: a successor is deleted while its predecessor stays",
        &[
            |world| create(world, "new"),
            |world| OBJECTS.iter().for_each(|(kind, name)| delete(world, kind, &format!("new-{name}"))),
            prune,
        ],
        |world| assert_eq!(messages(world, "orders"), None, "a later deletion is no rename"),
    )
    .after(OLD),
    Scenario::new(
        "rename: a Topic inherits the binding Secret of its predecessor",
        &[|world| {
            bound_topic(world, "renamed");
            delete(world, "Topic", "events");
        }],
        |world| {
            ready(world, "Topic", &["renamed"]);
            assert_eq!(get(world, "Secret", "binding")["metadata"]["annotations"]["original"], "true");
        },
    )
    .after(&[
        |world| broker(world, "bus", json!({})),
        |world| bound_topic(world, "events"),
        |world| annotate(world, "Secret", "binding", "original", json!("true")),
    ]),
    Scenario::new(
        "rename: a Queue inherits the binding Secret of its predecessor",
        &[|world| {
            bound_queue(world, "renamed");
            delete(world, "Queue", "orders");
        }],
        |world| {
            has_inherited(world);
            assert_eq!(get(world, "Secret", "binding")["metadata"]["annotations"]["original"], "true");
        },
    )
    .after(&[
        |world| bound_queue(world, "orders"),
        |world| annotate(world, "Secret", "binding", "original", json!("true")),
        orders_are_placed,
    ]),
    Scenario::new(
        "rename: two Queues of one name that stay have a Broker each, if the second names its own",
        &[|world| separate_queue(world, "second")],
        |world| {
            ready(world, "Queue", &["second"]);
            assert_eq!(world.brokers().contents().len(), 2);
        },
    )
    .after(OWN),
    Scenario::new(
        "rename: a Queue inherits the volumes after a deletion in the foreground",
        &[|world| {
            own_queue(world, "renamed");
            delete_in_foreground(world, "Queue", "orders");
        }],
        has_inherited,
    )
    .after(&[|world| with_policies(world, "Delete", "Delete"), orders_are_placed])
    .robbing(),
    Scenario::new(
        "rename: a late Queue inherits from a predecessor that drains",
        &[|world| delete(world, "Queue", "orders"), |world| own_queue(world, "renamed")],
        has_inherited,
    )
    .after(&[|world| with_policies(world, "DeleteIfEmpty", "Retain"), orders_are_placed]),
    Scenario::new(
        "rename: an early Queue names the predecessor that keeps its messages",
        EARLY,
        has_nothing_to_report,
    )
    .after(OWN),
    Scenario::new("rename: a late Queue names the volumes of its predecessor", LATE, |world| {
        has_nothing_to_report(world);
        ready(world, "Queue", &["rescue"]);
        assert_eq!(messages(world, "orders"), Some(7));
    })
    .after(&[|world| with_policies(world, "Retain", "Retain"), orders_are_placed]),
    Scenario::new(
        "rename: an invalid name of a Broker is reported, and can be corrected",
        INVALID_NAME,
        has_inherited,
    )
    .after(OWN),
];

const TAKEN_BACK: &[Act] = &[
    |world| {
        create(world, "new");
        set(world, "Queue", "new-orders", "/spec/deadLetter", json!(null));
        delete(world, "Queue", "old-orders");
    },
    |world| {
        OBJECTS.iter().for_each(|(kind, name)| delete(world, kind, &format!("new-{name}")));
        // Nothing but the record of the rename holds the queue now.
        world.brokers().put_messages("orders", 0);
    },
    |world| {
        says(world, "Queue", "old-orders", "the rename was taken back");
        assert!(!world.brokers().contents()[0].1["orders"].attributes.closed);
        assert!(get(world, "Secret", "binding").is_object());
        orders_are_placed(world);
        create(world, "new");
        prune(world);
    },
];

const EARLY: &[Act] = &[
    |world| separate_queue(world, "renamed"),
    |world| delete(world, "Queue", "orders"),
    |world| {
        assert_eq!(condition(world, "Queue", "orders", "DeletionBlocked"), "True RenameMissed");
        says(world, "Queue", "renamed", "keeps its messages on Broker shop/orders");
        assert_eq!(messages(world, "orders"), Some(7));
        world.brokers().put_messages("orders", 0);
    },
];

const LATE: &[Act] = &[
    |world| delete(world, "Queue", "orders"),
    |world| own_queue(world, "renamed"),
    |world| {
        says(world, "Queue", "renamed", "cmq.dev/broker-name=orders and cmq.dev/adopt=true");
        own_queue(world, "rescue");
        annotate(world, "Queue", "rescue", BROKER_NAME, json!("orders"));
        annotate(world, "Queue", "rescue", "cmq.dev/adopt", json!("true"));
    },
];

const INVALID_NAME: &[Act] = &[
    |world| {
        own_queue(world, "renamed");
        for name in ["orders", "renamed"] {
            annotate(world, "Queue", name, BROKER_NAME, json!("shop/orders"));
        }
    },
    |world| {
        assert_eq!(condition(world, "Queue", "orders", "Ready"), "True Invalid");
        says(world, "Queue", "renamed", "must be the name of a Broker");
        delete(world, "Queue", "orders");
    },
    |world| annotate(world, "Queue", "renamed", BROKER_NAME, json!("orders")),
];

fn with_policies(world: &World, of_queue: &str, of_volumes: &str) {
    let broker = json!({ "storage": { "deletionPolicy": of_volumes } });
    queue(world, "orders", json!({ "deletionPolicy": of_queue, "broker": broker }));
}

fn has_nothing_to_report(world: &World) {
    assert_eq!(condition(world, "Queue", "renamed", "Ready"), "True Declared");
    assert!(get(world, "Queue", "orders").is_null());
    assert!(get(world, "Broker", "orders")["metadata"]["deletionTimestamp"].is_null());
}

fn own_queue(world: &World, name: &str) {
    queue(world, name, json!({ "queueName": "orders", "deletionPolicy": "Delete", "broker": {} }));
}

fn separate_queue(world: &World, name: &str) {
    own_queue(world, name);
    annotate(world, "Queue", name, BROKER_NAME, json!(name));
}

fn bound_topic(world: &World, name: &str) {
    let spec =
        json!({ "brokerRef": { "name": "bus" }, "topicName": "events", "bindingSecretName": "binding" });
    apply(world, "Topic", name, spec);
}

fn bound_queue(world: &World, name: &str) {
    queue(world, name, json!({ "queueName": "orders", "bindingSecretName": "binding", "broker": {} }));
}

fn has_inherited(world: &World) {
    ready(world, "Queue", &["renamed"]);
    assert_eq!(world.brokers().contents().len(), 1);
    assert!(!world.brokers().contents()[0].1["orders"].attributes.closed);
    assert_eq!(messages(world, "orders"), Some(7));
    assert!(get(world, "Queue", "orders").is_null());
}

fn create(world: &World, prefix: &str) {
    let spec =
        |name| json!({ "brokerRef": { "name": "bus" }, "queueName": name, "deletionPolicy": "Delete" });
    let mut orders = spec("orders");
    orders["deadLetter"] = json!({ "queueRef": { "name": format!("{prefix}-dead") }, "maxReceiveCount": 3 });
    orders["bindingSecretName"] = json!("binding");
    queue(world, &format!("{prefix}-orders"), orders);
    queue(world, &format!("{prefix}-dead"), spec("dead"));
    topic(world, &format!("{prefix}-events"), "events");
    subscribe(world, &format!("{prefix}-billing"), prefix);
}

fn topic(world: &World, name: &str, wire_name: &str) {
    apply(
        world,
        "Topic",
        name,
        json!({ "brokerRef": { "name": "bus" }, "topicName": wire_name, "deletionPolicy": "Delete" }),
    );
}

fn subscribe(world: &World, name: &str, prefix: &str) {
    let [topic, queue] = ["events", "orders"].map(|name| json!({ "name": format!("{prefix}-{name}") }));
    apply(
        world,
        "Subscription",
        name,
        json!({ "topicRef": topic, "queueRef": queue, "deletionPolicy": "Delete" }),
    );
}

fn fill(world: &World) {
    orders_are_placed(world);
    world.brokers().put_messages("dead", 2);
    world.brokers().topics.get_mut("bus").unwrap().statuses.entry("old-billing".into()).or_default().parked =
        3;
}

fn prune(world: &World) {
    OBJECTS.iter().for_each(|(kind, name)| delete(world, kind, &format!("old-{name}")));
}

fn keeps_backlog(world: &World, name: &str) {
    ready(world, "Subscription", &[name]);
    assert_eq!(get(world, "Subscription", name)["status"]["parked"], 3);
    assert_eq!(world.brokers().topics["bus"].subscriptions.len(), 1);
}

fn is_renamed(world: &World) {
    for (kind, name) in OBJECTS {
        assert!(get(world, kind, &format!("old-{name}")).is_null(), "{kind} {name}");
        ready(world, kind, &[&format!("new-{name}")]);
    }
    assert_eq!([messages(world, "orders"), messages(world, "dead")], [Some(7), Some(2)]);
    keeps_backlog(world, "new-billing");
}
