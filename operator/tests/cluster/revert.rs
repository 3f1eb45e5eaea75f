//! A change that is taken back half way, as by `helm rollback`, leaves every queue serving with its messages.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde_json::{Value, json};

use crate::cluster::api::kinds::named;
use crate::cluster::api::store::{Deletion, Store, owners, place};
use crate::cluster::kstatus::is_well;
use crate::cluster::world::World;

const KINDS: [&str; 4] = ["Broker", "Queue", "Topic", "Subscription"];

/// A cluster in which all is well, to which a change can be taken back.
#[derive(Clone)]
pub(crate) struct Baseline {
    /// What users have written.
    manifests: Vec<Arc<Value>>,
    brokers: Vec<Arc<Value>>,
    /// The messages of each open queue.
    queues: BTreeMap<String, u64>,
    subscriptions: usize,
}

impl Baseline {
    /// Nothing if the cluster has no object, or one that is not well.
    pub(crate) fn of(world: &World) -> Option<Self> {
        let (manifests, brokers) = {
            let store = world.server.read();
            (manifests(&store), Vec::from_iter(store.list(named("Broker"), None).cloned()))
        };
        let is_good = !manifests.is_empty() && manifests.iter().chain(&brokers).all(|object| is_well(object));
        is_good.then(|| Self {
            manifests,
            brokers,
            queues: open_queues(world),
            subscriptions: subscriptions(world),
        })
    }

    /// Whether users have only added objects since.
    pub(crate) fn is_untouched(&self, world: &World) -> bool {
        let store = world.server.read();
        let stays = |old: &Arc<Value>| find(&store, old).is_some_and(|now| is_same(old, now) && is_well(now));
        self.manifests.iter().all(stays)
    }

    /// What a revert of the change from here to `end` must keep. Nothing if no manifest changed, or if the change deletes something:
    /// Kubernetes cannot take a deletion back.
    pub(crate) fn before(mut self, end: &Self) -> Option<Self> {
        let count = |of: &Self, kind: &str| of.manifests.iter().filter(|it| it["kind"] == kind).count();
        let has_uid = |all: &[Arc<Value>], old: &Value| all.iter().any(|it| uid(it) == uid(old));
        let is_replaced =
            |old: &Arc<Value>| end.manifests.iter().any(|new| is_namesake(old, new) && uid(old) != uid(new));
        let deletes = KINDS.iter().any(|kind| count(end, kind) < count(&self, kind))
            || self.manifests.iter().any(is_replaced)
            || !self.brokers.iter().all(|old| has_uid(&end.brokers, old))
            || !self.queues.keys().all(|name| end.queues.contains_key(name));
        let is_new = |new: &Arc<Value>| !self.manifests.iter().any(|old| is_same(old, new));
        if deletes || !end.manifests.iter().any(is_new) {
            return None;
        }
        // Taking back the adoption of what no object declared is a plain deletion.
        self.queues
            .retain(|name, _| self.manifests.iter().any(|it| it["status"]["queueName"] == name.as_str()));
        self.subscriptions = self.subscriptions.min(count(&self, "Subscription"));
        self.queues.iter_mut().for_each(|(name, messages)| *messages = end.queues[name].min(*messages));
        Some(self)
    }

    /// Whether the change from here to `end` renames an object.
    pub(crate) fn is_renamed_in(&self, end: &Self) -> bool {
        self.manifests.iter().any(|old| end.manifests.iter().all(|new| !is_namesake(old, new)))
    }

    /// Whether the operator has recorded each deletion as a part of a rename. Before that, a rename whose new objects are deleted
    /// again cannot be told from a plain deletion.
    pub(crate) fn has_renames_recorded(&self, world: &World) -> bool {
        let store = world.server.read();
        let mut present = self.manifests.iter().filter_map(|old| find(&store, old));
        present.all(|now| now["metadata"]["deletionTimestamp"].is_null() || now["status"]["renaming"] == true)
    }

    /// The first half of a rollback: writes the old manifests. Like Helm, it goes on if the API server refuses a change.
    pub(crate) fn restore(&self, world: &World) {
        world.server.write(|store| {
            for old in &self.manifests {
                let (kind, (namespace, name)) = (named(old["kind"].as_str().unwrap()), place(old));
                let write = |object: &mut Value| {
                    object["spec"] = old["spec"].clone();
                    Ok(())
                };
                if find(store, old).is_some() {
                    let _ = store.change(kind, &namespace, &name, "kubectl-patch", false, write);
                    continue;
                }
                let mut metadata = json!({ "name": name, "namespace": namespace });
                if let Some(annotations) = old["metadata"].get("annotations") {
                    metadata["annotations"] = annotations.clone();
                }
                store.create(kind, json!({ "metadata": metadata, "spec": old["spec"] }), "kubectl").unwrap();
            }
        });
    }

    /// The second half of a rollback: deletes the new manifests.
    pub(crate) fn prune(&self, world: &World) {
        world.server.write(|store| {
            for new in
                manifests(store).iter().filter(|new| !self.manifests.iter().any(|old| is_namesake(old, new)))
            {
                let (namespace, name) = place(new);
                store
                    .delete(named(new["kind"].as_str().unwrap()), &namespace, &name, &Deletion::default())
                    .unwrap();
            }
        });
    }

    /// What served then, and does not now.
    pub(crate) fn missing(&self, world: &World) -> Vec<String> {
        let now = open_queues(world);
        let lacking = self.queues.iter().filter(|(name, messages)| now.get(*name) < Some(messages));
        let mut problems =
            Vec::from_iter(lacking.map(|(name, _)| format!("queue {name} is closed, or lacks messages")));
        if subscriptions(world) < self.subscriptions {
            problems.push("a subscription is gone, or drains".into());
        }
        let store = world.server.read();
        let serves = |old: &&Arc<Value>| {
            find(&store, old).is_some_and(|now| now["status"]["readyReplicas"].as_i64() > Some(0))
        };
        let down = self.brokers.iter().filter(|old| !serves(old));
        problems.extend(down.map(|old| format!("Broker {} does not serve", place(old).1)));
        problems
    }
}

fn manifests(store: &Store) -> Vec<Arc<Value>> {
    let all = KINDS.iter().flat_map(|kind| store.list(named(kind), None));
    all.filter(|object| owners(object).next().is_none()).cloned().collect()
}

fn find<'a>(store: &'a Store, object: &Value) -> Option<&'a Arc<Value>> {
    let (namespace, name) = place(object);
    store.get(named(object["kind"].as_str()?), &namespace, &name)
}

fn uid(object: &Value) -> &Value {
    &object["metadata"]["uid"]
}

fn is_namesake(one: &Value, other: &Value) -> bool {
    one["kind"] == other["kind"] && place(one) == place(other)
}

fn is_same(one: &Value, other: &Value) -> bool {
    uid(one) == uid(other) && one["spec"] == other["spec"]
}

fn open_queues(world: &World) -> BTreeMap<String, u64> {
    let mut open = BTreeMap::new();
    for (name, queue) in world.brokers().contents().into_iter().flat_map(|(_, queues)| queues) {
        if !queue.attributes.closed {
            let most = open.entry(name).or_default();
            *most = queue.messages.max(*most);
        }
    }
    open
}

fn subscriptions(world: &World) -> usize {
    world.brokers().topics.values().flat_map(|it| it.subscriptions.values()).filter(|it| !it.draining).count()
}
