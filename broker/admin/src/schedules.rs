//! The schedules that are in force.

use cmq_model::schedule::Schedule;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::DeclaredBy;

/// A schedule that is in force, and its progress. Times are Unix milliseconds by the clock of the queues.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ScheduleStatus {
    /// What is declared.
    #[serde(flatten)]
    pub schedule: Schedule,
    /// The time of the last tick that was stored.
    pub last_tick_ms: Option<u64>,
    /// The time of the next tick. It is in the past while the queue refuses that tick, and null while the schedule is suspended.
    pub next_tick_ms: Option<u64>,
    /// Ticks that were too late to be stored. One outage adds at most 1,000.
    pub missed: u64,
    /// When `missed` last grew.
    pub last_miss_ms: Option<u64>,
    /// Why this broker could not store the tick that is due.
    pub problem: Option<String>,
}

/// The schedules of one queue.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct QueueSchedules {
    /// The name of the queue.
    pub queue: String,
    /// The object that declares it.
    pub declared_by: Option<DeclaredBy>,
    /// In the order of their names.
    pub schedules: Vec<ScheduleStatus>,
}

/// A page of the queues that have schedules, in the order of their names.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct SchedulePage {
    /// Their schedules, without bodies.
    pub queues: Vec<QueueSchedules>,
    /// Where the next page begins; null on the last.
    pub cursor: Option<String>,
}
