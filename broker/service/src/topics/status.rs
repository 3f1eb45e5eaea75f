//! How much waits for a subscription, and whether it delivers.

use std::collections::HashMap;
use std::sync::Arc;

use cmq_admin::MessagePage;
use cmq_admin::topics::{Failure, SubscriptionRow, TopicRow};
use cmq_engine::attributes::QueueId;
use cmq_engine::shard::Counts;
use cmq_replication::figures::SURVEY_QUEUES;

use super::deliver::queue_missing;
use super::{FailureCause, Subscription, Target, Topic, TopicError};
use crate::Service;
use crate::operator::{MessageOrder, MessageQuery, OperatorError};
use crate::types::ServiceError;
use crate::view::declared_by;

/// What some hidden queues hold.
#[derive(Debug)]
pub(super) struct Backlogs(pub(super) HashMap<QueueId, Counts>);

impl Backlogs {
    pub(super) fn messages(&self, queue: QueueId) -> u64 {
        self.0.get(&queue).map_or(0, |counts| counts.active + counts.in_flight + counts.delayed)
    }

    fn oldest_ms(&self, queue: QueueId) -> Option<u64> {
        self.0.get(&queue)?.oldest_ms
    }
}

impl Subscription {
    /// The hidden queue in which its messages wait.
    pub(super) fn backlog_queue(&self) -> QueueId {
        self.entry.role.topic().filter(|_| self.is_fifo()).unwrap_or(self.id)
    }
}

impl Service {
    /// Messages that wait in a topic and in the outboxes of its subscriptions.
    ///
    /// # Errors
    /// The broker cannot take the call now.
    pub async fn topic_backlog(&self, topic: &Topic) -> Result<u64, TopicError> {
        let mut queues = vec![topic.id];
        queues.extend(self.visible_subscriptions(topic).iter().map(|subscription| subscription.id));
        let backlogs = self.backlogs(&queues).await?;
        Ok(queues.into_iter().map(|queue| backlogs.messages(queue)).sum())
    }

    /// Messages that wait for a subscription.
    ///
    /// # Errors
    /// The broker cannot take the call now.
    pub async fn subscription_backlog(&self, subscription: &Subscription) -> Result<u64, TopicError> {
        let queue = subscription.backlog_queue();
        Ok(self.backlogs(&[queue]).await?.messages(queue))
    }

    /// The status of each topic.
    ///
    /// # Errors
    /// The broker cannot take the call now.
    pub async fn topic_rows(&self, topics: &[Arc<Topic>]) -> Result<Vec<TopicRow>, ServiceError> {
        let queues = Vec::from_iter(topics.iter().map(|topic| topic.id));
        let backlogs = self.backlogs(&queues).await?;
        Ok(topics.iter().map(|topic| self.topic_row(topic, &backlogs)).collect())
    }

    /// The status of each subscription.
    ///
    /// # Errors
    /// The broker cannot take the call now.
    pub async fn subscription_rows(
        &self,
        subscriptions: &[Arc<Subscription>],
    ) -> Result<Vec<SubscriptionRow>, ServiceError> {
        let queues = Vec::from_iter(subscriptions.iter().map(|subscription| subscription.backlog_queue()));
        let backlogs = self.backlogs(&queues).await?;
        Ok(subscriptions.iter().map(|subscription| self.subscription_row(subscription, &backlogs)).collect())
    }

    /// The subscriptions that do not deliver.
    ///
    /// # Errors
    /// The broker cannot take the call now.
    pub async fn failing(
        &self,
        mut subscriptions: Vec<Arc<Subscription>>,
    ) -> Result<Vec<Arc<Subscription>>, ServiceError> {
        let queues = Vec::from_iter(subscriptions.iter().map(|subscription| subscription.backlog_queue()));
        let backlogs = self.backlogs(&queues).await?;
        subscriptions.retain(|subscription| self.failure_of(subscription, &backlogs).is_some());
        Ok(subscriptions)
    }

