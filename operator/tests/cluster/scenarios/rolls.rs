//! In which order pods change.

use serde_json::json;

use super::{get, pod, ready, set, text, three};
use crate::scenario::Scenario;
use crate::world::World;

fn new_image(world: &World) {
    set(world, "Broker", "bus", "/spec/image", json!("registry.test/cmq-broker:2"));
}

fn the_last_pod_leads_most(world: &World) {
    world.brokers().leads = [("bus-cmq-1".into(), 1), ("bus-cmq-2".into(), 2)].into();
}

fn changed_in_order(world: &World, ordinals: [u8; 3]) {
    ready(world, "Broker", &["bus"]);
    let pods = ordinals.map(|ordinal| get(world, "Pod", &format!("bus-cmq-{ordinal}")));
    let created = pods.map(|pod| text(&pod["metadata"]["creationTimestamp"]));
    assert!(created.is_sorted_by(|one, next| one < next), "{ordinals:?} were created at {created:?}");
}

pub(super) const SCENARIOS: &[Scenario] = &[
    Scenario::new("a roll takes the leader of most shards last", &[new_image], |world| {
        changed_in_order(world, [0, 1, 2]);
    })
    .after(&[three, the_last_pod_leads_most]),
    Scenario::new("a roll takes a broken pod first", &[new_image], |world| {
        changed_in_order(world, [1, 0, 2])
    })
    .after(&[three, the_last_pod_leads_most, |world| {
        let uid = pod(world, "bus-cmq-1");
        world.tell(|brokers| brokers.hang(&uid));
    }]),
];
