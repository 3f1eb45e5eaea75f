//! `Broker`: the pods that serve queues. A Queue with pods of its own holds a [`BrokerSpec`] inline.

use std::collections::BTreeMap;

use cmq_admin::trash::UNDO_SECONDS_MAX;
use kube::CustomResource;
use kube::core::Rule;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::bounds::{
    BROKER_NAME_LENGTH_MAX, BROKER_NAME_PATTERN, BYTE_SIZE_LENGTH_MAX, BYTE_SIZE_PATTERN, CLOSED_SECONDS,
    IMAGE_LENGTH_MAX, QUOTAS_MAX, REPLICAS, REPLICATION_FACTORS, SHARDS,
};
use crate::reference::{SecretKeyRef, SecretRef};
use crate::rule::rule;
use backup::{Backup, Restore};
use network::{ClientService, NamespaceSelection, NetworkPolicy, PodMonitor};
use placement::Placement;
use pods::{PodTemplate, Resources};
use push::Push;
use quota::Quota;
use security::{Access, Audit, ServiceAccounts, Tls};
use sharing::Sharing;
use storage::Storage;

pub mod backup;
pub mod network;
pub mod people;
pub mod placement;
pub mod pods;
pub mod push;
pub mod quota;
pub mod security;
pub mod sharing;
pub mod status;
pub mod storage;

pub use status::BrokerStatus;

