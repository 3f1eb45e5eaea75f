//! `POST /api/v1/declare/grants`.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::HandoverKind;
use crate::access::Grant;
use crate::moving::Drain;

/// Who may use the queue or topic of an object from now on.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
pub struct GrantsRequest {
    /// `Queue` or `Topic`.
    pub kind: HandoverKind,
    /// Namespace of the object.
    pub namespace: String,
    /// Name of the object.
    pub name: String,
    /// The rights of ServiceAccounts.
    pub grants: Vec<Grant>,
    /// For a Topic: other namespaces whose keys may publish.
    #[serde(default)]
    pub publishers: Vec<String>,
    /// For a Topic: other namespaces that may declare subscriptions.
    #[serde(default)]
    pub subscribers: Vec<String>,
    /// For a Queue: its schedules end too, until it is declared again.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub end_schedules: bool,
    /// For a Queue: its source ends too, until it is declared again.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub end_source: bool,
    /// For a Queue: the key of its `drainTo` ends too, until it is declared again.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub end_drain: bool,
    /// For a Queue: this key takes the place of any other, also while the queue waits to be deleted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub drain: Option<Drain>,
    /// For a Queue: `grants` is ignored, and the queue keeps those that it has.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub keep_grants: bool,
}
