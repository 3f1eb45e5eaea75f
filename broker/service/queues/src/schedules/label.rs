//! Schedules as the catalogue stores them: a line of two JSON arrays for each, with a tab between them.
//!
//! ```text
//! [name, cron, time zone, suspend]    [deadline, body]
//! ```
//! A change of the first array starts the schedule anew.

use cmq_engine::tick::DEADLINE_SECONDS_MAX;
use cmq_model::schedule::Schedule;
use serde_json::json;
use xxhash_rust::xxh3::xxh3_64;

/// No manifest can name this deadline. A broker of 0.5.0 needs a number, and makes up the ticks of a day for this one.
const NO_DEADLINE: u32 = DEADLINE_SECONDS_MAX + 1;

/// The lines are sorted by name, so that reordering a manifest changes nothing. None: there are no schedules.
pub fn encode(schedules: &[Schedule]) -> Option<String> {
    let line = |it: &&Schedule| {
        let timing = json!([it.name, it.cron, it.time_zone, it.suspend]);
        format!("{timing}\t{}\n", json!([it.starting_deadline_seconds.unwrap_or(NO_DEADLINE), it.body]))
    };
    let mut sorted = Vec::from_iter(schedules);
    sorted.sort_by_key(|schedule| &schedule.name);
    (!sorted.is_empty()).then(|| sorted.iter().map(line).collect())
}

/// Reads one line of what [`encode`] wrote. None: it is malformed.
pub fn decode(line: &str) -> Option<Schedule> {
    let ((timing, rest), mut it) = (line.split_once('\t')?, Schedule::new("", "", ""));
    (it.name, it.cron, it.time_zone, it.suspend) = serde_json::from_str(timing).ok()?;
    let (deadline, body): (u32, String) = serde_json::from_str(rest).ok()?;
    (it.starting_deadline_seconds, it.body) = ((deadline != NO_DEADLINE).then_some(deadline), body);
    Some(it)
}

/// What a shard knows a schedule by.
pub(super) fn key(name: &str) -> u32 {
    xxh3_64(name.as_bytes()) as u32
}
