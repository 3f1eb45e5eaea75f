//! Topics and subscriptions as entries of the catalogue: how they are read from one, and written as one.

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use cmq_admin::access::Grant;
use cmq_admin::topics::CopyOrigin;
use cmq_cluster::grants;
use cmq_cluster::types::PublishId;
use cmq_engine::attributes::{QueueAttributes, QueueId, QueueKind, QueueSettings};
use cmq_engine::catalogue::{
    DeletionPolicy, Labels, ObjectRef, Owner, PARKED_PREFIX, QueueEntry, Settings, TopicPut,
};
use serde::{Deserialize, Serialize};
use tokio::time::Instant;
use xxhash_rust::xxh3::xxh3_64;

use crate::activity::Activity;
use crate::filter::{Candidate, Filter};
use crate::labels::SubscriptionState;
use crate::{SubscriptionSettings, TopicSettings, validate};

/// Messages that an outbox or a FIFO topic holds at most.
pub const BACKLOG_MESSAGES_MAX: u64 = 1_000_000;
/// How long a copy stays parked, and how long it waits in a backlog before it goes to the dead-letter queue. Without that queue, the
/// outbox keeps it for twice as long.
pub const BACKLOG_RETENTION: Duration = Duration::from_secs(14 * 86_400);
/// Copies of an outbox that can always be in delivery or wait for their retry. It may have more, within [`super::RETRYING_MAX`].
pub const OUTBOX_IN_FLIGHT_MAX: u32 = 1_000;

// No protocol allows a colon in the name of a queue.
pub(crate) const TOPIC_PREFIX: &str = "topic:";
const SUBSCRIPTION_PREFIX: &str = "subscription:";

/// One revision of a topic.
#[derive(Clone, Debug)]
pub struct Topic {
    /// Number, never used again.
    pub id: QueueId,
    /// Name on the wire.
    pub name: String,
    /// All settings.
    pub settings: TopicSettings,
    /// Texts that clients keep with it.
    pub labels: Labels,
    /// The object that declares it.
    pub owner: Option<ObjectRef>,
    /// Unix milliseconds of the creation.
    pub created_ms: u64,
    /// Unix milliseconds of the last change.
    pub modified_ms: u64,
    /// Its entry of the catalogue, which is also its hidden queue.
    pub entry: Arc<QueueEntry>,
    /// The entry of its archive, which the index sets.
    pub(crate) archive: Option<Arc<QueueEntry>>,
    pub(crate) activity: Arc<Activity>,
    /// When this broker learned of this revision.
    pub(crate) seen: Instant,
}

/// One revision of a subscription.
#[derive(Debug)]
pub struct Subscription {
    /// Number, never used again.
    pub id: QueueId,
    /// Name of its topic.
    pub topic_name: String,
    /// Unique within the topic.
    pub name: String,
    /// The last part of its ARN.
    pub uuid: String,
    /// All settings.
    pub settings: SubscriptionSettings,
    /// Texts that clients keep with it.
    pub labels: Labels,
    /// The object that declares it.
    pub owner: Option<ObjectRef>,
    /// Unix milliseconds of the creation.
    pub created_ms: u64,
    /// Unix milliseconds of the last change.
    pub modified_ms: u64,
    /// Its entry of the catalogue, which is also its outbox.
    pub entry: Arc<QueueEntry>,
    /// What this broker observes of its deliveries.
    pub activity: Arc<Activity>,
    pub(crate) state: SubscriptionState,
    /// Compiled at first use, so not on the driver's thread.
    filter: OnceLock<Filter>,
    filter_hash: OnceLock<u32>,
}

#[derive(Serialize, Deserialize)]
struct StoredSubscription {
    uuid: String,
    settings: SubscriptionSettings,
}

/// What a topic or a subscription is to be; `S` is its kind of settings.
#[derive(Clone, Debug, PartialEq)]
pub struct Draft<S> {
    /// What the catalogue stores as JSON.
    pub settings: S,
    /// All of its labels; they replace those that it has.
    pub labels: Labels,
    /// The object that declares it; None if a client owns it.
    pub owner: Option<ObjectRef>,
}

