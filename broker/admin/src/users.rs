//! Who uses a queue or topic.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The users of a queue or topic in the last 90 days, and what else sends to it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct Users {
    /// Up to 32, the latest first. A first use at another broker shows after a minute, and a later one after an hour.
    pub users: Vec<User>,
    /// What sends to the queue without a call. A topic has none.
    pub feeders: Vec<Feeder>,
    /// Whether users are stored. Until the upgrade to engine version 6 is finished, a broker knows only its own callers since its start.
    pub stored: bool,
    /// The broker's time, in Unix milliseconds.
    pub now_ms: u64,
}

/// An identity that has used a queue or topic. A call counts if the caller has the right to it, also if it moves no message.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct User {
    /// A ServiceAccount as `NAMESPACE/NAME`, the id of an access key, a caller of the admin API, or `anonymous`.
    pub identity: String,
    /// When it last sent or published, in Unix milliseconds.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_send_ms: Option<u64>,
    /// When its last receive began, in Unix milliseconds.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_receive_ms: Option<u64>,
}

/// Something by which the broker sends messages to a queue.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Feeder {
    /// What it is.
    pub kind: FeederKind,
    /// A subscription as `TOPIC/NAME`, the name of a schedule or a queue, or the URL of a source. Absent if it is not the caller's.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
}

/// How a queue is fed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum FeederKind {
    /// A subscription delivers to it.
    Subscription,
    /// One of its schedules.
    Schedule,
    /// The queue that it drains.
    Source,
    /// It takes the dead letters of a queue.
    DeadLettersOfQueue,
    /// It takes the dead letters of a subscription.
    DeadLettersOfSubscription,
}
