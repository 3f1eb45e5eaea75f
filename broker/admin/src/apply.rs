//! `POST /api/v1/apply`.

use std::fmt;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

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
    /// The `losses` of a dry run. Nothing is changed if the plan has another loss, or drops more messages. Overrides `acceptLoss`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub accept_only: Option<Vec<Loss>>,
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
    /// False if nothing was changed: it is a dry run, an object has a problem, or a loss is not accepted.
    pub applied: bool,
    /// Each object of the files, and each that is pruned.
    pub objects: Vec<AppliedObject>,
    /// What is valid, but may not do what its author expects.
    pub warnings: Vec<String>,
    /// All that the plan removes. Missing if the broker is too old for `acceptOnly`.
    pub losses: Option<Vec<Loss>>,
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
    /// The messages that a removed object still has afterwards.
    #[serde(default)]
    pub keeps: u64,
    /// What its removal waits for, beside the consumers of a queue.
    pub waits: Option<String>,
}

impl AppliedObject {
    /// Kind, namespace and name, as in [`Loss::object`].
    pub fn title(&self) -> String {
        format!("{} {}/{}", self.kind, self.namespace, self.name)
    }

    /// A loss of this object.
    pub fn loss(&self, effect: String, messages: u64) -> Loss {
        Loss { object: self.title(), effect, messages }
    }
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

/// Something that a plan removes: an object, messages, a protection or a right.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Loss {
    /// Such as `Queue shop/orders`.
    pub object: String,
    /// What happens to the object, for people. It has no counts, so it stays the same while messages come and go.
    pub effect: String,
    /// An upper bound of the messages that are dropped.
    pub messages: u64,
}

/// Without the count, so the text identifies a loss across plans.
impl fmt::Display for Loss {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.object, self.effect)
    }
}
