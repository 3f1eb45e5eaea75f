//! From engine version 3 on, every hidden queue is a [relay](QueueAttributes::is_relay).
//!
//! The catalogue sets their attributes itself. So all change with the entry that raises the version, and a broker that has yet to hear
//! of it cannot change one back.

use std::sync::Arc;

use crate::attributes::{
    DeduplicationScope, MAX_IN_FLIGHT, MAX_MESSAGES, QueueAttributes, QueueId, QueueKind,
};
use crate::catalogue::{Applied, Catalogue, QueueEntry, Role};
use crate::version::EngineVersion;

/// Begins the name of the entry that holds the parked copies of a subscription. Its [`Role::topic`] is that subscription.
pub const PARKED_PREFIX: &str = "parked:";
/// The name of the entry that holds up transfers while a backup captures the shards. It has the role of a topic, and counts as none.
pub const FENCE_NAME: &str = "fence:backup";
/// Twice the age at which the service takes a copy out of its outbox, so that a dead-letter queue can be waited for.
pub(in crate::catalogue) const OUTBOX_RETENTION_SECONDS: u32 = 28 * 86_400;

impl QueueEntry {
    /// Whether it is the entry of [`FENCE_NAME`].
    pub fn is_fence(&self) -> bool {
        &*self.name == FENCE_NAME
    }

    /// The subscription whose parked copies it holds.
    pub fn parks_for(&self) -> Option<QueueId> {
        self.role.topic().filter(|_| self.name.starts_with(PARKED_PREFIX))
    }
}

impl Catalogue {
    pub(in crate::catalogue) fn raise(&mut self, version: &EngineVersion) -> Applied {
        self.engine.raise(version);
        let is_outdated = |entry: &&Arc<QueueEntry>| entry.role != Role::Queue && !entry.attributes.is_relay;
        let outdated = Vec::from_iter(self.queues.values().filter(is_outdated).cloned());
        if !self.engine.has_relays() || outdated.is_empty() {
            return Ok((None, None));
        }
        for old in outdated {
            let attributes = self.hidden_attributes(old.role.topic(), &old.attributes);
            self.store(QueueEntry { attributes, ..QueueEntry::clone(&old) })?;
        }
        Ok((None, Some(self.reloaded())))
    }

    /// The attributes that a hidden queue below `parent` gets.
    pub(super) fn hidden_attributes(
        &self,
        parent: Option<QueueId>,
        wanted: &QueueAttributes,
    ) -> QueueAttributes {
        let mut attributes = QueueAttributes { dead_letter: None, is_archive: false, ..wanted.clone() };
        if !self.engine.has_relays() {
            return attributes;
        }
        (attributes.is_relay, attributes.settings.groups) = (true, None);
        let Some(parent) = parent.and_then(|id| self.find_hidden(id).ok()) else { return attributes };
        // The service bounds backlogs before a publish. A refusal here would come in the middle of a fan-out.
        (attributes.settings.max_messages, attributes.settings.max_in_flight) =
            (*MAX_MESSAGES.end(), *MAX_IN_FLIGHT.end());
        if let Role::Topic(_) = parent.role {
            attributes.settings.retention_seconds = OUTBOX_RETENTION_SECONDS;
            // Engine version 2 leaves the outboxes of FIFO topics empty, so their kind can change.
            if parent.attributes.kind != QueueKind::Standard {
                attributes.kind = QueueKind::Fifo { deduplication: DeduplicationScope::Queue };
            }
        }
        attributes
    }
}
