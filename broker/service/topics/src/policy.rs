//! What owners choose for a full backlog and for a deletion. It is stored in labels that no client can set.

use cmq_admin::names::Naming;
use cmq_admin::topics::{SubscriptionDeletion, WhenBacklogFull};
use cmq_cluster::types::ServiceError;
use cmq_engine::catalogue::Labels;

use crate::labels::{DELETION, DRAINING, WHEN_BACKLOG_FULL};
use crate::{Dialect, Subscription, Topic, TopicCore, TopicError, validate};

/// The labels of a topic, with another policy for full backlogs.
pub fn with_backlog_policy(labels: &Labels, policy: Option<WhenBacklogFull>) -> Labels {
    WHEN_BACKLOG_FULL.with(labels, policy)
}

impl Topic {
    /// None: its owner has not chosen.
    pub fn when_backlog_full(&self) -> Option<WhenBacklogFull> {
        WHEN_BACKLOG_FULL.read(&self.labels)
    }

    /// Whether it is being deleted, and takes no publishes.
    pub(crate) fn is_closed(&self) -> bool {
        self.entry.attributes.closed
    }

    /// What becomes of the copies of its subscriptions when its object is deleted.
    pub fn deletion_policy(&self) -> SubscriptionDeletion {
        DELETION.read(&self.labels)
    }

    /// Whether it takes no publishes, and goes with its last subscription. Unlike a closed topic, it waits for endpoints too.
    pub fn is_draining(&self) -> bool {
        DRAINING.read(&self.labels)
    }

    /// Whether it refuses publishes, and only delivers its last messages.
    pub fn is_leaving(&self) -> bool {
        self.is_closed() || self.is_draining()
    }

    pub(crate) fn check_not_draining(&self) -> Result<(), TopicError> {
        validate::require(
            !self.is_draining(),
            "no manifest declares the topic any more, and it only delivers its last messages; declare it again",
        )
    }
}

impl Subscription {
    /// What becomes of its copies when its object is deleted.
    pub fn deletion_policy(&self) -> SubscriptionDeletion {
        DELETION.read(&self.labels)
    }

    /// Whether a client created it, even if an object has adopted it since.
    pub(crate) fn was_made_by_client(&self) -> bool {
        self.owner.is_none() || self.state.is_adopted
    }

    /// Whether its object is deleted, so that it only delivers what it has.
    pub fn is_draining(&self) -> bool {
        self.state.is_draining
    }

    /// Whether an SNS client created it. Such a client expects what the hosted service does.
    pub(crate) fn is_of_sns_client(&self) -> bool {
        self.owner.is_none() && self.settings.dialect == Dialect::Sns
    }
}

impl TopicCore {
    /// Whether a subscription misses what its backlog cannot take, because it is another team's. Only the topic's owner can let that fail a publish.
    pub(crate) fn yields_to_publisher(&self, topic: &Topic, subscription: &Subscription) -> bool {
        // Quotas alone do not ask for this: 0.2.0 has them, and an upgrade must not turn a refused publish into a missed message.
        self.queues.has_shares()
            && self.queues.naming() == Naming::PerNamespace
            && topic.when_backlog_full() != Some(WhenBacklogFull::Refuse)
            && self.is_foreign(topic, subscription)
    }

    /// What a publisher is told of a subscription that blocks its topic. Even the topic's team does not see those of other teams.
    pub(crate) fn blocked_by(&self, topic: &Topic, subscription: &Subscription) -> ServiceError {
        ServiceError::BacklogFull(match subscription.recipient() {
            Some(namespace) if self.is_foreign(topic, subscription) => {
                format!("a subscription of namespace {namespace}")
            }
            _ => format!("subscription {}/{}", topic.name, subscription.name),
        })
    }

    /// Whether a namespace has a subscription that misses messages at twice its backlog quota.
    pub(crate) fn is_suspended_at_hard_limit(&self, namespace: &str) -> bool {
        self.index
            .subscriptions()
            .iter()
            .filter(|one| one.recipient() == Some(namespace))
            .any(|one| self.index.topic_of(one).is_some_and(|topic| self.yields_to_publisher(&topic, one)))
    }

    /// Whether a subscription is another team's than its topic. With shared names, a topic that nobody declares may be the subscriber's own.
    pub(crate) fn is_foreign(&self, topic: &Topic, subscription: &Subscription) -> bool {
        (topic.namespace().is_some() || self.queues.naming() == Naming::PerNamespace)
            && subscription.recipient().is_some_and(|namespace| topic.namespace() != Some(namespace))
    }
}
