//! The end of topics and subscriptions. Each is first marked in the catalogue, so that nothing new comes in and any broker can finish.

use std::sync::Arc;
use std::time::Duration;

use cmq_admin::topics::SubscriptionDeletion;
use cmq_cluster::trail::Object;
use cmq_cluster::types::{ServiceError, stored};
use cmq_engine::attributes::QueueId;
use cmq_replication::leadership::pulse::CLOCK_ERROR_MS_MAX;
use tokio::task::coop::consume_budget;
use tokio::time::{Instant, sleep};

use crate::backlogs::Backlogs;
use crate::labels::DRAINING;
use crate::manage::Commit;
use crate::{IfSubscribed, Subscription, Topic, TopicCore, TopicError};

/// How long the deletion of a topic waits for its copies to arrive, before its caller is told to ask again.
const FLUSH_WITHIN: Duration = Duration::from_secs(10);
/// Time for a dispatcher to probe a queue that was full, and to report that it no longer is.
const FAILURE_CONFIRMED_AFTER: Duration = Duration::from_secs(6);
const FLUSH_PAUSE: Duration = Duration::from_millis(20);
pub(crate) const FLUSHING: ServiceError =
    ServiceError::Busy("the topic is being deleted, and first delivers its last messages");

/// What became of a subscription that is to go.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[must_use]
pub enum Removal {
    /// It is gone.
    Deleted {
        /// The copies that were deleted with it.
        dropped: u64,
    },
    /// It takes no new copies, and is deleted when it has none.
    Draining,
    /// The entry is not what was read.
    Conflict,
}

impl TopicCore {
    /// Deletes a subscription at once, or lets it drain first, as `policy` says.
    pub async fn remove_subscription(
        &self,
        subscription: &Subscription,
        policy: SubscriptionDeletion,
    ) -> Result<Removal, TopicError> {
        if policy == SubscriptionDeletion::Delete {
            return self.delete_subscription(subscription, &self.holdings(subscription).await?).await;
        }
        if !subscription.is_draining() {
            let Some(topic) = self.index.topic_of(subscription) else { return Ok(Removal::Conflict) };
            let mut draft = subscription.draft();
            // Nobody could end the pause any more.
            (draft.labels, draft.settings.is_paused) = (DRAINING.with(&draft.labels, true), false);
            // After a conflict the entry is not draining.
            _ = self.put_entry(draft.into_put(&topic, &subscription.name, Some(subscription))).await?;
        }
        match self.index.subscription(subscription.id) {
            Some(current) if current.is_draining() => self.delete_if_drained(&current).await,
            Some(_) => Ok(Removal::Conflict),
            None => Ok(Removal::Deleted { dropped: 0 }),
        }
    }

    async fn delete_if_drained(&self, subscription: &Subscription) -> Result<Removal, TopicError> {
        let mut backlogs = self.holdings(subscription).await?;
        // What a FIFO topic took after the mark is for the other subscribers.
        let topic = subscription.fifo_topic().and_then(|topic| backlogs.take(topic));
        let awaits_fan_out = topic
            .and_then(|topic| topic.oldest_ms)
            .is_some_and(|sent_ms| sent_ms <= subscription.modified_ms + CLOCK_ERROR_MS_MAX);
        if awaits_fan_out || !backlogs.is_empty() {
            return Ok(Removal::Draining);
        }
        self.delete_subscription(subscription, &backlogs).await
    }

    /// All that a subscription holds. Copies stay on their shard between its queues, so one look misses none.
    async fn holdings(&self, subscription: &Subscription) -> Result<Backlogs, ServiceError> {
        loop {
            let queues = Vec::from_iter(subscription.queues());
            let backlogs = self.backlogs(&queues).await?;
            // Its first copy may have been parked meanwhile.
            self.cluster.refresh().await?;
            if subscription.queues().eq(queues) {
                return Ok(backlogs);
            }
        }
    }

    async fn delete_subscription(
        &self,
        subscription: &Subscription,
        backlogs: &Backlogs,
    ) -> Result<Removal, TopicError> {
        Ok(match self.delete_entry(&subscription.entry, IfSubscribed::Refuse).await? {
            Commit::Done => Removal::Deleted { dropped: count_dropped(subscription, backlogs) },
            Commit::Conflict if self.index.has(subscription.id) => Removal::Conflict,
            Commit::Conflict => Removal::Deleted { dropped: 0 },
        })
    }

