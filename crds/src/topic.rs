//! `Topic`: a topic on a Broker, and the namespaces that may use it.

use cmq_admin::topics::{Archive, SubscriptionDeletion, WhenBacklogFull};
use cmq_model::definition::Fifo;
use cmq_model::queue::MAX_MESSAGE_BYTES;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{Condition, Time};
use kube::CustomResource;
use kube::core::Rule;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::accepted::Accepted;
use crate::bounds::{
    ADDRESS_LENGTH_MAX, NAMESPACE_LENGTH_MAX, NAMESPACE_PATTERN, OBJECT_NAME_LENGTH_MAX, OBJECT_NAME_PATTERN,
    TOPIC_NAME_LENGTH_MAX, TOPIC_NAMESPACES_MAX, WIRE_NAME_PATTERN,
};
use crate::grant::{self, GRANTS_MAX, Grant};
use crate::queue::BindingCredentials;
use crate::queue::status::Binding;
use crate::reference::BrokerRef;
use crate::rule::{once_declared, rule, unchanged};

/// The field of the status that shows that a broker has accepted the topic.
const PROOF: &str = "arn";

/// The attributes of a topic, and the Broker that it is on.
#[derive(CustomResource, JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[kube(
    group = "cmq.dev",
    version = "v1alpha1",
    kind = "Topic",
    plural = "topics",
    shortname = "ctopic",
    category = "cmq",
    namespaced,
    doc = "A topic, which copies each message to its subscriptions. Clients publish by the CMQ and SNS protocols.",
    status = "TopicStatus",
    derive = "PartialEq",
    selectable = ".spec.brokerRef.name",
    printcolumn(name = "Ready", type_ = "string", json_path = ".status.conditions[?(@.type==\"Ready\")].status"),
    printcolumn(name = "Reason", type_ = "string", json_path = ".status.conditions[?(@.type==\"Ready\")].reason"),
    printcolumn(name = "Subscriptions", type_ = "integer", json_path = ".status.subscriptions"),
    printcolumn(name = "ARN", type_ = "string", json_path = ".status.arn"),
    printcolumn(name = "Age", type_ = "date", json_path = ".metadata.creationTimestamp"),
    printcolumn(name = "Address", type_ = "string", json_path = ".status.address", priority = 1),
    printcolumn(name = "Message", type_ = "string", json_path = ".status.conditions[?(@.type==\"Ready\")].message", priority = 1),
    validation = object_name(),
    validation = fifo_object_name(),
    validation = immutable_broker(),
    validation = immutable_topic_name(),
    validation = immutable_fifo(),
    validation = immutable_filter()
)]
#[schemars(extend("x-kubernetes-validations" = [fifo_topic_name()]))]
#[serde(rename_all = "camelCase")]
pub struct TopicSpec {
    /// The Broker that serves this topic and the queues that subscribe to it. Default: the chart's `defaultBroker`, which the
    /// operator writes here once. Fixed once the topic exists. A broker that runs alone ignores it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub broker_ref: Option<BrokerRef>,
    /// Name by which clients call the topic. Default: `metadata.name`. CMQ allows 64 letters, digits, `-` and `_`, and
    /// SNS 256. The name of a FIFO topic ends in `.fifo`. Fixed once the topic exists. CMQ: `topicName`. SNS: `Name`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = TOPIC_NAME_LENGTH_MAX), regex(pattern = WIRE_NAME_PATTERN))]
    pub topic_name: Option<String>,
    /// Makes this a FIFO topic, which deduplicates, keeps the order within a message group, and delivers to queues
    /// only. `{}` uses all defaults. The `deduplicationScope` `Queue` means the whole topic. Cannot be added or
    /// removed later. SNS: `FifoTopic`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fifo: Option<Fifo>,
    /// Whether Subscriptions select CMQ messages by `filterTags` or by `bindingKeys`. Fixed once the topic exists. CMQ: `filterType`.
    #[serde(default)]
    pub filter: FilterType,
    /// Largest size of a message in bytes. CMQ: `maxMsgSize`.
    #[serde(default = "default_max_message_bytes")]
    #[schemars(range(min = *MAX_MESSAGE_BYTES.start(), max = *MAX_MESSAGE_BYTES.end()))]
    pub max_message_bytes: i32,
    /// Other namespaces whose access keys may publish. Default: none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(
        length(max = TOPIC_NAMESPACES_MAX),
        inner(length(min = 1, max = NAMESPACE_LENGTH_MAX), regex(pattern = NAMESPACE_PATTERN)),
        extend("x-kubernetes-list-type" = "set")
    )]
    pub publishers: Vec<String>,
    /// Other namespaces whose Subscriptions may refer to this Topic. The Broker must allow them too. Default: none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(
        length(max = TOPIC_NAMESPACES_MAX),
        inner(length(min = 1, max = NAMESPACE_LENGTH_MAX), regex(pattern = NAMESPACE_PATTERN)),
        extend("x-kubernetes-list-type" = "set")
    )]
    pub subscribers: Vec<String>,
    /// Rights of ServiceAccounts on this topic. `send` publishes, and `manage` subscribes by API calls. `receive` for the
    /// ServiceAccount `*` has the effect of listing its namespace in `subscribers`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = GRANTS_MAX), extend("x-kubernetes-validations" = [grant::rights_not_empty()]))]
    pub grants: Vec<Grant>,
    /// What a publish does when the backlog of a subscription is full. `Refuse`: it fails, and no subscription misses a message.
    /// `Suspend`: that subscription misses messages until it has room. Default: a Subscription of this namespace misses nothing,
    /// and the publish fails. So it does for any other subscription, but that is suspended if it is abandoned, or is of another
    /// namespace on a Broker with `naming: PerNamespace`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    // With the schema of an `Option`, the description of the enum would replace this one.
    #[schemars(with = "WhenBacklogFull")]
    pub when_backlog_full: Option<WhenBacklogFull>,
    /// Keeps every published message, so that a Subscription can `replay` it. To remove it or to let it keep less, name `archive` in
    /// the annotation `cmq.dev/allow-removal`. SNS: `ArchivePolicy`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub archive: Option<Archive>,
    /// What deleting this object does with archived messages, and with the undelivered ones of subscriptions that have no object,
    /// such as those of SDKs, or whose namespace is no longer listed. `DeleteIfEmpty`: the deletion waits for them. `Delete`: they
    /// are dropped.
    #[serde(default)]
    pub deletion_policy: SubscriptionDeletion,
    /// Name of the Secret that the operator creates in this namespace, with all that a program needs to publish: name it in
    /// `envFrom`. It is deleted with this object, or when the name changes. Default: `NAME-cmq-topic`, after `metadata.name`. A
    /// broker that runs alone ignores it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = OBJECT_NAME_LENGTH_MAX), regex(pattern = OBJECT_NAME_PATTERN))]
    pub binding_secret_name: Option<String>,
    /// How programs authenticate with the binding Secret. `AccessKey`: it holds a key. `ServiceAccount`: it holds nothing secret,
    /// and SDKs use the pod's token. Default: a Secret that has the token's settings keeps them while the Broker takes tokens. Any
    /// other gets a key if one fits, and else the token.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(with = "BindingCredentials")]
    pub binding_credentials: Option<BindingCredentials>,
    /// While this is true, brokers remember what each subscription does with each publish, and `cmq trace` shows it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub trace: bool,
}

