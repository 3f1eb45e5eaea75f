//! What Queues have to do with each other: who shares a Broker, a name on the wire, a dead-letter queue, a move.
//!
//! Fed by every event of the watches, so that a reconcile finds its neighbours without walking all Queues, and so that a
//! change wakes exactly those whom it concerns.

use std::borrow::Borrow;
use std::collections::{BTreeSet, HashMap, HashSet};

use cmq_crds::broker::Broker;
use cmq_crds::queue::Queue;
use jiff::Timestamp;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition;
use kube::ResourceExt;
use kube::runtime::watcher::Event;
use parking_lot::RwLock;

use crate::condition::{self, ConditionType};
use crate::queue_state::{Home, drain_target, is_drainable, is_on_broker, source_queue};
use crate::reason::Reason;
use crate::wakes::Key;
use crate::watch::map_event;
use crate::{broker_state, finalizer, labels};

/// What neighbours need to know of a Queue.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Facts {
    /// UID of the object.
    pub uid: String,
    /// When it was made; of two objects that want the same the older has it.
    pub created: Option<Timestamp>,
    /// Whether it is being deleted.
    pub deleting: bool,
    /// The Broker that it is on.
    pub broker: Key,
    /// Whether it made that Broker.
    pub own_broker: bool,
    /// Its name on the wire.
    pub wire_name: String,
    /// Whether it is FIFO.
    pub fifo: bool,
    /// The Queue where its dead letters go.
    pub dead_letter: Option<Key>,
    /// The Queue that it wants to drain.
    pub source: Option<Key>,
    /// The Queue that may drain it.
    pub drain_to: Option<Key>,
    /// Whether its broker has taken a drain key.
    pub drainable: bool,
    /// Whether the broker has it as declared.
    pub declared: bool,
    /// Whether it gets no further without a person.
    pub stalled: bool,
    /// Whether the broker may know it: it has our finalizer.
    pub bound: bool,
}

impl Facts {
    fn of(queue: &Queue) -> Self {
        let namespace = queue.namespace().unwrap_or_default();
        let home = Home::of(queue);
        Self {
            uid: queue.uid().unwrap_or_default(),
            created: queue.creation_timestamp().map(|time| time.0),
            deleting: queue.metadata.deletion_timestamp.is_some(),
            broker: home.broker().clone(),
            own_broker: home.is_own(),
            wire_name: queue.wire_name().to_owned(),
            fifo: queue.spec.definition.fifo.is_some(),
            dead_letter: queue
                .spec
                .definition
                .dead_letter
                .as_ref()
                .map(|rule| Key::new(namespace, rule.queue_ref.name.clone())),
            source: source_queue(queue),
            drain_to: drain_target(queue),
            drainable: is_drainable(queue),
            declared: is_on_broker(queue),
            stalled: labels::is_paused(queue)
                || queue
                    .status
                    .as_ref()
                    .is_some_and(|status| condition::is_true(&status.conditions, ConditionType::Stalled)),
            bound: finalizer::is_set(queue),
        }
    }
}

/// What Queues need to know of a Broker.
#[derive(Clone, Debug, PartialEq)]
struct BrokerFacts {
    /// What decides about all its Queues.
    shared: serde_json::Value,
    /// What only the Queue shows that made it.
    own: serde_json::Value,
}

