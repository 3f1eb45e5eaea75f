//! The scenarios that the sweep goes through.

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use serde_json::{Value, json};

use crate::cluster::api::kinds::named;
use crate::cluster::api::store::Deletion;
use crate::cluster::scenario::Scenario;
use crate::cluster::world::World;

mod access;
mod backups;
mod bindings;
mod children;
mod console;
mod deadlines;
pub(crate) mod default_broker;
mod deleted_claims;
mod deletion;
mod examples;
mod guards;
mod keys;
mod lost_ca;
mod members;
mod moving;
mod open;
mod outages;
pub(crate) mod people;
mod policies;
mod queues;
pub(crate) mod refused;
mod renames;
mod restores;
mod retention;
mod rolls;
mod schedules;
mod shape;
mod slips;
mod specs;
mod storage;
mod take_back;
mod teams;
pub(crate) mod topics;
mod traffic;
mod trust;
mod upgrade;

/// All of them.
pub(crate) fn all() -> Vec<Scenario> {
    [
        queues::SCENARIOS,
        default_broker::SCENARIOS,
        shape::SCENARIOS,
        specs::SCENARIOS,
        traffic::SCENARIOS,
        rolls::SCENARIOS,
        upgrade::SCENARIOS,
        refused::SCENARIOS,
        members::SCENARIOS,
        storage::SCENARIOS,
        deleted_claims::SCENARIOS,
        outages::SCENARIOS,
        backups::SCENARIOS,
        restores::SCENARIOS,
        guards::SCENARIOS,
        topics::SCENARIOS,
        topics::history::SCENARIOS,
        topics::undelivered::SCENARIOS,
        trust::SCENARIOS,
        teams::SCENARIOS,
        teams::revocation::SCENARIOS,
        access::SCENARIOS,
        keys::SCENARIOS,
        open::SCENARIOS,
        bindings::SCENARIOS,
        bindings::unnamed::SCENARIOS,
        bindings::tokens::SCENARIOS,
        children::SCENARIOS,
        console::SCENARIOS,
        deletion::SCENARIOS,
        examples::SCENARIOS,
        slips::SCENARIOS,
        renames::SCENARIOS,
        lost_ca::SCENARIOS,
        schedules::SCENARIOS,
        retention::SCENARIOS,
        policies::SCENARIOS,
        take_back::SCENARIOS,
        people::SCENARIOS,
        deadlines::SCENARIOS,
        moving::SCENARIOS,
    ]
    .concat()
}

/// The namespace that users work in.
pub(crate) const SHOP: &str = "shop";

/// Applies a Queue.
pub(crate) fn queue(world: &World, name: &str, spec: Value) {
    apply(world, "Queue", name, spec);
}

/// Applies a Broker.
pub(crate) fn broker(world: &World, name: &str, spec: Value) {
    apply(world, "Broker", name, spec);
}

/// A Queue with pods of its own.
pub(crate) fn orders(world: &World) {
    queue(world, "orders", json!({ "broker": {} }));
}

/// A Broker of three pods.
pub(crate) fn three(world: &World) {
    broker(world, "bus", json!({ "replicas": 3 }));
}

/// A Broker, and two Queues on it, the first with the second for its dead letters.
pub(crate) fn shared(world: &World) {
    broker(world, "bus", json!({}));
    let dead_letter = json!({ "queueRef": { "name": "dead" }, "maxReceiveCount": 3 });
    queue(world, "work", json!({ "brokerRef": { "name": "bus" }, "deadLetter": dead_letter }));
    queue(world, "dead", json!({ "brokerRef": { "name": "bus" } }));
}

/// A Secret with these texts by key; one that is there gets them.
pub(crate) fn secret(world: &World, name: &str, data: &[(&str, &str)]) {
    let encoded = |(key, text): &(&str, &str)| ((*key).to_owned(), json!(BASE64_STANDARD.encode(text)));
    let data: Value = data.iter().map(encoded).collect::<serde_json::Map<_, _>>().into();
    if get(world, "Secret", name).is_object() {
        return edit(world, "Secret", name, &mut |secret| secret["data"] = data.clone());
    }
    let metadata = json!({ "name": name, "namespace": SHOP });
    let secret = json!({ "apiVersion": "v1", "kind": "Secret", "metadata": metadata, "data": data });
    world.server.write(|store| crate::cluster::api::created(store, secret));
}

/// The text of an entry of a Secret.
pub(crate) fn decoded(entry: &Value) -> String {
    String::from_utf8(BASE64_STANDARD.decode(text(entry)).unwrap()).unwrap()
}

/// Messages in the queue `orders`.
pub(crate) fn orders_are_placed(world: &World) {
    world.brokers().put_messages("orders", 7);
}

/// Applies what a user wrote, as `kubectl apply --server-side` does.
pub(crate) fn apply(world: &World, kind: &str, name: &str, spec: Value) {
    apply_in(world, SHOP, kind, name, spec);
}

/// The same in another namespace.
pub(crate) fn apply_in(world: &World, namespace: &str, kind: &str, name: &str, spec: Value) {
    let kind = named(kind);
    let object = json!({
        "apiVersion": kind.api_version(), "kind": kind.name, "metadata": { "name": name, "namespace": namespace }, "spec": spec,
    });
    let by = crate::cluster::api::Applier { manager: "kubectl", status: false, force: true };
    world.server.write(|store| store.apply(kind, object, &by)).expect("a user applies what is right");
}

