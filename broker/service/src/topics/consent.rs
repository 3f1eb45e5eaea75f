//! A copy flows while both sides agree: the topic admits the subscriber, and the queue has the owner for whom it was subscribed.
//!
//! A declared subscription has its namespace for both. One that a call made keeps notes in its labels.

use cmq_engine::catalogue::{Labels, QueueEntry, Realm};
use futures_util::future::join_all;

use super::declare::ITEMS_AT_ONCE;
use super::entry::Draft;
use super::{Subscription, SubscriptionSettings, Topic};
use crate::{Service, grants};

/// The identity that subscribed.
const SUBSCRIBER: &str = "engine:subscriber";
/// A line `QUEUE NAMESPACE` for each queue on which an identity had `send`. Its copies go to no undeclared queue either.
pub(super) const AUTHORIZED_QUEUES: &str = "authorized-queues";
/// A line `QUEUE MARK` for each queue that has existed. See [`mark`].
const QUEUE_OWNERS: &str = "engine:queue-owners";

/// The namespace of the identity that made a subscription with these labels.
pub(crate) fn subscriber_namespace(labels: &Labels) -> Option<&str> {
    labels.get(SUBSCRIBER)?.split('/').next()
}

/// Who has a queue: `cluster/NAMESPACE` or `manifests/NAMESPACE`. An undeclared one stands for itself, as `#ID`.
fn mark(queue: &QueueEntry) -> String {
    match queue.owner.as_ref().map(|owner| &owner.object) {
        Some(object) if object.realm == Realm::Cluster => format!("cluster/{}", object.namespace),
        Some(object) => format!("manifests/{}", object.namespace),
        None => format!("#{}", queue.id.0),
    }
}

/// Whether a queue may get the copies of one that had this mark.
fn succeeds(queue: &QueueEntry, mark: &str) -> bool {
    // Only keys for all queues reach an undeclared one, and whoever writes manifests may adopt it.
    let Some(object) = queue.owner.as_ref().map(|owner| &owner.object) else { return true };
    match mark.split_once('/') {
        Some((realm, namespace)) => {
            *object.namespace == *namespace && (realm != "cluster" || object.realm == Realm::Cluster)
        }
        None => object.realm == Realm::Manifests || mark.trim_start_matches('#').parse() == Ok(queue.id.0),
    }
}

fn note<'a>(labels: &'a Labels, label: &str, queue: &str) -> Option<&'a str> {
    labels.get(label)?.lines().find_map(|line| line.strip_prefix(queue)?.strip_prefix(' '))
}

impl Subscription {
    /// Whether a queue belongs to the owner that agreed to this subscription. Its name may have passed to another team since.
    pub(super) fn may_send_to(&self, queue: &QueueEntry) -> bool {
        if let Some(own) = &self.owner {
            // A manifest can claim any namespace.
            return queue
                .owner
                .as_ref()
                .is_some_and(|it| (it.object.realm, &it.object.namespace) == (own.realm, &own.namespace));
        }
        self.authorized_namespace(&queue.name).is_none_or(|agreed| queue.namespace() == Some(agreed))
            && note(&self.labels, QUEUE_OWNERS, &queue.name).is_none_or(|mark| succeeds(queue, mark))
    }

    /// The namespace that a queue had when an identity subscribed it.
    pub(super) fn authorized_namespace(&self, queue: &str) -> Option<&str> {
        note(&self.labels, AUTHORIZED_QUEUES, queue)
    }

    /// The namespace that declared it, or whose identity made it.
    pub(super) fn tenant(&self) -> Option<&str> {
        self.namespace().or_else(|| subscriber_namespace(&self.labels))
    }
}

impl Topic {
    /// For calls the namespace decides and not the identity, so that renaming a ServiceAccount loses no copy.
    pub(super) fn admits_subscriber(&self, subscription: &Subscription) -> bool {
        self.admits(subscription.tenant())
            || subscriber_namespace(&subscription.labels)
                .is_some_and(|namespace| grants::admit_subscribe_calls(&self.entry, namespace))
    }
}

impl Service {
    /// Whether a subscription may get no new copies.
    pub(super) fn is_revoked(&self, topic: &Topic, subscription: &Subscription) -> bool {
        !topic.admits_subscriber(subscription) || self.is_denied(subscription)
    }

    /// Whether the deny list has whoever made a subscription, or the namespace of its queue. Its backlog waits then.
    pub(super) fn is_denied(&self, subscription: &Subscription) -> bool {
        let denied = &self.inner.denied;
        if denied.is_empty() {
            return false;
        }
        let queue = self
            .any_queue(subscription.settings.target.endpoint())
            .filter(|queue| subscription.may_send_to(queue));
        let namespaces = [subscription.tenant(), queue.as_deref().and_then(QueueEntry::namespace)];
        namespaces.into_iter().flatten().any(|namespace| denied.has_namespace(namespace))
            || subscription.labels.get(SUBSCRIBER).is_some_and(|identity| denied.has(identity))
    }

    /// Whether one side no longer agrees to a subscription.
    pub(super) fn lacks_consent(&self, topic: &Topic, subscription: &Subscription) -> bool {
        let queue = self.any_queue(subscription.settings.target.endpoint());
        self.is_revoked(topic, subscription) || queue.is_some_and(|queue| !subscription.may_send_to(&queue))
    }

    /// The labels of a subscription that the caller makes, or makes its own.
    pub(super) fn subscribed_by_caller(&self, labels: &Labels) -> Labels {
        let identity = self.identity().map(|identity| identity.as_str().into());
        labels.with(&[
            (SUBSCRIBER.into(), identity),
            (AUTHORIZED_QUEUES.into(), None),
            (QUEUE_OWNERS.into(), None),
        ])
    }

    /// The labels of a client's subscription, with the marks of the queues that rightly have its names now.
    pub(super) fn with_queue_owners(&self, labels: &Labels, settings: &SubscriptionSettings) -> Labels {
        let lines = String::from_iter(settings.queues().filter_map(|name| {
            let old = note(labels, QUEUE_OWNERS, name);
            // A namespace keeps its claim while its queue is undeclared.
            let replaces = |queue: &QueueEntry, old: &str| {
                succeeds(queue, old) && (queue.owner.is_some() || old.starts_with('#'))
            };
            let queue = self.any_queue(name).filter(|queue| old.is_none_or(|old| replaces(queue, old)));
            Some(format!("{name} {}\n", queue.as_deref().map(mark).as_deref().or(old)?))
        }));
        labels.with(&[(QUEUE_OWNERS.into(), (!lines.is_empty()).then(|| lines.into()))])
    }

    /// Brings the marks up to date before owners change. A subscription has none if it is older than its queue, or than this release.
    pub(crate) async fn note_queue_owners(&self) {
        let mut puts = Vec::new();
        for old in self.index().subscriptions().iter().filter(|it| it.owner.is_none()) {
            let labels = self.with_queue_owners(&old.labels, &old.settings);
            if let Some(topic) = self.index().topic_of(old).filter(|_| labels != old.labels) {
                puts.push(Draft { labels, ..old.draft() }.into_put(&topic, &old.name, Some(old)));
            }
        }
        for chunk in puts.chunks(ITEMS_AT_ONCE) {
            // A failure must not hold up the declaration, which may be a revocation. The next one tries again.
            join_all(Vec::from_iter(chunk.iter().map(|put| self.put_entry(put.clone())))).await;
        }
    }
}