impl Topic {
    /// None: the entry cannot be read.
    pub(crate) fn read(
        entry: &Arc<QueueEntry>,
        settings: &Settings,
        activity: Arc<Activity>,
    ) -> Option<Self> {
        Some(Self {
            id: entry.id,
            name: entry.name.strip_prefix(TOPIC_PREFIX)?.into(),
            settings: serde_json::from_str(&settings.0).ok()?,
            labels: entry.labels.clone(),
            owner: entry.owner.as_ref().map(|owner| owner.object.clone()),
            created_ms: entry.created_ms,
            modified_ms: entry.modified_ms,
            entry: entry.clone(),
            archive: None,
            activity,
            seen: Instant::now(),
        })
    }

    /// The rights of identities.
    pub fn grants(&self) -> Vec<Grant> {
        grants::of(&self.entry)
    }

    /// Its entry of the catalogue, which is also its hidden queue.
    pub fn entry(&self) -> &Arc<QueueEntry> {
        &self.entry
    }

    pub(crate) fn draft(&self) -> Draft<TopicSettings> {
        Draft { settings: self.settings.clone(), labels: self.labels.clone(), owner: self.owner.clone() }
    }

    /// The namespace that declares it, or whose caller has created it.
    pub fn namespace(&self) -> Option<&str> {
        self.entry.namespace()
    }

    /// Whether the subscriptions of a namespace get its messages. Those of clients, which have none, always do.
    pub fn admits(&self, namespace: Option<&str>) -> bool {
        namespace.is_none_or(|namespace| {
            self.namespace() == Some(namespace)
                || self.settings.subscribers.iter().any(|listed| listed == namespace)
                || grants::admit_subscriptions(&self.entry, namespace)
        })
    }
}

impl Subscription {
    /// None: the entry cannot be read.
    pub(crate) fn read(
        entry: &Arc<QueueEntry>,
        settings: &Settings,
        activity: Arc<Activity>,
    ) -> Option<Self> {
        let (topic_name, name) = entry.name.strip_prefix(SUBSCRIPTION_PREFIX)?.split_once(':')?;
        let StoredSubscription { uuid, settings } = serde_json::from_str(&settings.0).ok()?;
        Some(Self {
            id: entry.id,
            topic_name: topic_name.into(),
            name: name.into(),
            uuid,
            settings,
            labels: entry.labels.clone(),
            owner: entry.owner.as_ref().map(|owner| owner.object.clone()),
            created_ms: entry.created_ms,
            modified_ms: entry.modified_ms,
            entry: entry.clone(),
            activity,
            state: SubscriptionState::read(&entry.labels),
            filter: OnceLock::new(),
            filter_hash: OnceLock::new(),
        })
    }

    /// Its ARN, with the region and account of its origin.
    pub fn arn(&self) -> String {
        format!("{}:{}", self.settings.origin.topic_arn(&self.topic_name), self.uuid)
    }

    /// What it is now, as the start of a change.
    pub fn draft(&self) -> Draft<SubscriptionSettings> {
        Draft { settings: self.settings.clone(), labels: self.labels.clone(), owner: self.owner.clone() }
    }

    pub(crate) fn namespace(&self) -> Option<&str> {
        self.entry.namespace()
    }

    /// Its endpoint, and the name of its dead-letter queue. No URL is the name of a queue.
    pub fn destinations(&self) -> impl Iterator<Item = &str> {
        [self.settings.target.endpoint()].into_iter().chain(self.settings.dead_letter_queue.as_deref())
    }

    /// Whether its topic is FIFO.
    pub fn is_fifo(&self) -> bool {
        validate::is_fifo_name(&self.topic_name)
    }

    /// None: it has not needed one yet.
    pub fn parked_queue(&self) -> Option<&Arc<QueueEntry>> {
        self.activity.parked_queue()
    }

