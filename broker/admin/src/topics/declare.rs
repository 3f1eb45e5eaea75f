//! `POST /api/v1/declare/topics`.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{
    Archive, FilterType, Format, MessageFilter, ReplaySpan, Retry, SubscriptionDeletion, SubscriptionStatus,
    Target, TopicRow, WhenBacklogFull,
};
use crate::DeduplicationScope;
use crate::access::Grant;

/// Topics and subscriptions to declare and to withdraw. What it does not name is left alone.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "camelCase", default)]
pub struct DeclareTopicsRequest {
    /// Topics that should be as their objects say.
    pub topics: Vec<DeclaredTopic>,
    /// Subscriptions that should be as their objects say.
    pub subscriptions: Vec<DeclaredSubscription>,
    /// Objects whose topics are deleted, with all their subscriptions. With `DeleteIfEmpty`, a topic stays as it is while a
    /// declared subscription has copies, another one has copies that no queue takes now, or its archive has messages.
    pub withdraw_topics: Vec<TopicWithdrawal>,
    /// Objects whose subscriptions are deleted.
    pub withdraw_subscriptions: Vec<TopicWithdrawal>,
}

/// A Topic or Subscription object.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ObjectName {
    /// Its namespace.
    pub namespace: String,
    /// Its name.
    pub name: String,
}

/// One Topic object.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "camelCase", default)]
pub struct DeclaredTopic {
    /// The owner.
    pub object: ObjectName,
    /// Name on the wire; it ends in `.fifo` exactly if the topic is FIFO. Immutable.
    pub topic_name: String,
    /// Whether a topic of that name which a client created is taken over.
    pub adopt: bool,
    /// None: a standard topic. A scope of `MessageGroup` cannot be widened later.
    pub fifo: Option<DeduplicationScope>,
    /// FIFO: the hash of the body stands in for a missing deduplication id.
    pub content_based_deduplication: bool,
    /// Immutable.
    pub filter_type: FilterType,
    /// None: 262,144.
    pub max_message_bytes: Option<u32>,
    /// Other namespaces whose keys may publish.
    pub publishers: Vec<String>,
    /// Other namespaces that may declare subscriptions.
    pub subscribers: Vec<String>,
    /// The rights of ServiceAccounts.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub grants: Vec<Grant>,
    /// What a publish does when the backlog of a subscription is full.
    #[serde(skip_serializing_if = "is_default")]
    pub when_backlog_full: Option<WhenBacklogFull>,
    /// The policy of a withdrawal that names none.
    #[serde(skip_serializing_if = "is_default")]
    pub deletion_policy: SubscriptionDeletion,
    /// Whether brokers keep a trace of its publishes.
    #[serde(skip_serializing_if = "is_default")]
    pub trace: bool,
    /// None: it keeps no history.
    #[serde(skip_serializing_if = "is_default")]
    pub archive: Option<Archive>,
    /// Consents to the removal of the archive that the topic has, and to a lower retention or size limit.
    #[serde(skip_serializing_if = "is_default")]
    pub may_shorten_archive: bool,
}

/// One Subscription object. All but its topic can change, and the backlog stays.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
pub struct DeclaredSubscription {
    /// The owner.
    pub object: ObjectName,
    /// The object that declares the topic.
    pub topic: ObjectName,
    /// A queue counts as missing unless the owner's namespace declares it.
    pub target: Target,
    /// What the target gets.
    #[serde(default)]
    pub format: Format,
    /// Which messages it gets.
    #[serde(default)]
    pub filter: MessageFilter,
    /// For HTTP; None: [`Retry::ExponentialDecay`].
    pub retry: Option<Retry>,
    /// Name on the wire of the queue that takes what is given up.
    pub dead_letter_queue: Option<String>,
    /// For HTTP: messages wait, and none is pushed.
    #[serde(default)]
    pub paused: bool,
    /// Where clients reach the broker, for the links in SNS envelopes.
    pub base_url: Option<String>,
    /// The policy of a withdrawal that names none.
    #[serde(default, skip_serializing_if = "is_default")]
    pub deletion_policy: SubscriptionDeletion,
    /// Only changes the settings of a draining subscription, such as its target. Without this, a declaration ends the draining.
    #[serde(default, skip_serializing_if = "is_default")]
    pub draining: bool,
    /// Orders a replay from the topic's archive, unless the same span was declared last.
    #[serde(default, skip_serializing_if = "is_default")]
    pub replay: Option<ReplaySpan>,
}

