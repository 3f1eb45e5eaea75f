//! The kinds with all their fields.
//!
//! The types in [`broker`], [`queue`], [`topic`] and [`subscription`] have only public fields, so they cannot grow without breaking programs. Each
//! type here flattens one of them, and dereferences to it. A new field goes here. [`manifest`](crate::manifest) has the
//! whole definitions; `crd()` of these types lacks short names, columns and the rules about `metadata`.

use std::collections::BTreeMap;
use std::ops::{Deref, DerefMut};

use cmq_admin::schedules::SCHEDULES_MAX;
pub use cmq_admin::topics::{SubscriptionDeletion, WhenBacklogFull};
use cmq_admin::trash::UNDO_SECONDS_MAX;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use kube::CustomResource;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::bounds::{OBJECT_NAME_LENGTH_MAX, OBJECT_NAME_PATTERN};
use crate::broker::sharing::{self, Sharing};
use crate::queue::BindingCredentials;
use crate::queue::schedule::{Schedule, ScheduleStatus};
use crate::queue::status::Binding;
use crate::{broker, queue, subscription, topic};

/// Lets a type stand for its field `base`, and be made of that with the defaults of the listed fields.
///
/// A field after `replaces` is the successor of the one in `base`, which stays `None`. It must be declared after `base`, because the
/// later schema wins.
macro_rules! extends {
    ($successor:ident, $base:ty, [$($field:ident),*] $(, replaces [$($replaced:ident),+])?) => {
        impl From<$base> for $successor {
            fn from(base: $base) -> Self {
                $(
                    let mut base = base;
                    $(let $replaced = base.$replaced.take().map(Into::into);)+
                )?
                Self { base: base.into(), $($field: Default::default(),)* $($($replaced,)+)? }
            }
        }

        impl Deref for $successor {
            type Target = $base;

            fn deref(&self) -> &$base {
                &self.base
            }
        }

        impl DerefMut for $successor {
            fn deref_mut(&mut self) -> &mut $base {
                &mut self.base
            }
        }
    };
}

pub mod backup;
mod nested;

pub use nested::TrafficDistribution;

/// The pods that serve queues, their volumes, and who may call them. A broker that runs alone ignores all of it.
#[derive(CustomResource, JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[kube(group = "cmq.dev", version = "v1alpha1", kind = "Broker", namespaced)]
#[kube(status = "broker::BrokerStatus", derive = "PartialEq")]
#[kube(validation = sharing::naming_kept(), validation = sharing::self_service_has_tokens())]
pub struct BrokerSpec {
    #[serde(flatten)]
    base: OwnBrokerSpec,
    /// What it offers to teams.
    #[serde(flatten)]
    pub sharing: Sharing,
}

extends!(BrokerSpec, OwnBrokerSpec, [sharing]);

/// The fields that a Broker has in common with the `spec.broker` of a Queue.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
pub struct OwnBrokerSpec {
    #[serde(flatten)]
    base: nested::Base,
    /// Makes backups, on a schedule or on demand. Without `encryptTo`, whoever can read them can read all messages. Default: none
    /// is made.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub backup: Option<backup::Backup>,
    /// Begins with the messages of a backup. Can be set and changed until the first pod serves, and removed later.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub restore: Option<backup::Restore>,
    /// Delivery to HTTP endpoints. A change restarts the pods. Default: subscriptions reach public addresses, and the
    /// Services of their own namespace.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub push: Option<Push>,
    /// Labels and annotations for all that the operator creates for this Broker, including pods, claims and Secrets. A change
    /// restarts the pods.
    #[serde(default, rename = "commonMetadata", skip_serializing_if = "Option::is_none")]
    pub common_metadata: Option<CommonMetadata>,
    /// Seconds for which `cmq undo` can bring back purged messages, deleted queues and the copies of deleted subscriptions. 0 erases
    /// them at once. Nothing brings back deleted volumes. A change restarts the pods. Default: 86400.
    #[serde(default, rename = "undoSeconds", skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 0, max = UNDO_SECONDS_MAX))]
    pub undo_seconds: Option<i32>,
}

extends!(OwnBrokerSpec, broker::BrokerSpec, [common_metadata, undo_seconds], replaces [backup, restore, push]);

/// Labels and annotations of a Broker's objects. Those of the operator and of more specific fields take precedence.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq, Eq)]
#[serde(default)]
#[non_exhaustive]
pub struct CommonMetadata {
    /// More labels. No key may begin with `cmq.dev/`.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub labels: BTreeMap<String, String>,
    /// More annotations. No key may begin with `cmq.dev/`.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub annotations: BTreeMap<String, String>,
}

/// Settings for delivery to HTTP endpoints.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
pub struct Push {
    #[serde(flatten)]
    base: broker::push::Push,
    /// While this is true, the messages of all HTTP subscriptions wait. Set it together with `restore`, and to false to resume.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub paused: bool,
}

extends!(Push, broker::push::Push, [paused]);

/// The attributes of a queue, and the Broker that it is on. The defaults are those of CMQ, with the larger message
/// size of SQS.
#[derive(CustomResource, JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[kube(group = "cmq.dev", version = "v1alpha1", kind = "Queue", namespaced)]
#[kube(status = "QueueStatus", derive = "PartialEq")]
pub struct QueueSpec {
    #[serde(flatten)]
    base: queue::QueueSpec,
    /// Settings of a Broker for this queue alone, which is deleted with it. `{}` asks for one although the chart has a
    /// `defaultBroker`. That Broker has the name of this object, with `-` for each dot, or a shortened one. Cannot be removed. A
    /// broker that runs alone ignores it. No counterpart in CMQ and SQS.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub broker: Option<OwnBrokerSpec>,
    /// While this is true, brokers remember what happens to each message, also in the dead-letter queue, and `cmq trace` shows it.
    /// CMQ and SQS: no call sets it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub trace: bool,
    /// Messages that the queue sends itself at fixed times, exactly one for each tick. If the broker refuses an expression, the
    /// previous spec stays in force. CMQ and SQS: no call sets them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = SCHEDULES_MAX), extend("x-kubernetes-list-type" = "map", "x-kubernetes-list-map-keys" = ["name"]))]
    pub schedules: Vec<Schedule>,
}