/// The pods that serve queues, their volumes, and who may call them. A broker that runs alone ignores all of it.
#[derive(CustomResource, JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[kube(
    group = "cmq.dev",
    version = "v1alpha1",
    kind = "Broker",
    plural = "brokers",
    shortname = "cbr",
    category = "cmq",
    namespaced,
    doc = "Pods that serve queues, their volumes, and who may call them.",
    status = "BrokerStatus",
    derive = "PartialEq",
    scale(
        spec_replicas_path = ".spec.replicas",
        status_replicas_path = ".status.replicas",
        label_selector_path = ".status.selector"
    ),
    printcolumn(
        name = "Ready",
        type_ = "string",
        json_path = ".status.conditions[?(@.type==\"Ready\")].status"
    ),
    printcolumn(
        name = "Reason",
        type_ = "string",
        json_path = ".status.conditions[?(@.type==\"Ready\")].reason"
    ),
    printcolumn(
        name = "Replicas",
        type_ = "integer",
        json_path = ".status.replicas",
        description = "Pods that exist"
    ),
    printcolumn(
        name = "Serving",
        type_ = "integer",
        json_path = ".status.readyReplicas",
        description = "Pods that serve"
    ),
    printcolumn(name = "Queues", type_ = "integer", json_path = ".status.queues"),
    printcolumn(name = "Address", type_ = "string", json_path = ".status.address"),
    printcolumn(name = "Age", type_ = "date", json_path = ".metadata.creationTimestamp"),
    printcolumn(name = "Version", type_ = "string", json_path = ".status.version", priority = 1),
    printcolumn(
        name = "Storage",
        type_ = "string",
        json_path = ".status.storage.smallestCapacity",
        priority = 1
    ),
    printcolumn(name = "Last backup", type_ = "date", json_path = ".status.lastBackupTime", priority = 1),
    printcolumn(
        name = "Message",
        type_ = "string",
        json_path = ".status.conditions[?(@.type==\"Ready\")].message",
        priority = 1
    ),
    validation = broker_name(),
    validation = restore_before_data(),
    validation = shards_only_grow(),
    validation = sharing::naming_kept(),
    validation = sharing::self_service_has_tokens()
)]
#[schemars(extend("x-kubernetes-validations" = [
    replicas_in_range(), issuer_changes_while_stopped(), no_latest_image(), outside_reaches_pods(),
    security::tokens_are_encrypted()
]))]
#[serde(rename_all = "camelCase", default)]
pub struct BrokerSpec {
    /// Number of pods, from 1 to 9. With three or more, messages survive the loss of a pod and its volume, and calls are still
    /// served. When the number is lowered, the pods that stay get all messages, and need room for them. Then the volumes
    /// of the pods that leave are deleted.
    pub replicas: i32,
    /// Number of pods that store each message, if there are so many. With 3, one pod may be lost at once; with 5 and
    /// five pods or more, two. Pods beyond this number add room only if there are as many `shards` as pods. Can be
    /// raised and lowered while the pods serve.
    #[schemars(extend("enum" = REPLICATION_FACTORS))]
    pub replication_factor: i32,
    /// Number of shards, over which the messages of a standard queue are spread. Each is a Raft group, which one pod
    /// leads. Can grow while the pods serve, if the queues then fit into their memory. It never goes below `status.shards`. The Broker of a Queue gets at least as many shards as
    /// `replicas`, if these are more than `replicationFactor`.
    #[schemars(range(min = SHARDS.min, max = SHARDS.max))]
    pub shards: i32,
    /// The volume of each pod.
    pub storage: Storage,
    /// Makes backups, on a schedule or on demand. Without `encryptTo`, whoever can read them can read all messages. Default: none
    /// is made.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub backup: Option<Backup>,
    /// Begins with the messages of a backup. Can be set and changed until the first pod serves, and removed later.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub restore: Option<Restore>,
    /// Image of the broker, best with a digest. Default: the one that the operator was installed with.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = IMAGE_LENGTH_MAX))]
    pub image: Option<String>,
    /// When a node pulls the image. Default: that of Kubernetes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub image_pull_policy: Option<ImagePullPolicy>,
    /// Secrets with the credentials of the image's registry.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schemars(extend("x-kubernetes-list-type" = "map", "x-kubernetes-list-map-keys" = ["name"]))]
    pub image_pull_secrets: Vec<SecretRef>,
    /// Resources of a pod. Default: 1Gi of memory, and a request of 500m CPU without a limit. Memory must be 64Mi or more. Give it the same limit and request, or the pod may be evicted.
    pub resources: Resources,
    /// Memory for the broker's buffers and caches. Default: half of the memory limit, at most 512 MiB.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = BYTE_SIZE_LENGTH_MAX), regex(pattern = BYTE_SIZE_PATTERN))]
    pub memory: Option<String>,
    /// On which nodes the pods run.
    pub placement: Placement,
    /// Whether a drain of a node may stop a pod. `OneAtATime`: one pod at a time. `Block`: the drain waits until a
    /// person deletes the pod.
    pub disruption_budget: DisruptionBudget,
    /// How clients reach the pods. Default: from inside the cluster only.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub service: Option<ClientService>,
    /// Certificates. Default: clients use plain HTTP, and the operator makes the certificates that it needs itself.
    pub tls: Tls,
    /// Who may call. Default: those with a key from the Secret `BROKER-cmq-keys`, which the operator generates. It has one key
    /// for each admitted namespace, and binding Secrets pass it on.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub access: Option<Access>,
    /// Writes an audit log to the standard output of the pods. `Changes`: token exchanges, refusals and management calls. `All`:
    /// also calls about messages. A change restarts the pods. Default: `None`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Audit")]
    pub audit: Option<Audit>,
    /// Limits for each namespace. Adding the first or removing the last restarts the pods; other changes take effect in about a minute.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schemars(
        length(max = QUOTAS_MAX),
        extend("x-kubernetes-list-type" = "map", "x-kubernetes-list-map-keys" = ["namespace"])
    )]
    pub quotas: Vec<Quota>,
    /// Whether clients may create queues.
    pub api_queues: ApiQueues,
    /// AWS account id in queue URLs and ARNs: 12 digits, in quotes. Default: `000000000000`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 12), regex(pattern = "^[0-9]{12}$"))]
    pub account_id: Option<String>,
    /// Other namespaces whose Queues, Topics and Subscriptions may use this Broker. Default: none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub allowed_namespaces: Option<NamespaceSelection>,
    /// Allows connections to the pods only from what is named here. Default: no NetworkPolicy is created.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub network_policy: Option<NetworkPolicy>,
    /// Delivery to HTTP endpoints. A change restarts the pods. Default: subscriptions reach public addresses, and the
    /// Services of their own namespace.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub push: Option<Push>,
    /// Creates a PodMonitor, so that Prometheus reads the metrics of the pods. Default: none is created.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub pod_monitor: Option<PodMonitor>,
    /// Changes the pods beyond the fields above.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub pod_template: Option<PodTemplate>,
    /// Labels and annotations for all that the operator creates for this Broker, including pods, claims and Secrets. A change
    /// restarts the pods.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub common_metadata: Option<CommonMetadata>,
    /// Seconds for which `cmq undo` can bring back purged messages, deleted queues and the copies of deleted subscriptions. 0 erases
    /// them at once. Nothing brings back deleted volumes. A change restarts the pods. Default: 86400.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 0, max = UNDO_SECONDS_MAX))]
    pub undo_seconds: Option<i32>,
    /// What it offers to teams.
    #[serde(flatten)]
    pub sharing: Sharing,
    /// While this is true, no pod runs. The volumes and the number of replicas stay.
    pub stopped: bool,
    /// Deprecated: use the annotation `cmq.dev/paused`. While this is true, the operator changes only the Broker's status.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub paused: bool,
    /// Deprecated: use `replicationFactor`. The larger of the two applies.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "i32", extend("enum" = REPLICATION_FACTORS))]
    pub max_voters: Option<i32>,
    /// Deprecated: set `CMQ_PURGE_WAIT` in `podTemplate`. Seconds before a purged queue can be purged again.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = CLOSED_SECONDS.min, max = CLOSED_SECONDS.max))]
    pub purge_wait_seconds: Option<i32>,
    /// Deprecated: set `CMQ_RECREATE_WAIT` in `podTemplate`. Seconds before the name of a deleted queue can be reused.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = CLOSED_SECONDS.min, max = CLOSED_SECONDS.max))]
    pub recreate_wait_seconds: Option<i32>,
}

