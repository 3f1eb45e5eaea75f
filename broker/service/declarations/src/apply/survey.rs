//! Reads all that a plan depends on.

use std::collections::HashMap;
use std::sync::Arc;

use cmq_admin::topics::ObjectName;
use cmq_cluster::AccountId;
use cmq_cluster::types::{ServiceError, stored};
use cmq_engine::attributes::QueueId;
use cmq_engine::catalogue::QueueEntry;
use cmq_engine::shard::Counts;
use cmq_topics::{Subscription, Topic};

use super::{REALM, Wanted};
use crate::Declarations;
use crate::declare::losses_of;

/// The catalogue and its counts at one moment.
#[derive(Debug)]
pub struct Present {
    pub(super) queues: Vec<Arc<QueueEntry>>,
    /// Only of the queues that may lose messages, because counting takes the driver's time.
    pub(super) counts: HashMap<QueueId, Counts>,
    /// The retention in force for the same queues, in seconds.
    pub(super) retentions: HashMap<QueueId, u32>,
    pub(super) topics: Vec<Arc<Topic>>,
    pub(super) subscriptions: Vec<Arc<Subscription>>,
    /// What waits or is parked, for each subscription.
    pub(super) copies: HashMap<QueueId, u64>,
    /// The messages in the archive of each topic that has one.
    pub(super) archived: HashMap<QueueId, u64>,
    /// Why the broker may not push to the new endpoint of a wanted Subscription.
    pub(super) refused_endpoints: HashMap<ObjectName, String>,
    /// Why the engine version in force cannot take the settings of a wanted queue, by its name.
    pub(super) too_new: HashMap<Box<str>, ServiceError>,
    /// Why it takes no archive.
    pub(super) archives_too_new: Option<ServiceError>,
    pub(super) account: AccountId,
}

impl Declarations<'_> {
    /// Reads what [`plan`](super::plan()) needs for `wanted`.
    ///
    /// # Errors
    /// The broker cannot take the call now.
    pub async fn survey(self, wanted: &Wanted) -> Result<Present, ServiceError> {
        self.cluster().catch_up().await?;
        let index = &self.core.topics.index;
        let (queues, topics, subscriptions) = (self.queues().all(), index.topics(), index.subscriptions());
        let by_name: HashMap<_, _> = wanted.queues.iter().map(|it| (&it.name, &it.definition)).collect();
        let is_at_risk = |queue: &&Arc<QueueEntry>| match by_name.get(&queue.name) {
            Some(new) => queue.attributes.closed || !losses_of(queue, new).is_empty(),
            None => queue.owner.as_ref().is_some_and(|owner| owner.object.realm == REALM),
        };
        let at_risk = Vec::from_iter(queues.iter().filter(is_at_risk).cloned());
        let counts = at_risk.iter().map(|queue| queue.id).zip(self.counts_of(&at_risk).await?).collect();
        let retentions =
            at_risk.iter().map(|queue| queue.id).zip(self.retentions_of(&at_risk).await?).collect();
        let statuses = self.topics().subscription_statuses(&subscriptions).await?;
        let copies = subscriptions.iter().zip(statuses).map(|(it, has)| (it.id, has.backlog + has.parked));
        let refused_endpoints = wanted.topics.subscriptions.iter().filter_map(|item| {
            let (object, target) = (&item.object, &item.target);
            let owner = REALM.object(&object.namespace, &object.name);
            let old = index.subscription_declared_by(&owner);
            if old.is_some_and(|old| old.settings.target == *target) {
                return None;
            }
            Some((object.clone(), self.core.topics.check_target(target, Some(&owner)).err()?.to_string()))
        });
        let (copies, refused_endpoints) = (copies.collect(), refused_endpoints.collect());
        let mut too_new = HashMap::new();
        for queue in &wanted.queues {
            match self.core.cluster.check_engine_knows(&queue.definition.settings, &queue.link_labels()).await
            {
                Err(error @ ServiceError::EngineWaits(_)) => _ = too_new.insert(queue.name.clone(), error),
                checked => checked?,
            }
        }
        let (ids, archives): (Vec<_>, Vec<_>) =
            topics.iter().filter_map(|topic| Some((topic.id, topic.archive_queue()?.clone()))).unzip();
        let archived = ids.into_iter().zip(self.counts_of(&archives).await?.iter().map(stored)).collect();
        let archives_too_new = match self.core.topics.check_archives_in_force().await {
            Err(error @ ServiceError::EngineWaits(_)) => Some(error),
            checked => checked.map(|()| None)?,
        };
        Ok(Present {
            queues,
            counts,
            retentions,
            topics,
            subscriptions,
            copies,
            archived,
            refused_endpoints,
            too_new,
            archives_too_new,
            account: self.cluster().account(),
        })
    }
}