impl Topic {
    /// The name by which clients call this topic.
    pub fn wire_name(&self) -> &str {
        self.spec.topic_name.as_deref().or(self.metadata.name.as_deref()).unwrap_or_default()
    }

    /// Whether Subscriptions of a namespace may refer to this topic.
    pub fn admits_subscriber(&self, namespace: &str) -> bool {
        self.metadata.namespace.as_deref() == Some(namespace)
            || self.spec.subscribers.iter().any(|name| name == namespace)
            || self.spec.grants.iter().any(|grant| grant.admits_subscriptions_of(namespace))
    }
}

/// What CMQ messages are filtered by.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum FilterType {
    /// The tags of a message.
    #[default]
    Tags,
    /// The routing key of a message.
    RoutingKey,
}

/// The state of the topic.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase", default)]
pub struct TopicStatus {
    /// The `metadata.generation` that this status is about; -1 at first.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub observed_generation: Option<i64>,
    /// `Ready` says whether the spec is in force. `Reconciling` and `Stalled` are there while they are true.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 16), extend("x-kubernetes-list-type" = "map", "x-kubernetes-list-map-keys" = ["type"]))]
    pub conditions: Vec<Condition>,
    /// Where clients in the cluster connect, as a URL.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = ADDRESS_LENGTH_MAX))]
    pub address: Option<String>,
    /// The `TopicArn` for SNS clients. Set once the broker has accepted the topic.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub arn: Option<String>,
    /// Number of subscriptions. Those that clients create are counted within ten minutes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub subscriptions: Option<i64>,
    /// What the archive holds. Up to ten minutes old, and left out without an archive.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub archive: Option<ArchiveStatus>,
    /// The binding Secret, as servicebinding.io looks for it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub binding: Option<Binding>,
    /// True while this object takes part in a rename that is not finished. A deletion then waits for a successor.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub renaming: bool,
    /// The last spec that the operator accepted. It stays in force while a newer one waits for the annotation
    /// `cmq.dev/allow-removal`. Left out if the spec has no field that needs it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub accepted: Option<Accepted>,
}

