//! Objects adopt what clients have made. A subscription of the same topic and target must be adopted, or each message would arrive twice.

use std::sync::Arc;

use cmq_admin::access::{Grant, Right};
use cmq_admin::topics::{DeclaredSubscription, DeclaredTopic};
use cmq_cluster::AccountId;
use cmq_engine::catalogue::{ObjectRef, QueueEntry, Realm};
use serde_json::Value;

use super::{Declaration, spec};
use crate::{MessageFilter, Subscription, SubscriptionSettings, Topic, TopicError};

impl Declaration<'_> {
    /// Refuses to adopt a program's topic with grants that would silently cut off another team's subscription.
    pub(super) fn check_keeps_subscribers(
        &self,
        old: &Topic,
        wanted: &DeclaredTopic,
    ) -> Result<(), TopicError> {
        let (Some(own), core) = (old.labels.creator_namespace(), &self.topics.core) else { return Ok(()) };
        let is_admitted = |team: &str| {
            let admits = |grant: &Grant| {
                grant.admits_subscriptions_of(team)
                    || grant.namespace.as_deref() == Some(team) && grant.rights.contains(&Right::Manage)
            };
            team == own
                || wanted.subscribers.iter().any(|listed| listed == team)
                || wanted.grants.iter().any(admits)
        };
        let subscriptions = core.index.subscriptions_of(old);
        let active = subscriptions.iter().filter(|subscription| !core.is_revoked(old, subscription));
        match active.filter_map(|subscription| subscription.tenant()).find(|team| !is_admitted(team)) {
            Some(team) => Err(TopicError::Invalid(format!(
                "namespace {team} subscribes to topic {}, which a program has created; to adopt it, list {team} in subscribers",
                old.name
            ))),
            None => Ok(()),
        }
    }

    /// The subscription that an object without one takes over.
    pub(super) fn subscription_to_adopt(&self, wanted: &DeclaredSubscription) -> Option<Arc<Subscription>> {
        let (owner, index) = (self.owner(&wanted.object), &self.topics.core.index);
        let topic = index.topic_declared_by(&self.owner(&wanted.topic))?;
        let queue = self.topics.caller.directory.find(wanted.target.endpoint());
        let has_name =
            |old: &Subscription| old.owner.as_ref().is_some_and(|former| former.name == owner.name);
        let mut candidates = index.subscriptions_of(&topic);
        candidates.retain(|old| has_name(old) || self.topics.core.leads_to(old, wanted.target.endpoint()));
        candidates.retain(|old| match &old.owner {
            Some(former) => !self.is_alive(former) && former.namespace == owner.namespace,
            None => old.may_be_adopted(&owner, &topic, queue.as_deref()),
        });
        candidates.into_iter().min_by_key(|old| (!has_name(old), !old.has_filter_of(wanted)))
    }
}

impl Subscription {
    /// Whether a client made it, and no other team has a claim to it. `queue` is its target, if that exists.
    pub fn may_be_adopted(&self, by: &ObjectRef, topic: &Topic, queue: Option<&QueueEntry>) -> bool {
        let name = self.settings.target.endpoint();
        let authorized = self.authorized_namespace(name);
        let teams = [authorized, queue.and_then(QueueEntry::namespace)];
        self.owner.is_none()
            && (by.realm == Realm::Manifests
                || queue.is_none_or(|queue| queue.owner.is_none() || self.may_send_to(name, queue)))
            && match teams {
                // Knowing a URL gives no right to its backlog. Whoever writes manifests runs the broker.
                [None, None] => by.realm == Realm::Manifests || topic.namespace() == Some(&*by.namespace),
                _ => teams.into_iter().flatten().all(|team| *team == *by.namespace),
            }
    }

    /// Policies are compared as JSON, because each client formats them in its own way.
    pub fn has_filter_of(&self, wanted: &DeclaredSubscription) -> bool {
        use MessageFilter::{AttributePolicy, BodyPolicy};
        match (&self.settings.filter, &wanted.filter) {
            (AttributePolicy(one), AttributePolicy(other)) | (BodyPolicy(one), BodyPolicy(other)) => {
                one.parse::<Value>().ok() == other.parse().ok()
            }
            (one, other) => one == other,
        }
    }
}

/// The settings that a declaration gives to `old`. One that a client made keeps its ARN, its links and its push headers.
pub fn declared_settings(
    wanted: &DeclaredSubscription,
    old: Option<&Subscription>,
    account: AccountId,
) -> SubscriptionSettings {
    let mut new = spec::subscription_settings(wanted, account);
    if let Some(old) = old.filter(|old| old.was_made_by_client()).map(|old| &old.settings) {
        let declared = std::mem::replace(&mut new.origin, old.origin.clone());
        if wanted.base_url.is_some() {
            new.origin.base_url = declared.base_url;
        }
        if new.format == old.format {
            new.dialect = old.dialect;
        }
    }
    new
}
