//! Queues, brokers and namespaces go, and what holds messages stays unless a user says otherwise.

use std::time::Duration;

use serde_json::{Value, json};

use super::{
    SHOP, annotate, broker, condition, delete, delete_in_foreground, get, messages, orders,
    orders_are_placed, queue, shared,
};
use crate::cluster::api::kinds::named;
use crate::cluster::api::store::Deletion;
use crate::cluster::scenario::{Act, Scenario};
use crate::cluster::world::World;

fn own(world: &World, deletion: &str, volumes: &str) {
    let broker = json!({ "storage": { "deletionPolicy": volumes } });
    queue(world, "orders", json!({ "deletionPolicy": deletion, "broker": broker }));
}

fn on_bus(world: &World, deletion: &str) {
    broker(world, "bus", json!({}));
    queue(world, "orders", json!({ "deletionPolicy": deletion, "brokerRef": { "name": "bus" } }));
}

/// A queue on the Broker that the Queue `orders` made.
fn dead_letters_of_orders(world: &World) {
    queue(world, "dead", json!({ "deletionPolicy": "Retain", "brokerRef": { "name": "orders" } }));
}

fn gone(world: &World, kind: &str, name: &str) {
    let object = get(world, kind, name);
    assert!(object.is_null(), "{kind} {name} should be gone: {object:#}");
}

fn bus_is_gone(world: &World) {
    gone(world, "Broker", "bus");
    gone(world, "StatefulSet", "bus-cmq");
}

fn delete_users_of_bus(world: &World) {
    delete(world, "Queue", "work");
    delete(world, "Queue", "dead");
}