    /// Deletes a topic, after the queues that can take their copies have them.
    pub(crate) async fn remove_topic(
        &self,
        topic: &Topic,
        if_subscribed: IfSubscribed,
    ) -> Result<Commit, TopicError> {
        if if_subscribed == IfSubscribed::Refuse || self.index.subscriptions_of(topic).is_empty() {
            return self.delete_entry(&topic.entry, if_subscribed).await;
        }
        if !topic.is_closed() {
            let mut put = topic.draft().into_put(&topic.name, Some(topic));
            put.attributes.closed = true;
            // After a conflict the entry is not closed.
            _ = self.put_entry(put).await?;
        }
        let deadline = Instant::now() + FLUSH_WITHIN;
        while let Some(topic) = self.index.topic_by_id(topic.id) {
            if !topic.is_closed() {
                return Ok(Commit::Conflict);
            }
            if Instant::now() > deadline {
                return Err(FLUSHING.into());
            }
            if !self.delete_if_flushed(&topic).await? {
                sleep(FLUSH_PAUSE).await;
            }
        }
        Ok(Commit::Done)
    }

    async fn delete_if_flushed(&self, topic: &Topic) -> Result<bool, TopicError> {
        self.resume_queue_subscriptions(topic).await?;
        let id = topic.id;
        let is_fanned_out = topic.settings.fifo.is_none()
            || self.cluster.replica.drained(&[id]).await.map_err(ServiceError::from)?[0].0;
        let backlogs = self.backlogs(&self.queues_of(topic)).await?;
        let subscriptions = self.index.subscriptions_of(topic);
        let cause = |one: &Subscription| self.target_failure(one).map(|failure| failure.cause);
        let is_forwarding = |one: &Arc<Subscription>| {
            backlogs.messages(one.id) > 0
                && self.target_queue(one).is_some()
                && !self.is_denied(one)
                && (cause(one).is_none() || topic.seen.elapsed() < FAILURE_CONFIRMED_AFTER)
        };
        let is_flushed = is_fanned_out && !subscriptions.iter().any(is_forwarding);
        if !is_flushed
            || self.delete_entry(&topic.entry, IfSubscribed::Unsubscribe).await? == Commit::Conflict
        {
            return Ok(false);
        }
        subscriptions.iter().for_each(|subscription| _ = count_dropped(subscription, &backlogs));
        Ok(true)
    }

    /// A pause only postpones copies, so it ends with its topic.
    async fn resume_queue_subscriptions(&self, topic: &Topic) -> Result<(), TopicError> {
        for paused in self.index.subscriptions_of(topic).iter().filter(|it| it.settings.pauses_queue()) {
            let mut draft = paused.draft();
            draft.settings.is_paused = false;
            // After a conflict its backlog keeps the topic until the next round.
            _ = self.put_entry(draft.into_put(topic, &paused.name, Some(paused))).await?;
        }
        Ok(())
    }

    /// Deletes a draining topic that has no subscriptions, and says whether it is gone.
    pub async fn delete_drained_topic(&self, id: QueueId) -> Result<bool, TopicError> {
        if let Some(topic) = self.index.topic_by_id(id).filter(|topic| topic.is_draining())
            && self.index.subscriptions_of(&topic).is_empty()
            && self.delete_entry(&topic.entry, IfSubscribed::Refuse).await? == Commit::Done
        {
            self.queues.report_grants(Object::Topic(&topic.name), Some(&topic.entry), None);
        }
        Ok(!self.index.has(id))
    }

    /// Deletes the draining subscriptions and the closed or draining topics that have nothing left to wait for.
    pub async fn finish_removals(&self) -> Result<(), TopicError> {
        for subscription in self.index.subscriptions() {
            consume_budget().await;
            let (usage, _) = subscription.activity.measurement();
            if subscription.is_draining() && stored(&usage.backlog) + stored(&usage.parked) == 0 {
                _ = self.delete_if_drained(&subscription).await?;
            }
        }
        for topic in self.index.topics() {
            consume_budget().await;
            if topic.is_closed() {
                self.delete_if_flushed(&topic).await?;
            } else if topic.is_draining() {
                self.delete_drained_topic(topic.id).await?;
            }
        }
        Ok(())
    }
}

/// Logs and counts what a deleted subscription has taken along.
fn count_dropped(subscription: &Subscription, backlogs: &Backlogs) -> u64 {
    let (backlog, parked) =
        (stored(&backlogs.waiting_for(subscription)), stored(&backlogs.parked_by(subscription)));
    // A pending subscription holds only requests to confirm it.
    if backlog + parked == 0 || !subscription.was_confirmed() {
        return 0;
    }
    tracing::warn!(
        topic = subscription.topic_name,
        name = subscription.name,
        backlog,
        parked,
        "copies were dropped with their subscription"
    );
    subscription.activity.unsubscribed((backlog + parked) as usize);
    backlog + parked
}
