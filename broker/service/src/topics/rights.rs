//! What a caller may do with topics and subscriptions: an identity by its grants, any other key by its namespaces.

use cmq_admin::access::Right;
use cmq_engine::catalogue::QueueEntry;

use super::entry::Draft;
use super::{Subscription, SubscriptionSettings, Target, Topic, TopicError};
use crate::{Service, grants};

/// The label of a subscription that an identity made: a line `QUEUE NAMESPACE` for each queue on which it had `send`.
const AUTHORIZED_QUEUES: &str = "authorized-queues";

impl Service {
    /// Whether the caller's key has a namespace. A key without a scope has all, and what nobody declares.
    fn has_namespace(&self, namespace: Option<&str>) -> bool {
        let scope = self.directory.scope();
        scope.is_none_or(|scope| scope.namespaces().iter().any(|own| Some(own.as_str()) == namespace))
    }

    fn is_granted(&self, topic: &Topic, right: Right) -> bool {
        self.identity().is_some_and(|identity| grants::allow(&topic.entry, identity, right))
    }

    pub(super) fn may_publish(&self, topic: &Topic) -> bool {
        self.has_namespace(topic.namespace())
            || topic.settings.publishers.iter().any(|namespace| self.has_namespace(Some(namespace)))
            || self.is_granted(topic, Right::Send)
    }

    pub(super) fn sees(&self, topic: &Topic) -> bool {
        self.is_granted(topic, Right::View)
            || self.may_publish(topic)
            || topic.settings.subscribers.iter().any(|namespace| self.has_namespace(Some(namespace)))
    }

    /// An endpoint's URL may be a secret, so an identity sees only subscriptions of queues: those that its namespace declares, and with
    /// `manage` those that calls have made.
    pub(super) fn sees_subscription(&self, topic: &Topic, subscription: &Subscription) -> bool {
        let Some(identity) = self.identity() else { return self.has_namespace(subscription.namespace()) };
        matches!(subscription.settings.target, Target::Queue(_))
            && match subscription.namespace() {
                Some(namespace) => namespace == identity.parts().0,
                None => self.is_granted(topic, Right::Manage),
            }
    }

    /// Checks that an identity may send to the queues of a subscription, and notes their namespaces in it.
    pub(super) async fn authorize_targets(
        &self,
        draft: &mut Draft<SubscriptionSettings>,
    ) -> Result<(), TopicError> {
        if self.identity().is_none() {
            return Ok(());
        }
        // A team can grant itself `manage`, and subscriptions by calls may push to the Services of other namespaces.
        let Target::Queue(target) = &draft.settings.target else {
            return Err(TopicError::Forbidden(
                "a ServiceAccount may subscribe only queues; declare a Subscription for an HTTP endpoint",
            ));
        };
        let (sender, mut authorized) = (self.needing(Right::Send), String::new());
        for name in std::iter::once(target).chain(&draft.settings.dead_letter_queue) {
            let queue = sender.find(name).await?;
            authorized += &format!("{name} {}\n", queue.namespace().unwrap_or_default());
        }
        draft.labels = draft.labels.with(&[(AUTHORIZED_QUEUES.into(), Some(authorized.into()))]);
        Ok(())
    }
}

impl Subscription {
    /// Whether a queue belongs to the namespace that agreed to this subscription. Its name may have passed to another team since.
    pub(super) fn may_send_to(&self, queue: &QueueEntry) -> bool {
        let agreed = self.namespace().or_else(|| self.authorized_namespace(&queue.name));
        agreed.is_none_or(|namespace| queue.namespace() == Some(namespace))
    }

    /// The namespace that a queue had when an identity subscribed it.
    pub(super) fn authorized_namespace(&self, queue: &str) -> Option<&str> {
        self.labels
            .get(AUTHORIZED_QUEUES)?
            .lines()
            .find_map(|line| line.strip_prefix(queue)?.strip_prefix(' '))
    }
}