impl BrokerFacts {
    fn of(broker: &Broker) -> Self {
        let status = broker.status.clone().unwrap_or_default();
        let ready = condition::find(&status.conditions, ConditionType::Ready);
        let serves = broker_state::serves(broker);
        let certificates = condition::find(&status.conditions, ConditionType::CertificatesReady);
        let said = |condition: &Condition| {
            [&condition.type_, &condition.status, &condition.reason, &condition.message].map(Clone::clone)
        };
        let shared = serde_json::json!([
            broker.metadata.uid,
            broker.metadata.deletion_timestamp,
            broker.annotations().get(labels::MAY_ADOPT),
            broker_state::is_stopped(broker),
            broker_state::lacks_shards(broker),
            broker.spec.replicas,
            broker.spec.allowed_namespaces,
            broker_state::is_per_namespace(broker),
            broker_state::engine_waits(broker).map(|verdict| verdict.detail),
            broker_state::lacks_version_6(broker),
            broker.spec.tls.client,
            status.address,
            broker.spec.access,
            broker.spec.account_id,
            broker.spec.sharing.region,
            // Binding Secrets follow the keys that the pods have, and the authorities, which change with a rotation.
            broker_state::lags_behind_spec(broker),
            certificates.map(|certificates| &certificates.reason),
            serves,
            broker_state::is_open(broker),
            broker_state::is_closing(broker),
            broker_state::ready_reason(broker) == Some(Reason::PolicyNotEnforced),
            ready.filter(|_| !serves).map(said),
            broker_state::volume_trouble(broker).map(|(_, message)| message),
        ]);
        let own = serde_json::json!([
            broker.metadata.generation,
            status.observed_generation,
            status.ready_replicas,
            status.replicas,
            status.selector,
            status.conditions.iter().map(said).collect::<Vec<_>>(),
        ]);
        Self { shared, own }
    }
}

/// Whom a change concerns.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct Concerned {
    /// Queues.
    pub queues: BTreeSet<Key>,
    /// Brokers.
    pub brokers: BTreeSet<Key>,
}

/// All Queues by what they share. Bounded by the number of objects.
#[derive(Debug, Default)]
pub(crate) struct Neighbours(RwLock<Index>);

#[derive(Debug, Default)]
struct Index {
    queues: HashMap<Key, Facts>,
    by_broker: HashMap<Key, BTreeSet<Key>>,
    by_own_broker: HashMap<Key, BTreeSet<Key>>,
    by_wire_name: HashMap<(Key, String), BTreeSet<Key>>,
    /// By namespace and name on the wire.
    by_homonym: HashMap<Key, BTreeSet<Key>>,
    by_dead_letter: HashMap<Key, BTreeSet<Key>>,
    brokers: HashMap<Key, BrokerFacts>,
}

/// The part of the scope that a watch covers, and what its current list has named so far.
#[derive(Debug, Default)]
pub(crate) struct Part {
    namespace: Option<String>,
    listed: HashSet<Key>,
}

impl Part {
    /// A watch of one namespace, or of all.
    pub(crate) fn new(namespace: Option<&str>) -> Self {
        Self { namespace: namespace.map(str::to_owned), listed: HashSet::new() }
    }

    fn covers(&self, key: &Key) -> bool {
        self.namespace.as_deref().is_none_or(|namespace| namespace == &*key.namespace)
    }

    /// After a list, what is known and was not in it.
    fn unlisted<'a>(&mut self, known: impl Iterator<Item = &'a Key>) -> Vec<Key> {
        let listed = std::mem::take(&mut self.listed);
        known.filter(|key| self.covers(key) && !listed.contains(*key)).cloned().collect()
    }
}

impl Neighbours {
    /// Takes an event of the watch of Queues, and says whom it concerns beside the object itself.
    pub(crate) fn note_queue(&self, part: &mut Part, event: &Event<impl Borrow<Queue>>) -> Concerned {
        let mut index = self.0.write();
        let mut concerned = Concerned::default();
        match map_event(event, |object| object.borrow()) {
            Event::Apply(queue) => index.put(Key::of(queue), Facts::of(queue), &mut concerned),
            Event::InitApply(queue) => {
                part.listed.insert(Key::of(queue));
                index.put(Key::of(queue), Facts::of(queue), &mut concerned);
            }
            Event::Delete(queue) => index.remove(&Key::of(queue), &mut concerned),
            Event::Init => part.listed.clear(),
            Event::InitDone => {
                for key in part.unlisted(index.queues.keys()) {
                    index.remove(&key, &mut concerned);
                }
            }
        }
        concerned
    }

