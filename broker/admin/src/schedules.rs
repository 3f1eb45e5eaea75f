//! Schedules, by which a declared queue sends itself a message at fixed times.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::DeclaredBy;
use crate::settings::Bounds;

/// Schedules of one queue.
pub const SCHEDULES_MAX: usize = 16;
/// Bytes of the bodies of one queue's schedules together.
pub const BODIES_BYTES_MAX: usize = 16 << 10;
/// Characters of a schedule's name.
pub const NAME_LENGTH_MAX: usize = 63;
/// Characters of a cron expression.
pub const CRON_LENGTH_MAX: usize = 256;
/// Seconds after its time for which a tick may be sent.
pub const STARTING_DEADLINE_SECONDS: Bounds<i32> = Bounds::new(60, 86_400);
/// Seconds for which a schedule without a deadline makes up every tick.
///
/// Beyond it: only the latest tick is sent, and the others count as missed.
pub const CATCH_UP_SECONDS: u32 = 3_600;
/// The time zone of a schedule that names none.
pub const TIME_ZONE_DEFAULT: &str = "UTC";

/// An item of `spec.schedules` of a Queue.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Schedule {
    /// Unique in its queue.
    pub name: String,
    /// Five fields, as in a CronJob.
    pub cron: String,
    /// An IANA time zone.
    #[serde(default = "default_time_zone")]
    pub time_zone: String,
    /// The message, in which `${time}` becomes the time of the tick. A response that shows no bodies leaves it out.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub body: String,
    /// How long after its time a tick may be sent. Without it, the latest tick is sent however late.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub starting_deadline_seconds: Option<u32>,
    /// Whether it has no ticks for now.
    #[serde(default)]
    pub suspend: bool,
}

impl Schedule {
    /// A schedule with all defaults.
    pub fn new(name: &str, cron: &str, body: &str) -> Self {
        Self {
            name: name.into(),
            cron: cron.into(),
            time_zone: default_time_zone(),
            body: body.into(),
            starting_deadline_seconds: None,
            suspend: false,
        }
    }
}

fn default_time_zone() -> String {
    TIME_ZONE_DEFAULT.into()
}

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