    /// As [`Service::browse`], for an outbox.
    ///
    /// # Errors
    /// As there.
    pub async fn outbox_messages(
        &self,
        subscription: &Subscription,
        query: MessageQuery,
        order: MessageOrder,
    ) -> Result<MessagePage, OperatorError> {
        self.catch_up().await?;
        let mut page = self.browse_entry(&subscription.entry, &query, order).await?;
        for message in &mut page.messages {
            // An outbox keeps the publish id and the kind of a message in these two fields.
            (message.metadata.deduplication_id, message.metadata.sender) = (None, None);
        }
        Ok(page)
    }

    /// The queues that take the dead letters of subscriptions.
    pub(crate) fn subscription_dead_letter_queues(&self) -> impl Iterator<Item = QueueId> {
        self.index().subscriptions().into_iter().filter_map(|subscription| {
            Some(self.directory.find(subscription.settings.dead_letter_queue.as_ref()?)?.id)
        })
    }

    pub(super) async fn backlogs(&self, queues: &[QueueId]) -> Result<Backlogs, ServiceError> {
        self.catch_up().await?;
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

    pub(super) fn topic_row(&self, topic: &Topic, backlogs: &Backlogs) -> TopicRow {
        TopicRow {
            grants: topic.grants(),
            name: topic.name.clone(),
            arn: self.default_origin().topic_arn(&topic.name),
            declared_by: topic.owner.as_ref().map(declared_by),
            fifo: topic.settings.fifo.is_some(),
            filter_type: topic.settings.filter_type,
            max_message_bytes: topic.settings.max_message_bytes,
            subscriptions: self.index().subscriptions_of(topic).len() as u32,
            backlog: backlogs.messages(topic.id),
        }
    }

    pub(super) fn subscription_row(
        &self,
        subscription: &Subscription,
        backlogs: &Backlogs,
    ) -> SubscriptionRow {
        let (settings, queue) = (&subscription.settings, subscription.backlog_queue());
        let (dead_lettered, dropped) = subscription.activity.given_up();
        SubscriptionRow {
            topic: subscription.topic_name.clone(),
            name: subscription.name.clone(),
            arn: subscription.arn(),
            declared_by: subscription.owner.as_ref().map(declared_by),
            // The query of a URL often holds a credential.
            endpoint: settings.target.endpoint().split('?').next().unwrap_or_default().into(),
            format: settings.format,
            filter: settings.filter.clone(),
            dead_letter_queue: settings.dead_letter_queue.clone(),
            pending: settings.is_pending,
            paused: settings.is_paused,
            backlog: backlogs.messages(queue),
            oldest_age_ms: backlogs.oldest_ms(queue).map(|sent_ms| self.clock().0.saturating_sub(sent_ms)),
            failure: self.failure_of(subscription, backlogs),
            dead_lettered,
            dropped,
        }
    }

    /// What the catalogue and the counts show goes before what dispatchers have reported: it is true without any traffic.
    pub(super) fn failure_of(&self, subscription: &Subscription, backlogs: &Backlogs) -> Option<Failure> {
        let topic = self.index().topic_of(subscription)?;
        let reported = subscription.activity.failure();
        let since_ms = reported.as_ref().map_or(subscription.modified_ms, |failure| failure.failing_since_ms);
        let backlog = backlogs.messages(subscription.backlog_queue());
        let (cause, failing_since_ms, last_error) = if !topic.admits(subscription.namespace()) {
            let error = format!("topic {} does not list this namespace among its subscribers", topic.name);
            (FailureCause::NamespaceNotAllowed, topic.modified_ms, error)
        } else if backlog >= subscription.entry.attributes.max_messages {
            let why = reported.map(|failure| format!(": {}", failure.last_error)).unwrap_or_default();
            (
                FailureCause::BacklogFull,
                since_ms,
                format!("{backlog} messages wait, and no more are taken{why}"),
            )
        } else if let Target::Queue(name) = &subscription.settings.target
            && self.usable_queue(subscription, name).is_none()
        {
            (FailureCause::QueueMissing, since_ms, queue_missing(subscription))
        } else {
            return reported.filter(|failure| failure.cause != FailureCause::QueueMissing);
        };
        Some(Failure { cause, failing_since_ms, last_error })
    }
}
