//! The fence against a rollback to 0.2.0.

use serde_json::{Value, json};

use super::{allow_removal, annotate, broker, condition, get, ready, set, text};
use crate::cluster::scenario::Scenario;
use crate::cluster::world::World;

const FENCE: &str = "cmq.dev/rollback-fence";

/// Whether the operator of 0.2.0 would take this ConfigMap for somebody else's.
pub(super) fn is_fenced(world: &World, name: &str) -> bool {
    let map = get(world, "ConfigMap", name);
    let owner = &map["metadata"]["ownerReferences"][0];
    assert_eq!(owner["kind"], "Broker", "the garbage collector needs the owner");
    owner["controller"] != true
}

fn pause(world: &World) {
    broker(world, "bus", json!({ "push": { "paused": true } }));
}

fn is_paused(world: &World) -> bool {
    get(world, "StatefulSet", "bus-cmq")["spec"].to_string().contains("--push-paused")
}

/// The fake API server cannot change its CRDs. This has the effect of pruning: the field is off in the generation that the fence records.
fn prune(world: &World) {
    set(world, "Broker", "bus", "/spec/push/paused", json!(false));
    let recorded = text(&get(world, "ConfigMap", "bus-cmq")["metadata"]["annotations"][FENCE]);
    let mut fence: Value = serde_json::from_str(&recorded).unwrap();
    fence["generation"] = get(world, "Broker", "bus")["metadata"]["generation"].take();
    annotate(world, "ConfigMap", "bus-cmq", FENCE, json!(fence.to_string()));
}

fn is_held(world: &World) {
    assert!(is_fenced(world, "bus-cmq") && is_paused(world));
}

fn has_resumed(world: &World) {
    ready(world, "Broker", &["bus"]);
    assert!(!is_fenced(world, "bus-cmq") && !is_paused(world));
}

pub(super) const SCENARIOS: &[Scenario] = &[
    Scenario::new(
        "consent lifts the rollback fence",
        &[
            |world| broker(world, "bus", json!({})),
            |world| {
                is_held(world);
                allow_removal(world, "Broker", "bus", "push.paused");
            },
        ],
        has_resumed,
    )
    .after(&[pause]),
    Scenario::new(
        "a pruned field stays in force, also after an edit, until the rollback fence is removed",
        &[|world| {
            is_held(world);
            assert_eq!(condition(world, "Broker", "bus", "Reconciling"), "True NameConflict");
            annotate(world, "ConfigMap", "bus-cmq", FENCE, Value::Null);
        }],
        has_resumed,
    )
    .after(&[pause, prune, |world| set(world, "Broker", "bus", "/spec/apiQueues", json!("Deny"))]),
];
