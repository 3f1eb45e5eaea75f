//! The settings of a declared queue that the catalogue stores as labels: the codec between a [`QueueDeclaration`] and an entry.

use cmq_admin::schedules::Schedule;
use cmq_engine::catalogue::{Declarer, Labels};
use serde_json::{Value, json};

use super::QueueDeclaration;
use crate::{grants, schedules};

/// Each setting in the form of its label, so that equal settings compare equal.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct DeclaredLabels {
    grants: Option<String>,
    trace: bool,
    schedules: Option<String>,
    declarer: Option<Box<Declarer>>,
    /// When new schedules start.
    start_ms: Option<u64>,
}

impl DeclaredLabels {
    pub(crate) fn of(QueueDeclaration { base, trace, schedules, declarer }: &QueueDeclaration) -> Self {
        let grants = grants::encode(&base.grants, &base.owner.object.namespace);
        Self {
            grants,
            trace: *trace,
            schedules: schedules::encode(schedules),
            declarer: declarer.clone().map(Box::new),
            start_ms: None,
        }
    }

    pub(crate) fn in_force(labels: &Labels) -> Self {
        let [grants, schedules] = [labels.grants(), labels.schedules()].map(|text| text.map(Into::into));
        Self {
            grants,
            trace: labels.is_traced(),
            schedules,
            declarer: labels.declarer().map(Box::new),
            start_ms: None,
        }
    }

    /// Whether the `stored` labels have all that a user can set.
    pub(super) fn has_settings_of(&self, stored: &Labels) -> bool {
        Self { declarer: self.declarer.clone(), ..Self::in_force(stored) } == *self
    }

    pub(super) fn changes_declarer(&self, stored: &Labels) -> bool {
        self.declarer.as_deref().is_some_and(|new| Some(new) != stored.declarer().as_ref())
    }

    pub(super) fn encode(&self) -> Labels {
        let labels = Labels::default()
            .with_grants(self.grants())
            .with_trace(self.trace)
            .with_declarer(self.declarer.as_deref());
        labels.with_schedules(self.schedules.as_deref()).declared_at(self.start_ms)
    }

    /// Adds the `fields` that the plan of an apply compares. It shows grants in a form of their own.
    pub(crate) fn show(&self, fields: &mut Value) {
        fields["trace"] = json!(self.trace);
        fields["schedules"] = self.schedules().iter().map(|it| (it.name.clone(), json!(it))).collect();
    }

    pub(crate) fn grants(&self) -> Option<&str> {
        self.grants.as_deref()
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
}
