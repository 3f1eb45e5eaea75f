//! `Subscription`: which messages of a Topic go to which queue or HTTP endpoint.

#![allow(
    clippy::duplicated_attributes,
    reason = "Clippy takes the fields of different print columns for duplicates"
)]

use cmq_admin::topics::SubscriptionDeletion;
use kube::CustomResource;
use kube::core::Rule;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use crate::bounds::{
    BINDING_KEY_LENGTH_MAX, ENDPOINT_LENGTH_MAX, ENDPOINT_PATTERN, FILTER_ITEMS_MAX, FILTER_TAG_LENGTH_MAX,
    MAX_CONCURRENCY,
};
use crate::reference::{QueueRef, SecretKeyRef, TopicRef};
use crate::rule::{once_declared, rule, unchanged};

mod replay;
mod status;

pub use replay::{Replay, ReplayStatus};
pub use status::SubscriptionStatus;

/// A topic, a target, and at most one filter. Everything but the topic can be changed, and the backlog stays.
#[derive(CustomResource, JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[kube(
    group = "cmq.dev",
    version = "v1alpha1",
    kind = "Subscription",
    plural = "subscriptions",
    shortname = "csub",
    category = "cmq",
    namespaced,
    doc = "Delivers the messages of a Topic to a Queue or an HTTP endpoint.",
    status = "SubscriptionStatus",
    derive = "PartialEq",
    selectable = ".spec.topicRef.name",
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
    printcolumn(name = "Topic", type_ = "string", json_path = ".spec.topicRef.name"),
    printcolumn(name = "Backlog", type_ = "integer", json_path = ".status.backlog"),
    printcolumn(name = "Parked", type_ = "integer", json_path = ".status.parked"),
    printcolumn(name = "Failing", type_ = "date", json_path = ".status.failingSince"),
    printcolumn(name = "Age", type_ = "date", json_path = ".metadata.creationTimestamp"),
    printcolumn(name = "Last error", type_ = "string", json_path = ".status.lastError"),
    printcolumn(name = "Dead-lettered", type_ = "integer", json_path = ".status.deadLettered", priority = 1),
    printcolumn(name = "Dropped", type_ = "integer", json_path = ".status.dropped", priority = 1),
    printcolumn(name = "Replay", type_ = "string", json_path = ".status.replay.state", priority = 1),
    printcolumn(
        name = "Message",
        type_ = "string",
        json_path = ".status.conditions[?(@.type==\"Ready\")].message",
        priority = 1
    ),
    validation = immutable_topic()
)]
#[schemars(extend("x-kubernetes-validations" = [
    one_target(), one_filter(), retry_needs_http(), pause_needs_http(), dead_letter_elsewhere()
]))]
#[serde(rename_all = "camelCase")]
pub struct SubscriptionSpec {
    /// The Topic whose messages are delivered. Once the subscription exists, this can only follow a rename of that Topic.
    pub topic_ref: TopicRef,
    /// Delivers to a Queue of this namespace that is on the Topic's Broker. Set either this or `http`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub queue_ref: Option<QueueRef>,
    /// Delivers by a POST for each message, without a confirmation request. Set either this or `queueRef`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub http: Option<Http>,
    /// What the target gets. `Raw`: the message as it was published. `Sns`: the JSON envelope of SNS. `Cmq`: the JSON
    /// notification of CMQ. CMQ: `notifyContentFormat`. SNS: `RawMessageDelivery`.
    #[serde(default)]
    pub format: Format,
    /// Delivers only messages that have one of these tags. For a Topic with the `filter` `Tags`. CMQ: `filterTag`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = FILTER_ITEMS_MAX), inner(length(min = 1, max = FILTER_TAG_LENGTH_MAX)))]
    pub filter_tags: Vec<String>,
    /// Delivers only messages whose routing key matches one of these patterns, in which `*` is one word and `#` any
    /// number of words. For a Topic with the `filter` `RoutingKey`. CMQ: `bindingKey`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = FILTER_ITEMS_MAX), inner(length(min = 1, max = BINDING_KEY_LENGTH_MAX)))]
    pub binding_keys: Vec<String>,
    /// Delivers only messages that match this policy, such as `{status: [paid]}`. SNS: `FilterPolicy`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "any_object")]
    pub filter_policy: Option<Map<String, Value>>,
    /// Whether `filterPolicy` applies to the attributes of a message or to its JSON body. SNS: `FilterPolicyScope`.
    #[serde(default)]
    pub filter_policy_scope: FilterPolicyScope,
    /// When a failed POST is repeated. `ExponentialDecay`, the default: after 1, 2, 4 … 512 seconds, for a day.
    /// `Backoff`: three times, 20 seconds apart. CMQ: `notifyStrategy`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub retry: Option<Retry>,
    /// Keeps the messages that cannot be delivered. Default: they are parked. SNS: `RedrivePolicy`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub dead_letter: Option<DeadLetter>,
    /// Delivers earlier messages from the Topic's `archive`. Each new value orders one replay, and replaces one that runs. The same
    /// value repeats nothing, and leaving the field out cancels nothing. SNS: `ReplayPolicy`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub replay: Option<Replay>,
    /// While this is true, nothing is posted to the endpoint. Messages wait for up to 14 days.
    #[serde(default)]
    pub paused: bool,
    /// What deleting this object does. `DeleteIfEmpty`: the subscription gets no new messages, a pause ends, and the deletion
    /// waits until no message waits or is parked. If the Broker is deleted too, they stay on its volumes instead.
    /// `Delete`: those messages are dropped.
    #[serde(default)]
    pub deletion_policy: SubscriptionDeletion,
}

