//! A copy flows while both sides agree: the topic admits the subscriber, and the queue has the owner for whom it was subscribed.
//!
//! A declared subscription has its namespace for both. One that a call made records both in its labels.

use std::collections::BTreeSet;
use std::sync::Arc;

use cmq_admin::names::{Naming, qualify};
use cmq_cluster::grants;
use cmq_engine::catalogue::{Labels, ObjectRef, QueueEntry, Realm};
use futures_util::future::join_all;

use crate::declare::ITEMS_AT_ONCE;
use crate::entry::Draft;
use crate::labels::{AUTHORIZED_QUEUES, CONFINED, PerQueue, QUEUE_OWNERS, QueueOwner, SUBSCRIBER};
use crate::{Subscription, SubscriptionSettings, Topic, TopicCore};

/// Labels with the owner of each queue of the settings. `find` gets its name and its recorded owner, which stays if nothing is found.
fn record_owners(
    labels: &Labels,
    settings: &SubscriptionSettings,
    find: impl Fn(&str, Option<&QueueOwner>) -> Option<Arc<QueueEntry>>,
) -> Labels {
    let recorded = QUEUE_OWNERS.read(labels).unwrap_or_default();
    let owners = settings.queues().filter_map(|name| {
        let old = recorded.of(name);
        let queue = find(name, old)
            .filter(|it| it.namespace().is_some() || !old.is_some_and(QueueOwner::keeps_claim));
        Some((name, queue.as_deref().map(QueueOwner::of).or_else(|| old.cloned())?))
    });
    QUEUE_OWNERS.with(labels, PerQueue::non_empty(owners))
}

impl Subscription {
    /// Whether a queue belongs to the owner that agreed to be sent to as `name`. That name may have passed to another team since.
    pub(crate) fn may_send_to(&self, name: &str, queue: &QueueEntry) -> bool {
        if let Some(own) = &self.owner {
            return queue.owner.as_ref().is_some_and(|it| {
                it.object.namespace == own.namespace
                    && (it.object.realm == own.realm || !self.state.is_confined)
            });
        }
        self.authorized_namespace(name).is_none_or(|agreed| queue.namespace() == Some(agreed))
            && self.state.queue_owners.of(name).is_none_or(|owner| owner.is_succeeded_by(queue))
    }

    /// Whether an identity subscribed under 0.2.0, which did not record who it was.
    pub(crate) fn has_unknown_subscriber(&self) -> bool {
        self.owner.is_none() && self.state.authorized_queues.is_some() && self.state.subscriber.is_none()
    }

    /// The namespace for which a call subscribed a queue.
    pub(crate) fn queue_namespace(&self, name: &str) -> Option<&str> {
        self.authorized_namespace(name).or_else(|| self.state.queue_owners.of(name)?.namespace())
    }

    /// The namespace that answers for its backlog: its tenant, or else that of its queue.
    pub(crate) fn recipient(&self) -> Option<&str> {
        self.tenant().or_else(|| self.queue_namespace(self.settings.target.endpoint()))
    }

    /// The namespace that a queue had when an identity subscribed it.
    pub(crate) fn authorized_namespace(&self, queue: &str) -> Option<&str> {
        self.state.authorized_queues.as_ref()?.of(queue).map(|namespace| &**namespace)
    }

    /// The namespace that declared it, or whose caller made it.
    pub fn tenant(&self) -> Option<&str> {
        self.namespace().or_else(|| self.state.subscriber_namespace())
    }
}

impl Topic {
    /// For calls the namespace decides and not the identity, so that renaming a ServiceAccount loses no copy.
    pub(crate) fn admits_subscriber(&self, subscription: &Subscription) -> bool {
        self.admits(subscription.tenant())
            || subscription.state.subscriber_namespace().is_some_and(|it| self.admits_calls_of(it))
    }

    pub(crate) fn admits_calls_of(&self, namespace: &str) -> bool {
        self.admits(Some(namespace)) || grants::admit_subscribe_calls(&self.entry, namespace)
    }
}

