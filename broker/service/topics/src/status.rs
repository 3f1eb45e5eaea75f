//! How much waits for a subscription, and whether it delivers.

use std::collections::HashMap;
use std::sync::Arc;

use cmq_admin::topics::{Failure, SubscriptionStatus, TopicRow};
use cmq_cluster::types::{ServiceError, stored};
use cmq_cluster::view::declared_by;
use cmq_engine::attributes::QueueId;
use tokio::task::coop::consume_budget;

use crate::backlogs::Backlogs;
use crate::bounds::{Intake, percent};
use crate::deliver::queue_missing;
use crate::{BACKLOG_MESSAGES_MAX, FailureCause, Subscription, Target, Topic, TopicCore, TopicError, Topics};

impl Topics<'_> {
    /// Messages that wait in a topic and in the outboxes of its subscriptions.
    ///
    /// # Errors
    /// The broker cannot take the call now.
    pub async fn topic_backlog(self, topic: &Topic) -> Result<u64, TopicError> {
        let mut queues = vec![topic.id];
        queues.extend(self.visible_subscriptions(topic).iter().map(|subscription| subscription.id));
        let backlogs = self.core.backlogs(&queues).await?;
        Ok(queues.into_iter().map(|queue| backlogs.messages(queue)).sum())
    }

    /// Messages that wait for a subscription.
    ///
    /// # Errors
    /// The broker cannot take the call now.
    pub async fn subscription_backlog(self, subscription: &Subscription) -> Result<u64, TopicError> {
        Ok(stored(
            &self.core.backlogs(&Vec::from_iter(subscription.queues())).await?.waiting_for(subscription),
        ))
    }

    /// The status of each topic.
    ///
    /// # Errors
    /// The broker cannot take the call now.
    pub async fn topic_rows(self, topics: &[Arc<Topic>]) -> Result<Vec<TopicRow>, ServiceError> {
        let queues = Vec::from_iter(topics.iter().flat_map(|topic| self.core.queues_of_row(topic)));
        let backlogs = self.core.backlogs(&queues).await?;
        Ok(topics.iter().map(|topic| self.topic_row(topic, &backlogs)).collect())
    }

    /// The status of each subscription.
    ///
    /// # Errors
    /// The broker cannot take the call now.
    pub async fn subscription_statuses(
        self,
        subscriptions: &[Arc<Subscription>],
    ) -> Result<Vec<SubscriptionStatus>, ServiceError> {
        let backlogs = self.core.backlogs_of(subscriptions).await?;
        Ok(subscriptions
            .iter()
            .map(|subscription| self.core.subscription_status(subscription, &backlogs))
            .collect())
    }

    /// The subscriptions that do not deliver.
    ///
    /// # Errors
    /// The broker cannot take the call now.
    pub async fn failing(
        self,
        mut subscriptions: Vec<Arc<Subscription>>,
    ) -> Result<Vec<Arc<Subscription>>, ServiceError> {
        let backlogs = self.core.backlogs_of(&subscriptions).await?;
        subscriptions.retain(|subscription| self.core.failure_of(subscription, &backlogs).is_some());
        Ok(subscriptions)
    }

    pub(crate) fn topic_row(self, topic: &Topic, backlogs: &Backlogs) -> TopicRow {
        let subscriptions = self.core.index.subscriptions_of(topic);
        let slowest =
            subscriptions.iter().filter(|one| one.is_fifo()).map(|one| backlogs.messages(one.id)).max();
        TopicRow {
            grants: topic.grants(),
            name: topic.name.clone(),
            arn: self.default_origin().topic_arn_in(self.region(), &topic.name),
            declared_by: topic.owner.as_ref().map(declared_by),
            fifo: topic.settings.fifo.is_some(),
            filter_type: topic.settings.filter_type,
            max_message_bytes: topic.settings.max_message_bytes,
            subscriptions: subscriptions.len() as u32,
            backlog: backlogs.messages(topic.id) + slowest.unwrap_or(0),
            archive: topic.settings.archive,
            archived: self.core.archive_status(topic, &backlogs.of(topic.archive_queue().map(|it| it.id))),
        }
    }
}

impl TopicCore {
    /// The hidden queues whose counts the row of a topic shows.
    pub(crate) fn queues_of_row(&self, topic: &Topic) -> Vec<QueueId> {
        let mut queues = if topic.settings.fifo.is_some() { self.queues_of(topic) } else { Vec::new() };
        queues.extend(topic.archive_queue().map(|archive| archive.id));
        queues
    }

    /// The queues that take the dead letters of subscriptions.
    pub fn subscription_dead_letter_queues(&self) -> impl Iterator<Item = QueueId> {
        self.index.subscriptions().into_iter().filter_map(|subscription| {
            Some(self.agreed_queue(&subscription, subscription.settings.dead_letter_queue.as_ref()?)?.id)
        })
    }

    /// The subscriptions that ever had dead letters, each with their number, by its dead-letter queue.
    pub async fn subscription_dead_letters(&self) -> HashMap<Option<QueueId>, Vec<(QueueId, u64)>> {
        let mut by_queue: HashMap<_, Vec<_>> = HashMap::new();
        for subscription in self.index.subscriptions() {
            consume_budget().await;
            if let (count @ 1.., _) = subscription.activity.given_up() {
                let name = subscription.settings.dead_letter_queue.as_ref();
                let queue = name.and_then(|name| Some(self.agreed_queue(&subscription, name)?.id));
                by_queue.entry(queue).or_default().push((subscription.id, count));
            }
        }
        by_queue
    }

