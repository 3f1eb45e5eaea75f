//! Lets the dead letters of subscriptions live as long as they would have in their outbox, from engine version 4 on.
//!
//! They reach their queue as ordinary sends, so a shard cannot raise a [floor](crate::retention::RetentionFloor) for them. Instead the service
//! marks the queue before it sends them, and the catalogue gives shards a longer retention for it. Clients still see the queue's own.
//!
//! A purge ends the mark. From engine version 5 on, a lowered retention does too, and so does the service when the dead letters have gone.

use super::keys::DEAD_COPIES;
use super::topics::OUTBOX_RETENTION_SECONDS;
use super::{Applied, Catalogue, CatalogueRefusal, Labels, QueueEntry};
use crate::attributes::{QueueAttributes, QueueId, QueueSettings};

/// Milliseconds for which the mark of dead copies stays at least. Copies that are sent well within that time need no new one.
pub const DEAD_COPIES_LEASE_MS: u64 = 600_000;

impl Labels {
    pub(super) fn without_dead_copies(&self) -> Self {
        self.with(&[(DEAD_COPIES.into(), None)])
    }
}

impl QueueEntry {
    /// Whether [`KeepDeadCopies`](super::CatalogueCommand::KeepDeadCopies) is in force.
    pub fn keeps_dead_copies(&self) -> bool {
        self.labels.get(DEAD_COPIES).is_some()
    }

    /// The stamp of the latest [`KeepDeadCopies`](super::CatalogueCommand::KeepDeadCopies). Engine version 4 notes none.
    pub fn dead_copies_marked_ms(&self) -> Option<u64> {
        self.labels.get(DEAD_COPIES)?.parse().ok()
    }

    /// The attributes by which shards work.
    pub fn attributes_in_force(&self) -> QueueAttributes {
        let least = if self.keeps_dead_copies() { OUTBOX_RETENTION_SECONDS } else { 0 };
        let retention_seconds = self.attributes.settings.retention_seconds.max(least);
        QueueAttributes {
            settings: QueueSettings { retention_seconds, ..self.attributes.settings },
            ..self.attributes.clone()
        }
    }
}

impl Catalogue {
    /// See [`QueueEntry::attributes_in_force`]. None: there is no such queue.
    pub fn attributes_in_force(&self, id: QueueId) -> Option<QueueAttributes> {
        Some(self.queues.get(self.names.get(&id)?)?.attributes_in_force())
    }

    /// Ignores the limits of labels, because a client's tags must not hold up dead letters.
    pub(super) fn keep_dead_copies(&mut self, id: QueueId) -> Applied {
        let old = self.entry(id).cloned().ok_or(CatalogueRefusal::Missing)?;
        let mark = if self.engine.has_bounded_floors() { self.stamp_ms.to_string() } else { String::new() };
        let labels = old.labels.with(&[(DEAD_COPIES.into(), Some(mark.into()))]);
        if labels == old.labels {
            return Ok((Some(old.id), None));
        }
        self.store(QueueEntry { labels, ..QueueEntry::clone(&old) })
    }

    pub(super) fn end_dead_copies(&mut self, id: QueueId) -> Applied {
        let old = self.entry(id).cloned().ok_or(CatalogueRefusal::Missing)?;
        let ends_ms = old.dead_copies_marked_ms().map(|at_ms| at_ms.saturating_add(DEAD_COPIES_LEASE_MS));
        if ends_ms.is_none_or(|ends_ms| self.stamp_ms < ends_ms) {
            return Err(CatalogueRefusal::Changed);
        }
        self.store(QueueEntry { labels: old.labels.without_dead_copies(), ..QueueEntry::clone(&old) })
    }
}
