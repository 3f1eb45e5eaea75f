//! How an object names a Secret.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::names::{OBJECT_NAME_LENGTH_MAX, OBJECT_NAME_PATTERN};

/// Characters of a key in a Secret.
const SECRET_KEY_LENGTH_MAX: u32 = 253;
/// What a key in a Secret is made of.
const SECRET_KEY_PATTERN: &str = "^[-._a-zA-Z0-9]+$";

/// Names a Secret in the namespace of the object that holds this reference.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
pub struct SecretRef {
    /// `metadata.name` of the Secret.
    #[schemars(length(min = 1, max = OBJECT_NAME_LENGTH_MAX), regex(pattern = OBJECT_NAME_PATTERN))]
    pub name: String,
}

/// Names one key of a Secret in the namespace of the object that holds this reference.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
pub struct SecretKeyRef {
    /// `metadata.name` of the Secret.
    #[schemars(length(min = 1, max = OBJECT_NAME_LENGTH_MAX), regex(pattern = OBJECT_NAME_PATTERN))]
    pub name: String,
    /// Key of the Secret's data.
    #[schemars(length(min = 1, max = SECRET_KEY_LENGTH_MAX), regex(pattern = SECRET_KEY_PATTERN))]
    pub key: String,
}