impl BrokerSpec {
    /// Whether the spec lets everybody call.
    pub fn is_anonymous(&self) -> bool {
        self.access.as_ref().is_some_and(|access| access.anonymous == Some(true))
    }

    /// Whether the spec names keys or takes tokens. Any other Broker gets generated keys.
    pub fn names_credentials(&self) -> bool {
        self.access_keys().is_some() || self.service_accounts().is_some()
    }

    /// The Secret of the static access keys, if the spec names one.
    pub fn access_keys(&self) -> Option<&SecretKeyRef> {
        self.access.as_ref()?.keys_secret_ref.as_ref()
    }

    /// The settings of the token exchange, if it is on.
    pub fn service_accounts(&self) -> Option<&ServiceAccounts> {
        self.access.as_ref()?.service_accounts.as_ref()
    }

    /// The ServiceAccounts whose tokens may create queues, topics and subscriptions.
    pub fn may_create(&self) -> &[String] {
        self.access.as_ref().map_or(&[], |access| &access.may_create)
    }

    /// The larger of `replicationFactor` and the deprecated `maxVoters`. In a stored object either may be a default of 3 that
    /// the API server filled in, so only a 5 shows intent.
    pub fn effective_replication_factor(&self) -> i32 {
        self.replication_factor.max(self.max_voters.unwrap_or_default())
    }
}

impl Default for BrokerSpec {
    fn default() -> Self {
        Self {
            replicas: 1,
            replication_factor: 3,
            shards: 1,
            storage: Storage::default(),
            backup: None,
            restore: None,
            image: None,
            image_pull_policy: None,
            image_pull_secrets: Vec::new(),
            resources: Resources::default(),
            memory: None,
            placement: Placement::default(),
            disruption_budget: DisruptionBudget::default(),
            service: None,
            tls: Tls::default(),
            access: None,
            audit: None,
            quotas: Vec::new(),
            api_queues: ApiQueues::default(),
            account_id: None,
            allowed_namespaces: None,
            network_policy: None,
            push: None,
            pod_monitor: None,
            pod_template: None,
            common_metadata: None,
            undo_seconds: None,
            sharing: Sharing::default(),
            stopped: false,
            paused: false,
            max_voters: None,
            purge_wait_seconds: None,
            recreate_wait_seconds: None,
        }
    }
}

