//! The console key, which the Brokers of a namespace share.

use serde_json::{Value, json};

use super::{annotate, broker, decoded, delete, get, ready, secret};
use crate::cluster::scenario::Scenario;
use crate::cluster::world::World;

fn console(world: &World) -> Value {
    get(world, "Secret", "cmq-console")
}

fn key(world: &World) -> String {
    decoded(&console(world)["data"]["key"])
}

fn bus(world: &World) {
    broker(world, "bus", json!({}));
}

fn users_key(world: &World) {
    secret(world, "cmq-console", &[("key", "chosen-by-the-user")]);
}

pub(super) const SCENARIOS: &[Scenario] = &[
    Scenario::new(
        "the console key stays until the last Broker is deleted",
        &[
            |world| broker(world, "tram", json!({})),
            |world| delete(world, "Broker", "bus"),
            |world| {
                assert_eq!(key(world), "chosen-by-the-user");
                delete(world, "Broker", "tram");
            },
        ],
        |world| assert!(console(world).is_null()),
    )
    .after(&[bus, users_key]),
    Scenario::new(
        "a deleted console key is replaced",
        &[|world| {
            delete(world, "Secret", "cmq-console");
            annotate(world, "Broker", "bus", "cmq.dev/reconcile-at", json!("now"));
        }],
        |world| assert_eq!(key(world).len(), 32),
    )
    .after(&[bus]),
    Scenario::new("a user brings the console key", &[bus], |world| {
        ready(world, "Broker", &["bus"]);
        assert_eq!(key(world), "chosen-by-the-user");
        assert!(console(world)["metadata"]["ownerReferences"].is_null());
    })
    .after(&[users_key]),
];
