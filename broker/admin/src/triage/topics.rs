//! Trying topics and filters without declaring them.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::PublishRequest;
use crate::topics::{Archive, FilterType, Format, MessageFilter, ReplaySpan, Target};

/// A topic to create. A name that ends in `.fifo` makes a FIFO topic.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct NewTopic {
    /// FIFO: the hash of the body stands in for a missing deduplication id.
    #[serde(default)]
    pub content_based_deduplication: bool,
    /// What its CMQ subscriptions filter by.
    #[serde(default)]
    pub filter_type: FilterType,
    /// Default: it keeps no history.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub archive: Option<Archive>,
}

/// A subscription to create.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct NewSubscription {
    /// Where it delivers. A queue must exist.
    pub target: Target,
    /// What the target gets.
    #[serde(default)]
    pub format: Format,
    /// Which messages it gets.
    #[serde(default)]
    pub filter: MessageFilter,
    /// The queue that takes what is given up.
    pub dead_letter_queue: Option<String>,
    /// The messages of the topic's archive with which it starts. Default: it gets only new ones.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub replay: Option<ReplaySpan>,
}

/// A queue, topic or subscription that is gone.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Deleted {
    /// Its name.
    pub deleted: String,
}

/// A message to match against filters. It is not published.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct FilterTest {
    /// Its body may be empty.
    pub message: PublishRequest,
    /// Default: the filter of each subscription.
    pub filter: Option<MessageFilter>,
}

/// A real message to test filters with.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Sample {
    /// What filters read of it; null if none was found.
    pub message: Option<PublishRequest>,
    /// Where it was found, or why there is none, for people.
    pub explanation: String,
}

/// The outcome of a test.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct FilterResults {
    /// One for each filter.
    pub results: Vec<FilterResult>,
}

/// What one filter does with a message.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct FilterResult {
    /// Null for the filter of the request.
    pub subscription: Option<String>,
    /// The `alias` of the subscription.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub alias: Option<String>,
    /// Whether the filter lets it through.
    pub matches: bool,
    /// Why it does not; at most 10.
    pub failed: Vec<FailedCondition>,
    /// What keeps the subscription from getting even a message that matches, for people.
    pub obstacle: Option<String>,
}

/// A condition that a message does not meet. Long values are shortened.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct FailedCondition {
    /// An attribute, a path in the body, `tags` or `routingKey`.
    pub key: String,
    /// What the filter allows, as JSON.
    pub expected: String,
    /// What the message has, as JSON; null if it lacks the key.
    pub found: Option<String>,
    /// The same, for people.
    pub explanation: String,
}