/// A Topic or Subscription object that is deleted.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
pub struct TopicWithdrawal {
    /// Its namespace.
    pub namespace: String,
    /// Its name.
    pub name: String,
    /// What becomes of undelivered copies. None: as the object was declared.
    #[serde(default, skip_serializing_if = "is_default")]
    pub deletion_policy: Option<SubscriptionDeletion>,
}

impl TopicWithdrawal {
    /// The owner.
    pub fn object(&self) -> ObjectName {
        ObjectName { namespace: self.namespace.clone(), name: self.name.clone() }
    }
}

fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

/// One outcome for each item of the request, in the same order.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct DeclareTopicsResponse {
    /// Of the declared topics.
    pub topics: Vec<Outcome<TopicRow>>,
    /// Of the declared subscriptions.
    pub subscriptions: Vec<Outcome<SubscriptionStatus>>,
    /// Of the withdrawn topics. One that did not exist is done too.
    pub withdraw_topics: Vec<Outcome<()>>,
    /// Of the withdrawn subscriptions, likewise.
    pub withdraw_subscriptions: Vec<Outcome<()>>,
    /// For each withdrawal that waits for copies, a subscription that has them. The outcome of such a withdrawal is `busy`.
    pub not_empty: Vec<SubscriptionStatus>,
    /// Copies that the withdrawals dropped.
    pub dropped: u64,
}

impl DeclareTopicsResponse {
    /// The problems of the items that are not done.
    pub fn problems(&self) -> impl Iterator<Item = &Problem> {
        let withdrawals = self.withdraw_topics.iter().chain(&self.withdraw_subscriptions);
        (self.topics.iter().filter_map(Outcome::problem))
            .chain(self.subscriptions.iter().filter_map(Outcome::problem))
            .chain(withdrawals.filter_map(Outcome::problem))
    }
}

/// What became of one item.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[schemars(rename = "OutcomeOf{T}")]
pub enum Outcome<T> {
    /// It is as requested.
    Done(T),
    /// It is not; an earlier declaration stays in force.
    Problem(Problem),
}

impl<T> Outcome<T> {
    fn problem(&self) -> Option<&Problem> {
        if let Self::Problem(problem) = self { Some(problem) } else { None }
    }
}

/// Why an item is not as requested.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "TopicProblem")]
pub struct Problem {
    /// For programs.
    pub code: ProblemCode,
    /// For people.
    pub message: String,
}

/// Kinds of problems.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[schemars(rename = "TopicProblemCode")]
pub enum ProblemCode {
    /// It needs a newer engine version, and the upgrade is not finished.
    EngineWaits,
    /// A name, a filter or another setting is not valid.
    Invalid,
    /// A change of what cannot be changed.
    Immutable,
    /// Another object declares a topic of that name.
    NameTaken,
    /// A client created a topic of that name, and adoption was not requested.
    Exists,
    /// The Topic object has declared no topic.
    TopicMissing,
    /// The topic does not list the namespace among its subscribers.
    NamespaceNotAllowed,
    /// The subscription asks for a replay, and the topic has no archive.
    ArchiveMissing,
    /// It would drop archived messages, and nobody has consented.
    ConsentRequired,
    /// The broker may not push to that endpoint.
    EndpointNotAllowed,
    /// Too many topics or subscriptions.
    Limit,
    /// Try again.
    Busy,
    /// Corruption or a bug; the broker's log has more.
    Internal,
    /// A code that a newer broker knows.
    #[serde(other)]
    Other,
}
