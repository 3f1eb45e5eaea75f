//! Which links to dead-letter queues are allowed, and how they come back after their target was deleted.

use std::iter::successors;
use std::sync::Arc;

use super::{Catalogue, QueueEntry, Realm};
use crate::attributes::{AttributesPatch, DEAD_LETTER_SOURCES_MAX, DeadLetterChange, QueueId};

impl Catalogue {
    /// Whether the dead letters of `source` may go to `target`: no cycle may result, and in engine version 1 no chain.
    pub(super) fn may_link(&self, source: QueueId, target: QueueId) -> bool {
        if self.engine.has_sqs_rules() {
            !self.closes_cycle(source, target)
        } else {
            !self.sources.contains_key(&source) && self.dead_letter_queue(target).is_none()
        }
    }

    /// As [`Catalogue::may_link`], in a repair. If the engine version is among the losses, chains are kept.
    pub(super) fn may_keep_link(&self, source: QueueId, target: QueueId) -> bool {
        if self.engine.number == 0 {
            !self.closes_cycle(source, target)
        } else {
            self.may_link(source, target)
        }
    }

    fn closes_cycle(&self, source: QueueId, target: QueueId) -> bool {
        // Bounded, because rows that a repair has not mended yet may hold a cycle.
        let mut chain =
            successors(Some(target), |id| self.dead_letter_queue(*id)).take(self.queues.len() + 1);
        self.sources.contains_key(&source) && chain.any(|id| id == source)
    }

    fn dead_letter_queue(&self, id: QueueId) -> Option<QueueId> {
        Some(self.attributes_of(id)?.dead_letter?.queue)
    }

    /// Binds the former sources of a deleted queue to the new queue of its name. Returns whether there were any.
    pub(super) fn reattach_sources(&mut self, target: &str) -> bool {
        let waiting =
            self.detached.range((Box::from(target), QueueId(0))..=(Box::from(target), QueueId(u32::MAX)));
        let sources = Vec::from_iter(waiting.map(|(_, id)| self.queues[&self.names[id]].clone()));
        let of_team = |queue: &&Arc<QueueEntry>| {
            self.engine.has_tenants()
                && queue.owner.as_ref().is_none_or(|it| it.object.realm == Realm::Cluster)
        };
        let team =
            self.queues.get(target).filter(of_team).and_then(|queue| queue.tenant().map(str::to_owned));
        for source in &sources {
            let Some((_, rule)) = source.labels.detached_dead_letter() else { continue };
            // Any team can declare a freed name, and must not get the dead letters of others by that.
            let may_bind = team.as_ref().is_none_or(|team| source.tenant() == Some(team));
            let bind = may_bind.then(|| DeadLetterChange::Bind { queue: target.into(), rule });
            // A policy that the new queue cannot serve is removed, so that it does not read as being in force.
            for dead_letter in bind.into_iter().chain([DeadLetterChange::Unbind]) {
                let patch = AttributesPatch { dead_letter, ..AttributesPatch::default() };
                if self.patch(&source.name, &patch, &[], DEAD_LETTER_SOURCES_MAX).is_ok() {
                    break;
                }
            }
        }
        !sources.is_empty()
    }
}