    /// The command that creates the queue of its parked copies.
    pub(crate) fn parked_put(&self) -> TopicPut {
        TopicPut {
            name: format!("{PARKED_PREFIX}{}:{}", self.topic_name, self.name).into(),
            revision: None,
            topic: Some(self.id),
            attributes: hidden_queue(),
            settings: Settings(Arc::default()),
            labels: Labels::default(),
            owner: None,
            archive_seconds: None,
        }
    }

    pub(crate) fn matches(&self, message: &Candidate<'_>) -> bool {
        self.filter().matches(message)
    }

    /// The same at every broker, as long as the filter stays.
    pub(crate) fn filter_hash(&self) -> u32 {
        *self.filter_hash.get_or_init(|| xxh3_64(stored(&self.settings.filter).0.as_bytes()) as u32)
    }

    pub(crate) fn filter(&self) -> &Filter {
        // The filter compiled when it was set. Should another release refuse it, too many messages are better than lost ones.
        self.filter.get_or_init(|| validate::compile(&self.settings.filter).unwrap_or_default())
    }

    /// Whether a copy that was given up is its own. Names decide, so a successor inherits the copies.
    pub fn gave_up(&self, origin: &CopyOrigin) -> bool {
        self.topic_name == origin.topic && self.name == origin.subscription
    }

    /// Whether copies may return to it from this queue. A pending one takes none, and a draining one only parked copies.
    pub fn takes_redrive(&self, from: &QueueEntry) -> bool {
        // Only its own parked copies keep a draining subscription from being deleted while they move.
        let stays = !self.is_draining() || from.parks_for().is_some();
        stays && !self.settings.is_pending
    }
}

impl Draft<TopicSettings> {
    /// The command that creates the topic, or replaces `old`.
    pub(crate) fn into_put(self, name: &str, old: Option<&Topic>) -> TopicPut {
        let kind =
            self.settings.fifo.map_or(QueueKind::Standard, |deduplication| QueueKind::Fifo { deduplication });
        TopicPut {
            name: format!("{TOPIC_PREFIX}{name}").into(),
            revision: old.map(|old| old.entry.revision),
            topic: None,
            attributes: QueueAttributes {
                kind,
                settings: QueueSettings {
                    max_message_bytes: self.settings.max_message_bytes,
                    ..hidden_queue().settings
                },
                ..hidden_queue()
            },
            settings: stored(&self.settings),
            archive_seconds: self.settings.archive.map(|archive| archive.retention_seconds),
            labels: self.labels,
            owner: self.owner.map(owner),
        }
    }
}

impl Draft<SubscriptionSettings> {
    /// The command that creates the subscription, or replaces `old`.
    pub fn into_put(self, topic: &Topic, name: &str, old: Option<&Subscription>) -> TopicPut {
        let uuid = old.map_or_else(|| PublishId::random().to_string(), |old| old.uuid.clone());
        TopicPut {
            name: format!("{SUBSCRIPTION_PREFIX}{}:{name}", topic.name).into(),
            revision: old.map(|old| old.entry.revision),
            topic: Some(topic.id),
            attributes: QueueAttributes {
                settings: QueueSettings { max_in_flight: OUTBOX_IN_FLIGHT_MAX, ..hidden_queue().settings },
                ..hidden_queue()
            },
            settings: stored(&StoredSubscription { uuid, settings: self.settings }),
            archive_seconds: None,
            labels: self.labels,
            owner: self.owner.map(owner),
        }
    }
}

pub(crate) fn hidden_queue() -> QueueAttributes {
    QueueAttributes::from(QueueSettings {
        retention_seconds: BACKLOG_RETENTION.as_secs() as u32,
        max_messages: BACKLOG_MESSAGES_MAX,
        ..QueueSettings::default()
    })
}

fn stored(settings: &impl Serialize) -> Settings {
    Settings(serde_json::to_string(settings).expect("settings have only text keys").into())
}

fn owner(object: ObjectRef) -> Owner {
    Owner { object, deletion: DeletionPolicy::Delete }
}
