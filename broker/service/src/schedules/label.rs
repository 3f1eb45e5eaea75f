//! Schedules as the catalogue stores them: a line of two JSON arrays for each, with a tab between them.
//!
//! ```text
//! [name, cron, time zone, suspend]    [deadline, body]
//! ```
//! A change of the first array starts the schedule anew.

use cmq_admin::schedules::Schedule;
use serde_json::json;
use xxhash_rust::xxh3::xxh3_64;

/// The lines are sorted by name, so that reordering a manifest changes nothing. None: there are no schedules.
pub(crate) fn encode(schedules: &[Schedule]) -> Option<String> {
    let line = |it: &&Schedule| {
        let timing = json!([it.name, it.cron, it.time_zone, it.suspend]);
        format!("{timing}\t{}\n", json!([it.starting_deadline_seconds, it.body]))
    };
    let mut sorted = Vec::from_iter(schedules);
    sorted.sort_by_key(|schedule| &schedule.name);
    (!sorted.is_empty()).then(|| sorted.iter().map(line).collect())
}

pub(crate) fn decode(line: &str) -> Option<Schedule> {
    let ((timing, rest), mut it) = (line.split_once('\t')?, Schedule::new("", "", ""));
    (it.name, it.cron, it.time_zone, it.suspend) = serde_json::from_str(timing).ok()?;
    (it.starting_deadline_seconds, it.body) = serde_json::from_str(rest).ok()?;
    Some(it)
}

/// What a shard knows a schedule by.
pub(super) fn key(name: &str) -> u32 {
    xxh3_64(name.as_bytes()) as u32
}
