//! Limits for the namespaces that share a Broker.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::bounds::{
    BYTE_SIZE_LENGTH_MAX, BYTE_SIZE_PATTERN, NAMESPACE_LENGTH_MAX, NAMESPACE_OR_ALL_PATTERN, QUOTA_QUEUES,
    QUOTA_SENDS_PER_SECOND,
};

/// Limits for the queues and topics that one namespace declares.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
pub struct Quota {
    /// The namespace. `*` applies separately to each namespace that has no entry of its own.
    #[schemars(length(min = 1, max = NAMESPACE_LENGTH_MAX), regex(pattern = NAMESPACE_OR_ALL_PATTERN))]
    pub namespace: String,
    /// Number of queues. Lowering it deletes none. Default: unlimited.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = QUOTA_QUEUES.min, max = QUOTA_QUEUES.max))]
    pub queues: Option<i32>,
    /// Messages sent and published per second. Each pod admits an equal share. Default: unlimited.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = QUOTA_SENDS_PER_SECOND.min, max = QUOTA_SENDS_PER_SECOND.max))]
    pub sends_per_second: Option<i32>,
    /// Bytes of stored messages at which sends are refused. Default: unlimited.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = BYTE_SIZE_LENGTH_MAX), regex(pattern = BYTE_SIZE_PATTERN))]
    pub backlog: Option<String>,
}
