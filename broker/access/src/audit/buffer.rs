//! Lines that wait to be written. Failures and message calls have bounds of their own, so a flood of either displaces no change.

use std::collections::HashMap;
use std::mem::take;
use std::time::Duration;

use cmq_admin::people::Role;
use cmq_base::wall_clock;
use parking_lot::Mutex;
use prometheus::IntCounter;
use serde::Serialize;

use super::{Event, Level, OK};

/// Lines of successful calls.
pub(super) const LINES_MAX: usize = 16_384;
/// The part of them that only changes may use.
const RESERVED_FOR_CHANGES: usize = 4_096;
/// Different failures.
const FAILURES_MAX: usize = 1_024;

/// The fields of a line that [`Event`] lacks. A sum of failures has those of the first.
#[derive(Debug, Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Details {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) request_id: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) role: Option<Role>,
}

/// When an event first occurred, and how often.
#[derive(Debug)]
pub(super) struct Occurrence {
    pub(super) unix_time: Duration,
    pub(super) details: Details,
    pub(super) count: u64,
}

impl Occurrence {
    fn now(details: Details, count: u64) -> Self {
        Self { unix_time: wall_clock::now(), details, count }
    }
}

#[derive(Debug, Default)]
pub(super) struct Buffer {
    pending: Mutex<Pending>,
    lost_total: Option<IntCounter>,
}

#[derive(Debug, Default)]
struct Pending {
    lines: Vec<(Event, Occurrence)>,
    failures: HashMap<Event, Occurrence>,
    lost: u64,
}

impl Buffer {
    pub(super) fn new(lost_total: IntCounter) -> Self {
        Self { pending: Mutex::default(), lost_total: Some(lost_total) }
    }

    pub(super) fn add(&self, event: Event, details: Details, level: Level) {
        let limit = if level == Level::All { LINES_MAX - RESERVED_FOR_CHANGES } else { LINES_MAX };
        let mut pending = self.pending.lock();
        if pending.lines.len() < limit {
            pending.lines.push((event, Occurrence::now(details, 1)));
        } else {
            pending.lost += 1;
            self.count_lost();
        }
    }

    pub(super) fn add_failure(&self, event: Event, details: Details) {
        let mut pending = self.pending.lock();
        if let Some(occurrence) = pending.failures.get_mut(&event) {
            occurrence.count += 1;
        } else if pending.failures.len() < FAILURES_MAX {
            pending.failures.insert(event, Occurrence::now(details, 1));
        } else {
            pending.lost += 1;
            self.count_lost();
        }
    }

    pub(super) fn take_lines(&self) -> Vec<(Event, Occurrence)> {
        take(&mut self.pending.lock().lines)
    }

    /// The summed failures, and a line about those that did not fit.
    pub(super) fn take_sums(&self) -> Vec<(Event, Occurrence)> {
        let mut pending = self.pending.lock();
        let mut sums = Vec::from_iter(pending.failures.drain());
        if pending.lost > 0 {
            let event = Event { api: "broker", action: "LinesLost", result: OK.into(), ..Event::default() };
            sums.push((event, Occurrence::now(Details::default(), take(&mut pending.lost))));
        }
        sums
    }

    pub(super) fn count_lost(&self) {
        self.lost_total.iter().for_each(IntCounter::inc);
    }
}
