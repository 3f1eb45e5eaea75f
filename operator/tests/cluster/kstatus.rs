//! A change that ends well is never failed on its way. Helm and Flux judge by kstatus, and roll back at the first failure that they see.

use serde_json::Value;

use crate::cluster::api::kinds::named;
use crate::cluster::api::store::place;
use crate::cluster::world::World;

/// The objects that became failed after `revision`, and have recovered by themselves. Looked at when the cluster is at rest.
pub(crate) fn passing_failures(world: &World, revision: u64) -> Vec<String> {
    let store = world.server.read();
    let describe = |(before, after): (Option<&Value>, &Value)| {
        let stalled = failure(after).filter(|_| before.and_then(failure).is_none())?;
        let (kind, (namespace, name)) = (after["kind"].as_str()?, place(after));
        let now = store.get(named(kind), &namespace, &name)?;
        // A refusal that the sweep injects is a real one to the operator.
        let is_injected = stalled["message"].as_str()?.contains("a fault of the test");
        (is_well(now) && !is_injected).then(|| {
            format!("{kind} {name} was Stalled on its way: {} {}", stalled["reason"], stalled["message"])
        })
    };
    store.history(revision).filter_map(describe).collect()
}

/// Whether kstatus calls an object of ours current.
pub(crate) fn is_well(object: &Value) -> bool {
    is_observed(object)
        && holding(object, "Ready").is_some()
        && ["Reconciling", "Stalled"].iter().all(|condition| holding(object, condition).is_none())
}

/// The condition for which kstatus calls an object of ours failed.
fn failure(object: &Value) -> Option<&Value> {
    holding(object, "Stalled").filter(|_| is_observed(object))
}

fn is_observed(object: &Value) -> bool {
    let metadata = &object["metadata"];
    metadata["deletionTimestamp"].is_null()
        && object["status"]["observedGeneration"] == metadata["generation"]
}

fn holding<'a>(object: &'a Value, condition: &str) -> Option<&'a Value> {
    object["status"]["conditions"]
        .as_array()?
        .iter()
        .find(|it| it["type"] == condition && it["status"] == "True")
}
