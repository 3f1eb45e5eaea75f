//! The replay of a Topic's archive to a Subscription: what is asked for, and how far it has come.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use kube::core::Rule;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::bounds::TIME_PATTERN;
use crate::rule::rule;

/// The publishes that are delivered from the archive.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[schemars(extend("x-kubernetes-validations" = [ends_after_start()]))]
#[serde(rename_all = "camelCase")]
pub struct Replay {
    /// Time of the earliest publish, such as `2027-01-31T09:00:00Z`. If the archive begins later for this namespace, so does the
    /// replay. SNS: `StartingPoint`.
    #[schemars(extend("pattern" = TIME_PATTERN))]
    pub from: Time,
    /// Time of the latest publish. New messages are delivered all the same, unlike with SNS's `EndingPoint`. Default: the replay
    /// goes on until it joins them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("pattern" = TIME_PATTERN))]
    pub until: Option<Time>,
}

/// The latest replay, whether the spec or `cmq replay` has ordered it.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase", default)]
pub struct ReplayStatus {
    /// `Pending`, `InProgress`, `Completed` or `Failed`. After `Completed`, its last messages may still be in the backlog.
    pub state: String,
    /// Time of the earliest publish that it delivers.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub from: Option<Time>,
    /// Time of the latest publish that it delivers. Left out if it joins the new messages.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub until: Option<Time>,
    /// Time of the publish that it has reached. Up to a minute old.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub reached: Option<Time>,
    /// Why it has failed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub failure: Option<String>,
}

fn ends_after_start() -> Rule {
    rule("!has(self.until) || self.until > self.from", "until is later than from").field_path(".until")
}
