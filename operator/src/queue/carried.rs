//! The [carried](crate::carried) fields that are about a queue itself.

use cmq_crds::current;
use cmq_crds::queue::schedule::{Schedule, ScheduleStatus};
use cmq_crds::queue::{Queue, QueueSpec};

use crate::carried::{SCHEDULE_STATUSES, SCHEDULES, TRACE, field};

/// A spec with the newer fields of a Queue that was read through [`crate::watch`].
pub(super) fn complete(spec: QueueSpec, queue: &Queue) -> current::QueueSpec {
    let mut spec = current::QueueSpec::from(spec);
    spec.trace = field(queue, TRACE).unwrap_or_default();
    spec.schedules = schedules(queue);
    spec
}

pub(super) fn schedule_statuses(queue: &Queue) -> Vec<ScheduleStatus> {
    field(queue, SCHEDULE_STATUSES).unwrap_or_default()
}

/// Whether the spec or the status has a schedule.
pub(super) fn has_schedules(queue: &Queue) -> bool {
    !schedule_statuses(queue).is_empty() || !schedules(queue).is_empty()
}

fn schedules(queue: &Queue) -> Vec<Schedule> {
    field(queue, SCHEDULES).unwrap_or_default()
}
