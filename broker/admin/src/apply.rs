//! `POST /api/v1/apply`.

mod plan;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

pub use plan::{ApplyCall, ApplyReport, Loss, PlannedObject};

/// Manifests to apply.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct ApplyRequest {
    /// Checked as one set, so an object needs those that it refers to beside it.
    pub files: Vec<ManifestFile>,
    /// Only report what would be done.
    #[serde(default)]
    pub dry_run: bool,
    /// Remove what earlier calls applied and these files lack.
    #[serde(default)]
    pub prune: bool,
    /// Apply the files even if that drops messages.
    #[serde(default)]
    pub accept_loss: bool,
}

/// A file of Queues, Topics and Subscriptions.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct ManifestFile {
    /// What errors call it.
    pub name: String,
    /// YAML or JSON.
    pub text: String,
}

/// What was done, or would be.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ApplyResponse {
    /// False if nothing was changed: it is a dry run, an object has a problem, or `acceptLoss` is needed.
    pub applied: bool,
    /// Each object of the files, and each that is pruned.
    pub objects: Vec<AppliedObject>,
    /// What is valid, but may not do what its author expects.
    pub warnings: Vec<String>,
}

/// What happens to one object.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct AppliedObject {
    /// `Queue`, `Topic` or `Subscription`.
    pub kind: String,
    /// Its namespace.
    pub namespace: String,
    /// Its name.
    pub name: String,
    /// What is done.
    pub action: ApplyAction,
    /// The settings that change.
    pub changes: Vec<FieldChange>,
    /// An upper bound of the messages that are lost by it.
    pub drops: u64,
    /// Why the action is impossible, or failed.
    pub problem: Option<String>,
}

/// What is done to an object.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum ApplyAction {
    /// It is new.
    Create,
    /// Its settings change.
    Update,
    /// A client created it, and the manifest owns it from now on.
    Adopt,
    /// It is as the manifest says.
    Unchanged,
    /// It is deleted.
    Delete,
    /// It stays while it has messages, and takes no new ones. The broker deletes a subscription or a topic once it is empty; a
    /// queue takes a later prune.
    Close,
    /// The queue stays, and clients may change it.
    Release,
}

/// A setting that changes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct FieldChange {
    /// Its path, with dots.
    pub field: String,
    /// The old value, for people. Credentials are hidden.
    pub from: String,
    /// The new value, likewise.
    pub to: String,
}