extends!(QueueSpec, queue::QueueSpec, [trace, schedules], replaces[broker]);

/// The state of the queue.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(default)]
pub struct QueueStatus {
    #[serde(flatten)]
    base: queue::QueueStatus,
    /// The schedules that are in force, with their last and next tick. Up to a minute old.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = SCHEDULES_MAX))]
    pub schedules: Vec<ScheduleStatus>,
    /// True while this object takes part in a rename that is not finished. A deletion then waits for a successor.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub renaming: bool,
}

extends!(QueueStatus, queue::QueueStatus, [schedules, renaming]);

impl Queue {
    /// The name by which clients call this queue: `spec.queueName`, else `metadata.name`, else nothing.
    pub fn wire_name(&self) -> &str {
        self.spec.wire_name(&self.metadata)
    }
}

/// The attributes of a topic, and the Broker that it is on.
#[derive(CustomResource, JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[kube(group = "cmq.dev", version = "v1alpha1", kind = "Topic", namespaced)]
#[kube(status = "TopicStatus", derive = "PartialEq")]
#[serde(rename_all = "camelCase")]
pub struct TopicSpec {
    #[serde(flatten)]
    base: topic::TopicSpec,
    /// What a publish does when the backlog of a subscription is full. `Refuse`: it fails, and no subscription misses a message.
    /// `Suspend`: that subscription misses messages until it has room. Default: a Subscription of this namespace misses nothing,
    /// and the publish fails. So it does for any other subscription, but that is suspended if it is abandoned, or is of another
    /// namespace on a Broker with `naming: PerNamespace`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    // With the schema of an `Option`, the description of the enum would replace this one.
    #[schemars(with = "WhenBacklogFull")]
    pub when_backlog_full: Option<WhenBacklogFull>,
    /// What deleting this object does with the undelivered messages of subscriptions that have no object, such as those of SDKs,
    /// or whose namespace is no longer listed. `DeleteIfEmpty`: the deletion waits for them. `Delete`: they are dropped.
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

extends!(
    TopicSpec,
    topic::TopicSpec,
    [when_backlog_full, deletion_policy, binding_secret_name, binding_credentials, trace]
);

/// The state of the topic.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(default)]
pub struct TopicStatus {
    #[serde(flatten)]
    base: topic::TopicStatus,
    /// The binding Secret, as servicebinding.io looks for it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub binding: Option<Binding>,
    /// True while this object takes part in a rename that is not finished. A deletion then waits for a successor.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub renaming: bool,
}

extends!(TopicStatus, topic::TopicStatus, [binding, renaming]);

impl Topic {
    /// The name by which clients call this topic.
    pub fn wire_name(&self) -> &str {
        self.spec.wire_name(&self.metadata)
    }

    /// Whether Subscriptions of a namespace may refer to this topic.
    pub fn admits_subscriber(&self, namespace: &str) -> bool {
        self.spec.admits_subscriber(&self.metadata, namespace)
    }
}

/// A topic, a target, and at most one filter. Everything but the topic can be changed, and the backlog stays.
#[derive(CustomResource, JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[kube(group = "cmq.dev", version = "v1alpha1", kind = "Subscription", namespaced)]
#[kube(status = "SubscriptionStatus", derive = "PartialEq")]
#[kube(printcolumn(name = "Parked", type_ = "integer", json_path = ".status.parked"))]
#[serde(rename_all = "camelCase")]
pub struct SubscriptionSpec {
    #[serde(flatten)]
    base: subscription::SubscriptionSpec,
    /// What deleting this object does. `DeleteIfEmpty`: the subscription gets no new messages, a pause ends, and the deletion
    /// waits until no message waits or is parked. If the Broker is deleted too, they stay on its volumes instead.
    /// `Delete`: those messages are dropped.
    #[serde(default)]
    pub deletion_policy: SubscriptionDeletion,
}

extends!(SubscriptionSpec, subscription::SubscriptionSpec, [deletion_policy]);

/// The state of the subscription.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase", default)]
pub struct SubscriptionStatus {
    #[serde(flatten)]
    base: subscription::SubscriptionStatus,
    /// Messages that were given up, and wait for `cmq redrive` or `cmq purge`, rounded down to two digits. Up to a minute
    /// old. Left out if there are none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub parked: Option<i64>,
    /// Since when the subscription gets no new messages, because its backlog is full. Left out while it gets them.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub suspended_since: Option<Time>,
    /// Messages that it did not get while it was suspended. They count as `dropped` too. Left out if there are none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub missed: Option<i64>,
    /// True if the target has been missing or failing for a day. The backlog then has a fixed share of the volume, beyond which
    /// `whenBacklogFull` of the Topic applies.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub abandoned: Option<bool>,
    /// True while this object takes part in a rename that is not finished. A deletion then waits for a successor.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub renaming: bool,
}

extends!(
    SubscriptionStatus,
    subscription::SubscriptionStatus,
    [parked, suspended_since, missed, abandoned, renaming]
);
