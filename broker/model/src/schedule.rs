//! Schedules, by which a declared queue sends itself a message at fixed times.

use std::ops::RangeInclusive;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::names::NAMESPACE_PATTERN;

/// Schedules of one queue.
pub const SCHEDULES_MAX: usize = 16;
/// Bytes of the bodies of one queue's schedules together.
pub const BODIES_BYTES_MAX: usize = 16 << 10;
/// Characters of a schedule's name.
pub const NAME_LENGTH_MAX: usize = 63;
/// Characters of a cron expression.
pub const CRON_LENGTH_MAX: usize = 256;
/// Seconds after its time for which a tick may be sent.
pub const STARTING_DEADLINE_SECONDS: RangeInclusive<u32> = 60..=86_400;
/// Seconds for which a schedule without a deadline makes up every tick.
///
/// Beyond it: only the latest tick is sent, and the others count as missed.
pub const CATCH_UP_SECONDS: u32 = 3_600;
/// The time zone of a schedule that names none.
pub const TIME_ZONE_DEFAULT: &str = "UTC";
const TIME_ZONE_LENGTH_MAX: u32 = 64;

/// One message for each tick of a cron expression.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
pub struct Schedule {
    /// Unique in this queue. In a FIFO queue, it is the message group.
    #[schemars(length(min = 1, max = NAME_LENGTH_MAX), regex(pattern = NAMESPACE_PATTERN))]
    pub name: String,
    /// Minute, hour, day of month, month and weekday, as in a CronJob: `0 2 * * *`.
    #[schemars(length(min = 1, max = CRON_LENGTH_MAX))]
    pub cron: String,
    /// The IANA time zone of `cron`, such as `Europe/Berlin`.
    #[serde(default = "default_time_zone")]
    #[schemars(length(min = 1, max = TIME_ZONE_LENGTH_MAX))]
    pub time_zone: String,
    /// The message. `${time}` becomes the time of the tick, in RFC 3339 and UTC. All bodies together have at most 16 KiB.
    // A manifest needs it, but a response that shows no bodies leaves it out.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    #[schemars(!default, length(min = 1, max = BODIES_BYTES_MAX))]
    pub body: String,
    /// How late a tick may be sent, after an outage or while the queue is full. After that it counts as missed. Without it, the
    /// latest tick is sent however late, and so are all ticks of the last hour.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = *STARTING_DEADLINE_SECONDS.start(), max = *STARTING_DEADLINE_SECONDS.end()))]
    pub starting_deadline_seconds: Option<u32>,
    /// While this is true, there are no ticks. They are not sent later either.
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
