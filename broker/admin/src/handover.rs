//! `POST /api/v1/handover`: a renamed object takes over what its predecessor declared.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Two objects of one kind and namespace.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq, Eq)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[non_exhaustive]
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

impl HandoverRequest {
    /// A request to make `to` the owner of what `from` declared.
    pub fn new(kind: HandoverKind, namespace: &str, from: &str, to: &str) -> Self {
        Self { kind, namespace: namespace.into(), from: from.into(), to: to.into() }
    }
}

/// The kind of a renamed object.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum HandoverKind {
    /// A Queue.
    Queue,
    /// A Topic.
    Topic,
    /// A Subscription.
    Subscription,
}

/// The result of a handover.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct HandoverResponse {
    /// False if `from` owned nothing, as when the call is repeated.
    pub changed: bool,
}

impl HandoverResponse {
    /// A response that says whether an owner changed.
    pub fn new(changed: bool) -> Self {
        Self { changed }
    }
}
