//! Dead letters by source and cause, and their way back.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::{Attribute, Body};

/// The messages of a dead-letter queue, by source and cause.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct DeadLetterGroups {
    /// The largest first.
    pub groups: Vec<DeadLetterGroup>,
    /// Messages in the queue.
    pub total: u64,
    /// Messages in the groups.
    pub counted: u64,
    /// Whether the queue is too long to count whole.
    pub partial: bool,
}

/// Dead letters with the same source and cause.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct DeadLetterGroup {
    /// A queue, or `TOPIC/SUBSCRIPTION`; null if there is none that the caller sees.
    pub source: Option<String>,
    /// `TOPIC/ALIAS`, if the source is a subscription with an `alias`. It selects the same messages.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub alias: Option<String>,
    /// The `reason` of their `givenUp` or `origin`; `none` for messages that were sent to this queue.
    pub cause: String,
    /// How many there are.
    pub count: u64,
    /// When the first of them arrived.
    pub oldest_ms: u64,
    /// When the last of them arrived.
    pub newest_ms: u64,
    /// The cause, for people.
    pub explanation: String,
    /// Of a subscription: the error of the newest one.
    pub last_error: Option<String>,
    /// Why they cannot go back, for people; null if they can.
    pub obstacle: Option<String>,
}

/// The edited form of a message. It keeps the group and the trace header.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Replacement {
    /// Not empty.
    pub body: Body,
    /// Default: those of the original.
    pub attributes: Option<Vec<Attribute>>,
    /// A queue. Default: the source of a dead letter, and for another message its own queue.
    pub to: Option<String>,
}

/// An edited message that is stored.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Replaced {
    /// The queue that has it, or `TOPIC/SUBSCRIPTION`.
    pub to: String,
    /// `TOPIC/ALIAS`, if that is a subscription with an `alias`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub alias: Option<String>,
    /// In a queue: the id that CMQ clients see.
    pub id: Option<String>,
    /// In a queue: the id that SQS clients see.
    pub sqs_id: Option<String>,
    /// Why this call did not delete the original, for people; null if it did.
    pub warning: Option<String>,
}
