//! The released forms of [`Service::declare_queues`].

#![allow(deprecated)]

use std::collections::HashMap;

use cmq_admin::schedules::Schedule;
use cmq_engine::catalogue::{ObjectRef, Realm};

use super::{Declared, Leaving, QueueDeclaration, WantedQueue};
use crate::Service;

/// The traces and schedules of wanted queues, by their objects. A [`QueueDeclaration`] has them itself.
#[derive(Clone, Debug, Default)]
#[deprecated(since = "0.5.0", note = "use `QueueDeclaration`")]
pub struct Extras(HashMap<ObjectRef, (bool, Vec<Schedule>)>);

impl Extras {
    /// Sets those of one object. The schedules must have passed [`schedules::check`](crate::schedules::check).
    pub fn set(&mut self, object: ObjectRef, trace: bool, schedules: &[Schedule]) {
        self.0.insert(object, (trace, schedules.to_vec()));
    }

    pub(crate) fn declarations(
        &self,
        wanted: impl IntoIterator<Item = WantedQueue>,
    ) -> Vec<QueueDeclaration> {
        let complete = |base: WantedQueue| {
            let (trace, schedules) = self.0.get(&base.owner.object).cloned().unwrap_or_default();
            QueueDeclaration { trace, schedules, ..base.into() }
        };
        wanted.into_iter().map(complete).collect()
    }
}

impl Service {
    /// [`Service::declare_queues`] without traces and schedules.
    #[deprecated(since = "0.5.0", note = "use `declare_queues`")]
    pub async fn declare(&self, realm: Realm, wanted: &[WantedQueue], leaving: Leaving<'_>) -> Declared {
        self.declare_with(realm, wanted, &Extras::default(), leaving).await
    }

    /// [`Service::declare_queues`] with the types of 0.3.0.
    #[deprecated(since = "0.5.0", note = "use `declare_queues`")]
    pub async fn declare_with(
        &self,
        realm: Realm,
        wanted: &[WantedQueue],
        extras: &Extras,
        leaving: Leaving<'_>,
    ) -> Declared {
        self.declare_queues(realm, &extras.declarations(wanted.to_vec()), leaving).await
    }
}
