//! Which dispatcher each hidden queue needs.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use cmq_engine::attributes::QueueId;

use crate::{Dialect, HttpTarget, Retry, RetryPhases, Subscription, Target, Topic, TopicCore, Topics};

/// What a dispatcher does with the messages of a hidden queue. It is replaced when this changes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Job {
    /// Copies those of a FIFO topic to its subscriptions.
    FanOut,
    /// Moves those of an outbox to the target queue.
    Forward,
    /// Pushes those of an outbox to the endpoint.
    Push(Arc<PushSettings>),
}

/// All that pushes for one subscription depend on, with the defaults of its topic filled in.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PushSettings {
    /// The endpoint.
    pub target: HttpTarget,
    /// Whose headers a push has.
    pub dialect: Dialect,
    /// When a failed push is repeated.
    pub retry: Retry,
    /// Pushes a second, of all brokers together.
    pub max_per_second: Option<u32>,
    /// `Content-Type` of notifications and confirmations; None: that of the dialect.
    pub content_type: Option<String>,
    /// Whether the subscription names a queue for what is given up.
    pub has_dead_letter_queue: bool,
    /// That of a subscription which the operator or `--manifests` declares.
    pub namespace: Option<String>,
    /// ARN of the topic.
    pub topic_arn: String,
    /// ARN of the subscription.
    pub subscription_arn: String,
}

impl PushSettings {
    /// None: the target is a queue.
    pub(crate) fn of(core: &TopicCore, topic: &Topic, subscription: &Subscription) -> Option<Self> {
        let settings = &subscription.settings;
        let Target::Http(target) = &settings.target else { return None };
        let delivery = settings.effective_delivery(&topic.settings);
        let default_retry = match settings.dialect {
            // The owner of a dead-letter queue expects failures there after a minute, as in the hosted service.
            Dialect::Sns if settings.dead_letter_queue.is_some() => Retry::Phases(RetryPhases::default()),
            Dialect::Sns | Dialect::Cmq => Retry::ExponentialDecay,
        };
        Some(Self {
            target: target.clone(),
            dialect: settings.dialect,
            retry: delivery.retry.unwrap_or(default_retry),
            max_per_second: delivery.max_per_second,
            content_type: delivery.content_type,
            has_dead_letter_queue: settings.dead_letter_queue.is_some(),
            namespace: core.push_reach(subscription.owner.as_ref(), Some(subscription)).map(Into::into),
            topic_arn: core.topic_arn_of(subscription),
            subscription_arn: core.subscription_arn(subscription),
        })
    }
}

impl Topics<'_> {
    /// Pauses all HTTP subscriptions on this broker. Call it before the dispatchers start. The pause is not stored, so no declaration
    /// ends it.
    pub fn pause_pushes(self) {
        self.core.are_pushes_paused.store(true, Ordering::Relaxed);
    }
}

impl TopicCore {
    pub(crate) fn are_pushes_paused(&self) -> bool {
        self.are_pushes_paused.load(Ordering::Relaxed)
    }

    /// Whether a subscription is paused by its own settings, or by [`Topics::pause_pushes`].
    pub(crate) fn is_paused(&self, subscription: &Subscription) -> bool {
        subscription.settings.is_paused || self.is_paused_by_broker(subscription)
    }

    pub(crate) fn is_paused_by_broker(&self, subscription: &Subscription) -> bool {
        self.are_pushes_paused() && matches!(subscription.settings.target, Target::Http(_))
    }

    /// The job of each hidden queue that has one, as far as this broker has heard.
    pub fn jobs(&self) -> BTreeMap<QueueId, Job> {
        let fifo_topics = self.index.topics().into_iter().filter(|topic| topic.settings.fifo.is_some());
        let subscriptions = self.index.subscriptions().into_iter();
        let outboxes =
            subscriptions.filter_map(|subscription| Some((subscription.id, self.job_of(&subscription)?)));
        fifo_topics.map(|topic| (topic.id, Job::FanOut)).chain(outboxes).collect()
    }

    /// What the dispatcher of a subscription does. None: it is paused, deactivated or denied, or its topic is gone.
    pub fn job_of(&self, subscription: &Subscription) -> Option<Job> {
        if self.is_paused(subscription) || subscription.is_deactivated() || self.is_denied(subscription) {
            return None;
        }
        let topic = self.index.topic_of(subscription)?;
        Some(
            PushSettings::of(self, &topic, subscription)
                .map_or(Job::Forward, |settings| Job::Push(Arc::new(settings))),
        )
    }
}
