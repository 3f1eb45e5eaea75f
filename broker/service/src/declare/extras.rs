//! What a declaration says beyond [`WantedQueue`](super::WantedQueue), which is released and cannot grow.

use std::collections::HashMap;

use cmq_admin::schedules::Schedule;
use cmq_engine::catalogue::{Labels, ObjectRef};

use crate::schedules;

/// Why a declaration is in force without its extras.
pub const NEEDS_UPGRADE: &str = "schedules and changes of spec.trace wait for the upgrade to engine version 3; finish it: POST /api/v1/upgrade/finish";

/// The traces and schedules of wanted queues, by their objects.
#[derive(Clone, Debug, Default)]
pub struct Extras(HashMap<ObjectRef, Extra>);

/// Those of one queue.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Extra {
    pub(crate) trace: bool,
    /// In the form of the label.
    schedules: Option<String>,
    /// When the new ones start.
    start_ms: Option<u64>,
}

impl Extras {
    /// Sets those of one object. The schedules must have passed [`schedules::check`].
    pub fn set(&mut self, object: ObjectRef, trace: bool, schedules: &[Schedule]) {
        self.0.insert(object, Extra { trace, schedules: schedules::encode(schedules), start_ms: None });
    }

    pub(super) fn has_schedules(&self) -> bool {
        self.0.values().any(|extra| extra.schedules.is_some())
    }

    pub(crate) fn of(&self, object: &ObjectRef) -> Extra {
        self.0.get(object).cloned().unwrap_or_default()
    }
}

impl Extra {
    pub(crate) fn in_force(labels: &Labels) -> Self {
        Self { trace: labels.is_traced(), schedules: labels.schedules().map(Into::into), start_ms: None }
    }

    pub(crate) fn schedules(&self) -> Vec<Schedule> {
        self.schedules.iter().flat_map(|lines| lines.lines()).filter_map(schedules::decode).collect()
    }

    pub(super) fn without_schedules(self) -> Self {
        Self { schedules: None, ..self }
    }

    pub(super) fn start_schedules(&mut self, now_ms: u64) {
        self.start_ms = self.schedules.is_some().then_some(now_ms);
    }

    pub(super) fn labels(&self) -> Labels {
        Labels::default()
            .with_trace(self.trace)
            .with_schedules(self.schedules.as_deref())
            .declared_at(self.start_ms)
    }

    /// Whether a declaration has left the `stored` labels without a part of this.
    pub(super) fn awaits_upgrade(&self, stored: &Labels) -> bool {
        self.trace != stored.is_traced() || self.schedules.is_some() && stored.schedules().is_none()
    }
}
