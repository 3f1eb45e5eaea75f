//! What a caller may do with topics and subscriptions: an identity by its grants, any other key by its namespaces.

use std::sync::Arc;

use cmq_admin::access::{Identity, Right};
use cmq_admin::names::qualify;
use cmq_cluster::{Scope, grants};
use cmq_queues::Queues;

use crate::entry::Draft;
use crate::labels::{AUTHORIZED_QUEUES, PerQueue};
use crate::{Subscription, SubscriptionSettings, Target, Topic, TopicCore, TopicError, Topics};

impl Topics<'_> {
    /// Checks that the caller may send to the queues of a subscription, and notes their namespaces in it.
    pub(crate) fn authorize_targets(
        self,
        draft: &mut Draft<SubscriptionSettings>,
        old: Option<&Subscription>,
    ) -> Result<(), TopicError> {
        if self.caller.directory.scope().is_none() {
            return Ok(());
        }
        // A team can grant itself `manage`, and subscriptions by calls may push to the Services of other namespaces.
        let Target::Queue(target) = &draft.settings.target else {
            return Err(TopicError::Forbidden(
                "a team may subscribe only queues; declare a Subscription for an HTTP endpoint",
            ));
        };
        let (sender, mut authorized) = (self.caller.needing(Right::Send), Vec::new());
        let sender = Queues::new(&self.core.queues, &sender);
        for name in std::iter::once(target).chain(&draft.settings.dead_letter_queue) {
            let agreed = old.and_then(|old| self.core.queue_of_agreed_owner(old, name));
            let queue = sender.stored_queue(agreed.as_ref().map_or(name.as_str(), |queue| &queue.name))?;
            authorized.push((name.as_str(), queue.namespace().unwrap_or_default().into()));
        }
        AUTHORIZED_QUEUES.write(&mut draft.labels, PerQueue::non_empty(authorized));
        Ok(())
    }

    /// Checks that an identity may change or delete a subscription: it needs `send` on each of its queues. What no longer delivers
    /// may be cleared away by the namespace of the topic or of the subscriber.
    pub(crate) fn authorize_change(
        self,
        topic: &Topic,
        subscription: &Subscription,
    ) -> Result<(), TopicError> {
        let Some(identity) = self.caller.directory.identity() else {
            // A team sees what its ServiceAccounts subscribed, but has none of their grants.
            let may_change = self.caller.directory.scope().is_none_or(Scope::may_create)
                && self.has_namespace(subscription.tenant());
            return may_change.then_some(()).ok_or(TopicError::Forbidden(
"a key with namespaces needs mayCreate to change a subscription; or call as a ServiceAccount with the right manage"));
        };
        let may_change = subscription.settings.queues().all(|name| {
            let parties = [topic.namespace(), subscription.tenant(), subscription.authorized_namespace(name)];
            let queue = self.core.queue_of_agreed_owner(subscription, name);
            let is_dead = self.core.agreed_queue(subscription, name).is_none()
                || self.core.is_revoked(topic, subscription);
            queue.is_some_and(|queue| grants::allow(&queue, identity, Right::Send))
                || is_dead && parties.contains(&Some(identity.parts().0))
        });
        may_change.then_some(()).ok_or(TopicError::Forbidden(
"changing or deleting a subscription needs the right send on its queues; ask their owner for a grant"))
    }
}

impl TopicCore {
    /// Whether a new queue of an identity would get the copies of a topic to which it could not subscribe.
    pub fn would_inherit_copies(&self, identity: &Identity, stored: &str) -> bool {
        let home = identity.parts().0;
        let leads_there = |subscription: &Subscription| {
            subscription.settings.queues().any(|name| {
                (name == stored || qualify(home, name) == stored)
                    && subscription.queue_namespace(name).map_or(name == stored, |agreed| agreed == home)
            })
        };
        // A declared subscription delivers only to declared queues.
        let subscriptions = self.index.subscriptions();
        let mut topics = subscriptions
            .iter()
            .filter(|subscription| subscription.owner.is_none() && leads_there(subscription))
            .filter_map(|subscription| self.index.topic_of(subscription));
        topics.any(|topic| !grants::allow(&topic.entry, identity, Right::Manage))
    }
}

impl<'a> Topics<'a> {
    /// What a subscription records of the caller that makes it. None: it has no namespace.
    pub(crate) fn subscriber(self) -> Option<&'a str> {
        self.caller
            .directory
            .identity()
            .map(Identity::as_str)
            .or_else(|| Some(self.caller.directory.scope()?.creator()?.namespace))
    }

    /// Whether the caller's key has a namespace. A key without a scope has all, and what nobody declares.
    pub(crate) fn has_namespace(self, namespace: Option<&str>) -> bool {
        let scope = self.caller.directory.scope();
        scope.is_none_or(|scope| scope.namespaces().iter().any(|own| Some(own.as_str()) == namespace))
    }

    fn is_granted(self, topic: &Topic, right: Right) -> bool {
        self.caller.directory.identity().is_some_and(|identity| grants::allow(&topic.entry, identity, right))
    }

    pub(crate) fn may_publish(self, topic: &Topic) -> bool {
        self.has_namespace(topic.namespace())
            || topic.settings.publishers.iter().any(|namespace| self.has_namespace(Some(namespace)))
            || self.is_granted(topic, Right::Send)
    }

    pub(crate) fn sees(self, topic: &Topic) -> bool {
        self.is_granted(topic, Right::View)
            || self.may_publish(topic)
            || topic.settings.subscribers.iter().any(|namespace| self.has_namespace(Some(namespace)))
            || self.subscribes_by_grant(topic)
    }

    /// Whether a namespace of the caller has a subscription that the topic admits. Its team must reach it to look after its copies.
    fn subscribes_by_grant(self, topic: &Topic) -> bool {
        self.caller.directory.identity().is_none()
            && topic.labels.grants().is_some()
            && self
                .core
                .index
                .subscriptions_of(topic)
                .iter()
                .any(|it| self.has_namespace(it.tenant()) && topic.admits_subscriber(it))
    }

    /// An endpoint's URL may be a secret, so an identity sees only subscriptions of queues: those that its namespace declares, and with
    /// `manage` those that calls have made.
    pub(crate) fn sees_subscription(self, topic: &Topic, subscription: &Subscription) -> bool {
        let Some(identity) = self.caller.directory.identity() else {
            return self.has_namespace(subscription.tenant());
        };
        matches!(subscription.settings.target, Target::Queue(_))
            && match subscription.namespace() {
                Some(namespace) => namespace == identity.parts().0,
                None => self.is_granted(topic, Right::Manage),
            }
    }

    /// The subscription that the origin of a copy names, if the caller sees it.
    pub fn visible_subscription(self, topic: &str, name: &str) -> Option<Arc<Subscription>> {
        let topic = self.core.index.topic(topic)?;
        self.core.index.subscription_named(&topic, name).filter(|it| self.sees_subscription(&topic, it))
    }
}
