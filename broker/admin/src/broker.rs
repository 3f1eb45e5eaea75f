//! `GET /api/v1/broker`.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::people::Person;

/// The part of [`BrokerStatus`] that is the same for every caller. The operator learns from it which program a pod runs, so it must
/// be readable whatever that is.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct BrokerInfo {
    /// Its version.
    pub version: String,
    /// The id of the cluster that its volume belongs to, hexadecimal.
    pub cluster_id: String,
    /// Shards that it serves.
    pub shards: u16,
    /// Those of them that it leads.
    pub leads: u16,
    /// Whether it serves.
    pub ready: bool,
    /// Whether it takes sends; false on a full disk.
    pub takes_sends: bool,
    /// Whether it knows of damaged data on its volume, and goes on.
    pub damaged: bool,
    /// Queues on it.
    pub queues: u64,
    /// Bytes free on its volume.
    pub free_bytes: u64,
    /// Bytes of its volume.
    pub volume_bytes: u64,
    /// Which meaning of its data rules.
    pub engine: EngineInfo,
    /// The certificates it has loaded.
    pub tls: BrokerTls,
    /// The last backup that it made since its start; other brokers of its cluster do not know of it.
    pub last_backup: Option<LastBackup>,
}

/// A backup that was made to its end.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct LastBackup {
    /// When its caller had all of it, Unix milliseconds.
    pub completed_ms: u64,
    /// Its length.
    pub bytes: u64,
}

/// The engine version: a newer program raises it a day after all members run it, or on `POST /api/v1/upgrade/finish`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct EngineInfo {
    /// The one that rules.
    pub version: u32,
    /// What a newer one waits for; nothing where there is none.
    pub waits_for: Option<EngineWait>,
}

/// What a newer engine version waits for.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct EngineWait {
    /// The newer version.
    pub version: u32,
    /// Milliseconds for which all members have yet to run the newer program.
    pub left_ms: u64,
    /// The nodes that do not run it, or are not there.
    pub nodes: Vec<u64>,
}

/// The certificates that a broker has loaded, a port each; nothing where the port speaks plain HTTP.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct BrokerTls {
    /// Of the admin port.
    pub admin: Option<LoadedCertificate>,
    /// Of the client port.
    pub client: Option<LoadedCertificate>,
}

/// A certificate in use.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct LoadedCertificate {
    /// SHA-256 of the leaf's DER, hexadecimal.
    pub leaf_sha256: String,
    /// SHA-256 of the bytes of `ca.crt`, hexadecimal; nothing where there is none.
    pub ca_sha256: Option<String>,
    /// When the leaf ends, Unix milliseconds.
    pub not_after_ms: i64,
}

/// A broker, and what the caller may do with it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct BrokerStatus {
    /// Its state.
    #[serde(flatten)]
    pub info: BrokerInfo,
    /// What people call it (`--name`).
    pub name: String,
    /// Where SDKs connect (`--client-url`).
    pub client_url: String,
    /// The account in queue URLs and ARNs.
    pub account_id: String,
    /// Whether the calls of clients must be signed.
    pub signed: bool,
    /// Whether this API shows what is in messages (`--admin-bodies`).
    pub shows_bodies: bool,
    /// Whether the caller may change anything (`--console-changes`).
    pub allows_changes: bool,
    /// Whether a queue can be created without a declaration (`--api-queues`).
    pub creates_queues: bool,
    /// The time of the clock that queues use.
    pub now_ms: u64,
    /// The namespace to which the caller is confined.
    pub namespace: Option<String>,
    /// The caller, if it has signed in.
    pub person: Option<Person>,
    /// For how long a purge or deletion can be undone. 0: not at all.
    pub undo_seconds: u64,
    /// While a member is short of disk space: the bytes of messages beyond which a purge or deletion cannot be undone.
    pub undo_bytes_max: Option<u64>,
}

/// The clock that queues use.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Clock {
    /// `system` or `manual`.
    pub clock: String,
    /// Its time.
    pub now_ms: u64,
}
