//! Why a call about topics was refused.

use cmq_cluster::types::{Class, ServiceError};
use cmq_engine::limits::{
    FAN_OUT_BYTES_MAX, LABELS_ALL_BYTES_MAX, LABELS_BYTES_MAX, SUBSCRIPTIONS_MAX, TOPIC_SUBSCRIPTIONS_MAX,
    TOPICS_MAX,
};
use cmq_model::memory::Shortfall;

use crate::filter::FilterError;

/// Why a call about topics was refused.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TopicError {
    /// For a reason that calls about queues can have too.
    #[error(transparent)]
    Service(#[from] ServiceError),
    /// No topic of this name.
    #[error("topic {0} does not exist")]
    TopicMissing(String),
    /// A topic of this name exists.
    #[error("topic {0} exists already")]
    TopicExists(String),
    /// The topic still has subscriptions.
    #[error("topic {0} has subscriptions; unsubscribe them first")]
    TopicInUse(String),
    /// The topic has an archive, which would be deleted with it for good.
    #[error("topic {0} has an archive, which cannot be brought back; remove the archive first")]
    HasArchive(String),
    /// The topic has no such subscription.
    #[error("the subscription does not exist")]
    SubscriptionMissing,
    /// As many topics as a Broker takes.
    #[error("the limit of {TOPICS_MAX} topics is reached, or the namespace's share of it; delete a topic")]
    TooManyTopics,
    /// As many subscriptions as the topic or the Broker takes.
    #[error(
        "too many subscriptions: a broker takes {SUBSCRIPTIONS_MAX} and a topic {TOPIC_SUBSCRIPTIONS_MAX}, and their number times the \
         topic's message size limit may be {mib} MiB. Each namespace has a share of these; delete a subscription",
        mib = FAN_OUT_BYTES_MAX >> 20
    )]
    TooManySubscriptions,
    /// One more topic or archive would not fit into the memory of the smallest member.
    #[error(transparent)]
    NoMemoryForTopic(Shortfall),
    /// The same for a subscription.
    #[error(transparent)]
    NoMemoryForSubscription(Shortfall),
    /// An object owns it; the text names that object.
    #[error("it is declared by {0}; change that object, or its file, instead")]
    Declared(String),
    /// Calls may not create topics or subscriptions (`--api-queues deny`), whatever their key.
    #[error("this broker takes only declared topics and subscriptions (--api-queues deny)")]
    OnlyDeclared,
    /// The caller's key may not create topics or subscriptions.
    #[error(
        "this access key may not create topics or subscriptions; declare them, or allow it by mayCreate: true in the key's entry, or \
         for a token by spec.access.mayCreate of the Broker"
    )]
    NoCreation,
    /// The namespace may store no more settings.
    #[error(
        "the namespace has used up its share of this broker's room for filters, grants and other settings; shorten or delete some"
    )]
    SettingsShareUsed,
    /// The labels of the topic or subscription, or of all of them, would have more bytes than allowed.
    #[error(
        "filter, tags and other texts are too long: a topic or subscription may have {own} KiB of them, and a broker {all} MiB",
        own = LABELS_BYTES_MAX >> 10,
        all = LABELS_ALL_BYTES_MAX >> 20
    )]
    TextsTooLong,
    /// The caller may not do it for another reason.
    #[error("{0}")]
    Forbidden(&'static str),
    /// A change of this setting, which is fixed at creation.
    #[error("{0} cannot be changed; delete it and create it again")]
    Immutable(&'static str),
    /// A name, a setting or a message is not valid.
    #[error("{0}")]
    Invalid(String),
    /// The filter does not compile.
    #[error(transparent)]
    Filter(#[from] FilterError),
    /// The broker cannot or may not push to the endpoint.
    #[error("{0}")]
    Endpoint(String),
    /// The confirmation token was not made here, is of another topic, or has expired.
    #[error("the token is invalid or has expired; subscribe again for a new one")]
    TokenInvalid,
    /// The message, or its envelope, is too large.
    #[error("the message or its envelope has {size} bytes, and {limit} are allowed")]
    MessageTooLarge {
        /// Its bytes.
        size: usize,
        /// What is allowed.
        limit: u32,
    },
}

impl TopicError {
    /// Its kind.
    pub fn class(&self) -> Class {
        match self {
            Self::Service(error) => error.class(),
            Self::TopicMissing(_) | Self::SubscriptionMissing => Class::Missing,
            Self::TopicExists(_) => Class::Exists,
            Self::TextsTooLong
            | Self::Invalid(_)
            | Self::Filter(_)
            | Self::Endpoint(_)
            | Self::TokenInvalid
            | Self::MessageTooLarge { .. } => Class::Invalid,
            Self::OnlyDeclared | Self::NoCreation | Self::SettingsShareUsed | Self::Forbidden(_) => {
                Class::Denied
            }
            Self::TopicInUse(_) | Self::HasArchive(_) | Self::Declared(_) | Self::Immutable(_) => {
                Class::Conflict
            }
            Self::TooManyTopics
            | Self::TooManySubscriptions
            | Self::NoMemoryForTopic(_)
            | Self::NoMemoryForSubscription(_) => Class::OverLimit,
        }
    }
}
