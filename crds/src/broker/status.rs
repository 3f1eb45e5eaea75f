//! What the operator saw of a Broker; its rules are those of kstatus.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::{Condition, Time};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::accepted::Accepted;
use crate::bounds::{ADDRESS_LENGTH_MAX, BYTE_SIZE_LENGTH_MAX, QUANTITY_LENGTH_MAX};
use crate::deadline::{self, Deadline};

/// The state of the Broker.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase", default)]
pub struct BrokerStatus {
    /// The `metadata.generation` that this status is about; -1 at first.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub observed_generation: Option<i64>,
    /// `Ready` is always there. `Reconciling` and `Stalled` are there while they are true. Others may follow.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 16), extend("x-kubernetes-list-type" = "map", "x-kubernetes-list-map-keys" = ["type"]))]
    pub conditions: Vec<Condition>,
    /// Number of pods. For the scale subresource.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub replicas: Option<i32>,
    /// Pods that serve.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ready_replicas: Option<i32>,
    /// Label selector of the pods. For the scale subresource.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 1_024))]
    pub selector: Option<String>,
    /// Where clients in the cluster connect, as a URL.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = ADDRESS_LENGTH_MAX))]
    pub address: Option<String>,
    /// The ports that are served in the cluster: `client`, `admin` with `/metrics`, and with `spec.people` also `people`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 8), extend("x-kubernetes-list-type" = "map", "x-kubernetes-list-map-keys" = ["name"]))]
    pub endpoints: Vec<Endpoint>,
    /// Version of the broker.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 64))]
    pub version: Option<String>,
    /// Version of the data format that is in force.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub engine_version: Option<i64>,
    /// The upgrade that is not finished yet, and can still be rolled back.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub upgrade: Option<UpgradeStatus>,
    /// Id that the volumes have. A pod whose volume is empty or has another id does not start. Left out until the
    /// first pod has run.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 64))]
    pub cluster_id: Option<String>,
    /// Number of shards that the pods have.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub shards: Option<i32>,
    /// Number of Queues on this Broker.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub queues: Option<i32>,
    /// The change of the pods that is under way.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub rollout: Option<Rollout>,
    /// The volumes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub storage: Option<StorageStatus>,
    /// The certificates in use.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub certificates: Option<CertificatesStatus>,
    /// When the last backup of `spec.backup` was stored.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_backup_time: Option<Time>,
    /// True while the pods take any call and the spec has no `access`. New pods are then open too, until `access` says what is wanted.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub stays_open: bool,
    /// When each certificate and key ends. While a person has to act, the condition `CertificatesReady` has the reason `DeadlineNear`.
    #[serde(skip_serializing_if = "Vec::is_empty", deserialize_with = "deadline::known")]
    #[schemars(length(max = 16))]
    pub deadlines: Vec<Deadline>,
    /// The last spec that the operator accepted. It stays in force while a newer one waits for the annotation
    /// `cmq.dev/allow-removal`. Left out if the spec has no field that needs it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub accepted: Option<Accepted>,
}

/// A port that is served in the cluster.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[serde(rename_all = "camelCase")]
pub struct Endpoint {
    /// Name of the port.
    #[schemars(length(max = 63))]
    pub name: String,
    /// Its address, as a URL.
    #[schemars(length(max = ADDRESS_LENGTH_MAX))]
    pub address: String,
}

/// An upgrade that is not finished yet.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase", default)]
pub struct UpgradeStatus {
    /// The engine version that begins when the upgrade is finished.
    pub engine_version: i64,
    /// About when the upgrade finishes by itself. Left out while a pod is unreachable or runs the old version.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub finish_time: Option<Time>,
    /// What the upgrade waits for, or how to finish it now.
    #[schemars(length(max = 1_024))]
    pub message: String,
}

/// A change of the pods, one at a time.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase", default)]
pub struct Rollout {
    /// The new revision of the StatefulSet.
    #[schemars(length(max = 253))]
    pub target_revision: String,
    /// Pods that have the new revision and serve.
    pub updated: i32,
    /// Pods that will have the new revision.
    pub total: i32,
}

/// The volumes of a Broker.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase", default)]
pub struct StorageStatus {
    /// The size that each volume should have.
    #[schemars(length(max = BYTE_SIZE_LENGTH_MAX))]
    pub requested: String,
    /// The size of the smallest volume.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = QUANTITY_LENGTH_MAX))]
    pub smallest_capacity: Option<String>,
}

/// The certificates in use.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase", default)]
pub struct CertificatesStatus {
    /// When the certificates between pods and operator expire.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub internal_not_after: Option<Time>,
    /// When the certificate of the client port expires.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub client_not_after: Option<Time>,
}
