//! What the spec and the status of a Queue say, for all controllers. Pure.

use cmq_crds::queue::schedule::ScheduleStatus;
use cmq_crds::queue::{Queue, QueueLink};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition;
use kube::ResourceExt;

use crate::condition::{self, ConditionType};
use crate::wakes::Key;

/// The Broker that a Queue is on.
pub(crate) enum Home {
    /// It refers to this one.
    Shared(Key),
    /// It makes this one for itself.
    Own(Key),
}

impl Home {
    pub(crate) fn of(queue: &Queue) -> Self {
        let namespace = queue.namespace().unwrap_or_default();
        match &queue.spec.broker_ref {
            Some(broker) => {
                Self::Shared(Key::new(broker.namespace.clone().unwrap_or(namespace), broker.name.clone()))
            }
            None => Self::Own(Key::new(namespace, queue.own_broker_name())),
        }
    }

    pub(crate) fn broker(&self) -> &Key {
        let (Self::Shared(broker) | Self::Own(broker)) = self;
        broker
    }

    pub(crate) fn is_own(&self) -> bool {
        matches!(self, Self::Own(_))
    }
}

/// The Broker of a Queue, where it does not matter whose it is.
pub(crate) fn broker_of(queue: &Queue) -> Key {
    let (Home::Shared(broker) | Home::Own(broker)) = Home::of(queue);
    broker
}

/// Whether a broker has ever taken the queue. Unlike the conditions, this outlasts an outage.
pub(crate) fn was_declared(queue: &Queue) -> bool {
    queue.status.as_ref().is_some_and(|status| status.attributes.is_some())
}

/// Whether the broker has the queue, as far as its status knows.
pub(crate) fn is_on_broker(queue: &Queue) -> bool {
    let conditions = conditions_of(queue);
    condition::is_true(conditions, ConditionType::Ready)
        || condition::is_true(conditions, ConditionType::InSync)
}

pub(crate) fn conditions_of(queue: &Queue) -> &[Condition] {
    queue.status.as_ref().map(|status| status.conditions.as_slice()).unwrap_or_default()
}

/// The Queue that `spec.source.queueRef` names.
pub(crate) fn source_queue(queue: &Queue) -> Option<Key> {
    Some(linked(queue, queue.spec.definition.source.as_ref()?.queue_ref.as_ref()?))
}

/// The Queue that `spec.drainTo` names.
pub(crate) fn drain_target(queue: &Queue) -> Option<Key> {
    Some(linked(queue, queue.spec.definition.drain_to.as_ref()?))
}

fn linked(queue: &Queue, link: &QueueLink) -> Key {
    let (namespace, name) = link.within(queue.metadata.namespace.as_deref().unwrap_or_default());
    Key::new(namespace, name)
}

/// Whether its broker has taken a drain key. This outlasts an outage.
pub(crate) fn is_drainable(queue: &Queue) -> bool {
    condition::is_true(conditions_of(queue), ConditionType::Drainable)
}

/// The schedules that the status shows.
pub(crate) fn schedule_statuses(queue: &Queue) -> &[ScheduleStatus] {
    queue.status.as_ref().map(|status| status.schedules.as_slice()).unwrap_or_default()
}

/// Whether the spec or the status has a schedule.
pub(crate) fn has_schedules(queue: &Queue) -> bool {
    !queue.spec.definition.schedules.is_empty() || !schedule_statuses(queue).is_empty()
}
