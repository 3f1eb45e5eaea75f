//! The rest of a cluster: what the controllers of Kubernetes, a node and a storage driver do to the objects, at a toy's size
//! but by the real rules where an operator can trip over them.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use jiff::{SignedDuration, Timestamp};
use serde_json::Value;
use tokio::sync::Notify;
use tokio::time::Instant;

use crate::cluster::api::Server;
use crate::cluster::api::kinds::named;
use crate::cluster::api::store::{Store, place};
use crate::cluster::broker::Brokers;
use crate::cluster::operator::IMAGE;

mod claims;
mod garbage;
mod kubelet;
mod namespaces;
mod statefulset;

/// While a ConfigMap of this name is there, no image can be pulled.
pub(crate) const NO_REGISTRY: &str = "no-registry";
/// While a ConfigMap of this name is there, all pods of its namespace share one CPU.
pub(crate) const SMALL_NODE: &str = "small-node";
/// While a ConfigMap of this name is there, no volume grows.
pub(crate) const NO_RESIZER: &str = "no-resizer";

/// A cluster without an operator.
#[derive(Clone)]
pub(crate) struct World {
    pub(crate) server: Arc<Server>,
    brokers: Arc<Mutex<Brokers>>,
    /// Wakes when a call changed what brokers do, which no object shows.
    told: Arc<Notify>,
    /// The image of brokers that name none, by which the operator is installed.
    image: Arc<Mutex<String>>,
}

/// A cluster as it was, to go on from as often as needed.
#[derive(Clone)]
pub(crate) struct Snapshot {
    store: Store,
    brokers: Brokers,
    image: String,
}

impl World {
    /// The cluster of a snapshot; it lives as long as the runtime.
    pub(crate) fn start(snapshot: Snapshot, absent: &[&'static str]) -> Self {
        let server = Server::without(snapshot.store.resumed(), absent);
        let brokers = Arc::new(Mutex::new(snapshot.brokers));
        let image = Arc::new(Mutex::new(snapshot.image));
        let world = Self { server, brokers, told: Arc::default(), image };
        tokio::spawn(world.clone().run());
        world
    }

    pub(crate) fn snapshot(&self) -> Snapshot {
        Snapshot {
            store: self.server.read().snapshot(),
            brokers: self.brokers().clone(),
            image: self.image(),
        }
    }

    pub(crate) fn image(&self) -> String {
        self.image.lock().expect("no holder panics").clone()
    }

    /// Installs another version of the operator, which starts when the cluster goes on.
    pub(crate) fn upgrade(&self, image: &str) {
        *self.image.lock().expect("no holder panics") = image.to_owned();
    }

    /// The processes in the pods, and their volumes.
    pub(crate) fn brokers(&self) -> MutexGuard<'_, Brokers> {
        self.brokers.lock().expect("no holder panics")
    }

    /// Calls a broker, after which its cluster may go on by itself.
    pub(crate) fn tell<T>(&self, call: impl FnOnce(&mut Brokers) -> T) -> T {
        let mut brokers = self.brokers();
        let before = brokers.revision;
        let answer = call(&mut brokers);
        if brokers.revision != before {
            self.told.notify_one();
        }
        answer
    }

    async fn run(self) {
        let mut changes = self.server.changes();
        let mut timers = Timers::default();
        let (mut seen, mut next) = (0, None);
        loop {
            let now = Instant::now();
            let revision = *changes.borrow_and_update();
            if seen == 0 || next.is_some_and(|next| next <= now) || self.server.read().stirred(seen) {
                next = self.settle(&mut timers).map(|wait| now + wait);
            }
            seen = revision;
            let due = async move {
                match next {
                    Some(next) => tokio::time::sleep_until(next).await,
                    None => std::future::pending().await,
                }
            };
            tokio::select! {
                () = due => {}
                changed = changes.changed() => if changed.is_err() { return },
                () = self.told.notified() => next = Some(Instant::now()),
            }
        }
    }

    /// Lets every controller look until none changes anything; the time until one has something to do again.
    fn settle(&self, timers: &mut Timers) -> Option<Duration> {
        self.server.write(|store| {
            let mut brokers = self.brokers();
            loop {
                let before = store.revision();
                timers.begin(store.now());
                statefulset::step(store);
                claims::step(store, &mut brokers, timers);
                kubelet::step(store, &mut brokers, timers);
                namespaces::step(store);
                garbage::step(store);
                if store.revision() == before {
                    return timers.next();
                }
            }
        })
    }
}

impl Snapshot {
    /// An empty cluster: a namespace to work in, a storage class that grows, one that does not, and one that no pod can mount.
    pub(crate) fn empty() -> Self {
        let mut store = Store::new();
        store.create_namespace("shop");
        for (name, grows) in [("grows", true), ("fixed", false), ("broken", false)] {
            let class = serde_json::json!({
                "apiVersion": "storage.k8s.io/v1", "kind": "StorageClass", "metadata": { "name": name },
                "provisioner": "toy", "allowVolumeExpansion": grows,
            });
            crate::cluster::api::created(&mut store, class);
        }
        let mut brokers = Brokers::default();
        brokers.engine.version = *cmq_engine::version::ENGINE_VERSIONS.end();
        Self { store, brokers, image: IMAGE.into() }
    }
}

/// When things that take their time are done: each begins when it is first waited for.
#[derive(Default)]
struct Timers {
    now: Timestamp,
    done: BTreeMap<String, Timestamp>,
    asked: Vec<String>,
}

impl Timers {
    fn begin(&mut self, now: Timestamp) {
        let asked = std::mem::take(&mut self.asked);
        self.done.retain(|what, _| asked.contains(what));
        self.now = now;
    }

    /// Whether `what`, which takes `seconds`, is over.
    fn over(&mut self, what: String, seconds: i64) -> bool {
        let end = *self.done.entry(what.clone()).or_insert(self.now + SignedDuration::from_secs(seconds));
        self.asked.push(what);
        end <= self.now
    }

    /// The time until the next end.
    fn next(&self) -> Option<Duration> {
        let next = self.done.values().filter(|end| **end > self.now).min()?;
        Some(Duration::try_from(next.duration_since(self.now)).expect("it is ahead"))
    }
}

/// The objects of a kind, to look at while they are changed.
fn all(store: &Store, kind: &str) -> Vec<Arc<Value>> {
    store.list(named(kind), None).cloned().collect()
}

/// Changes an object that is there, as a controller of the cluster.
fn change(store: &mut Store, object: &Value, status: bool, change: impl FnOnce(&mut Value)) {
    let (namespace, name) = place(object);
    let kind = named(object["kind"].as_str().unwrap_or_default());
    let result = store.change(kind, &namespace, &name, "kubernetes", status, |object| {
        change(object);
        Ok(())
    });
    result.expect("a controller of the cluster writes what is right");
}

/// Writes the status of an object, which mostly has it already.
fn report(store: &mut Store, object: &Value, status: Value) {
    if object["status"] != status {
        change(store, object, true, |object| object["status"] = status);
    }
}

fn ends(object: &Value) -> bool {
    object["metadata"]["deletionTimestamp"].is_string()
}

fn uid(object: &Value) -> String {
    object["metadata"]["uid"].as_str().unwrap_or_default().to_owned()
}
