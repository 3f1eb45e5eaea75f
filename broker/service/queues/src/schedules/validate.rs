//! The rules for schedules that the definition of a Queue cannot state.

use std::collections::HashMap;
use std::fmt::Display;

use cmq_base::text::escape;
use cmq_engine::attributes::QueueAttributes;
use cmq_model::schedule::{BODIES_BYTES_MAX, Schedule};

use super::Cron;
use super::label::key;
use super::message::message;

/// What is wrong with a schedule.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{field}: {problem}; allowed: {allowed}")]
pub struct Invalid {
    /// Its position in `spec.schedules`.
    pub index: usize,
    /// The field, as a manifest names it.
    pub field: &'static str,
    /// The cause.
    pub problem: String,
    /// What would be accepted.
    pub allowed: String,
}

impl Invalid {
    pub(super) fn new(field: &'static str, problem: impl Display, allowed: impl Display) -> Self {
        Self { index: 0, field, problem: escape(problem), allowed: allowed.to_string() }
    }
}

/// All that keeps a queue with these attributes from having these schedules.
pub fn check(schedules: &[Schedule], attributes: &QueueAttributes) -> Vec<Invalid> {
    let (mut errors, mut names, mut bytes) = (Vec::new(), HashMap::new(), 0);
    for (index, schedule) in schedules.iter().enumerate() {
        bytes += schedule.body.len();
        // Names with the same hash would share a watermark.
        let clash = names.insert(key(&schedule.name), &schedule.name);
        let found = [
            clash.map(|other| {
                Invalid::new("name", format!("clashes with the schedule {other:?}"), "another name")
            }),
            Cron::parse(&schedule.cron, &schedule.time_zone).err(),
            body_error(schedule, attributes, bytes),
        ];
        errors.extend(found.into_iter().flatten().map(|error| Invalid { index, ..error }));
    }
    errors
}

fn body_error(schedule: &Schedule, attributes: &QueueAttributes, bytes_so_far: usize) -> Option<Invalid> {
    let is_allowed = |c| matches!(c, '\t' | '\n' | '\r' | ' '..='\u{fffd}' | '\u{10000}'..);
    let (size, limit) = (message(schedule, attributes, 0).size(), attributes.settings.max_message_bytes);
    let (problem, allowed) = if schedule.body.is_empty() {
        ("is empty".into(), "at least one character".into())
    } else if !schedule.body.chars().all(is_allowed) {
        ("has a character that SQS forbids".into(), "no control characters but tab and line breaks".into())
    } else if bytes_so_far > BODIES_BYTES_MAX {
        (
            format!("brings the bodies to {bytes_so_far} bytes"),
            format!("{BODIES_BYTES_MAX} bytes in all schedules together"),
        )
    } else if size > limit as usize {
        (
            format!("makes a message of {size} bytes, with its attributes"),
            format!("maxMessageBytes, which is {limit}"),
        )
    } else {
        return None;
    };
    Some(Invalid::new("body", problem, allowed))
}
