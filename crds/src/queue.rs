//! `Queue`: one queue, and either the Broker it lives on or the pods of its own.

use cmq_model::QueueDefinition;
use cmq_model::queue::MAX_DELAYED;
use kube::CustomResource;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize, Serializer};
use serde_json::{Value, json};

use crate::bounds::{OBJECT_NAME_LENGTH_MAX, OBJECT_NAME_PATTERN, WIRE_NAME_LENGTH_MAX, WIRE_NAME_PATTERN};
use crate::broker::BrokerSpec;
use crate::reference::BrokerRef;

mod own_broker;
pub(crate) mod rules;
pub mod schedule;
pub mod status;

pub use cmq_model::definition::{DeadLetter, DeduplicationScope, DeletionPolicy};
pub use cmq_model::moving::{QueueLink, QueueSource};
pub use status::QueueStatus;

/// The attributes of a queue, and the Broker that it is on. The defaults are those of CMQ, with the larger message
/// size of SQS.
#[derive(CustomResource, JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[kube(
    group = "cmq.dev",
    version = "v1alpha1",
    kind = "Queue",
    plural = "queues",
    shortname = "cq",
    category = "cmq",
    namespaced,
    doc = "A message queue that clients use by the CMQ and SQS protocols.",
    status = "QueueStatus",
    derive = "PartialEq",
    selectable = ".spec.brokerRef.name",
    label("servicebinding.io/provisioned-service", "true"),
    scale(
        spec_replicas_path = ".spec.broker.replicas",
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
        name = "Backlog",
        type_ = "integer",
        json_path = ".status.backlog",
        description = "Messages that wait, to two digits, at most a minute old"
    ),
    printcolumn(
        name = "Oldest",
        type_ = "string",
        json_path = ".status.oldest",
        description = "Longest wait of a message, coarse, at most a minute old"
    ),
    printcolumn(
        name = "Replicas",
        type_ = "integer",
        json_path = ".status.replicas",
        description = "Pods of the queue's own Broker"
    ),
    printcolumn(
        name = "Serving",
        type_ = "integer",
        json_path = ".status.readyReplicas",
        description = "Those of them that serve"
    ),
    printcolumn(name = "Address", type_ = "string", json_path = ".status.address"),
    printcolumn(name = "Age", type_ = "date", json_path = ".metadata.creationTimestamp"),
    printcolumn(
        name = "Broker",
        type_ = "string",
        json_path = ".status.broker",
        description = "The Broker whose pods serve the queue",
        priority = 1
    ),
    printcolumn(name = "Paused", type_ = "boolean", json_path = ".status.attributes.paused", priority = 1),
    printcolumn(name = "Deletion policy", type_ = "string", json_path = ".spec.deletionPolicy", priority = 1),
    printcolumn(name = "Queue name", type_ = "string", json_path = ".spec.queueName", priority = 1),
    printcolumn(
        name = "Message",
        type_ = "string",
        json_path = ".status.conditions[?(@.type==\"Ready\")].message",
        priority = 1
    ),
    validation = rules::object_name(),
    validation = rules::fifo_object_name(),
    validation = rules::dead_letter_elsewhere(),
    validation = rules::broker_kept(),
    validation = rules::own_broker_kept(),
    validation = rules::broker_shards_only_grow(),
    validation = rules::queue_name_kept(),
    validation = rules::fifo_kept()
)]
#[schemars(extend("x-kubernetes-validations" = [
    rules::one_broker(),
    rules::broker_settings_kept(),
    rules::fifo_queue_name(),
    rules::delay_within_retention(),
    rules::delay_within_time_to_live(),
    rules::rewind_within_retention(),
    rules::no_rewind_of_fifo(),
    rules::no_groups_of_fifo(),
    rules::no_rewind_with_groups(),
    rules::dead_letter_within_retention(),
    rules::kept_queue_keeps_volumes(),
    rules::one_source(),
    rules::source_url_has_key(),
    rules::source_settings_need_url(),
    rules::fifo_source(),
    rules::no_chain_of_moves()
]))]
#[serde(rename_all = "camelCase", default)]
pub struct QueueSpec {
    /// The Broker that serves this queue together with others. Default: the chart's `defaultBroker`, which the operator writes
    /// here once. Without one, or with `broker`, the queue gets a Broker of its own. Fixed once the queue exists. A broker that runs
    /// alone ignores it. No counterpart in CMQ and SQS.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub broker_ref: Option<BrokerRef>,
    /// Settings of a Broker for this queue alone, which is deleted with it. `{}` asks for one although the chart has a
    /// `defaultBroker`. That Broker has the name of this object, with `-` for each dot, or a shortened one. Cannot be removed. A
    /// broker that runs alone ignores it. No counterpart in CMQ and SQS.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub broker: Option<BrokerSpec>,
    /// Name by which clients call the queue. Default: `metadata.name`. CMQ allows 64 letters, digits, `-` and `_`,
    /// and SQS 80. The name of a FIFO queue ends in `.fifo`. Fixed once the queue exists. CMQ: `queueName`. SQS: `QueueName`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = WIRE_NAME_LENGTH_MAX), regex(pattern = WIRE_NAME_PATTERN))]
    pub queue_name: Option<String>,
    /// What the queue is.
    #[serde(flatten, serialize_with = "without_unset")]
    pub definition: QueueDefinition,
    /// Name of the Secret that the operator creates in this namespace, with all that a program needs to use the queue: name it
    /// in `envFrom`. It is deleted with this object, or when the name changes. Default: `NAME-cmq-queue`, after `metadata.name`. A
    /// broker that runs alone ignores it. No counterpart in CMQ and SQS.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = OBJECT_NAME_LENGTH_MAX), regex(pattern = OBJECT_NAME_PATTERN))]
    pub binding_secret_name: Option<String>,
    /// How programs authenticate with the binding Secret. `AccessKey`: it holds a key. `ServiceAccount`: it holds nothing secret,
    /// and SDKs use the pod's token. Default: a Secret that has the token's settings keeps them while the Broker takes tokens. Any
    /// other gets a key if one fits, and else the token. No counterpart in CMQ and SQS.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "BindingCredentials")]
    pub binding_credentials: Option<BindingCredentials>,
}

/// How programs authenticate with a binding Secret.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq)]
pub enum BindingCredentials {
    /// By a static key in the Secret.
    AccessKey,
    /// By the projected token of their pod.
    ServiceAccount,
}

/// Leaves out what is not set, so that a broker of an older release takes a spec that uses nothing newer.
fn without_unset<S: Serializer>(definition: &QueueDefinition, to: S) -> Result<S::Ok, S::Error> {
    let is_unlimited = definition.settings.max_delayed == *MAX_DELAYED.end();
    let is_unset = |name: &str, value: &Value| value.is_null() || name == "maxDelayed" && is_unlimited;
    let fields = json!(definition);
    to.collect_map(fields.as_object().into_iter().flatten().filter(|(name, value)| !is_unset(name, value)))
}

impl Queue {
    /// The name by which clients call this queue: `spec.queueName`, else `metadata.name`, else nothing.
    pub fn wire_name(&self) -> &str {
        self.spec.queue_name.as_deref().or(self.metadata.name.as_deref()).unwrap_or_default()
    }
}
