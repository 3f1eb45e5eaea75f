//! Conversions between the released Broker and Queue types and the [current](cmq_crds::current) ones, on which the operator runs.
//!
//! Public functions keep the released types in their signatures. Each converts its arguments once, in a module `compat` beside the code
//! that it calls, and so sees only the fields of those types.

use std::panic::RefUnwindSafe;

use cmq_crds::current::{self, OwnBrokerSpec};
use cmq_crds::{broker, queue};

use crate::consent::{InForce, Review};

// These were released with this auto trait, which the locks of `parking_lot` lack.
impl RefUnwindSafe for crate::queue::counts::Counts {}
impl RefUnwindSafe for crate::retry::Failures {}
impl RefUnwindSafe for crate::wakes::Wakes {}
impl RefUnwindSafe for crate::neighbours::Neighbours {}

/// A kind that has a released type with fewer fields.
pub(crate) trait HasReleased {
    type Released;

    /// The fields that the released type lacks get their defaults.
    fn from_released(released: &Self::Released) -> Self;

    fn to_released(&self) -> Self::Released;
}

impl HasReleased for current::Broker {
    type Released = broker::Broker;

    fn from_released(released: &broker::Broker) -> Self {
        let broker::Broker { metadata, spec, status } = released.clone();
        Self { metadata, spec: OwnBrokerSpec::from(spec).into(), status }
    }

    fn to_released(&self) -> broker::Broker {
        let (metadata, status) = (self.metadata.clone(), self.status.clone());
        broker::Broker { metadata, spec: released_spec(&self.spec), status }
    }
}

impl HasReleased for current::Queue {
    type Released = queue::Queue;

    fn from_released(released: &queue::Queue) -> Self {
        let queue::Queue { metadata, spec, status } = released.clone();
        Self { metadata, spec: spec.into(), status: status.map(Into::into) }
    }

    fn to_released(&self) -> queue::Queue {
        let broker = self.spec.broker.as_ref().map(released_spec);
        let spec = queue::QueueSpec { broker, ..(*self.spec).clone() };
        queue::Queue { metadata: self.metadata.clone(), spec, status: self.status.as_deref().cloned() }
    }
}

impl<K: HasReleased> InForce<K> {
    /// An object that a program hands in. Its spec counts as the one in force.
    pub(crate) fn from_released(released: &K::Released) -> Self {
        Self::new(K::from_released(released), Review::default())
    }
}

/// `Deref` is not enough: the spec that it gives has `None` in the three blocks that have successors.
pub(crate) fn released_spec(spec: &OwnBrokerSpec) -> broker::BrokerSpec {
    broker::BrokerSpec {
        backup: spec.backup.as_deref().cloned(),
        restore: spec.restore.as_deref().cloned(),
        push: spec.push.as_deref().cloned(),
        ..(**spec).clone()
    }
}
