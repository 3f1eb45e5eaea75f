//! All subscriptions as this broker's replicas have them, for the list of problems, which must not wait for a quorum.

use std::sync::Arc;

use cmq_admin::topics::SubscriptionStatus;
use cmq_cluster::types::ServiceError;
use cmq_engine::attributes::QueueId;
use cmq_engine::catalogue::QueueEntry;
use tokio::task::coop::consume_budget;

use crate::TopicCore;

/// The status of a subscription, and its hidden queues.
#[derive(Debug)]
pub struct SubscriptionOverview {
    /// By the replicas of this broker, so it may lag.
    pub status: SubscriptionStatus,
    /// The hidden queue that has its backlog.
    pub outbox: Arc<QueueEntry>,
    /// When a broker last reported a miss, or the start or end of a suspension.
    pub suspension_reported_ms: u64,
    parked: Option<QueueId>,
}

impl SubscriptionOverview {
    /// Its outbox, and the queue of its parked copies.
    pub fn queues(&self) -> impl Iterator<Item = QueueId> + use<> {
        [self.outbox.id].into_iter().chain(self.parked)
    }
}

impl TopicCore {
    /// Those of all topics.
    pub async fn subscription_overviews(&self) -> Result<Vec<SubscriptionOverview>, ServiceError> {
        let subscriptions = self.index.subscriptions();
        let queues = Vec::from_iter(subscriptions.iter().flat_map(|one| one.queues()));
        let backlogs = self.local_backlogs(&queues).await?;
        let mut overviews = Vec::with_capacity(subscriptions.len());
        for one in &subscriptions {
            consume_budget().await;
            overviews.push(SubscriptionOverview {
                status: self.subscription_status(one, &backlogs),
                outbox: one.entry.clone(),
                suspension_reported_ms: one.activity.suspension_reported_ms(),
                parked: one.parked_queue().map(|parked| parked.id),
            });
        }
        Ok(overviews)
    }
}
