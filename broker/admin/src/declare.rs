//! `POST /api/v1/declare`.

use std::collections::BTreeMap;

use cmq_model::definition::{DeduplicationScope, DeletionPolicy};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::moving::Source;
use crate::topics::Secret;

/// Queues to declare and to withdraw; `S` is the spec of a Queue object, as a type or as text.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "camelCase", bound(deserialize = "S: Deserialize<'de>"))]
pub struct DeclareRequest<S> {
    /// Queues that should be as their objects say.
    #[serde(default)]
    pub queues: Vec<DeclaredQueue<S>>,
    /// Objects whose queues should go.
    #[serde(default)]
    pub withdraw: Vec<Withdrawal>,
    /// The UID of each namespace of `queues`. Without it, an object needs `adopt` to take back what it has left.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub namespace_uids: BTreeMap<String, String>,
}

/// One Queue object.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
pub struct DeclaredQueue<S> {
    /// Namespace of the object.
    pub namespace: String,
    /// Name of the object.
    pub name: String,
    /// Whether a queue of that name which an API call made is taken over.
    #[serde(default)]
    pub adopt: bool,
    /// Its spec.
    pub spec: S,
    /// What `spec.source` refers to. Without it, the queue has no source.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub source: Option<Source>,
    /// The secret of the key by which the Queue of `spec.drainTo` receives. Without it, no such key is in force.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub drain_secret: Option<Secret>,
}

/// One Queue object that is being deleted.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
pub struct Withdrawal {
    /// Namespace of the object.
    pub namespace: String,
    /// Name of the object.
    pub name: String,
    /// The name on the wire that the object wants. A queue of another name or kind is that of a former object, and is kept.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub queue_name: Option<String>,
    /// With `queue_name`: that of the FIFO queue that the object wants; none for a standard one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub deduplication_scope: Option<DeduplicationScope>,
    /// What becomes of the messages; left out, what the queue was last declared with.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub deletion_policy: Option<DeletionPolicy>,
    /// The [`DeclareAnswer::revision`] of an earlier call. A queue that was created or changed since is left alone.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub revision: Option<u64>,
}

/// What became of a [`DeclareRequest`]. Objects that are in none of the lists were as they should be.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct DeclareAnswer {
    /// Queues that were changed.
    pub changed: Vec<ChangedQueue>,
    /// Objects that could not be declared.
    pub problems: Vec<Problem>,
    /// What became of each withdrawal.
    pub withdrawn: Vec<Withdrawn>,
    /// Revision of the queue that changed last, for [`Withdrawal::revision`]; None: the broker takes none there.
    pub revision: Option<u64>,
    /// The objects of the call whose queue has another name on the broker than in their spec.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub names: Vec<StoredName>,
}

/// The name that the queue of an object has on the broker.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct StoredName {
    /// Namespace of the object.
    pub namespace: String,
    /// Name of the object.
    pub name: String,
    /// The name by which every caller reaches the queue.
    pub queue_name: String,
}

/// A queue that a declare call changed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ChangedQueue {
    /// Namespace of the object.
    pub namespace: String,
    /// Name of the object.
    pub name: String,
    /// Name on the wire.
    pub queue_name: String,
    /// What was done.
    pub change: Change,
}

/// What a declare call did to a queue.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum Change {
    /// It was not there.
    Created,
    /// Attributes changed.
    Updated,
    /// It was there, made by an API call, and belongs to the object now.
    Adopted,
}

/// An object that could not be declared.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Problem {
    /// Namespace of the object.
    pub namespace: String,
    /// Name of the object.
    pub name: String,
    /// Name on the wire, where the spec could be read.
    #[serde(default)]
    pub queue_name: Option<String>,
    /// What kind of problem.
    pub code: ProblemCode,
    /// What is wrong.
    pub message: String,
    /// What is allowed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub allowed: Option<String>,
}

/// Kinds of problems of a declare call.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum ProblemCode {
    /// The spec is not valid.
    Invalid,
    /// Another object declares a queue of that name.
    NameTaken,
    /// An API call made a queue of that name, and adoption was not asked for.
    Exists,
    /// The dead-letter queue does not exist.
    DeadLetterMissing,
    /// Dead-letter queues would form a cycle.
    DeadLetterChain,
    /// The dead-letter queue serves as many sources as it can.
    DeadLetterSources,
    /// One of both is FIFO and the other is not.
    DeadLetterType,
    /// A change of what cannot be changed.
    Immutable,
    /// The name is closed for some time after a delete.
    Wait,
    /// The broker holds as many queues as it may.
    TooManyQueues,
    /// It needs a newer engine version, and the upgrade is not finished.
    EngineWaits,
    /// The namespace has as many queues as its quota allows.
    QuotaExceeded,
    /// Try again.
    Busy,
    /// Damage or a bug; the broker's log has more.
    Internal,
    /// A code that a newer broker knows.
    #[serde(other)]
    Other,
}

/// What became of a withdrawal.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Withdrawn {
    /// Namespace of the object.
    pub namespace: String,
    /// Name of the object.
    pub name: String,
    /// Name on the wire, where a queue is known.
    #[serde(default)]
    pub queue_name: Option<String>,
    /// Where it stands.
    pub state: WithdrawnState,
    /// Messages in the queue.
    #[serde(default)]
    pub messages: u64,
    /// What is waited for.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reason: Option<WaitReason>,
}

/// Where a withdrawal stands.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum WithdrawnState {
    /// The queue does not exist.
    Gone,
    /// The queue stays, as one that no object declares.
    Kept,
    /// The queue takes no sends and goes when what `reason` says is over.
    Waiting,
}

/// What a withdrawal waits for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum WaitReason {
    /// Messages are left.
    NotEmpty,
    /// It is the dead-letter queue of another.
    InUse,
    /// A reason that a newer broker knows.
    #[serde(other)]
    Other,
}
