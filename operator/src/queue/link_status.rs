//! `status.source`, and the conditions `SourceDrained` and `Drainable`. No other condition depends on them. Pure.

use cmq_admin::moving::Source;
use cmq_admin::topics::Secret;
use cmq_admin::{SourceState, SourceStatus as Report};
use cmq_crds::queue::Queue;
use cmq_crds::queue::status::SourceStatus;
use jiff::Timestamp;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;

use super::links::{Link, has};
use crate::coarse::two_digits;
use crate::condition::{self, ConditionType, Finding, State};
use crate::queue_state::{conditions_of, drain_target};
use crate::reason::Reason;
use crate::verdict::told;

/// How far `lastMoveTime` lags at most while the counts stay the same. A bridge that keeps up would cause a write each minute.
const LAST_MOVE_STEP_SECONDS: i64 = 600;

pub(super) fn drainable(queue: &Queue, drain: &Link<Secret>) -> Option<Finding> {
    let finding = |state, reason, message| Finding::new(ConditionType::Drainable, state, reason, message);
    match drain {
        Link::Unknown => condition::recorded(conditions_of(queue), ConditionType::Drainable),
        Link::Removed => None,
        Link::Broken(verdict) => Some(finding(State::False, verdict.reason, verdict.message())),
        Link::Open(_) => {
            let message = format!("Queue {} may take all messages.", drain_target(queue)?);
            Some(finding(State::True, Reason::DrainAllowed, message))
        }
    }
}

/// `SourceDrained` where nobody counts. An old `True` would say that the source can go.
pub(super) fn uncounted(queue: &Queue) -> Option<Finding> {
    let may_have = queue.spec.definition.source.is_some() || has(queue, ConditionType::SourceDrained);
    let message = "The messages at the source are not counted yet.";
    may_have.then(|| drained(State::Unknown, Reason::SourceMoving, message))
}

/// The condition and the counts. `report` is from the last walk over the Broker, and counts only if that still `serves`.
pub(super) fn source(
    queue: &Queue,
    link: &Link<Source>,
    report: Option<&Report>,
    serves: bool,
) -> (Option<Finding>, Option<SourceStatus>) {
    let shown = queue.status.as_ref().and_then(|status| status.source.clone());
    let conditions = conditions_of(queue);
    // That of an earlier spec may be about another source.
    let is_current = condition::find(conditions, ConditionType::SourceDrained)
        .is_some_and(|old| old.observed_generation == queue.metadata.generation);
    let recorded = condition::recorded(conditions, ConditionType::SourceDrained).filter(|_| is_current);
    let was_reported = recorded.as_ref().is_some_and(|old| {
        old.state != State::Unknown
            && matches!(old.reason, Reason::Drained | Reason::SourceMoving | Reason::SourceFailing)
    });
    let report = match link {
        Link::Removed => return (None, None),
        Link::Broken(verdict) => {
            return (Some(drained(State::False, verdict.reason, &verdict.message())), None);
        }
        Link::Unknown if !was_reported => return (recorded.or_else(|| uncounted(queue)), shown),
        _ if !serves => return (uncounted(queue), shown),
        Link::Unknown => report,
        Link::Open(source) => report.filter(|report| report.url == source.url),
    };
    match report.and_then(|report| Some((finding_of(report)?, report))) {
        Some((finding, report)) => (Some(finding), counts(report, shown)),
        None => (recorded.filter(|_| was_reported).or_else(|| uncounted(queue)), shown),
    }
}

/// `None` from a broker that has just started.
fn finding_of(report: &Report) -> Option<Finding> {
    let (state, reason) = match report.state {
        SourceState::Starting | SourceState::Other => return None,
        SourceState::Drained => (State::True, Reason::Drained),
        SourceState::Moving | SourceState::Waiting => (State::False, Reason::SourceMoving),
        SourceState::Failing => (State::False, Reason::SourceFailing),
    };
    Some(drained(state, reason, &told(reason, report.reason.as_deref().unwrap_or_default())))
}

/// Each pod knows only its own last move, and forgets it when it restarts. So the later time stays.
fn counts(report: &Report, shown: Option<SourceStatus>) -> Option<SourceStatus> {
    let Some(counts) = report.counts else { return shown };
    let stored = shown.as_ref().and_then(|shown| shown.last_move_time.clone());
    let before = stored.as_ref().map(|time| time.0.as_second());
    let mut status = SourceStatus {
        ready: two_digits(counts.ready),
        in_flight: two_digits(counts.in_flight),
        delayed: two_digits(counts.delayed),
        last_move_time: stored,
    };
    let step = if shown.as_ref() == Some(&status) { LAST_MOVE_STEP_SECONDS } else { 1 };
    let reported = report.last_move_ms.and_then(|at_ms| i64::try_from(at_ms / 1_000).ok());
    let later = reported.filter(|second| before.is_none_or(|before| *second >= before + step));
    if let Some(time) = later.and_then(|second| Timestamp::from_second(second).ok()) {
        status.last_move_time = Some(Time(time));
    }
    Some(status)
}

fn drained(state: State, reason: Reason, message: &str) -> Finding {
    Finding::new(ConditionType::SourceDrained, state, reason, message)
}

#[cfg(test)]
mod tests;
