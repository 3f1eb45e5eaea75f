//! `status.accepted` of every kind: the operator's record of the spec that is in force.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The name of the field in a status.
pub const FIELD: &str = "accepted";
/// More than etcd takes of a whole object by default.
const SPEC_LENGTH_MAX: u32 = 2 << 20;

/// The last spec that the operator accepted. It stays in force while a newer one waits for the annotation
/// `cmq.dev/allow-removal`. Left out if the spec has no field that needs it.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq, Eq)]
#[serde(rename_all = "camelCase", default)]
#[non_exhaustive]
pub struct Accepted {
    /// The spec, as JSON.
    #[schemars(length(max = SPEC_LENGTH_MAX))]
    pub spec: String,
    /// Fields in the annotation that were removed. Each consent counts once.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub used_consents: Vec<String>,
}

impl Accepted {
    /// The record of a spec.
    pub fn new(spec: String, used_consents: Vec<String>) -> Self {
        Self { spec, used_consents }
    }
}
