//! What the spec and the status of a Queue say, for all controllers. Pure.

use cmq_crds::queue::Queue;
use cmq_crds::queue::schedule::ScheduleStatus;
use kube::ResourceExt;

use crate::condition::{self, ConditionType};
use crate::wakes::Key;

/// The Broker that a Queue is on: the one that it refers to, or its own.
pub(crate) fn broker_of(queue: &Queue) -> Key {
    let namespace = queue.namespace().unwrap_or_default();
    match &queue.spec.broker_ref {
        Some(broker) => Key::new(broker.namespace.clone().unwrap_or(namespace), broker.name.clone()),
        None => Key::new(namespace, queue.own_broker_name()),
    }
}

/// Whether a broker has ever taken the queue. Unlike the conditions, this outlasts an outage.
pub(crate) fn was_declared(queue: &Queue) -> bool {
    queue.status.as_ref().is_some_and(|status| status.attributes.is_some())
}

/// Whether the broker has the queue, as far as its status knows.
pub(crate) fn is_on_broker(queue: &Queue) -> bool {
    let conditions = queue.status.as_ref().map(|status| status.conditions.as_slice()).unwrap_or_default();
    condition::is_true(conditions, ConditionType::Ready)
        || condition::is_true(conditions, ConditionType::InSync)
}

/// The schedules that the status shows.
pub(crate) fn schedule_statuses(queue: &Queue) -> &[ScheduleStatus] {
    queue.status.as_ref().map(|status| status.schedules.as_slice()).unwrap_or_default()
}

/// Whether the spec or the status has a schedule.
pub(crate) fn has_schedules(queue: &Queue) -> bool {
    !queue.spec.schedules.is_empty() || !schedule_statuses(queue).is_empty()
}
