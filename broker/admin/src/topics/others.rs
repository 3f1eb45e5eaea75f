//! What the owner of a topic learns of the subscriptions of other teams.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// A subscription of another team. It has no target, filter or error text, which may be that team's secrets.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct OtherSubscription {
    /// The namespace that declares it, or whose program subscribed; null if a key for the whole broker did.
    pub namespace: Option<String>,
    /// The name of the object that declares it; null if a call made it.
    pub object: Option<String>,
    /// Whether it pushes to an HTTP endpoint. Otherwise it delivers to a queue.
    pub pushes: bool,
    /// The gravest that applies.
    pub state: OtherSubscriptionState,
    /// Messages that wait for delivery.
    pub backlog: u64,
}

/// How a subscription of another team is doing.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum OtherSubscriptionState {
    /// It is at its bound, so the publishes that match it are refused.
    BlocksTopic,
    /// The topic or the broker no longer admits its namespace.
    NotAdmitted,
    /// It is at its bound, and misses new messages.
    Suspended,
    /// Its endpoint has yet to confirm it.
    Unconfirmed,
    /// Its target takes no messages.
    Failing,
    /// Its pushes are paused.
    Paused,
    /// Its object is deleted, so it only delivers what it has.
    Draining,
    /// None of the above.
    Ok,
    /// A state that a newer broker knows.
    #[serde(other)]
    Other,
}
