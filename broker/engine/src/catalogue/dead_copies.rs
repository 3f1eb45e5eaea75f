//! Lets the dead letters of subscriptions live as long as they would have in their outbox, from engine version 4 on.
//!
//! They reach their queue as ordinary sends, so a shard cannot raise a [floor](crate::retention::RetentionFloor) for them. Instead the service
//! marks the queue before the first one, and the catalogue gives shards a longer retention for it. Clients still see the queue's own.

use super::keys::DEAD_COPIES;
use super::topics::OUTBOX_RETENTION_SECONDS;
use super::{Applied, Catalogue, CatalogueRefusal, Labels, QueueEntry};
use crate::attributes::{QueueAttributes, QueueId};

impl Labels {
    pub(super) fn with_dead_copies(&self, has_any: bool) -> Self {
        self.with(&[(DEAD_COPIES.into(), has_any.then(Box::default))])
    }
}

impl QueueEntry {
    /// Whether [`KeepDeadCopies`](super::CatalogueOperation::KeepDeadCopies) is in force.
    pub fn keeps_dead_copies(&self) -> bool {
        self.labels.get(DEAD_COPIES).is_some()
    }

    /// The attributes by which shards work.
    pub fn attributes_in_force(&self) -> QueueAttributes {
        let least = if self.keeps_dead_copies() { OUTBOX_RETENTION_SECONDS } else { 0 };
        let retention_seconds = self.attributes.retention_seconds.max(least);
        QueueAttributes { retention_seconds, ..self.attributes.clone() }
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
        if old.keeps_dead_copies() {
            return Ok((Some(old.id), None));
        }
        self.store(QueueEntry { labels: old.labels.with_dead_copies(true), ..QueueEntry::clone(&old) })
    }
}
