//! Finding out how many messages a replay would deliver, before it is ordered.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::topics::ReplaySpan;

/// One step of a walk over the archive.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct ReplayCountStep {
    /// What the replay would be ordered with.
    pub span: ReplaySpan,
    /// From the step before.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cursor: Option<String>,
}

/// What one step has counted.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ReplayCount {
    /// The span that would be in force. It starts later than asked if the archive does, or if the subscription may see nothing earlier.
    pub span: ReplaySpan,
    /// Messages that the subscription would get.
    pub found: u64,
    /// Messages that were compared with its filter.
    pub searched: u64,
    /// Where the next step begins; null after the last.
    pub cursor: Option<String>,
}
