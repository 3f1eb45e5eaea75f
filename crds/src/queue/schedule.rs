//! The progress of the schedules of a queue.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The progress of a schedule.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase", default)]
pub struct ScheduleStatus {
    /// Its name in the spec.
    pub name: String,
    /// The last tick that was stored.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_tick: Option<Time>,
    /// The next tick. Left out while the schedule is suspended.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub next_tick: Option<Time>,
    /// Ticks that were too late to be stored. Left out if there are none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub missed: Option<i64>,
    /// Why the queue does not take the tick that is due.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub problem: Option<String>,
}
