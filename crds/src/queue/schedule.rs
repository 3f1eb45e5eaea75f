//! Schedules, by which a queue sends itself a message at fixed times.

use cmq_admin::schedules::{
    BODIES_BYTES_MAX, CRON_LENGTH_MAX, NAME_LENGTH_MAX, STARTING_DEADLINE_SECONDS, TIME_ZONE_DEFAULT,
};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::bounds::NAMESPACE_PATTERN as DNS_LABEL_PATTERN;

const TIME_ZONE_LENGTH_MAX: u32 = 64;

/// One message for each tick of a cron expression.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
pub struct Schedule {
    /// Unique in this queue. In a FIFO queue, it is the message group.
    #[schemars(length(min = 1, max = NAME_LENGTH_MAX), regex(pattern = DNS_LABEL_PATTERN))]
    pub name: String,
    /// Minute, hour, day of month, month and weekday, as in a CronJob: `0 2 * * *`.
    #[schemars(length(min = 1, max = CRON_LENGTH_MAX))]
    pub cron: String,
    /// The IANA time zone of `cron`, such as `Europe/Berlin`.
    #[serde(default = "default_time_zone")]
    #[schemars(length(min = 1, max = TIME_ZONE_LENGTH_MAX))]
    pub time_zone: String,
    /// The message. `${time}` becomes the time of the tick, in RFC 3339 and UTC. All bodies together have at most 16 KiB.
    #[schemars(length(min = 1, max = BODIES_BYTES_MAX))]
    pub body: String,
    /// How late a tick may be sent, after an outage or while the queue is full. After that it counts as missed. Without it, the
    /// latest tick is sent however late, and so are all ticks of the last hour.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = STARTING_DEADLINE_SECONDS.min, max = STARTING_DEADLINE_SECONDS.max))]
    pub starting_deadline_seconds: Option<i32>,
    /// While this is true, there are no ticks. They are not sent later either.
    #[serde(default)]
    pub suspend: bool,
}

fn default_time_zone() -> String {
    TIME_ZONE_DEFAULT.into()
}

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
