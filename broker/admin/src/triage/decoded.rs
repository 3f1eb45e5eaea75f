//! Bodies without their encodings.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// A body as people can read it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Decoded {
    /// What was found: `base64`, `gzip`, `zlib`, `json` for escaped JSON, and the envelopes `sns` and `celery`.
    pub encodings: Vec<String>,
    /// The body, with each encoded part replaced by its content.
    pub text: String,
    /// The part of `text` that an envelope carries.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub payload: Option<String>,
    /// Whether decoding stopped at its limit of size or depth.
    pub truncated: bool,
}
