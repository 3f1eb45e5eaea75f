//! Requeues a Topic or Subscription when an object that it depends on has changed.
//!
//! Each tick compares a fingerprint of the dependencies, taken from the caches without any I/O. Unlike a mapping of watch events,
//! this needs no reverse indexes, and also notices deletions that happened while a watch was disconnected.

use std::collections::{BTreeSet, HashMap};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::time::Duration;

use cmq_crds::subscription::Subscription;
use cmq_crds::topic::Topic;
use kube::Resource;
use tokio::time::sleep;

use super::references::{self, broker_key, topic_key};
use super::{PubSubKind, controller, is_deleting};
use crate::broker_state::is_open;
use crate::condition::{self, ConditionType};
use crate::consent::InForce;
use crate::context::Context;
use crate::succession::Renamable;
use crate::wakes::Key;
use crate::{broker_state, finalizer, queue_state};

const TICK: Duration = Duration::from_secs(2);

type Fingerprints = HashMap<Key, u64>;

/// Runs until the future is dropped.
pub(super) async fn run(context: &Context) {
    let (mut topics, mut subscriptions) = (Fingerprints::new(), Fingerprints::new());
    loop {
        sleep(TICK).await;
        let subscribers = subscriber_counts(context);
        topics = requeue_changed(context, &topics, |topic: &Topic, hasher| {
            if let Some(broker) = broker_key(topic).or_else(|| context.settings.default_broker.clone()) {
                hash_broker(context, &broker, hasher);
                hash_rollout(context, &broker, hasher);
            }
            hash_binding(context, topic, hasher);
            subscribers.get(&Key::of(topic)).hash(hasher);
        });
        subscriptions = requeue_changed(context, &subscriptions, |subscription: &Subscription, hasher| {
            hash_topic(context, &topic_key(subscription), hasher);
            hash_queues(context, subscription, hasher);
        });
    }
}

fn requeue_changed<K: PubSubKind>(
    context: &Context,
    before: &Fingerprints,
    hash: impl Fn(&K, &mut DefaultHasher),
) -> Fingerprints {
    let mut fingerprints = Fingerprints::new();
    let objects = K::tracked(context).cache.all();
    context.metrics.troubles().set(K::LABEL, &objects, |object| object.status().map(K::conditions));
    for object in objects {
        let (key, mut hasher) = (Key::of(&*object), DefaultHasher::new());
        hash(&object, &mut hasher);
        if object.renaming() {
            hash_namesakes::<K>(context, &object, &mut hasher);
        }
        if before.get(&key) != Some(&hasher.finish()) {
            controller::requeue::<K>(context, key.clone());
        }
        fingerprints.insert(key, hasher.finish());
    }
    context.metrics.set_objects(K::LABEL, fingerprints.len());
    fingerprints
}

/// For each Topic, how many Subscriptions refer to it, and how many of those were declared.
fn subscriber_counts(context: &Context) -> HashMap<Key, (usize, usize)> {
    let mut counts = HashMap::new();
    for subscription in context.pubsub.subscriptions.cache.all() {
        let (all, declared) = counts.entry(topic_key(&subscription)).or_insert((0, 0));
        *all += 1;
        *declared += usize::from(subscription.was_declared());
    }
    counts
}

/// Each object of a rename waits for the record or the finalizer of the other.
fn hash_namesakes<K: PubSubKind>(context: &Context, object: &K, hasher: &mut DefaultHasher) {
    let state =
        |other: &InForce<K>| (Key::of(other), other.renaming(), finalizer::is_set(other), is_deleting(other));
    BTreeSet::from_iter(object.namesakes(context).iter().map(state)).hash(hasher);
}

fn hash_broker(context: &Context, key: &Key, hasher: &mut DefaultHasher) {
    let Some(broker) = context.brokers.get(key) else { return };
    hash_metadata(&*broker, hasher);
    references::check_serving(&broker).is_ok().hash(hasher);
    is_open(&broker).hash(hasher);
    broker.status.as_ref().map(|status| (&status.address, &status.cluster_id, status.shards)).hash(hasher);
}

/// The ARN of a topic has the account and region of the pods, which lag behind the spec until a rollout ends.
fn hash_rollout(context: &Context, key: &Key, hasher: &mut DefaultHasher) {
    if let Some(broker) = context.brokers.get(key)
        && let Some(status) = &broker.status
    {
        let replicas = condition::find(&status.conditions, ConditionType::AllReplicasReady);
        replicas.map(|found| (&found.status, found.observed_generation)).hash(hasher);
    }
}

/// A binding Secret follows the keys and the CAs that the pods have.
fn hash_binding(context: &Context, topic: &Topic, hasher: &mut DefaultHasher) {
    if let Some(broker) = broker_key(topic).and_then(|key| context.brokers.get(&key))
        && let Some(status) = &broker.status
    {
        let certificates = condition::find(&status.conditions, ConditionType::CertificatesReady);
        (broker_state::lags_behind_spec(&broker), certificates.map(|found| &found.reason)).hash(hasher);
    }
}

fn hash_topic(context: &Context, key: &Key, hasher: &mut DefaultHasher) {
    let Some(topic) = context.pubsub.topics.cache.get(key) else { return };
    hash_metadata(&*topic, hasher);
    let ready =
        topic.status.as_ref().and_then(|status| condition::find(&status.conditions, ConditionType::Ready));
    ready.map(|ready| (&ready.status, ready.observed_generation)).hash(hasher);
    if let Some(broker) = broker_key(&topic) {
        hash_broker(context, &broker, hasher);
    }
}

fn hash_queues(context: &Context, subscription: &Subscription, hasher: &mut DefaultHasher) {
    for key in subscription.queues() {
        if let Some(queue) = context.queues.get(&key) {
            hash_metadata(&*queue, hasher);
            queue_state::was_declared(&queue).hash(hasher);
        }
    }
}

fn hash_metadata(object: &impl Resource, hasher: &mut DefaultHasher) {
    (&object.meta().uid, object.meta().generation, is_deleting(object)).hash(hasher);
}
