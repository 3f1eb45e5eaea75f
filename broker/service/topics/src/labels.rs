//! The labels that the service keeps on topics and subscriptions, each with its format and the first engine version whose release
//! writes it. The engine lists its own in `catalogue/keys.rs`.
//!
//! A write changes only its own key. So unknown keys and unreadable values stay as they are stored, as a rollback needs.

mod queues;
#[cfg(test)]
mod tests;

use std::marker::PhantomData;

use cmq_admin::topics::{ReplaySpan, SubscriptionDeletion, WhenBacklogFull};
use cmq_cluster::grants::SUBSCRIBER_KEY;
use cmq_engine::catalogue::Labels;
use cmq_engine::transfer::REPLAY_LABEL;

use crate::replay::Order;

pub(crate) use queues::{PerQueue, QueueOwner};

/// The label of a subscription whose URL had a user or password: that part, with the secret masked.
pub const ENDPOINT_USER: &str = "attribute:EndpointUser";

/// Of a topic or subscription: what becomes of the copies when the object is deleted. Present for `Delete`. Since 3.
pub(crate) const DELETION: Key<SubscriptionDeletion> = Key::new("engine:deletion-drops-backlog");
/// Of a topic or subscription: its object is deleted, and it only delivers what it has. Since 3.
pub(crate) const DRAINING: Key<bool> = Key::new("engine:draining");

/// Of a topic: `Suspend` or `Refuse`. Since 3.
pub(crate) const WHEN_BACKLOG_FULL: Key<Option<WhenBacklogFull>> = Key::new("engine:when-backlog-full");
/// Of a topic: the SNS attribute, as a client set it. Since 2.
pub(crate) const SIGNATURE_VERSION: Key<Text> = Key::new("attribute:SignatureVersion");
/// Of a topic: SNS attributes that only spell one of its settings, as a client set them. Since 2.
pub(crate) const SPELLINGS: [Key<Text>; 4] = [
    Key::new("attribute:ArchivePolicy"),
    Key::new("attribute:DeliveryPolicy"),
    Key::new("attribute:FifoThroughputScope"),
    Key::new("attribute:MaximumMessageSize"),
];

/// Of a subscription: empty, or `resubscribed`. Since 3.
pub(crate) const ACTIVATION: Key<Activation> = Key::new("engine:deactivated");
/// Of a subscription whose topic has an archive: Unix milliseconds at which it was admitted again or passed to another team, or
/// `u64::MAX` while it is revoked. Since 6.
pub(crate) const ADMITTED: Key<Option<u64>> = Key::new("engine:admitted");
/// Of a declared subscription: a client made it. Since 3.
pub(crate) const ADOPTED: Key<bool> = Key::new("engine:adopted");
/// Of a subscription: a line `QUEUE NAMESPACE` for each queue on which an identity had `send`. Its copies go to no undeclared queue
/// either. Since 2.
pub(crate) const AUTHORIZED_QUEUES: Key<Option<PerQueue<Box<str>>>> = Key::new("authorized-queues");
/// Of a subscription: the admin API made it, whose caller named no ARN. Since 3.
pub(crate) const BY_ADMIN_API: Key<bool> = Key::new("engine:by-admin-api");
/// Of a declared subscription: it stays within its realm, because `apply` can claim any namespace. Since 3: an older one keeps its
/// reach until its target changes.
pub(crate) const CONFINED: Key<bool> = Key::new("engine:confined");
/// Of a declared subscription: JSON of the span of the replay that was declared last. It outlasts other orders, and a declaration without
/// a span. Since 6.
pub(crate) const DECLARED_REPLAY: Key<Option<ReplaySpan>> = Key::new("engine:declared-replay");
/// Of a subscription: see [`ENDPOINT_USER`].
pub(crate) const MASKED_USER: Key<Text> = Key::new(ENDPOINT_USER);
/// Of a client's subscription: a line `QUEUE OWNER` for each of its queues that has existed. See [`QueueOwner`]. Since 3.
pub(crate) const QUEUE_OWNERS: Key<Option<PerQueue<QueueOwner>>> = Key::new("engine:queue-owners");
/// Of a subscription: JSON of its latest order of a replay. Since 6.
pub(crate) const REPLAY: Key<Option<Order>> = Key::new(REPLAY_LABEL);
/// Only in a draft: JSON of the span of a replay that is ordered with it.
pub(crate) const REPLAY_WANTED: Key<Option<ReplaySpan>> = Key::new("engine:replay-wanted");
/// Of a subscription: the name of its topic without the namespace, if its subscriber leaves that out. Since 3.
pub(crate) const SHORT_TOPIC_NAME: Key<Text> = Key::new("engine:short-topic-name");
/// Of a subscription: `NAMESPACE/NAME` of the identity that made it. Since 3; since 5 also `NAMESPACE` of a key.
pub(crate) const SUBSCRIBER: Key<Text> = Key::new(SUBSCRIBER_KEY);
/// Of a subscription: its `UnsubscribeURL` carries a token. Since 3: an older one may have asked for `AuthenticateOnUnsubscribe`, which
/// was not stored.
pub(crate) const UNSUBSCRIBE_TOKEN: Key<bool> = Key::new("engine:unsubscribe-token");