    /// Takes an event of the watch of Brokers, and says whom it concerns beside the object itself.
    pub(crate) fn note_broker(&self, part: &mut Part, event: &Event<impl Borrow<Broker>>) -> Concerned {
        let mut index = self.0.write();
        let (mut changed, mut makers) = (Vec::new(), Vec::new());
        match map_event(event, |object| object.borrow()) {
            Event::Apply(broker) | Event::InitApply(broker) => {
                let (key, facts) = (Key::of(broker), BrokerFacts::of(broker));
                if matches!(event, Event::InitApply(_)) {
                    part.listed.insert(key.clone());
                }
                match index.brokers.insert(key.clone(), facts.clone()) {
                    Some(before) if before == facts => {}
                    Some(before) if before.shared == facts.shared => {
                        makers.extend(index.by_own_broker.get(&key).into_iter().flatten().cloned());
                    }
                    _ => changed.push(key),
                }
            }
            Event::Delete(broker) => changed.push(Key::of(broker)),
            Event::Init => part.listed.clear(),
            Event::InitDone => changed = part.unlisted(index.brokers.keys()),
        }
        if matches!(event, Event::Delete(_) | Event::InitDone) {
            changed.iter().for_each(|key| drop(index.brokers.remove(key)));
        }
        let on = |broker| index.by_broker.get(broker).into_iter().flatten();
        let queues = changed.iter().flat_map(on);
        // Their sources have the address and the CA of the Broker.
        let targets = queues.clone().filter_map(|queue| index.queues.get(queue)?.drain_to.as_ref());
        Concerned { queues: queues.chain(targets).cloned().chain(makers).collect(), brokers: BTreeSet::new() }
    }

    /// What is known of a Queue.
    pub(crate) fn get(&self, key: &Key) -> Option<Facts> {
        self.0.read().queues.get(key).cloned()
    }

    /// Queues on a Broker.
    pub(crate) fn on_broker(&self, broker: &Key) -> Vec<(Key, Facts)> {
        let index = self.0.read();
        index.facts(index.by_broker.get(broker))
    }

    /// The Brokers that drain a Queue of this one's own namespace, by the agreement of both Queues. The teams of other namespaces have no
    /// say in who reaches its pods.
    pub(crate) fn pullers(&self, broker: &Key) -> BTreeSet<Key> {
        let index = self.0.read();
        let puller = |key: &Key| {
            let old =
                index.queues.get(key).filter(|old| old.drainable && key.namespace == broker.namespace)?;
            let new = index.queues.get(old.drain_to.as_ref()?)?;
            (new.bound && new.source.as_ref() == Some(key)).then(|| new.broker.clone())
        };
        index.by_broker.get(broker).into_iter().flatten().filter_map(puller).collect()
    }

    /// The Queue whose own Broker this is. If the names of several map to it, the one that got it has the finalizer.
    pub(crate) fn owner_of(&self, broker: &Key) -> Option<(Key, Facts)> {
        let index = self.0.read();
        index.facts(index.by_own_broker.get(broker)).into_iter().max_by_key(|(_, facts)| facts.bound)
    }

    /// Queues whose dead letters go to this one.
    pub(crate) fn sources(&self, target: &Key) -> Vec<(Key, Facts)> {
        let index = self.0.read();
        index.facts(index.by_dead_letter.get(target))
    }

    /// Whether the dead letters of `from` reach `to`, directly or through other Queues.
    pub(crate) fn leads_to(&self, from: &Key, to: &Key) -> bool {
        self.0.read().downstream(from).contains(to)
    }

    /// Queues that want the same name on the wire of the same Broker.
    pub(crate) fn of_wire_name(&self, broker: &Key, wire_name: &str) -> Vec<(Key, Facts)> {
        let index = self.0.read();
        index.facts(index.by_wire_name.get(&(broker.clone(), wire_name.to_owned())))
    }

    /// Queues of a namespace that want this name on the wire, on whichever Broker.
    pub(crate) fn homonyms(&self, namespace: &str, wire_name: &str) -> BTreeSet<Key> {
        self.0.read().by_homonym.get(&Key::new(namespace, wire_name)).cloned().unwrap_or_default()
    }
}

