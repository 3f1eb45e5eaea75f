//! The parts of a declaration that the catalogue stores as labels.

use cmq_cluster::grants;
use cmq_engine::catalogue::Labels;
use cmq_queues::schedules;

use super::QueueDeclaration;

impl QueueDeclaration {
    /// Its new schedules start at `start_ms`, or else at the stamp of the command.
    pub(crate) fn labels(&self, start_ms: Option<u64>) -> Labels {
        let schedules = schedules::encode(&self.definition.schedules);
        self.link_labels()
            .with_grants(self.grants_label().as_deref())
            .with_trace(self.definition.trace)
            .with_declarer(self.declarer.as_ref())
            .with_schedules(schedules.as_deref())
            .declared_at(schedules.and(start_ms))
    }

    /// Its source and its drain key.
    pub(crate) fn link_labels(&self) -> Labels {
        self.links.labels(self.definition.drain_to.as_ref().map(|link| link.within(&self.owner.namespace)))
    }

    pub(crate) fn grants_label(&self) -> Option<String> {
        grants::encode(&self.definition.grants, &self.owner.namespace)
    }

    /// Whether the `stored` labels have all that a user can set.
    pub(super) fn is_in(&self, stored: &Labels) -> bool {
        stored.grants() == self.grants_label().as_deref()
            && stored.is_traced() == self.definition.trace
            && stored.schedules() == schedules::encode(&self.definition.schedules).as_deref()
            && Labels::default().with_links_of(stored) == self.link_labels()
    }

    pub(super) fn changes_declarer(&self, stored: &Labels) -> bool {
        self.declarer.is_some() && self.declarer != stored.declarer()
    }
}
