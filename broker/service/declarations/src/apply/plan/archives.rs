//! What keeps the archive of a topic, and what a replay needs.

use cmq_admin::FieldChange;
use cmq_admin::topics::{
    Archive, DeclaredSubscription, DeclaredTopic, ReplaySpan, SubscriptionDeletion, shortens_archive,
};
use cmq_queues::schedules::rfc3339;
use cmq_topics::declare::new_replay;
use cmq_topics::omission::Guarded;
use cmq_topics::{Subscription, Topic};

use super::topics::Homes;
use super::{Planner, StepId, owner_of};

impl Planner<'_> {
    /// Keeps the bounds of an archive, unless it is accepted that it keeps less.
    pub(super) fn guard_archive(&mut self, step: StepId, old: &Topic, new: &mut DeclaredTopic) {
        let Some(had) = old.settings.archive else { return };
        if shortens_archive(Some(had), new.archive) {
            let effect = new.archive.map_or("loses its archive".into(), |wanted| {
                let size = wanted.max_bytes.map(|bytes| format!(" and {bytes} bytes")).unwrap_or_default();
                format!("limits its archive to {} s{size}", wanted.retention_seconds)
            });
            if !self.may_lose_by(step, Guarded::Archive, &effect, self.archived(old)) {
                let shares_history = new.archive.unwrap_or(had).shares_history;
                new.archive = Some(Archive { shares_history, ..had });
            }
        }
        if had.shares_history && new.archive.is_some_and(|kept| !kept.shares_history) {
            self.list_minor(step, "no longer shares its history");
        }
    }

    /// Whether a topic that the manifests no longer declare may take its archive along.
    pub(super) fn may_delete_archive(&mut self, step: StepId, topic: &Topic) -> bool {
        let archived = self.archived(topic);
        // A topic that is leaving was let go before, perhaps before a restart.
        if archived == 0 || topic.is_leaving() {
            return true;
        }
        if topic.deletion_policy() == SubscriptionDeletion::Delete {
            return self.may_lose(step, "loses its archive", archived);
        }
        let step = &mut self.plan.steps[step];
        step.keeps = archived;
        step.waits = Some(
            "it stays while its archive has messages; to drop them, first declare it with deletionPolicy: Delete".into(),
        );
        false
    }

    /// Whether a subscription would order a replay from a topic that has no archive after the plan.
    pub(super) fn lacks_archive(
        &self,
        item: &DeclaredSubscription,
        old: Option<&Subscription>,
        homes: &Homes<'_>,
    ) -> bool {
        let present = homes.get(&owner_of(&item.topic)).copied().flatten();
        let old = old.filter(|old| present.is_some_and(|topic| topic.name == old.topic_name));
        if new_replay(item, old).is_none() {
            return false;
        }
        match self.plan.work.topics.iter().find(|(_, (topic, _))| topic.object == item.topic) {
            Some((_, (planned, _))) => planned.archive.is_none(),
            None => present.is_none_or(|topic| topic.settings.archive.is_none()),
        }
    }

    fn archived(&self, topic: &Topic) -> u64 {
        self.present.archived.get(&topic.id).copied().unwrap_or_default()
    }
}

/// The replay that a declaration orders, as a change for people.
pub(super) fn replay_change(old: &Subscription, item: &DeclaredSubscription) -> Option<FieldChange> {
    let show = |span: ReplaySpan| {
        let until = span.until_ms.map(|until_ms| format!(" until {}", rfc3339(until_ms))).unwrap_or_default();
        format!("from {}{until}", rfc3339(span.from_ms))
    };
    let to = show(new_replay(item, Some(old))?);
    Some(FieldChange { field: "replay".into(), from: old.declared_replay().map_or("none".into(), show), to })
}
