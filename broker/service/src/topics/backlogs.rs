//! Measures what subscriptions hold. A publish goes by the latest measurement, so it learns of a full backlog before it stores a copy.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use cmq_admin::topics::WhenBacklogFull;
use cmq_engine::attributes::QueueId;
use cmq_engine::shard::Counts;
use cmq_replication::figures::SURVEY_QUEUES;
use tokio::task::coop::consume_budget;
use xxhash_rust::xxh3::xxh3_64;

use super::bounds::{Bounds, Intake, Usage, stored};
use super::{Subscription, Target, Topic};
use crate::Service;
use crate::types::ServiceError;

/// What some hidden queues hold.
#[derive(Debug)]
pub(super) struct Backlogs(pub(super) HashMap<QueueId, Counts>);

impl Backlogs {
    pub(super) fn messages(&self, queue: QueueId) -> u64 {
        stored(&self.of(Some(queue)))
    }

    /// What waits for a subscription: its outbox, and what its topic has not fanned out.
    pub(super) fn waiting_for(&self, subscription: &Subscription) -> Counts {
        self.of(Some(subscription.id)).plus(&self.of(subscription.fifo_topic()))
    }

    pub(super) fn parked_by(&self, subscription: &Subscription) -> Counts {
        self.of(subscription.parked_queue().map(|parked| parked.id))
    }

    pub(super) fn of(&self, queue: Option<QueueId>) -> Counts {
        queue.and_then(|queue| self.0.get(&queue)).copied().unwrap_or_default()
    }
}

impl Subscription {
    /// The hidden queues that may hold something for it, in the order in which messages pass them.
    pub(super) fn queues(&self) -> impl Iterator<Item = QueueId> + use<> {
        [self.fifo_topic(), Some(self.id), self.parked_queue().map(|parked| parked.id)].into_iter().flatten()
    }

    pub(super) fn fifo_topic(&self) -> Option<QueueId> {
        self.entry.role.topic().filter(|_| self.is_fifo())
    }
}

impl Service {
    /// The hidden queues of a topic and of its subscriptions.
    pub(super) fn queues_of(&self, topic: &Topic) -> Vec<QueueId> {
        let subscriptions = self.index().subscriptions_of(topic);
        let own = subscriptions.iter().flat_map(|one| one.queues()).filter(|queue| *queue != topic.id);
        [topic.id].into_iter().chain(own).collect()
    }

    /// The counts, with all that any broker has acknowledged.
    pub(super) async fn backlogs(&self, queues: &[QueueId]) -> Result<Backlogs, ServiceError> {
        self.catch_up().await?;
        self.local_backlogs(queues).await
    }

    /// As [`Service::backlogs`], for all queues of some subscriptions.
    pub(super) async fn backlogs_of(
        &self,
        subscriptions: &[Arc<Subscription>],
    ) -> Result<Backlogs, ServiceError> {
        self.catch_up().await?;
        self.local_backlogs(&queues_of_all(subscriptions)).await
    }

    /// The counts, as far as this broker has heard.
    pub(super) async fn local_backlogs(&self, queues: &[QueueId]) -> Result<Backlogs, ServiceError> {
        let mut counts = HashMap::new();
        for page in queues.chunks(SURVEY_QUEUES) {
            let page = page.to_vec();
            let counted = self
                .inner
                .node
                .query(move |driver| Vec::from_iter(page.into_iter().map(|id| (id, driver.counts(id)))));
            counts.extend(counted.await?);
        }
        Ok(Backlogs(counts))
    }

    /// Gives each subscription its allowance, by what all of them hold now.
    pub(crate) async fn measure_backlogs(&self) -> Result<(), ServiceError> {
        let subscriptions = self.index().subscriptions();
        if subscriptions.is_empty() {
            return Ok(());
        }
        let bounds = match self.inner.topics.bounds.get() {
            Some(bounds) => *bounds,
            None => Bounds::of_volume(self.inner.node.query(|driver| driver.smallest_volume()).await?),
        };
        let backlogs = self.local_backlogs(&queues_of_all(&subscriptions)).await?;
        let mut all = Vec::with_capacity(subscriptions.len());
        for subscription in &subscriptions {
            consume_budget().await;
            all.push(self.usage(subscription, &backlogs));
        }
        for ((subscription, usage), allowance) in subscriptions.iter().zip(&all).zip(bounds.allowances(&all))
        {
            consume_budget().await;
            let (topic, name, intake) =
                (&subscription.topic_name, &subscription.name, usage.intake(&allowance));
            match intake {
                _ if intake == subscription.activity.intake() => {}
                Intake::Open => tracing::info!(topic, name, "the backlog has room again"),
                Intake::Suspended => {
                    tracing::warn!(topic, name, "the backlog is full: the subscription is suspended")
                }
                Intake::Refused => tracing::warn!(topic, name, "the backlog is full: publishes are refused"),
            }
            subscription.activity.measured(*usage, allowance, self.clock().0);
        }
        Ok(())
    }

    pub(super) fn usage(&self, subscription: &Subscription, backlogs: &Backlogs) -> Usage {
        let since = |stamp_ms: u64| Duration::from_millis(self.clock().0.saturating_sub(stamp_ms));
        let (settings, backlog) = (&subscription.settings, backlogs.of(Some(subscription.id)));
        let topic = self.index().topic_of(subscription);
        let is_pushed = matches!(settings.target, Target::Http(_)) && !self.is_paused(subscription);
        let has_default_retry =
            topic.as_ref().is_some_and(|topic| settings.effective_delivery(&topic.settings).retry.is_none());
        let tenant = subscription.recipient().or_else(|| topic.as_ref()?.namespace());
        let yields = topic.as_ref().is_some_and(|topic| self.yields_to_publisher(topic, subscription));
        Usage {
            tenant: tenant.filter(|_| self.has_shares()).map(|namespace| xxh3_64(namespace.as_bytes())),
            policy: if yields {
                Some(WhenBacklogFull::Suspend)
            } else {
                topic.as_ref().and_then(|topic| topic.when_backlog_full())
            },
            quota_percent: tenant
                .filter(|_| yields)
                .map_or(0, |namespace| self.inner.quotas.hard_limit_percent(namespace)),
            backlog,
            parked: backlogs.parked_by(subscription),
            age: backlog.oldest_ms.map(since).unwrap_or_default(),
            failure: self
                .target_failure(subscription)
                .map(|failure| (failure.cause, since(failure.failing_since_ms))),
            is_of_sns_client: subscription.is_of_sns_client(),
            is_fifo: subscription.is_fifo(),
            is_pushed,
            has_longer_retries: is_pushed && subscription.is_of_sns_client() && has_default_retry,
            has_dead_letter_queue: self.dead_letter_queue(subscription).is_some(),
        }
    }
}

fn queues_of_all(subscriptions: &[Arc<Subscription>]) -> Vec<QueueId> {
    subscriptions.iter().flat_map(|subscription| subscription.queues()).collect()
}
