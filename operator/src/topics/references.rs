//! Resolves what Topics and Subscriptions refer to, and checks that they may use it.

use cmq_crds::broker::Broker;
use cmq_crds::reference::QueueRef;
use cmq_crds::subscription::Subscription;
use cmq_crds::topic::Topic;
use kube::ResourceExt;

use super::{PubSubKind, is_deleting};
use crate::broker_state::{engine_waits, is_stopped, serves};
use crate::consent::InForce;
use crate::context::Context;
use crate::default_broker::{self, Placeable};
use crate::namespaces::is_admitted;
use crate::queue_state::{Home, broker_of};
use crate::reason::Reason;
use crate::verdict::Verdict;
use crate::wakes::Key;
use crate::{finalizer, queue_state};

/// `None` until the Topic has a `brokerRef`.
pub(super) fn broker_key(topic: &Topic) -> Option<Key> {
    let reference = topic.spec.broker_ref.as_ref()?;
    let namespace = reference.namespace.clone().or_else(|| topic.namespace());
    Some(Key::new(namespace.unwrap_or_default(), &*reference.name))
}

/// The Broker that a Topic is on, or is about to get from its predecessor.
pub(super) fn expected_broker(context: &Context, topic: &Topic) -> Option<Key> {
    broker_key(topic).or_else(|| broker_key(&*default_broker::predecessor(topic, context)?))
}

/// The Broker that a Topic names. One that names none gets the default, which counts from its next reconcile on.
pub(super) async fn place(context: &Context, topic: &Topic) -> Result<Key, Verdict> {
    match (broker_key(topic), &context.settings.default_broker) {
        (Some(key), _) => Ok(key),
        (None, Some(default)) => Err(default_broker::place(topic, default, context).await),
        (None, None) => Err(Verdict::user_error(
            Reason::Invalid,
            "spec.brokerRef must name a Broker, because the operator's chart has no defaultBroker",
        )),
    }
}

impl Placeable for Topic {
    fn is_unplaced(&self) -> bool {
        self.spec.broker_ref.is_none()
    }

    fn named_broker(&self) -> Option<Key> {
        broker_key(self)
    }

    fn homonyms(&self, context: &Context) -> Vec<InForce<Self>> {
        context.pubsub.topics.cache.filter(|other| {
            other.wire_name() == self.wire_name()
                && other.metadata.namespace == self.metadata.namespace
                && other.metadata.name != self.metadata.name
        })
    }
}

pub(super) fn topic_key(subscription: &Subscription) -> Key {
    let reference = &subscription.spec.topic_ref;
    Key::new(
        reference.namespace.clone().or_else(|| subscription.namespace()).unwrap_or_default(),
        &*reference.name,
    )
}

/// The name that the broker gave to a topic; until it has, that of the spec.
pub(super) fn stored_name(topic: &Topic) -> &str {
    topic.status.as_ref().and_then(|status| status.arn.as_deref()).map_or(topic.wire_name(), name_in)
}

/// The name in the ARN of a topic.
pub(super) fn name_in(arn: &str) -> &str {
    arn.rsplit_once(':').map_or(arn, |(_, name)| name)
}

/// The Broker, if `object` can be declared on it now.
pub(super) async fn broker(
    context: &Context,
    key: &Key,
    object: &impl PubSubKind,
) -> Result<InForce<Broker>, Verdict> {
    let broker = context.brokers.get(key);
    let broker =
        broker.ok_or_else(|| Verdict::waiting(Reason::BrokerNotFound, not_found(context, "Broker", key)))?;
    let namespace = Key::of(object).namespace;
    if !is_admitted(&context.client, &broker, &namespace).await? {
        let detail = format!("Broker {key} does not serve objects of namespace {namespace}");
        return Err(Verdict::user_error(Reason::NamespaceNotAllowed, detail));
    }
    // A Broker serves on while its deletion waits, but new objects must not prolong that.
    if is_deleting(&*broker) && !finalizer::is_set(object) {
        return Err(Verdict::waiting(Reason::BrokerDeleting, format!("Broker {key} is being deleted")));
    }
    check_serving(&broker)?;
    Ok(broker)
}

/// Fails if the status of a Broker shows that a call would be in vain.
pub(super) fn check_serving(broker: &Broker) -> Result<(), Verdict> {
    let key = Key::of(broker);
    if is_stopped(broker) {
        return Err(Verdict::resting(Reason::BrokerStopped, format!("Broker {key} is stopped")));
    }
    if !serves(broker) {
        return Err(Verdict::down(&key, broker));
    }
    engine_waits(broker).map_or(Ok(()), Err)
}

pub(super) fn address(broker: &Broker) -> Option<String> {
    broker.status.as_ref()?.address.clone()
}

/// The Topic of a Subscription, if that can subscribe to it now.
pub(super) fn topic(context: &Context, subscription: &Subscription) -> Result<InForce<Topic>, Verdict> {
    let (key, namespace) = (topic_key(subscription), Key::of(subscription).namespace);
    let missing = |detail| Err(Verdict::waiting(Reason::TopicMissing, detail));
    match context.pubsub.topics.cache.get(&key) {
        None => missing(not_found(context, "Topic", &key)),
        Some(topic) if !topic.admits_subscriber(&namespace) => Err(Verdict::user_error(
            Reason::SubscriberNotAllowed,
            format!("Topic {key} does not list namespace {namespace}"),
        )),
        Some(topic) if !topic.was_declared() => missing(format!("Topic {key} is not ready")),
        Some(topic) if is_deleting(&*topic) && !finalizer::is_set(subscription) => {
            missing(format!("Topic {key} is being deleted"))
        }
        Some(topic) => Ok(topic),
    }
}

/// The wire name of a Queue, which has to be on `broker`.
pub(super) fn queue_name(
    context: &Context,
    namespace: &str,
    reference: &QueueRef,
    broker: &Key,
) -> Result<String, Verdict> {
    let key = Key::new(namespace, &*reference.name);
    let missing = |detail| Err(Verdict::waiting(Reason::QueueMissing, detail));
    match context.queues.get(&key) {
        None => missing(not_found(context, "Queue", &key)),
        Some(queue) if broker_of(&queue) != *broker => {
            let detail = format!("Queue {key} is on Broker {}, and the Topic on {broker}", broker_of(&queue));
            // A new Queue with a Broker of its own may yet inherit that of the Topic.
            match Home::of(&queue).is_own() && !queue_state::was_declared(&queue) {
                true => Err(Verdict::waiting(Reason::QueueOnOtherBroker, detail)),
                false => Err(Verdict::user_error(Reason::QueueOnOtherBroker, detail)),
            }
        }
        // Its wire name may belong to another Queue.
        Some(queue) if !queue_state::was_declared(&queue) => missing(format!("Queue {key} is not ready")),
        Some(queue) => Ok(queue.wire_name().to_owned()),
    }
}

fn not_found(context: &Context, kind: &str, key: &Key) -> String {
    if context.settings.scope.covers(&key.namespace) {
        format!("{kind} {key} does not exist")
    } else {
        format!("{kind} {key} is in a namespace that the operator does not watch")
    }
}
