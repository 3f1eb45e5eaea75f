//! `status.accepted` of every kind: the operator's record of the spec that is in force.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// More than etcd takes of a whole object by default.
const SPEC_LENGTH_MAX: u32 = 2 << 20;

/// The last spec that the operator accepted, and the consents that it took.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq, Eq)]
#[serde(rename_all = "camelCase", default)]
pub struct Accepted {
    /// The spec, as JSON.
    #[schemars(length(max = SPEC_LENGTH_MAX))]
    pub spec: String,
    /// Fields in the annotation that were removed. Each consent counts once.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub used_consents: Vec<String>,
}