/// Sets a field of an object to a value, or takes it away, as `kubectl edit` does.
pub(crate) fn set(world: &World, kind: &str, name: &str, pointer: &str, value: Value) {
    edit(world, kind, name, &mut |object| {
        let steps: Vec<String> =
            pointer.trim_start_matches('/').split('/').map(|step| step.replace("~1", "/")).collect();
        let (last, way) = steps.split_last().expect("a pointer has a step");
        let place = way.iter().fold(&mut *object, |object, step| match step.parse::<usize>() {
            Ok(index) => &mut object[index],
            Err(_) => &mut object[step],
        });
        match value.is_null() {
            true => drop(place.as_object_mut().and_then(|entries| entries.remove(last))),
            false => place[last] = value.clone(),
        }
    });
}

/// Changes an object as a user.
pub(crate) fn edit(world: &World, kind: &str, name: &str, change: &mut dyn FnMut(&mut Value)) {
    let result = world.server.write(|store| {
        store.change(named(kind), SHOP, name, "kubectl-patch", false, |object| {
            change(object);
            Ok(())
        })
    });
    result.expect("a user edits what is there");
}

/// Annotates an object, or takes an annotation away.
pub(crate) fn annotate(world: &World, kind: &str, name: &str, annotation: &str, value: Value) {
    set(world, kind, name, &format!("/metadata/annotations/{}", annotation.replace('/', "~1")), value);
}

/// Consents to the removal of protective fields.
pub(crate) fn allow_removal(world: &World, kind: &str, name: &str, fields: &str) {
    annotate(world, kind, name, "cmq.dev/allow-removal", json!(fields));
}

/// Deletes an object as a user, if it is there.
pub(crate) fn delete(world: &World, kind: &str, name: &str) {
    world
        .server
        .write(|store| store.delete(named(kind), SHOP, name, &Deletion::default()))
        .expect("it is there");
}

/// Deletes as `kubectl delete --cascade=foreground` does.
pub(crate) fn delete_in_foreground(world: &World, kind: &str, name: &str) {
    let how = Deletion { foreground: true, ..Deletion::default() };
    world.server.write(|store| store.delete(named(kind), SHOP, name, &how)).expect("it is there");
}

/// An object; null if it is not there.
pub(crate) fn get(world: &World, kind: &str, name: &str) -> Value {
    world.server.read().get(named(kind), SHOP, name).map_or(Value::Null, |object| Value::clone(object))
}

/// The status and the reason of a condition, such as `True Ready`.
pub(crate) fn condition(world: &World, kind: &str, name: &str, condition: &str) -> String {
    let object = get(world, kind, name);
    let conditions = object["status"]["conditions"].as_array();
    let found = conditions.into_iter().flatten().find(|found| found["type"] == condition);
    found.map_or_else(String::new, |found| format!("{} {}", text(&found["status"]), text(&found["reason"])))
}

/// Sees that the message of `Ready` contains a text.
pub(crate) fn says(world: &World, kind: &str, name: &str, part: &str) {
    let object = get(world, kind, name);
    let mut conditions = object["status"]["conditions"].as_array().into_iter().flatten();
    let has_it = conditions.any(|found| found["type"] == "Ready" && text(&found["message"]).contains(part));
    assert!(has_it, "{kind} {name}: {:#}", object["status"]);
}

/// Sees that objects are ready, and nothing is under way or stuck.
pub(crate) fn ready(world: &World, kind: &str, names: &[&str]) {
    for name in names {
        let object = get(world, kind, name);
        assert!(
            condition(world, kind, name, "Ready").starts_with("True"),
            "{kind} {name}: {:#}",
            object["status"]
        );
        for bad in ["Reconciling", "Stalled"] {
            assert!(
                !condition(world, kind, name, bad).starts_with("True"),
                "{kind} {name}: {:#}",
                object["status"]
            );
        }
        assert_eq!(object["status"]["observedGeneration"], object["metadata"]["generation"], "{kind} {name}");
    }
}

/// The number of messages in a queue, by its name on the wire; nothing where no volume has it.
pub(crate) fn messages(world: &World, wire_name: &str) -> Option<u64> {
    let brokers = world.brokers();
    brokers
        .contents()
        .iter()
        .filter_map(|(_, queues)| queues.get(wire_name))
        .map(|queue| queue.messages)
        .max()
}

/// The uid of a pod, which a restart changes.
pub(crate) fn pod(world: &World, name: &str) -> String {
    text(&get(world, "Pod", name)["metadata"]["uid"])
}

/// Notes the uids of the pods, to ask later which are new.
pub(crate) fn remember_pods(world: &World) {
    let pods: Vec<Value> =
        world.server.read().list(named("Pod"), Some(SHOP)).map(|pod| Value::clone(pod)).collect();
    for pod in pods {
        let (name, uid) = (text(&pod["metadata"]["name"]), text(&pod["metadata"]["uid"]));
        world.server.write(|store| {
            crate::cluster::api::created(store, json!({
                "apiVersion": "v1", "kind": "ConfigMap", "metadata": { "name": format!("seen-{name}"), "namespace": SHOP },
                "data": { "uid": uid },
            }))
        });
    }
}

/// Whether a pod is the one that was remembered.
pub(crate) fn same_pod(world: &World, name: &str) -> bool {
    let seen = get(world, "ConfigMap", &format!("seen-{name}"));
    let uid = pod(world, name);
    assert!(seen["data"]["uid"].is_string() && !uid.is_empty(), "{name} was not seen before, or is gone");
    seen["data"]["uid"] == uid.as_str()
}

pub(crate) fn text(value: &Value) -> String {
    value.as_str().unwrap_or_default().to_owned()
}

/// The events of a reason.
pub(crate) fn events(world: &World, reason: &str) -> Vec<Value> {
    let store = world.server.read();
    let events = store.list(named("Event"), Some(SHOP));
    events.filter(|event| event["reason"] == reason).map(|event| json!(**event)).collect()
}
