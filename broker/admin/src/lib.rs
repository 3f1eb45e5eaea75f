//! The admin API of a broker as JSON: what it takes and what it answers, for the broker and for those who call it.
//!
//! Each message has one type. Requests are read strictly, so a field that is added must be left out at its default: a broker of the last
//! release would refuse it. No request uses `serde(flatten)`, which builds a tree of every unknown field before it refuses one.
//! Unknown fields of an answer are left alone, and unknown words are `Other`: a newer broker may say more.
//!
//! This crate never carries out a call. Start at [`QueueDetails`]; `docs/reference/admin-api.md` lists the calls.

pub mod access;
mod apply;
mod broker;
mod cluster;
mod declare;
mod declare_grants;
mod force;
mod handover;
mod members;
mod messages;
pub mod moving;
pub mod names;
mod operations;
pub mod people;
pub mod places;
pub mod problems;
mod queues;
pub mod quotas;
pub mod removals;
pub mod schedules;
mod shortening;
mod size;
mod source_status;
mod stats;
pub mod topics;
pub mod trace;
mod traffic;
pub mod trash;
pub mod triage;
pub mod users;

pub use apply::{AppliedObject, ApplyAction, ApplyRequest, ApplyResponse, FieldChange, Loss, ManifestFile};
pub use broker::{
    BrokerInfo, BrokerStatus, BrokerTls, Clock, EngineInfo, EngineWait, LastBackup, LoadedCertificate,
};
pub use cluster::{Cluster, ClusterMember, MemberHealth};
pub use cmq_model::QueueSettings;
pub use cmq_model::definition::{DeduplicationScope, DeletionPolicy};
pub use declare::{
    Change, ChangedQueue, DeclareAnswer, DeclareRequest, DeclaredQueue, Problem, ProblemCode, StoredName,
    WaitReason, Withdrawal, Withdrawn, WithdrawnState,
};
pub use declare_grants::GrantsRequest;
pub use force::ForceNewCluster;
pub use handover::{HandoverKind, HandoverRequest, HandoverResponse};
pub use members::{Backfill, DOES_NOT_FIT, Member, MemberStatus, MembersAnswer, MembersRequest, Resources};
pub use messages::{
    Attribute, Body, GivenUp, ListedMessage, Message, MessageList, MessageState, Metadata, Publish,
};
pub use operations::{MessageDone, QueueDone, Redrive, RedriveRequest, RedriveState, RewindRequest};
pub use queues::{
    CreatedBy, DeadLetterPolicy, DeclaredBy, FormerDeclarer, MessageCounts, QueueAttributes, QueueDetails,
    QueueKind, QueueList, QueueSummary, Realm, ShardCounts,
};
pub use shortening::Shortening;
pub use size::byte_size;
pub use source_status::{SourceCounts, SourceState, SourceStatus};
pub use stats::{Counters, History, Totals};
pub use traffic::{
    AcknowledgeRequest, AcknowledgeResponse, NewMessage, PublishRequest, PublishResponse, ReceiveRequest,
    ReceiveResponse, ReceivedMessage, SendRequest, SendResponse, SendResult, Sent, VisibilityRequest,
};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The id of a cluster or a volume, which is written as 32 hexadecimal digits; None for any other text.
pub fn long_id(text: &str) -> Option<u128> {
    let is_one = text.len() == 32 && text.bytes().all(|byte| byte.is_ascii_hexdigit());
    u128::from_str_radix(text, 16).ok().filter(|_| is_one)
}

/// Queues on a page at most.
pub const QUEUES_PAGE_MAX: usize = 100;

/// Exit code of `cmq-broker backup` that has stored the backup, and cannot delete older ones.
pub const BACKUP_NOT_PRUNED: u8 = 3;

/// What comes with every status but 200.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ErrorAnswer {
    /// The error.
    pub error: ErrorDetail,
}

/// Why a call was refused.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ErrorDetail {
    /// What kind of error, for programs.
    pub code: String,
    /// What is wrong, for people.
    pub message: String,
    /// What would be taken instead.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub allowed: Option<String>,
}