/// Labels and annotations of a Broker's objects. Those of the operator and of more specific fields take precedence.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq, Eq)]
#[serde(default)]
pub struct CommonMetadata {
    /// More labels. No key may begin with `cmq.dev/`.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub labels: BTreeMap<String, String>,
    /// More annotations. No key may begin with `cmq.dev/`.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub annotations: BTreeMap<String, String>,
}

/// When a node pulls the image.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq)]
pub enum ImagePullPolicy {
    /// At every start.
    Always,
    /// When the node does not have it.
    IfNotPresent,
    /// Never: it must be there.
    Never,
}

/// Whether a drain of a node may stop a pod. `OneAtATime`: one pod at a time. `Block`: the drain waits until a person
/// deletes the pod.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum DisruptionBudget {
    /// One pod at a time, at every number of replicas.
    #[default]
    OneAtATime,
    /// Never: a drain waits for a person.
    Block,
}

/// Whether clients may create queues.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum ApiQueues {
    /// `CreateQueue` makes queues that no object declares.
    #[default]
    Allow,
    /// `CreateQueue` of a queue that does not exist is refused.
    Deny,
}

fn broker_name() -> Rule {
    rule(
        &format!(
            "self.metadata.name.size() <= {BROKER_NAME_LENGTH_MAX} && \
             self.metadata.name.matches('{BROKER_NAME_PATTERN}')"
        ),
        &format!(
            "metadata.name of a Broker names its pods: at most {BROKER_NAME_LENGTH_MAX} lower-case letters, digits and \
             '-', a letter first and no '-' at the end"
        ),
    )
    .field_path(".metadata.name")
}

/// Nothing is restored into a Broker that has data: one that was asked for would never come.
fn restore_before_data() -> Rule {
    rule(
        "!has(oldSelf.status) || !has(oldSelf.status.clusterId) || !has(self.spec.restore) || \
         (has(oldSelf.spec.restore) && self.spec.restore == oldSelf.spec.restore)",
        "this Broker has data already: a backup is restored into a new Broker",
    )
    .field_path(".spec.restore")
}

/// A rule instead of schema bounds, because only a rule has a message that can point `--replicas=0` to `stopped`.
fn replicas_in_range() -> Rule {
    let (min, max) = (REPLICAS.min, REPLICAS.max);
    rule(
        &format!("self.replicas >= {min} && self.replicas <= {max}"),
        &format!("replicas is from {min} to {max}; to run no pod and keep the volumes, set stopped to true"),
    )
    .field_path(".replicas")
}

/// Messages never leave their shard. Shards that the pods do not have yet can be taken back, because they may not fit into memory.
fn shards_only_grow() -> Rule {
    rule(
        "self.spec.shards >= oldSelf.spec.shards || \
         (has(oldSelf.status) && has(oldSelf.status.shards) && self.spec.shards >= oldSelf.status.shards)",
        "shards can only grow",
    )
    .field_path(".spec.shards")
}

/// Certificates and authority would change in one step, and pods that run would not trust each other until all have loaded them.
fn issuer_changes_while_stopped() -> Rule {
    rule(
        "self.stopped || (has(self.tls.internalIssuerRef) == has(oldSelf.tls.internalIssuerRef) && \
         (!has(self.tls.internalIssuerRef) || self.tls.internalIssuerRef == oldSelf.tls.internalIssuerRef))",
        "tls.internalIssuerRef can be set, changed or removed only while stopped is true",
    )
    .field_path(".tls.internalIssuerRef")
}

fn no_latest_image() -> Rule {
    rule(
        "!has(self.image) || !self.image.endsWith(':latest')",
        "image names a version or a digest, not latest",
    )
    .field_path(".image")
}

/// Calls from outside come from addresses, not from pods that a namespace could select.
fn outside_reaches_pods() -> Rule {
    rule(
        "!has(self.service) || self.service.type == 'ClusterIP' || !has(self.networkPolicy) || \
         has(self.networkPolicy.clientAddresses)",
        "with networkPolicy, service.type NodePort and LoadBalancer need networkPolicy.clientAddresses",
    )
    .field_path(".networkPolicy")
}