/// What the archive of a topic holds.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase", default)]
pub struct ArchiveStatus {
    /// From when on it has every publish, rounded up to a minute. SNS: `BeginningArchiveTime`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub beginning: Option<Time>,
    /// Number of messages, rounded down to two digits.
    pub messages: i64,
    /// Bytes that they take, rounded down to two digits.
    pub bytes: i64,
    /// The `retentionSeconds` that the broker has accepted.
    pub retention_seconds: u32,
    /// The `maxBytes` that the broker has accepted.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub max_bytes: Option<u64>,
}

/// The limit of SNS.
fn default_max_message_bytes() -> i32 {
    256 << 10
}

fn object_name() -> Rule {
    rule(
        "has(self.spec.topicName) || !self.metadata.name.contains('.') || self.metadata.name.matches('^[^.]+[.]fifo$')",
        "without spec.topicName, metadata.name has no dot except in the suffix '.fifo'",
    )
    .field_path(".metadata.name")
}

fn fifo_object_name() -> Rule {
    rule(
        "has(self.spec.topicName) || self.metadata.name.endsWith('.fifo') == has(self.spec.fifo)",
        "without spec.topicName, metadata.name ends in '.fifo' if and only if spec.fifo is set",
    )
    .field_path(".metadata.name")
}

fn fifo_topic_name() -> Rule {
    rule(
        "!has(self.topicName) || self.topicName.endsWith('.fifo') == has(self.fifo)",
        "topicName ends in '.fifo' if and only if fifo is set",
    )
    .field_path(".topicName")
}

fn immutable_broker() -> Rule {
    once_declared(PROOF, &unchanged("brokerRef", ""), "brokerRef cannot be changed")
        .field_path(".spec.brokerRef")
}

fn immutable_topic_name() -> Rule {
    once_declared(PROOF, &unchanged("topicName", ""), "topicName cannot be changed")
        .field_path(".spec.topicName")
}

fn immutable_fifo() -> Rule {
    once_declared(
        PROOF,
        &unchanged("fifo", ".deduplicationScope"),
        "whether a topic is FIFO, and its deduplicationScope, cannot be changed",
    )
    .field_path(".spec.fifo")
}

fn immutable_filter() -> Rule {
    once_declared(PROOF, &unchanged("filter", ""), "filter cannot be changed").field_path(".spec.filter")
}
