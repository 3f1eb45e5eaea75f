//! Purge, rewind, redrive, and changes of single messages.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// What was done to a message.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct MessageDone {
    /// The message.
    #[serde(rename = "ref")]
    pub reference: String,
    /// `deleted`, `returned` or `redriven`.
    pub done: String,
}

/// What was done to a queue.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct QueueDone {
    /// The queue.
    pub queue: String,
    /// `purged` or `rewound`.
    pub done: String,
}

/// Which deleted messages come back.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct RewindRequest {
    /// Those sent at this Unix time, in seconds, or later.
    pub start: u64,
}

/// Where dead letters go.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct RedriveRequest {
    /// A queue. Default: each goes to the queue that it came from.
    pub to: Option<String>,
}

/// The latest redrive of a queue, with its rate.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Redrive {
    /// The dead-letter queue.
    pub queue: String,
    /// The target, if one was named.
    pub to: Option<String>,
    /// How far it is.
    pub state: RedriveState,
    /// Messages that were ready at its start.
    pub total: u64,
    /// Messages that have left. Those that became ready meanwhile count too.
    pub moved: u64,
    /// Messages that stay, because their queue is deleted or full, or they came from none.
    pub kept: u64,
    /// Messages a second at most.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rate: Option<u16>,
    /// Why the broker stopped it: whoever started it has lost the right to.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stop_reason: Option<String>,
}

/// How far a redrive is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum RedriveState {
    /// The queue never had one.
    None,
    /// It continues in the background, also after a restart.
    Running,
    /// It has ended by itself.
    Done,
    /// It was stopped.
    Stopped,
}