type Text = Option<Box<str>>;

/// The key of a label whose value is a `T`.
pub(crate) struct Key<T>(&'static str, PhantomData<T>);

/// The format of a label. None stands for a label that is absent.
pub(crate) trait Value {
    fn decode(text: Option<&str>) -> Self;
    fn encode(self) -> Text;
}

impl<T: Value> Key<T> {
    const fn new(name: &'static str) -> Self {
        Self(name, PhantomData)
    }

    pub(crate) fn read(&self, labels: &Labels) -> T {
        T::decode(labels.get(self.0))
    }

    pub(crate) fn write(&self, labels: &mut Labels, value: T) {
        *labels = self.with(labels, value);
    }

    /// The labels with another value.
    pub(crate) fn with(&self, labels: &Labels, value: T) -> Labels {
        labels.with(&[(self.0.into(), value.encode())])
    }

    /// Copies the stored text, also one that this release would write otherwise.
    pub(crate) fn copy(&self, from: &Labels, to: &mut Labels) {
        *to = to.with(&[(self.0.into(), from.get(self.0).map(Into::into))]);
    }
}

/// The labels of one revision of a subscription that deliveries depend on, parsed once.
#[derive(Debug)]
pub(crate) struct SubscriptionState {
    pub(crate) activation: Activation,
    pub(crate) is_adopted: bool,
    pub(crate) is_by_admin_api: bool,
    pub(crate) is_confined: bool,
    pub(crate) is_draining: bool,
    pub(crate) has_unsubscribe_token: bool,
    pub(crate) short_topic_name: Text,
    pub(crate) subscriber: Text,
    pub(crate) authorized_queues: Option<PerQueue<Box<str>>>,
    pub(crate) queue_owners: PerQueue<QueueOwner>,
    pub(crate) replay: Option<Order>,
}

impl SubscriptionState {
    pub(crate) fn read(labels: &Labels) -> Self {
        Self {
            activation: ACTIVATION.read(labels),
            is_adopted: ADOPTED.read(labels),
            is_by_admin_api: BY_ADMIN_API.read(labels),
            is_confined: CONFINED.read(labels),
            is_draining: DRAINING.read(labels),
            has_unsubscribe_token: UNSUBSCRIBE_TOKEN.read(labels),
            short_topic_name: SHORT_TOPIC_NAME.read(labels),
            subscriber: SUBSCRIBER.read(labels),
            authorized_queues: AUTHORIZED_QUEUES.read(labels),
            queue_owners: QUEUE_OWNERS.read(labels).unwrap_or_default(),
            replay: REPLAY.read(labels),
        }
    }

    pub(crate) fn subscriber_namespace(&self) -> Option<&str> {
        self.subscriber.as_ref()?.split('/').next()
    }
}

/// Whether a subscription was ended by its `UnsubscribeURL`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Activation {
    /// It was not, or is restored.
    Active,
    Deactivated,
    /// From a new `Subscribe` until its confirmation.
    Resubscribed,
}

impl Value for Activation {
    fn decode(text: Option<&str>) -> Self {
        match text {
            None => Self::Active,
            Some("resubscribed") => Self::Resubscribed,
            Some(_) => Self::Deactivated,
        }
    }

    fn encode(self) -> Text {
        (self != Self::Active).then(|| if self == Self::Resubscribed { "resubscribed" } else { "" }.into())
    }
}

/// A flag is set by its presence, and has an empty text.
impl Value for bool {
    fn decode(text: Option<&str>) -> Self {
        text.is_some()
    }

    fn encode(self) -> Text {
        self.then(Box::default)
    }
}

impl Value for Text {
    fn decode(text: Option<&str>) -> Self {
        text.map(Into::into)
    }

    fn encode(self) -> Text {
        self
    }
}

impl Value for SubscriptionDeletion {
    fn decode(text: Option<&str>) -> Self {
        text.map_or(Self::DeleteIfEmpty, |_| Self::Delete)
    }

    fn encode(self) -> Text {
        (self == Self::Delete).encode()
    }
}

impl Value for Option<WhenBacklogFull> {
    fn decode(text: Option<&str>) -> Self {
        Some(if text? == "Suspend" { WhenBacklogFull::Suspend } else { WhenBacklogFull::Refuse })
    }

    fn encode(self) -> Text {
        Some(if self? == WhenBacklogFull::Suspend { "Suspend" } else { "Refuse" }.into())
    }
}

impl Value for Option<ReplaySpan> {
    fn decode(text: Option<&str>) -> Self {
        serde_json::from_str(text?).ok()
    }

    fn encode(self) -> Option<Box<str>> {
        Some(serde_json::json!(self?).to_string().into())
    }
}
