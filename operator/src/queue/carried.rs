//! The fields that the Queue type of 0.2.0 cannot hold. They travel as the fields of [`crate::sharing`] do.

use cmq_crds::current;
use cmq_crds::queue::schedule::{Schedule, ScheduleStatus};
use cmq_crds::queue::{Queue, QueueSpec};
use kube::ResourceExt;
use serde::de::DeserializeOwned;
use serde_json::Value;

const TRACE: &str = "/spec/trace";
const SCHEDULES: &str = "/spec/schedules";
const SCHEDULE_STATUSES: &str = "/status/schedules";

/// Copies the fields of a Queue to its annotations.
pub(crate) fn carry(kind: &str, object: &mut Value) {
    for pointer in [TRACE, SCHEDULES, SCHEDULE_STATUSES] {
        if let Some(text) = object.pointer(pointer).filter(|_| kind == "Queue").map(Value::to_string) {
            object["metadata"]["annotations"][annotation(pointer)] = text.into();
        }
    }
}

/// A spec with the newer fields of a Queue that was read through [`crate::watch`].
pub(super) fn complete(spec: QueueSpec, queue: &Queue) -> current::QueueSpec {
    let mut spec = current::QueueSpec::from(spec);
    spec.trace = field(queue, TRACE);
    spec.schedules = field(queue, SCHEDULES);
    spec
}

pub(super) fn schedule_statuses(queue: &Queue) -> Vec<ScheduleStatus> {
    field(queue, SCHEDULE_STATUSES)
}

/// Whether the spec or the status has a schedule.
pub(super) fn has_schedules(queue: &Queue) -> bool {
    !schedule_statuses(queue).is_empty() || !field::<Vec<Schedule>>(queue, SCHEDULES).is_empty()
}

fn field<T: DeserializeOwned + Default>(queue: &Queue, pointer: &str) -> T {
    let text = queue.annotations().get(&annotation(pointer));
    text.and_then(|text| serde_json::from_str(text).ok()).unwrap_or_default()
}

/// The API server refuses this key, so no user can forge it.
fn annotation(pointer: &str) -> String {
    format!("cmq.dev{pointer} (in memory)")
}
