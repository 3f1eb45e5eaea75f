//! The status of a Subscription, by the conventions of kstatus.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::{Condition, Time};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::ReplayStatus;
use crate::accepted::Accepted;

/// The state of the subscription.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase", default)]
pub struct SubscriptionStatus {
    /// The `metadata.generation` that this status is about; -1 at first.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub observed_generation: Option<i64>,
    /// `Ready` says whether the spec is in force, and `Delivering` whether the target accepts messages. `Reconciling`,
    /// `Stalled` and `ReplayFailed` are there while they are true.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 16), extend("x-kubernetes-list-type" = "map", "x-kubernetes-list-map-keys" = ["type"]))]
    pub conditions: Vec<Condition>,
    /// The Broker that holds the subscription, as `namespace/name`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub broker: Option<String>,
    /// The `SubscriptionArn` for SNS clients. Set once the broker has accepted the subscription.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub arn: Option<String>,
    /// Messages that wait for delivery, rounded down to two digits. Up to a minute old.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub backlog: Option<i64>,
    /// Since when deliveries fail. Left out while they succeed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub failing_since: Option<Time>,
    /// Why the last delivery failed. Left out while deliveries succeed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_error: Option<String>,
    /// Messages that were given up and moved to the dead-letter queue. Up to a minute old.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub dead_lettered: Option<i64>,
    /// Messages that were given up and are lost. Up to a minute old.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub dropped: Option<i64>,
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
    /// The latest replay, whether the spec or `cmq replay` has ordered it. Left out if there is none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub replay: Option<ReplayStatus>,
    /// True while this object takes part in a rename that is not finished. A deletion then waits for a successor.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub renaming: bool,
    /// The last spec that the operator accepted. It stays in force while a newer one waits for the annotation
    /// `cmq.dev/allow-removal`. Left out if the spec has no field that needs it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub accepted: Option<Accepted>,
}
