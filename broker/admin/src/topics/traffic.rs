//! What passes through a topic.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The backlog of a topic, and its counters. These count at all brokers since the responding one started, so only differences are
/// meaningful.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct TopicTraffic {
    /// Messages that the topic has not fanned out, and copies that its subscriptions have not delivered. Parked ones do not count.
    pub backlog: u64,
    /// The age of the oldest of them; null without a backlog.
    pub oldest_age_ms: Option<u64>,
    /// Messages whose publish was acknowledged.
    pub published: u64,
    /// Copies that a queue or an endpoint took.
    pub delivered: u64,
    /// When the counters were read, by the wall clock.
    pub at_ms: u64,
}