    pub(crate) fn subscription_status(
        &self,
        subscription: &Subscription,
        backlogs: &Backlogs,
    ) -> SubscriptionStatus {
        let (usage, (_, allowance)) =
            (self.usage(subscription, backlogs), subscription.activity.measurement());
        let (settings, waiting) = (&subscription.settings, backlogs.waiting_for(subscription));
        let (dead_lettered, dropped) = subscription.activity.given_up();
        let (suspended_since_ms, missed) = subscription.activity.suspension();
        let (tally, draining) = (self.tally_of(subscription), subscription.is_draining());
        let age = |since_ms| self.cluster.clock().0.saturating_sub(since_ms);
        // A FIFO topic has a bound of its own, which refuses publishes too.
        let of_topic = percent(stored(&backlogs.of(subscription.fifo_topic())), BACKLOG_MESSAGES_MAX);
        let is_revoked =
            || self.index.topic_of(subscription).is_none_or(|it| self.is_revoked(&it, subscription));
        SubscriptionStatus {
            topic: subscription.topic_name.clone(),
            name: subscription.name.clone(),
            arn: self.subscription_arn(subscription),
            declared_by: subscription.owner.as_ref().map(declared_by),
            // The query of a URL often holds a credential.
            endpoint: settings.target.endpoint().split('?').next().unwrap_or_default().into(),
            format: settings.format,
            filter: settings.filter.clone(),
            dead_letter_queue: settings.dead_letter_queue.clone(),
            pending: settings.is_pending,
            paused: self.is_paused(subscription),
            backlog: stored(&waiting),
            oldest_age_ms: waiting.oldest_ms.map(age),
            failure: self.failure_of(subscription, backlogs),
            dead_lettered,
            dropped: dropped + backlogs.lost_by(subscription),
            parked: stored(&usage.parked),
            oldest_parked_age_ms: usage.parked.oldest_ms.map(age),
            backlog_percent: usage.backlog_percent(&allowance).max(of_topic),
            parked_percent: usage.parked_percent(&allowance),
            abandoned: usage.is_abandoned(),
            blocks_topic: usage.intake(&allowance) == Intake::Refused
                && !(settings.is_pending || draining || is_revoked()),
            suspended_since_ms,
            missed,
            draining,
            tenant: subscription.tenant().map(Into::into),
            matched: tally.matched,
            filtered: tally.filtered,
            last_matched_ms: tally.last_matched_ms,
            paused_by_broker: self.is_paused_by_broker(subscription),
            alias: self.index.alias_of(subscription),
            replay: subscription.replay_status(),
        }
    }

    /// What the catalogue and the counts show goes before what dispatchers have reported: it is true without any traffic.
    pub(crate) fn failure_of(&self, subscription: &Subscription, backlogs: &Backlogs) -> Option<Failure> {
        let topic = self.index.topic_of(subscription)?;
        if self.is_revoked(&topic, subscription) {
            let mut last_error: String = if topic.admits_subscriber(subscription) {
                "its subscriber is on the deny list of this broker".into()
            } else {
                format!("topic {} does not list this namespace among its subscribers", topic.name)
            };
            if subscription.owner.is_none() && !self.has_denied_queue(subscription) {
                last_error += "; subscribe again as a ServiceAccount that is allowed";
            }
            return Some(Failure {
                cause: FailureCause::NamespaceNotAllowed,
                failing_since_ms: topic.modified_ms,
                last_error,
            });
        }
        let hold = self.hold_notice(subscription).map(|notice| Failure {
            cause: FailureCause::NamespaceNotAllowed,
            failing_since_ms: topic.modified_ms,
            last_error: notice.into(),
        });
        let failure = hold.or_else(|| self.target_failure(subscription));
        let usage = self.usage(subscription, backlogs);
        let is_topic_full = backlogs.messages(topic.id) >= topic.entry.attributes.settings.max_messages;
        let (_, allowance) = subscription.activity.measurement();
        let is_mostly_parked = usage.backlog_percent(&allowance) < 100
            || usage.misses_nothing() && usage.parked.bytes > usage.backlog.bytes;
        let trouble = match usage.intake(&allowance) {
            Intake::Open if !is_topic_full => return failure,
            Intake::Suspended if usage.quota_percent >= 100 => {
                "its backlog is full, so it is suspended until its namespace stores less than twice its quota"
            }
            Intake::Suspended if is_mostly_parked => {
                "its parked copies fill their share of the volume, so it is suspended until they are redriven or purged"
            }
            Intake::Suspended => "its backlog is full, so it is suspended",
            Intake::Refused if is_mostly_parked => {
                "its parked copies fill its room, so publishes are refused until they are redriven or purged"
            }
            Intake::Open | Intake::Refused => "its backlog is full, so publishes are refused",
        };
        let why = failure.as_ref().map(|failure| format!(": {}", failure.last_error)).unwrap_or_default();
        Some(Failure {
            cause: FailureCause::BacklogFull,
            failing_since_ms: failure.map_or(subscription.modified_ms, |failure| failure.failing_since_ms),
            last_error: format!("{trouble}{why}"),
        })
    }

    /// Why the target takes no copies.
    pub(crate) fn target_failure(&self, subscription: &Subscription) -> Option<Failure> {
        let reported = subscription.activity.failure();
        if matches!(subscription.settings.target, Target::Http(_))
            || self.target_queue(subscription).is_some()
        {
            return reported.filter(|failure| failure.cause != FailureCause::QueueMissing);
        }
        Some(Failure {
            cause: FailureCause::QueueMissing,
            failing_since_ms: reported.map_or(subscription.modified_ms, |failure| failure.failing_since_ms),
            last_error: queue_missing(subscription),
        })
    }
}
