//! `GET /api/v1/quotas`.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Usage and quotas of the namespaces.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct QuotaList {
    /// Each namespace that declares something or has a quota of its own, sorted by name.
    pub namespaces: Vec<NamespaceUsage>,
}

/// Usage and quota of one namespace.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct NamespaceUsage {
    /// Name of the namespace.
    pub namespace: String,
    /// Queues that it declares.
    pub queues: Usage,
    /// Bytes of the messages in its queues, topics and subscriptions.
    pub backlog_bytes: Usage,
    /// Messages per second that all brokers together admit; null: unlimited.
    pub sends_per_second: Option<u32>,
    /// Its topics. Brokers before 0.6.0 leave it out.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub topics: Option<u64>,
    /// What has passed through its queues. Brokers before 0.6.0 leave it out.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub traffic: Option<NamespaceTraffic>,
}

/// Messages of the queues of a namespace, since each was created. The counts are replicated and survive restarts, but those of a deleted
/// queue leave the sum.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct NamespaceTraffic {
    /// Messages that came into a queue: sent, copied from a topic, dead-lettered, redriven or rewound.
    pub entered: u64,
    /// Messages that a consumer deleted.
    pub consumed: u64,
}

/// How much of a resource is used.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Usage {
    /// The amount in use, which may exceed the limit.
    pub used: u64,
    /// The quota; null: unlimited.
    pub limit: Option<u64>,
}