impl Index {
    /// The chain of dead-letter queues behind a Queue. It includes the Queue itself only in a cycle.
    fn downstream(&self, key: &Key) -> HashSet<&Key> {
        let target = |key: &Key| self.queues.get(key)?.dead_letter.as_ref();
        let (mut chain, mut next) = (HashSet::new(), target(key));
        while let Some(key) = next.filter(|key| chain.insert(*key)) {
            next = target(key);
        }
        chain
    }

    fn facts(&self, keys: Option<&BTreeSet<Key>>) -> Vec<(Key, Facts)> {
        let known = |key: &Key| Some((key.clone(), self.queues.get(key)?.clone()));
        keys.into_iter().flatten().filter_map(known).collect()
    }

    fn put(&mut self, key: Key, facts: Facts, concerned: &mut Concerned) {
        let before = self.queues.get(&key).cloned();
        if before.as_ref() == Some(&facts) {
            return;
        }
        if let Some(before) = &before {
            self.concern(&key, before, concerned);
            self.unlink(&key, before);
        }
        self.by_broker.entry(facts.broker.clone()).or_default().insert(key.clone());
        if facts.own_broker {
            self.by_own_broker.entry(facts.broker.clone()).or_default().insert(key.clone());
        }
        let wire_name = (facts.broker.clone(), facts.wire_name.clone());
        self.by_wire_name.entry(wire_name).or_default().insert(key.clone());
        self.by_homonym
            .entry(Key::new(key.namespace.clone(), &*facts.wire_name))
            .or_default()
            .insert(key.clone());
        if let Some(target) = &facts.dead_letter {
            self.by_dead_letter.entry(target.clone()).or_default().insert(key.clone());
        }
        self.queues.insert(key.clone(), facts.clone());
        self.concern(&key, &facts, concerned);
        concerned.queues.remove(&key);
    }

    fn remove(&mut self, key: &Key, concerned: &mut Concerned) {
        if let Some(before) = self.queues.remove(key) {
            self.concern(key, &before, concerned);
            self.unlink(key, &before);
            concerned.queues.remove(key);
        }
    }

    fn unlink(&mut self, key: &Key, facts: &Facts) {
        fn take<K: std::hash::Hash + Eq>(map: &mut HashMap<K, BTreeSet<Key>>, of: &K, key: &Key) {
            if let Some(keys) = map.get_mut(of) {
                keys.remove(key);
                if keys.is_empty() {
                    map.remove(of);
                }
            }
        }
        take(&mut self.by_broker, &facts.broker, key);
        take(&mut self.by_own_broker, &facts.broker, key);
        take(&mut self.by_wire_name, &(facts.broker.clone(), facts.wire_name.clone()), key);
        take(&mut self.by_homonym, &Key::new(key.namespace.clone(), &*facts.wire_name), key);
        if let Some(target) = &facts.dead_letter {
            take(&mut self.by_dead_letter, target, key);
        }
    }

    /// Those to whom it matters that a Queue has these facts, or had them.
    fn concern(&self, key: &Key, facts: &Facts, concerned: &mut Concerned) {
        concerned.queues.extend(self.by_dead_letter.get(key).into_iter().flatten().cloned());
        concerned.queues.extend(facts.dead_letter.clone());
        // A cycle that closes or opens changes the verdict of all its members.
        let chain = self.downstream(key);
        if chain.contains(key) {
            concerned.queues.extend(chain.into_iter().cloned());
        }
        let rivals = self.by_wire_name.get(&(facts.broker.clone(), facts.wire_name.clone()));
        concerned.queues.extend(rivals.into_iter().flatten().cloned());
        concerned.queues.extend(self.by_own_broker.get(&facts.broker).into_iter().flatten().cloned());
        concerned.brokers.insert(facts.broker.clone());
        concerned.queues.extend(facts.drain_to.clone());
        // A Queue that has not agreed is not disturbed. The Broker of one that has admits the puller.
        if let Some((source, old)) =
            facts.source.as_ref().and_then(|source| self.queues.get_key_value(source))
            && old.drain_to.as_ref() == Some(key)
        {
            concerned.queues.insert(source.clone());
            concerned.brokers.insert(old.broker.clone());
        }
    }
}

#[cfg(test)]
mod tests;