/// The labels of a subscription that `subscriber` makes, or makes its own.
pub(crate) fn subscribed_by(subscriber: Option<&str>, labels: &Labels) -> Labels {
    let mut labels = SUBSCRIBER.with(labels, subscriber.map(Into::into));
    AUTHORIZED_QUEUES.write(&mut labels, None);
    QUEUE_OWNERS.with(&labels, None)
}

impl TopicCore {
    /// The queue that a subscription means by a name, if it may send there.
    pub(crate) fn agreed_queue(&self, subscription: &Subscription, name: &str) -> Option<Arc<QueueEntry>> {
        self.queue_of_agreed_owner(subscription, name)
            .filter(|queue| !self.seems_revoked(subscription, queue))
    }

    /// The queue that a subscription means by a name, unless that name has passed to another owner.
    pub(crate) fn queue_of_agreed_owner(
        &self,
        subscription: &Subscription,
        name: &str,
    ) -> Option<Arc<QueueEntry>> {
        let is_agreed = |queue: &Arc<QueueEntry>| subscription.may_send_to(name, queue);
        self.queues.any_queue(name).filter(is_agreed).or_else(|| {
            self.qualified_successor(subscription, subscription.queue_namespace(name)?, name)
                .filter(is_agreed)
        })
    }

    /// `NAMESPACE__NAME`, if the namespace has declared it since the subscription was made.
    fn qualified_successor(
        &self,
        subscription: &Subscription,
        namespace: &str,
        name: &str,
    ) -> Option<Arc<QueueEntry>> {
        self.queues.any_queue(&qualify(namespace, name)).filter(|queue| {
            self.queues.naming() == Naming::PerNamespace
                && queue.namespace() == Some(namespace)
                && queue.id > subscription.id
        })
    }

    /// Whether a subscription has this endpoint, also under a former name. A second one would double each message.
    pub(crate) fn leads_to(&self, subscription: &Subscription, endpoint: &str) -> bool {
        let own = subscription.settings.target.endpoint();
        own == endpoint
            || self.queue_of_agreed_owner(subscription, own).is_some_and(|queue| *queue.name == *endpoint)
    }

    /// Labels a declared subscription with a new endpoint as [`CONFINED`]. Those of `--manifests` are exempt: their author runs the broker.
    pub(crate) fn confine_to_realm(
        &self,
        draft: &mut Draft<SubscriptionSettings>,
        old: Option<&Subscription>,
    ) {
        let Some(owner) = &draft.owner else { return };
        let kept = old.filter(|old| {
            old.namespace() == Some(&*owner.namespace)
                && old.settings.target.endpoint() == draft.settings.target.endpoint()
        });
        let is_confined = owner.realm == Realm::Cluster || !self.cluster.rules.has_manifests;
        if kept.map_or(is_confined, |old| old.state.is_confined) {
            CONFINED.write(&mut draft.labels, true);
        }
    }

