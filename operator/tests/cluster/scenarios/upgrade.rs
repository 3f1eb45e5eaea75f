//! A user finishes an upgrade before its timer does.

use cmq_admin::{EngineInfo, EngineWait};
use serde_json::{Value, json};

use super::{annotate, get, queue, ready, text};
use crate::cluster::scenario::Scenario;
use crate::cluster::world::World;

fn upgrade_waits_for(world: &World, nodes: &[u64]) {
    let wait = EngineWait { version: 2, left_ms: 3_600_000, nodes: nodes.into() };
    world.brokers().engine = EngineInfo { version: 1, waits_for: Some(wait) };
}

fn status(world: &World) -> Value {
    get(world, "Broker", "orders")["status"].take()
}

pub(super) const SCENARIOS: &[Scenario] = &[Scenario::new(
    "an upgrade is finished by annotation",
    &[
        |world| {
            upgrade_waits_for(world, &[3]);
            annotate(world, "Queue", "orders", "cmq.dev/finish-upgrade", status(world)["version"].take());
        },
        |world| {
            let status = status(world);
            assert_eq!(status["engineVersion"], 1);
            assert!(text(&status["upgrade"]["message"]).ends_with(": orders-cmq-2"), "{status:#}");
            upgrade_waits_for(world, &[]);
        },
    ],
    |world| {
        ready(world, "Broker", &["orders"]);
        assert_eq!(status(world)["engineVersion"], 2);
        assert_eq!(status(world)["upgrade"], Value::Null);
    },
)
.after(&[|world| queue(world, "orders", json!({ "broker": { "replicas": 3 } }))])];
