//! The message groups of a FIFO queue that wait for one message.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::Message;

/// The blocked groups of a queue. A busy queue has some at any time: look at those that are stuck.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct BlockedGroups {
    /// Those that are stuck come first, then those with the most waiting messages.
    pub groups: Vec<BlockedGroup>,
    /// How many groups are blocked, listed or not.
    pub blocked_groups: u64,
    /// The ready messages in them: a part of the ready count of the queue.
    pub blocked_messages: u64,
    /// How many of the groups are stuck.
    pub stuck_groups: u64,
    /// Whether the queue has so many groups that only those with the oldest messages were examined.
    pub partial: bool,
}

/// A message group whose messages wait for an earlier one.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct BlockedGroup {
    /// Its name.
    pub group: String,
    /// Ready messages behind the blocker; 0 if all are in flight with a blocker that has failed.
    pub waiting: u64,
    /// `in_flight`, `failing` or `delayed`.
    pub cause: String,
    /// Whether the blocker has failed before, or was received more than a minute ago.
    pub stuck: bool,
    /// The message that they wait for, without its body.
    pub blocker: Message,
    /// Why they wait, for people.
    pub explanation: String,
    /// The way out, for people.
    pub remedy: String,
}
