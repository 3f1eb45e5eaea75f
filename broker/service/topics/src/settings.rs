//! What callers set on topics and subscriptions. The catalogue stores it as JSON, so a new field needs a default.

use cmq_admin::DeduplicationScope;
use cmq_cluster::AccountId;
use cmq_cluster::account::partition;
use serde::{Deserialize, Serialize};

use crate::alias::made_up_name;
use crate::{Archive, FilterType, Format, MessageFilter, Retry, Target};

/// Stands for the broker's own address in an [`Origin`] that was given none.
pub(crate) const DEFAULT_BASE_URL: &str = "http://localhost:9324";

/// The settings of a topic.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct TopicSettings {
    /// None: a standard topic. Only the scope can change, and only while all message groups are on one shard.
    pub fifo: Option<DeduplicationScope>,
    /// FIFO: the hash of the body stands in for a missing deduplication id.
    pub content_based_deduplication: bool,
    /// Immutable.
    pub filter_type: FilterType,
    /// Bytes of a body with its attributes: 1,024 to 1,048,576.
    pub max_message_bytes: u32,
    /// Whether SNS envelopes for queues are signed. Those for HTTP always are.
    pub signs_for_queues: bool,
    /// Defaults for its HTTP subscriptions.
    pub delivery: DeliveryPolicy,
    /// Whether `delivery` holds whatever subscriptions say.
    pub disables_overrides: bool,
    /// Namespaces beside the owner's whose keys may publish.
    pub publishers: Vec<String>,
    /// Namespaces beside the owner's that may declare subscriptions.
    pub subscribers: Vec<String>,
    /// None: it keeps no history. Needs engine version 6.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub archive: Option<Archive>,
}

impl Default for TopicSettings {
    /// The defaults of SNS.
    fn default() -> Self {
        Self {
            fifo: None,
            content_based_deduplication: false,
            filter_type: FilterType::Tags,
            max_message_bytes: 256 << 10,
            signs_for_queues: false,
            delivery: DeliveryPolicy::default(),
            disables_overrides: false,
            publishers: Vec::new(),
            subscribers: Vec::new(),
            archive: None,
        }
    }
}

/// How messages are pushed. A part that a subscription leaves out comes from its topic.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct DeliveryPolicy {
    /// None: the default of the subscription's [`Dialect`].
    pub retry: Option<Retry>,
    /// Pushes a second, of all brokers together.
    pub max_per_second: Option<u32>,
    /// `Content-Type` of notifications.
    pub content_type: Option<String>,
}

/// The settings of a subscription.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct SubscriptionSettings {
    /// Whose conventions it follows.
    pub dialect: Dialect,
    /// How its subscriber addresses the broker.
    pub origin: Origin,
    /// Where it delivers.
    pub target: Target,
    /// What the target gets.
    pub format: Format,
    /// Which messages it gets.
    pub filter: MessageFilter,
    /// For HTTP.
    pub delivery: DeliveryPolicy,
    /// Name of the queue that takes what is given up.
    pub dead_letter_queue: Option<String>,
    /// Messages wait in its outbox, and none is delivered.
    pub is_paused: bool,
    /// Whether the endpoint has yet to confirm it. Until then it gets no messages.
    pub is_pending: bool,
}

impl SubscriptionSettings {
    /// A confirmed subscription to all messages, delivered raw.
    pub fn new(dialect: Dialect, origin: Origin, target: Target) -> Self {
        Self {
            dialect,
            origin,
            target,
            format: Format::Raw,
            filter: MessageFilter::All,
            delivery: DeliveryPolicy::default(),
            dead_letter_queue: None,
            is_paused: false,
            is_pending: false,
        }
    }

    /// Its delivery policy, merged with that of its topic.
    pub fn effective_delivery(&self, topic: &TopicSettings) -> DeliveryPolicy {
        let inherited = &topic.delivery;
        let own = if topic.disables_overrides { inherited } else { &self.delivery };
        DeliveryPolicy {
            retry: own.retry.or(inherited.retry),
            max_per_second: own.max_per_second.or(inherited.max_per_second),
            content_type: own.content_type.as_ref().or(inherited.content_type.as_ref()).cloned(),
        }
    }

    pub(crate) fn pauses_queue(&self) -> bool {
        self.is_paused && matches!(self.target, Target::Queue(_))
    }

    /// The names of its target queue and its dead-letter queue.
    pub(crate) fn queues(&self) -> impl Iterator<Item = &str> {
        let target = matches!(self.target, Target::Queue(_)).then(|| self.target.endpoint());
        target.into_iter().chain(self.dead_letter_queue.as_deref())
    }

    /// The name of a subscription that was given none. It depends on the target alone, so concurrent calls create one subscription.
    pub fn default_name(&self) -> String {
        made_up_name(self.target.endpoint())
    }
}

/// The protocol whose push headers and default retries a subscription has.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Dialect {
    /// Amazon SNS.
    Sns,
    /// Tencent CMQ.
    Cmq,
}

/// What ARNs and links in a subscriber's messages are made of.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Origin {
    /// Region in ARNs.
    pub region: String,
    /// Account in ARNs, and CMQ's `TopicOwner`.
    pub account: String,
    /// Scheme and authority of the client port, without a slash at the end.
    pub base_url: String,
}

impl Origin {
    /// With the region and the address that a broker has by default.
    pub(crate) fn of_account(account: AccountId) -> Self {
        Self { region: "us-east-1".into(), account: account.to_string(), base_url: DEFAULT_BASE_URL.into() }
    }

    /// The ARN of a topic.
    pub fn topic_arn(&self, topic: &str) -> String {
        self.topic_arn_in(None, topic)
    }

    /// The ARN of a topic in another region, if one is given.
    pub(crate) fn topic_arn_in(&self, region: Option<&str>, topic: &str) -> String {
        let region = region.unwrap_or(&self.region);
        format!("arn:{}:sns:{region}:{}:{topic}", partition(region), self.account)
    }
}
