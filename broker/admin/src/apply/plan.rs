//! `POST /api/v1/apply` with all its fields. These types succeed [`ApplyRequest`] and [`ApplyResponse`], and can grow.

use std::fmt;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{AppliedObject, ApplyRequest, ApplyResponse};

/// Manifests to apply.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[schemars(rename = "ApplyRequest")]
#[non_exhaustive]
pub struct ApplyCall {
    /// The fields that every broker knows.
    #[serde(flatten)]
    pub base: ApplyRequest,
    /// The `losses` of a dry run. Nothing is changed if the plan has another loss, or drops more messages. Overrides `acceptLoss`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub accept_only: Option<Vec<Loss>>,
}

/// What was done, or would be.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[schemars(rename = "ApplyResponse")]
#[non_exhaustive]
pub struct ApplyReport {
    /// False if nothing was changed: it is a dry run, an object has a problem, or a loss is not accepted.
    pub applied: bool,
    /// Each object of the files, and each that is pruned.
    pub objects: Vec<PlannedObject>,
    /// What is valid, but may not do what its author expects.
    pub warnings: Vec<String>,
    /// All that the plan removes. Missing if the broker is too old for `acceptOnly`.
    pub losses: Option<Vec<Loss>>,
}

/// What happens to one object.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[schemars(rename = "AppliedObject")]
#[non_exhaustive]
pub struct PlannedObject {
    /// The fields that every broker knows.
    #[serde(flatten)]
    pub base: AppliedObject,
    /// The messages that a removed object still has afterwards.
    #[serde(default)]
    pub keeps: u64,
    /// What its removal waits for, beside the consumers of a queue.
    pub waits: Option<String>,
}

/// Something that a plan removes: an object, messages, a protection or a right.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
pub struct Loss {
    /// Such as `Queue shop/orders`.
    pub object: String,
    /// What happens to the object, for people. It has no counts, so it stays the same while messages come and go.
    pub effect: String,
    /// An upper bound of the messages that are dropped.
    pub messages: u64,
}

impl PlannedObject {
    /// Kind, namespace and name, as in [`Loss::object`].
    pub fn title(&self) -> String {
        format!("{} {}/{}", self.base.kind, self.base.namespace, self.base.name)
    }

    /// A loss of this object.
    pub fn loss(&self, effect: String, messages: u64) -> Loss {
        Loss { object: self.title(), effect, messages }
    }
}

/// Without the count, so the text identifies a loss across plans.
impl fmt::Display for Loss {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.object, self.effect)
    }
}

impl From<ApplyRequest> for ApplyCall {
    fn from(base: ApplyRequest) -> Self {
        Self { base, accept_only: None }
    }
}

impl From<AppliedObject> for PlannedObject {
    fn from(base: AppliedObject) -> Self {
        Self { base, keeps: 0, waits: None }
    }
}

impl From<ApplyReport> for ApplyResponse {
    fn from(ApplyReport { applied, objects, warnings, .. }: ApplyReport) -> Self {
        Self { applied, objects: objects.into_iter().map(|object| object.base).collect(), warnings }
    }
}
