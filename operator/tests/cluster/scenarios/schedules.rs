//! Schedules follow the spec, and show in the status. The clock of the brokers stands at the start of 1970.

use serde_json::{Value, json};

use super::{
    SHOP, annotate, apply_in, broker, condition, delete, events, get, messages, queue, ready, says, set,
    shared,
};
use crate::cluster::api::kinds::named;
use crate::cluster::scenario::Scenario;
use crate::cluster::world::World;

pub(super) const SCENARIOS: &[Scenario] = &[
    Scenario::new(
        "a schedule outlasts a bad expression, and goes with its field",
        &[
            |world| schedule(world, "0 2 * * *"),
            |world| {
                is_nightly(world);
                schedule(world, "0 25 * * *");
            },
            |world| {
                assert_eq!(condition(world, "Queue", "work", "Stalled"), "True Invalid");
                says(world, "Queue", "work", "spec.schedules[0].cron");
                is_nightly(world);
                set(world, "Queue", "work", "/spec/schedules", json!([]));
            },
        ],
        |world| {
            ready(world, "Queue", &["work"]);
            assert_eq!((shown(world, "work"), events(world, "TicksMissed")), (Value::Null, Vec::new()));
        },
    )
    .after(&[shared]),
    Scenario::new(
        "a schedule that misses ticks warns",
        &[|world| world.brokers().missed_ticks = 2],
        |world| {
            assert_eq!(shown(world, "work")[0]["missed"], 2);
            for (reason, text) in [("TicksMissed", "nightly"), ("TickRefused", "the queue is full")] {
                let [event] = &events(world, reason)[..] else { panic!("{:?}", events(world, reason)) };
                assert_eq!((&event["type"], &event["series"]), (&json!("Warning"), &Value::Null));
                assert!(event["note"].to_string().contains(text));
            }
        },
    )
    .after(&[shared, |world| schedule(world, "0 2 * * *")]),
    Scenario::new(
        "a schedule ends when its namespace is shut out, or its deletion waits",
        &[|world| {
            assert!(is_ticking(world, "theirs") && is_ticking(world, "dead"));
            set(world, "Broker", "bus", "/spec/allowedNamespaces", json!({ "names": [SHOP] }));
            delete(world, "Queue", "dead");
        }],
        |world| {
            assert_eq!(condition(world, "Queue", "dead", "DeletionBlocked"), "True InUse");
            assert!(!is_ticking(world, "theirs") && !is_ticking(world, "dead"));
        },
    )
    .after(&[shared, |world| {
        set(world, "Broker", "bus", "/spec/allowedNamespaces", json!({ "names": ["default"] }));
        apply_in(world, "default", "Queue", "theirs", scheduled("theirs"));
        set(world, "Queue", "dead", "/spec/schedules", scheduled("dead")["schedules"].take());
    }]),
    Scenario::new(
        "a schedule ends without the last Queue of its Broker, and comes back with it",
        &[remove_by_force, |world| {
            assert!(get(world, "Queue", "work").is_null() && !is_ticking(world, "work"));
            assert_eq!(messages(world, "work"), Some(7));
            assert!(world.brokers().contents()[0].1["work"].labels.grants().is_some());
            queue(world, "work", scheduled("work"));
        }],
        |world| assert!(is_ticking(world, "work")),
    )
    .after(&[alone, |world| world.brokers().put_messages("work", 7)]),
    Scenario::new(
        "a schedule does not stay behind when its Queue is forced to another Broker",
        &[|world| {
            remove_by_force(world);
            queue(world, "work", json!({ "brokerRef": { "name": "other" } }));
        }],
        |world| assert!(!is_ticking(world, "work")),
    )
    .after(&[alone]),
    Scenario::new(
        "a schedule of a paused Queue ends only when its namespace is shut out",
        &[|world| {
            assert!(is_ticking(world, "theirs"));
            set(world, "Broker", "bus", "/spec/allowedNamespaces", json!({ "names": [SHOP] }));
        }],
        |world| assert!(is_ticking(world, "work") && !is_ticking(world, "theirs")),
    )
    .after(&[
        alone,
        |world| {
            set(world, "Broker", "bus", "/spec/allowedNamespaces", json!({ "names": ["default"] }));
            apply_in(world, "default", "Queue", "theirs", scheduled("theirs"));
        },
        |world| {
            annotate(world, "Queue", "work", "cmq.dev/paused", json!("true"));
            let pause = |queue: &mut Value| {
                queue["metadata"]["annotations"]["cmq.dev/paused"] = json!("true");
                Ok(())
            };
            world
                .server
                .write(|store| {
                    store.change(named("Queue"), "default", "theirs", "kubectl-annotate", false, pause)
                })
                .unwrap();
        },
    ]),
];

/// A Broker whose only Queue has a schedule and a grant.
fn alone(world: &World) {
    broker(world, "bus", json!({}));
    queue(world, "work", scheduled("work"));
    set(world, "Queue", "work", "/spec/grants", json!([{ "serviceAccount": "web", "rights": ["send"] }]));
}

fn remove_by_force(world: &World) {
    assert!(is_ticking(world, "work"));
    set(world, "Queue", "work", "/metadata/finalizers", Value::Null);
    delete(world, "Queue", "work");
}

fn scheduled(binding: &str) -> Value {
    let schedule = json!({ "name": "daily", "cron": "@daily", "body": "report" });
    json!({ "brokerRef": { "name": "bus", "namespace": SHOP }, "bindingSecretName": binding, "schedules": [schedule] })
}

fn is_ticking(world: &World, name: &str) -> bool {
    world.brokers().contents().iter().any(|(_, queues)| queues[name].labels.schedules().is_some())
}

fn schedule(world: &World, cron: &str) {
    let schedules =
        json!([{ "name": "nightly", "cron": cron, "timeZone": "Europe/Berlin", "body": "report" }]);
    set(world, "Queue", "work", "/spec/schedules", schedules);
}

fn shown(world: &World, queue: &str) -> Value {
    get(world, "Queue", queue)["status"]["schedules"].clone()
}

fn is_nightly(world: &World) {
    assert_eq!(shown(world, "work"), json!([{ "name": "nightly", "nextTick": "1970-01-01T01:00:00Z" }]));
    assert_eq!(shown(world, "dead"), Value::Null);
}