    /// The namespace whose Services an owner may push to. `same` is its subscription, if that has the endpoint already.
    pub(crate) fn push_reach<'a>(
        &self,
        owner: Option<&'a ObjectRef>,
        same: Option<&Subscription>,
    ) -> Option<&'a str> {
        let namespace = &*owner?.namespace;
        let has_reach = same.is_some_and(|it| it.namespace() == Some(namespace) && !it.state.is_confined);
        (has_reach || owner?.realm == Realm::Cluster || self.cluster.rules.has_manifests).then_some(namespace)
    }

    /// Whether a subscription may get no new copies.
    pub(crate) fn is_revoked(&self, topic: &Topic, subscription: &Subscription) -> bool {
        let is_by_grant = || subscription.tenant().is_some_and(|tenant| topic.namespace() != Some(tenant));
        !topic.admits_subscriber(subscription)
            || self.is_denied(subscription)
            || self.queues.denied_creator(&topic.entry).is_some() && is_by_grant()
    }

    /// Whether the deny list has whoever made a subscription, or the namespace of its queue. Its backlog waits then.
    pub(crate) fn is_denied(&self, subscription: &Subscription) -> bool {
        let denied = &self.queues.denied;
        !denied.is_empty()
            && (subscription.tenant().is_some_and(|namespace| denied.has_namespace(namespace))
                || subscription.state.subscriber.as_ref().is_some_and(|identity| denied.has(identity))
                || self.has_denied_queue(subscription))
    }

    /// Whether the deny list has the namespace of the target queue.
    pub(crate) fn has_denied_queue(&self, subscription: &Subscription) -> bool {
        let name = subscription.settings.target.endpoint();
        let queue = self.agreed_queue(subscription, name);
        let namespace = queue.as_deref().map_or(subscription.queue_namespace(name), QueueEntry::namespace);
        namespace.is_some_and(|namespace| self.queues.denied.has_namespace(namespace))
    }

    /// Whether one side no longer agrees to a subscription.
    pub(crate) fn lacks_agreement(&self, topic: &Topic, subscription: &Subscription) -> bool {
        let name = subscription.settings.target.endpoint();
        self.is_revoked(topic, subscription)
            || self.queues.any_queue(name).is_some() && self.agreed_queue(subscription, name).is_none()
    }

    /// The labels of a client's subscription that replaces `old`, with the owners of the queues that rightly have its names now.
    pub(crate) fn with_queue_owners(
        &self,
        draft: &Draft<SubscriptionSettings>,
        old: Option<&Subscription>,
    ) -> Labels {
        record_owners(&draft.labels, &draft.settings, |name, recorded| {
            let queue =
                old.and_then(|old| self.agreed_queue(old, name)).or_else(|| self.queues.any_queue(name));
            queue.filter(|queue| recorded.is_none_or(|owner| owner.is_succeeded_by(queue)))
        })
    }

    /// The declared queue with which `heir` replaces one of no namespace.
    fn inherited_queue(
        &self,
        subscription: &Subscription,
        heir: &str,
        name: &str,
    ) -> Option<Arc<QueueEntry>> {
        if subscription.queue_namespace(name).is_some() {
            return None;
        }
        let same_name = self.queues.any_queue(name).filter(|queue| queue.namespace() == Some(heir));
        same_name
            .or_else(|| self.qualified_successor(subscription, heir, name))
            .filter(|queue| queue.owner.is_some())
    }

    /// None: no namespace has queues or topics, or several have.
    fn only_namespace(&self) -> Option<String> {
        let (queues, topics) = (self.cluster.directory.all(), self.index.topics());
        let entries = queues.iter().chain(topics.iter().map(|topic| &topic.entry));
        let all = BTreeSet::from_iter(entries.filter_map(|entry| entry.tenant()));
        all.first().filter(|_| all.len() == 1).map(|only| (*only).to_owned())
    }

    /// Updates the recorded owners, before and after owners change. A subscription has none if it is older than its queue, or than this release.
    ///
    /// The claim of an undeclared queue passes to the namespace of the topic, or to the only one: neither gains another team's messages.
    pub async fn note_queue_owners(&self) {
        let (mut puts, mut only) = (Vec::new(), None);
        for old in self.index.subscriptions().iter().filter(|it| it.owner.is_none()) {
            let Some(topic) = self.index.topic_of(old) else { continue };
            let heir = topic.namespace().or(only.get_or_insert_with(|| self.only_namespace()).as_deref());
            let labels = record_owners(&old.labels, &old.settings, |name, _| {
                self.agreed_queue(old, name).or_else(|| self.inherited_queue(old, heir?, name))
            });
            if labels != old.labels {
                puts.push(Draft { labels, ..old.draft() }.into_put(&topic, &old.name, Some(old)));
            }
        }
        for chunk in puts.chunks(ITEMS_AT_ONCE) {
            // A failure must not hold up the declaration, which may be a revocation. The next one tries again.
            join_all(Vec::from_iter(chunk.iter().map(|put| self.put_entry(put.clone())))).await;
        }
    }
}
