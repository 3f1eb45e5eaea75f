//! A change meets something else that is wrong. No pod that serves is given up for it.

use serde_json::json;

use super::{broker, condition, get, ready, remember_pods, same_pod, set};
use crate::scenario::Scenario;
use crate::world::World;

fn one(world: &World) {
    broker(world, "bus", json!({}));
}

fn change(world: &World, field: &str, value: &str) {
    set(world, "Broker", "bus", &format!("/spec/{field}"), json!(value));
}

pub(super) const SCENARIOS: &[Scenario] = &[Scenario::new(
    "a volume grows after a bad image",
    &[
        |world| change(world, "storage/size", "20Gi"),
        |world| {
            assert!(same_pod(world, "bus-cmq-0"), "the image is not tried again");
            assert_eq!(condition(world, "Broker", "bus", "Ready"), "True RolloutStuck");
            assert_eq!(get(world, "Broker", "bus")["status"]["storage"]["smallestCapacity"], "20Gi");
            change(world, "image", crate::operator::IMAGE);
        },
    ],
    |world| ready(world, "Broker", &["bus"]),
)
.after(&[one, |world| change(world, "image", "registry.test/cmq-broker:bad"), remember_pods])];
