//! `POST /api/v1/handover`: a renamed object takes over what its predecessor declared.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Two objects of one kind and namespace.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq, Eq)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct HandoverRequest {
    /// Kind of both objects.
    pub kind: HandoverKind,
    /// Namespace of both objects.
    pub namespace: String,
    /// Name of the present owner.
    pub from: String,
    /// Name of the successor, which must own nothing yet.
    pub to: String,
}

/// The kind of a renamed object.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum HandoverKind {
    /// A Queue.
    #[default]
    Queue,
    /// A Topic.
    Topic,
    /// A Subscription.
    Subscription,
}

/// The result of a handover.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
pub struct HandoverResponse {
    /// False if `from` owned nothing, as when the call is repeated.
    pub changed: bool,
}