/// Lets the volume grow, and deletes the queue while the pod has no StatefulSet.
fn delete_orders_while_they_grow(world: &World) {
    super::set(world, "Queue", "orders", "/spec/broker/storage/size", json!("20Gi"));
    let world = world.clone();
    tokio::spawn(async move {
        while get(&world, "StatefulSet", "orders-cmq").is_object() {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
        delete_orders(&world);
    });
}

fn delete_orders(world: &World) {
    delete(world, "Queue", "orders");
}

const WITH_VOLUMES_TO_DELETE: &[Act] = &[
    |world| broker(world, "bus", json!({ "storage": { "deletionPolicy": "Delete" } })),
    |world| world.brokers().make_queue("found", 3),
    super::remember_pods,
];

fn bus_serves_on(world: &World) {
    assert!(super::same_pod(world, "bus-cmq-0"));
    let claim = &get(world, "PersistentVolumeClaim", "data-bus-cmq-0")["metadata"];
    assert!(claim["deletionTimestamp"].is_null());
    assert!(claim["labels"]["cmq.dev/volume"].is_null(), "it is not listed as unused");
}

fn retain_all(world: &World) {
    super::set(world, "Queue", "orders", "/spec/broker/storage/deletionPolicy", json!("Retain"));
    super::set(world, "Queue", "orders", "/spec/deletionPolicy", json!("Retain"));
}

fn only_the_volume_stays(world: &World) {
    gone(world, "Queue", "orders");
    gone(world, "Broker", "orders");
    assert!(get(world, "PersistentVolumeClaim", "data-orders-cmq-0").is_object(), "the volume stays");
    assert_eq!(messages(world, "orders"), Some(7));
}

/// The operator cannot reach the pod of `orders`, and tries it now.
fn cut_off_orders(world: &World, order: &str) {
    world.brokers().unreachable.insert("shop/orders-cmq-0".into());
    annotate(world, "Queue", "orders", "cmq.dev/reconcile-at", json!(order));
}

/// `orders` with a Broker of its own, and its dead-letter queue on that.
fn with_dead_letters(world: &World, deletion: &str) {
    let rule = json!({ "queueRef": { "name": "dead" }, "maxReceiveCount": 3 });
    queue(world, "orders", json!({ "deletionPolicy": deletion, "broker": {}, "deadLetter": rule }));
    queue(world, "dead", json!({ "brokerRef": { "name": "orders" } }));
}

fn delete_orders_and_dead(world: &World) {
    delete_orders(world);
    delete(world, "Queue", "dead");
}

fn stopped_with_volumes_to_delete(world: &World) {
    let broker = json!({ "stopped": true, "storage": { "deletionPolicy": "Delete" } });
    queue(world, "orders", json!({ "broker": broker }));
}

fn orders_wait_for_a_start(world: &World) {
    assert_eq!(condition(world, "Queue", "orders", "DeletionBlocked"), "True BrokerStopped");
    assert_eq!(messages(world, "orders"), Some(7));
}

pub(super) const SCENARIOS: &[Scenario] = &[
    Scenario::new("delete an empty queue with own pods", &[delete_orders], |world| {
        gone(world, "Queue", "orders");
        gone(world, "Broker", "orders");
        gone(world, "StatefulSet", "orders-cmq");
        gone(world, "Pod", "orders-cmq-0");
    })
    .after(&[orders]),
    Scenario::new(
        "delete a queue that holds messages",
        &[delete_orders, |world| {
            assert!(condition(world, "Queue", "orders", "DeletionBlocked").starts_with("True"));
            assert_eq!(messages(world, "orders"), Some(7));
            world.brokers().put_messages("orders", 0);
        }],
        |world| gone(world, "Queue", "orders"),
    )
    .after(&[|world| on_bus(world, "DeleteIfEmpty"), orders_are_placed]),
    Scenario::new(
        "apply again while the deletion waits for messages",
        &[
            |world| {
                delete_orders(world);
                delete(world, "Queue", "dead");
            },
            |world| {
                assert!(condition(world, "Queue", "orders", "DeletionBlocked").ends_with("NotEmpty"));
                gone(world, "Queue", "dead");
                dead_letters_of_orders(world);
            },
            |world| {
                assert_eq!(condition(world, "Queue", "dead", "Ready"), "False BrokerDeleting");
                world.brokers().put_messages("orders", 0);
            },
            |world| {
                gone(world, "Queue", "orders");
                gone(world, "Broker", "orders");
                orders(world);
            },
        ],
        |world| super::ready(world, "Queue", &["orders", "dead"]),
    )
    .after(&[orders, dead_letters_of_orders, orders_are_placed]),
    Scenario::new("delete with messages", &[delete_orders], |world| {
        gone(world, "Queue", "orders");
        assert_eq!(messages(world, "orders"), None);
    })
    .after(&[|world| on_bus(world, "Delete"), orders_are_placed])
    .losing(),
    Scenario::new("delete with pods, volume and messages", &[delete_orders], |world| {
        gone(world, "Queue", "orders");
        gone(world, "Broker", "orders");
        gone(world, "PersistentVolumeClaim", "data-orders-cmq-0");
    })
    .after(&[|world| own(world, "Delete", "Delete"), orders_are_placed])
    .losing(),
    Scenario::new("delete while the volume grows", &[delete_orders_while_they_grow], |world| {
        gone(world, "Broker", "orders");
        gone(world, "Pod", "orders-cmq-0");
        assert!(get(world, "PersistentVolumeClaim", "data-orders-cmq-0").is_object());
    })
    .after(&[orders])
    .robbing(),
    Scenario::new("delete with the volume while it grows", &[delete_orders_while_they_grow], |world| {
        gone(world, "Broker", "orders");
        gone(world, "Pod", "orders-cmq-0");
        gone(world, "PersistentVolumeClaim", "data-orders-cmq-0");
    })
    .after(&[|world| own(world, "Delete", "Delete")])
    .robbing(),
    Scenario::new(
        "the Broker of a queue is deleted, which another queue needs too",
        &[|world| delete(world, "Broker", "orders")],
        |world| {
            super::ready(world, "Broker", &["orders"]);
            super::ready(world, "Queue", &["orders", "dead"]);
            assert_eq!(messages(world, "orders"), Some(7));
        },
    )
    .after(&[
        |world| own(world, "DeleteIfEmpty", "Delete"),
        |world| queue(world, "dead", json!({ "brokerRef": { "name": "orders" } })),
        orders_are_placed,
    ])
    .robbing(),
    Scenario::new("retain on a shared broker", &[delete_orders], |world| {
        gone(world, "Queue", "orders");
        assert_eq!(messages(world, "orders"), Some(7));
    })
    .after(&[|world| on_bus(world, "Retain"), orders_are_placed]),
    Scenario::new("retain with own pods", &[delete_orders], |world| {
        gone(world, "Queue", "orders");
        gone(world, "StatefulSet", "orders-cmq");
        assert!(get(world, "PersistentVolumeClaim", "data-orders-cmq-0").is_object());
        assert_eq!(messages(world, "orders"), Some(7));
    })
    .after(&[|world| own(world, "Retain", "Retain"), orders_are_placed]),
    Scenario::new(
        "a queue that others need",
        &[
            |world| delete(world, "Queue", "dead"),
            |world| {
                assert!(condition(world, "Queue", "dead", "DeletionBlocked").starts_with("True"));
                delete(world, "Queue", "work");
            },
        ],
        |world| {
            gone(world, "Queue", "work");
            gone(world, "Queue", "dead");
        },
    )
    .after(&[shared]),
    Scenario::new(
        "a broker that queues need",
        &[
            |world| delete(world, "Broker", "bus"),
            |world| {
                assert!(get(world, "StatefulSet", "bus-cmq").is_object(), "it serves on");
                delete_users_of_bus(world);
            },
        ],
        bus_is_gone,
    )
    .after(&[shared]),
    Scenario::new(
        "a broker that queues need, in the foreground",
        &[
            |world| delete_in_foreground(world, "Broker", "bus"),
            |world| {
                assert!(get(world, "StatefulSet", "bus-cmq").is_object(), "it serves again");
                assert_eq!(condition(world, "Broker", "bus", "Ready"), "True Serving");
                delete_users_of_bus(world);
            },
        ],
        bus_is_gone,
    )
    .after(&[shared])
    .robbing(),
    Scenario::new(
        "a queue that holds messages, with pods and volume, in the foreground",
        &[
            |world| delete_in_foreground(world, "Queue", "orders"),
            |world| {
                assert!(condition(world, "Queue", "orders", "DeletionBlocked").starts_with("True"));
                assert_eq!(messages(world, "orders"), Some(7));
                world.brokers().put_messages("orders", 0);
            },
        ],
        |world| {
            gone(world, "Queue", "orders");
            gone(world, "Broker", "orders");
            gone(world, "PersistentVolumeClaim", "data-orders-cmq-0");
        },
    )
    .after(&[|world| own(world, "DeleteIfEmpty", "Delete"), orders_are_placed])
    .robbing(),
    Scenario::new(
        "a broker that is in the way of a queue leaves its volumes",
        &[|world| delete(world, "Broker", "orders")],
        |world| {
            let claim = get(world, "PersistentVolumeClaim", "data-orders-cmq-0");
            assert_eq!(claim["metadata"]["labels"]["cmq.dev/volume"], "kept");
        },
    )
    .after(&[
        |world| broker(world, "orders", json!({ "storage": { "deletionPolicy": "Delete" } })),
        |world| own(world, "DeleteIfEmpty", "Delete"),
    ]),
    Scenario::new(
        "a refused queue does not take along what a former object of its name kept",
        &[delete_orders],
        |world| {
            gone(world, "Queue", "orders");
            assert_eq!(messages(world, "orders"), Some(7));
        },
    )
    .after(&[
        |world| on_bus(world, "Retain"),
        orders_are_placed,
        |world| annotate(world, "Queue", "orders", "cmq.dev/force-delete", json!("true")),
        delete_orders,
        |world| {
            let spec =
                json!({ "deletionPolicy": "Delete", "queueName": "other", "brokerRef": { "name": "bus" } });
            queue(world, "orders", spec);
        },
    ]),
    Scenario::new(
        "a broker that a leaving queue needs",
        &[
            |world| delete(world, "Broker", "bus"),
            delete_orders,
            |world| {
                assert!(condition(world, "Queue", "orders", "DeletionBlocked").starts_with("True"));
                assert!(condition(world, "Broker", "bus", "DeletionBlocked").starts_with("True"));
                assert_eq!(messages(world, "orders"), Some(7));
                world.brokers().put_messages("orders", 0);
            },
        ],
        |world| {
            gone(world, "Queue", "orders");
            bus_is_gone(world);
        },
    )
    .after(&[|world| on_bus(world, "DeleteIfEmpty"), orders_are_placed]),
    Scenario::new(
        "the broker goes first, by force",
        &[
            |world| {
                annotate(world, "Broker", "bus", "cmq.dev/force-delete", json!("true"));
                delete(world, "Broker", "bus");
            },
            delete_users_of_bus,
        ],
        |world| {
            gone(world, "Broker", "bus");
            gone(world, "Queue", "work");
            gone(world, "Queue", "dead");
        },
    )
    .after(&[shared]),
    Scenario::new(
        "a queue of a broker that cannot be reached",
        &[
            |world| {
                world.brokers().unreachable.insert("shop/bus-cmq-0".into());
                delete_orders(world);
            },
            |world| {
                assert!(get(world, "Queue", "orders").is_object(), "it waits for the broker");
                annotate(world, "Queue", "orders", "cmq.dev/force-delete", json!("true"));
            },
        ],
        |world| gone(world, "Queue", "orders"),
    )
    .after(&[|world| on_bus(world, "DeleteIfEmpty"), orders_are_placed]),
    Scenario::new("delete a Broker and orphan its children", &[orphan_children], |world| {
        gone(world, "Broker", "bus");
        bus_serves_on(world);
    })
    .after(WITH_VOLUMES_TO_DELETE),
    Scenario::new(
        "a Broker does not take the cluster of orphans for its own",
        &[orphan_children, |world| super::broker(world, "bus", json!({}))],
        |world| assert!(get(world, "Broker", "bus")["status"]["clusterId"].is_null()),
    )
    .after(WITH_VOLUMES_TO_DELETE),
    Scenario::new(
        "the garbage collector has yet to orphan the children",
        &[
            |world| {
                super::edit(world, "Broker", "bus", &mut |broker| {
                    broker["metadata"]["finalizers"].as_array_mut().unwrap().push(json!("orphan"));
                });
                delete(world, "Broker", "bus");
            },
            |world| {
                assert_eq!(get(world, "Broker", "bus")["metadata"]["finalizers"], json!(["orphan"]));
                bus_serves_on(world);
                orphan_children(world);
                super::edit(world, "Broker", "bus", &mut |broker| {
                    broker["metadata"]["finalizers"] = json!([])
                });
            },
        ],
        |world| {
            gone(world, "Broker", "bus");
            bus_serves_on(world);
        },
    )
    .after(WITH_VOLUMES_TO_DELETE),
    Scenario::new(
        "delete a stopped queue",
        &[|world| super::set(world, "Queue", "orders", "/spec/broker/stopped", json!(true)), delete_orders],
        |world| {
            gone(world, "Queue", "orders");
            gone(world, "StatefulSet", "orders-cmq");
            assert!(get(world, "PersistentVolumeClaim", "data-orders-cmq-0").is_object());
        },
    )
    .after(&[orders, orders_are_placed]),
    Scenario::new(
        "delete the namespace",
        &[|world| {
            world
                .server
                .write(|store| store.delete(named("Namespace"), "", SHOP, &Deletion::default()))
                .expect("it is there");
        }],
        |world| {
            let store = world.server.read();
            let left: Vec<&Value> =
                store.all().filter(|(key, _)| key.1 == SHOP).map(|(_, object)| &*object.value).collect();
            assert!(left.is_empty(), "{left:#?}");
        },
    )
    .after(&[shared, orders, orders_are_placed])
    .losing(),
    Scenario::new(
        "delete a stopped queue whose volume goes with it",
        &[
            delete_orders,
            |world| {
                assert_eq!(condition(world, "Queue", "orders", "DeletionBlocked"), "True BrokerStopped");
                super::set(world, "Queue", "orders", "/spec/broker/stopped", json!(false));
            },
            |world| {
                assert_eq!(condition(world, "Queue", "orders", "DeletionBlocked"), "True NotEmpty");
                world.brokers().put_messages("orders", 0);
            },
        ],
        |world| gone(world, "PersistentVolumeClaim", "data-orders-cmq-0"),
    )
    .after(&[
        |world| queue(world, "orders", json!({ "broker": { "storage": { "deletionPolicy": "Delete" } } })),
        orders_are_placed,
        |world| super::set(world, "Queue", "orders", "/spec/broker/stopped", json!(true)),
    ]),
    Scenario::new(
        "the garbage collector has yet to orphan the Broker of a queue",
        &[
            |world| {
                super::edit(world, "Queue", "orders", &mut |queue| {
                    queue["metadata"]["finalizers"].as_array_mut().unwrap().push(json!("orphan"));
                });
                delete_orders(world);
            },
            |world| super::set(world, "Queue", "orders", "/spec/broker/replicas", json!(3)),
        ],
        |world| {
            assert_eq!(get(world, "Broker", "orders")["spec"]["replicas"], 1, "it is applied no more");
            assert!(!world.brokers().contents()[0].1["orders"].attributes.closed, "it is not withdrawn");
        },
    )
    .after(&[orders, orders_are_placed]),
    Scenario::new(
        "change to Retain while the deletion waits",
        &[delete_orders, retain_all],
        only_the_volume_stays,
    )
    .after(&[|world| own(world, "DeleteIfEmpty", "Delete"), orders_are_placed]),
    Scenario::new(
        "change to Retain while paused, and delete by force",
        &[|world| {
            retain_all(world);
            annotate(world, "Queue", "orders", "cmq.dev/force-delete", json!("true"));
            delete_orders(world);
        }],
        only_the_volume_stays,
    )
    .after(&[
        |world| own(world, "DeleteIfEmpty", "Delete"),
        orders_are_placed,
        |world| annotate(world, "Queue", "orders", "cmq.dev/paused", json!("true")),
    ]),
    Scenario::new(
        "calls fail for a moment while a queue drains, and then for good",
        &[
            |world| {
                cut_off_orders(world, "first");
                let world = world.clone();
                tokio::spawn(async move {
                    tokio::time::sleep(Duration::from_secs(5)).await;
                    world.brokers().unreachable.clear();
                });
            },
            |world| {
                assert_eq!(condition(world, "Queue", "orders", "DeletionBlocked"), "True NotEmpty");
                cut_off_orders(world, "second");
            },
        ],
        only_the_volume_stays,
    )
    .after(&[orders, orders_are_placed, delete_orders]),
    Scenario::new(
        "delete the dead-letter queue of a queue that is kept",
        &[delete_orders_and_dead, |world| {
            assert!(get(world, "Queue", "dead").is_object(), "it holds messages");
            world.brokers().put_messages("dead", 0);
        }],
        |world| {
            gone(world, "Queue", "dead");
            only_the_volume_stays(world);
        },
    )
    .after(&[
        |world| with_dead_letters(world, "Retain"),
        orders_are_placed,
        |world| world.brokers().put_messages("dead", 2),
    ]),
    Scenario::new(
        "delete the dead-letter queue of a queue that drains",
        &[delete_orders_and_dead, |world| {
            assert_eq!(condition(world, "Queue", "dead", "DeletionBlocked"), "True InUse");
            world.brokers().put_messages("orders", 0);
        }],
        |world| {
            gone(world, "Broker", "orders");
            assert_eq!(messages(world, "dead"), None);
        },
    )
    .after(&[|world| with_dead_letters(world, "DeleteIfEmpty"), orders_are_placed]),
    Scenario::new(
        "delete a stopped queue that took over kept volumes",
        &[
            |world| {
                stopped_with_volumes_to_delete(world);
                annotate(world, "Queue", "orders", "cmq.dev/adopt", json!("true"));
            },
            delete_orders,
        ],
        orders_wait_for_a_start,
    )
    .after(&[|world| own(world, "Retain", "Retain"), orders_are_placed, delete_orders]),
    Scenario::new("delete a queue whose Broker alone took over kept volumes", &[delete_orders], |world| {
        assert_eq!(condition(world, "Queue", "orders", "DeletionBlocked"), "True NotEmpty");
        assert_eq!(messages(world, "orders"), Some(7));
    })
    .after(&[
        |world| world.brokers().records_no_declarer = true,
        |world| own(world, "Retain", "Retain"),
        orders_are_placed,
        delete_orders,
        |world| own(world, "DeleteIfEmpty", "Delete"),
        |world| annotate(world, "Broker", "orders", "cmq.dev/adopt", json!("true")),
        |world| {
            assert_eq!(condition(world, "Queue", "orders", "Ready"), "False QueueExists");
            annotate(world, "Broker", "orders", "cmq.dev/adopt", Value::Null);
        },
    ]),
    Scenario::new(
        "delete a stopped queue that took over from an uninstalled operator",
        &[|world| super::set(world, "Queue", "orders", "/metadata/finalizers", Value::Null), delete_orders],
        orders_wait_for_a_start,
    )
    .after(&[orders, orders_are_placed, stopped_with_volumes_to_delete]),
    Scenario::new("delete a queue whose name a client took first", &[delete_orders], |world| {
        assert_eq!(condition(world, "Queue", "orders", "DeletionBlocked"), "True InUse");
        assert_eq!(messages(world, "orders"), Some(7));
    })
    .after(&[
        |world| own(world, "DeleteIfEmpty", "Delete"),
        |world| {
            world.brokers().make_queue("orders", 7);
            forget_status(world);
            annotate(world, "Queue", "orders", "cmq.dev/reconcile-at", json!("1"));
        },
        |world| assert_eq!(condition(world, "Queue", "orders", "Ready"), "False QueueExists"),
    ]),
    Scenario::new(
        "apply a source again while its dead-letter queue is emptied",
        &[|world| source_on(world, "bus"), |world| empty_dead(world, "False DeadLetterQueueMissing")],
        |world| gone(world, "Queue", "dead"),
    )
    .after(&[shared, |world| world.brokers().put_messages("dead", 2), delete_users_of_bus]),
    Scenario::new(
        "apply a source again while the dead-letter queue that owns the Broker is emptied",
        &[|world| source_on(world, "dead"), |world| empty_dead(world, "False BrokerDeleting")],
        |world| gone(world, "Queue", "dead"),
    )
    .after(&[
        |world| queue(world, "dead", json!({ "broker": {} })),
        |world| source_on(world, "dead"),
        |world| world.brokers().put_messages("dead", 2),
        delete_users_of_bus,
    ]),
];

/// The Queue `work`, whose dead letters go to `dead`.
fn source_on(world: &World, broker: &str) {
    let rule = json!({ "queueRef": { "name": "dead" }, "maxReceiveCount": 3 });
    queue(world, "work", json!({ "brokerRef": { "name": broker }, "deadLetter": rule }));
}

fn empty_dead(world: &World, work_is_ready: &str) {
    assert_eq!(condition(world, "Queue", "work", "Ready"), work_is_ready);
    world.brokers().put_messages("dead", 0);
}

/// As if the Queue `orders` had never been declared.
fn forget_status(world: &World) {
    let forget = |queue: &mut Value| {
        queue["status"] = json!({});
        Ok(())
    };
    world.server.write(|store| store.change(named("Queue"), SHOP, "orders", "test", true, forget)).unwrap();
}

fn orphan_children(world: &World) {
    let how = Deletion { orphan: true, ..Deletion::default() };
    world.server.write(|store| store.delete(named("Broker"), SHOP, "bus", &how)).unwrap();
}