/// An HTTP endpoint. A 2xx response acknowledges a message.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[serde(rename_all = "camelCase")]
pub struct Http {
    /// The URL, without a password. Its host is a Service of this namespace (`NAME.NAMESPACE.svc`), has a public
    /// address, or is in the Broker's `push.allowedNetworks`.
    #[schemars(length(max = ENDPOINT_LENGTH_MAX), regex(pattern = ENDPOINT_PATTERN))]
    pub url: String,
    /// Most concurrent requests, of all broker pods together.
    #[serde(default = "default_max_concurrency")]
    #[schemars(range(min = MAX_CONCURRENCY.min, max = MAX_CONCURRENCY.max))]
    pub max_concurrency: i32,
    /// A key of a Secret with the PEM certificates of a private CA. Default: public CAs are trusted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ca_ref: Option<SecretKeyRef>,
    /// A key of a Secret with the value of the `Authorization` header, such as `Bearer TOKEN`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub authorization_secret_ref: Option<SecretKeyRef>,
    /// A key of a Secret with the key (`whsec_…`) that signs each request as Standard Webhooks specifies.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub signing_secret_ref: Option<SecretKeyRef>,
}

/// Where undeliverable messages go.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[serde(rename_all = "camelCase")]
pub struct DeadLetter {
    /// A Queue of this namespace that is on the Topic's Broker.
    pub queue_ref: QueueRef,
}

/// What the target gets as the body.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Format {
    /// The message as it was published.
    #[default]
    Raw,
    /// The JSON envelope of SNS.
    Sns,
    /// The JSON notification of CMQ.
    Cmq,
}

/// What a filter policy applies to.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum FilterPolicyScope {
    /// The attributes of a message.
    #[default]
    MessageAttributes,
    /// The body of a message, which is JSON.
    MessageBody,
}

/// When a failed POST is repeated.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq)]
pub enum Retry {
    /// After 1, 2, 4 … 512 seconds, for a day.
    ExponentialDecay,
    /// Three times, 20 seconds apart.
    Backoff,
}

fn default_max_concurrency() -> i32 {
    32
}

fn any_object(_: &mut schemars::SchemaGenerator) -> schemars::Schema {
    schemars::json_schema!({ "type": "object", "x-kubernetes-preserve-unknown-fields": true })
}

fn one_target() -> Rule {
    rule("has(self.queueRef) != has(self.http)", "exactly one of queueRef and http")
}

fn one_filter() -> Rule {
    rule(
        "(has(self.filterTags) ? 1 : 0) + (has(self.bindingKeys) ? 1 : 0) + (has(self.filterPolicy) ? 1 : 0) <= 1",
        "at most one of filterTags, bindingKeys and filterPolicy",
    )
}

fn retry_needs_http() -> Rule {
    rule("!has(self.retry) || has(self.http)", "retry needs http").field_path(".retry")
}

fn pause_needs_http() -> Rule {
    rule("!self.paused || has(self.http)", "paused needs http; a Queue has its own spec.paused")
        .field_path(".paused")
}

fn dead_letter_elsewhere() -> Rule {
    rule(
        "!has(self.deadLetter) || !has(self.queueRef) || self.deadLetter.queueRef.name != self.queueRef.name",
        "deadLetter.queueRef names another queue than queueRef",
    )
    .field_path(".deadLetter.queueRef.name")
}

/// Only the operator can tell a renamed Topic from another one, so it checks the name.
fn immutable_topic() -> Rule {
    // CEL reserves the word `namespace`.
    once_declared(
        "arn",
        &unchanged("topicRef.__namespace__", ""),
        "the namespace of topicRef cannot be changed",
    )
    .field_path(".spec.topicRef")
}
