//! What the operator saw of a queue; its rules are those of kstatus.

use cmq_model::QueueSettings;
use cmq_model::schedule::SCHEDULES_MAX;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{Condition, Time};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::schedule::ScheduleStatus;
use crate::accepted::Accepted;
use crate::bounds::{ADDRESS_LENGTH_MAX, NAMESPACE_LENGTH_MAX, OBJECT_NAME_LENGTH_MAX, WIRE_NAME_LENGTH_MAX};

/// Characters of `NAMESPACE__NAME`.
const QUALIFIED_NAME_LENGTH_MAX: u32 = NAMESPACE_LENGTH_MAX + 2 + WIRE_NAME_LENGTH_MAX;

/// The state of the queue.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase", default)]
pub struct QueueStatus {
    /// The `metadata.generation` that this status is about; -1 at first.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub observed_generation: Option<i64>,
    /// `Ready` is always there. `Reconciling` and `Stalled` are there while they are true. Others may follow.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 16), extend("x-kubernetes-list-type" = "map", "x-kubernetes-list-map-keys" = ["type"]))]
    pub conditions: Vec<Condition>,
    /// The Broker whose pods serve the queue, as `namespace/name`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 512))]
    pub broker: Option<String>,
    /// Where clients in the cluster connect, as a URL.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = ADDRESS_LENGTH_MAX))]
    pub address: Option<String>,
    /// Name by which clients of any namespace call the queue.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = QUALIFIED_NAME_LENGTH_MAX))]
    pub queue_name: Option<String>,
    /// The binding Secret, as servicebinding.io looks for it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub binding: Option<Binding>,
    /// The attributes that are in use. After a change of the spec they follow within seconds.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub attributes: Option<EffectiveAttributes>,
    /// Messages that are ready to be received, rounded to two digits. Updated at most once a minute.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub backlog: Option<i64>,
    /// The longest wait of a message, from when it could be received, rounded (`40s`, `7m`, `3h`, `2d`). Updated at most once a
    /// minute. Left out while no message is due.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 16))]
    pub oldest: Option<String>,
    /// Number of pods, if the queue has a Broker of its own. For the scale subresource.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub replicas: Option<i32>,
    /// Pods that serve, if the queue has a Broker of its own.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ready_replicas: Option<i32>,
    /// Label selector of these pods. For the scale subresource.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 1_024))]
    pub selector: Option<String>,
    /// The schedules that are in force, with their last and next tick. Up to a minute old.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = SCHEDULES_MAX))]
    pub schedules: Vec<ScheduleStatus>,
    /// What is left at `spec.source`. Up to a minute old, and left out until the broker has reached the source.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub source: Option<SourceStatus>,
    /// True while this object takes part in a rename that is not finished. A deletion then waits for a successor.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub renaming: bool,
    /// The last spec that the operator accepted. It stays in force while a newer one waits for the annotation
    /// `cmq.dev/allow-removal`. Left out if the spec has no field that needs it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub accepted: Option<Accepted>,
}

/// The messages at the source of a queue. The condition `SourceDrained` is true when there are none.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase", default)]
pub struct SourceStatus {
    /// Messages that wait to be moved.
    pub ready: i64,
    /// Messages that a consumer or the broker has received, and not yet deleted.
    pub in_flight: i64,
    /// Messages that move when they are due.
    pub delayed: i64,
    /// When the broker last moved a message.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_move_time: Option<Time>,
}

/// Names the Secret by which programs use the queue.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq, Eq)]
#[serde(rename_all = "camelCase", default)]
pub struct Binding {
    /// `metadata.name` of the Secret.
    #[schemars(length(max = OBJECT_NAME_LENGTH_MAX))]
    pub name: String,
}

/// The attributes by which a broker runs a queue; what they mean is in the spec.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq, Eq)]
#[serde(rename_all = "camelCase", default)]
pub struct EffectiveAttributes {
    /// `spec.delaySeconds` in force.
    pub delay_seconds: i32,
    /// `spec.visibilityTimeoutSeconds` in force.
    pub visibility_timeout_seconds: i32,
    /// `spec.retentionSeconds` in force.
    pub retention_seconds: i32,
    /// `spec.rewindSeconds` in force.
    pub rewind_seconds: i32,
    /// `spec.pollingWaitSeconds` in force.
    pub polling_wait_seconds: i32,
    /// `spec.maxMessageBytes` in force.
    pub max_message_bytes: i32,
    /// `spec.maxMessages` in force.
    pub max_messages: i64,
    /// `spec.maxInFlight` in force.
    pub max_in_flight: i32,
    /// `spec.receivesPerSecond` in force; left out if there is no limit.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub receives_per_second: Option<i32>,
    /// `spec.maxDelayed` in force.
    pub max_delayed: i32,
    /// `spec.paused` in force.
    pub paused: bool,
    /// `metadata.name` of the dead-letter queue; left out if there is none.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = OBJECT_NAME_LENGTH_MAX))]
    pub dead_letter_queue: Option<String>,
}

impl EffectiveAttributes {
    /// The attributes of a queue with these settings, and with the dead-letter queue of this object.
    pub fn of(settings: &QueueSettings, dead_letter_queue: Option<String>) -> Self {
        Self {
            delay_seconds: settings.delay_seconds.cast_signed(),
            visibility_timeout_seconds: settings.visibility_timeout_seconds.cast_signed(),
            retention_seconds: settings.retention_seconds.cast_signed(),
            rewind_seconds: settings.rewind_seconds.cast_signed(),
            polling_wait_seconds: settings.polling_wait_seconds.cast_signed(),
            max_message_bytes: settings.max_message_bytes.cast_signed(),
            max_messages: settings.max_messages.cast_signed(),
            max_in_flight: settings.max_in_flight.cast_signed(),
            receives_per_second: settings.receives_per_second.map(u32::cast_signed),
            max_delayed: settings.max_delayed.cast_signed(),
            paused: settings.paused,
            dead_letter_queue,
        }
    }
}
