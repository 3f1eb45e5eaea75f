//! The archive of a topic: a hidden queue that keeps its publishes, from engine version 6 on.
//!
//! The command that stores a topic also creates, changes or deletes its archive. So no broker ever sees one of them without the other.

use std::sync::Arc;

use super::{TopicPut, TopicRefusal};
use crate::attributes::{QueueAttributes, QueueId, QueueSettings};
use crate::catalogue::{Applied, Catalogue, CatalogueEvent, CatalogueRefusal, QueueEntry, Role, row_key};

impl QueueEntry {
    /// The topic whose archive it is.
    pub fn archives_for(&self) -> Option<QueueId> {
        self.role.archived_topic()
    }

    /// The stamp from which on an archive lacks nothing, at `now_ms`. None: it is no archive.
    pub fn archive_beginning_ms(&self, now_ms: u64) -> Option<u64> {
        let Role::Archive { floor_ms, .. } = self.role else { return None };
        let retention_ms = u64::from(self.attributes.settings.retention_seconds) * 1_000;
        // A record expires in the millisecond in which it is as old as the retention.
        Some(floor_ms.max(now_ms.saturating_add(1).saturating_sub(retention_ms)))
    }
}

impl TopicPut {
    /// `archive:NAME` for the entry `topic:NAME`.
    fn archive_name(&self) -> String {
        format!("archive:{}", self.name.split_once(':').map_or(&*self.name, |(_, name)| name))
    }
}

impl Catalogue {
    pub(super) fn archive_of(&self, topic: QueueId) -> Option<Arc<QueueEntry>> {
        self.entry(*self.topics.archives.get(&topic)?).cloned()
    }

    /// Refuses a put whose archive could not be stored, before anything changes. `old` is the entry that it replaces.
    pub(super) fn check_archive(&self, put: &TopicPut, old: Option<QueueId>) -> Result<(), CatalogueRefusal> {
        if put.archive_seconds.is_none() || old.is_some_and(|id| self.topics.archives.contains_key(&id)) {
            return Ok(());
        }
        let name = put.archive_name();
        if !self.engine.has_archives() {
            Err(TopicRefusal::EngineTooOld.into())
        } else if put.topic.is_some() || put.is_fence() {
            Err(CatalogueRefusal::KindIsFixed)
        } else if *put.name == *name || self.queues.contains_key(name.as_str()) {
            Err(CatalogueRefusal::NameTaken)
        } else if self.next_id.checked_add(2).is_none() {
            Err(TopicRefusal::TooManyTopics.into())
        } else {
            Ok(())
        }
    }

    /// Gives a topic the archive that its put names, and returns whether that changed anything.
    pub(super) fn put_archive(&mut self, topic: QueueId, put: &TopicPut) -> Result<bool, CatalogueRefusal> {
        let old = self.archive_of(topic);
        if old.as_ref().map(|old| old.attributes.settings.retention_seconds) == put.archive_seconds {
            return Ok(false);
        }
        let Some(attributes) = put.archive_seconds.map(attributes) else {
            return old.map_or(Ok(false), |old| self.remove(old).map(|_| true));
        };
        // A longer retention does not bring back what the shorter one has let expire.
        let floor_ms = old.as_ref().and_then(|old| old.archive_beginning_ms(self.stamp_ms));
        let role = Role::Archive { topic, floor_ms: floor_ms.unwrap_or(self.stamp_ms) };
        let entry = match old {
            Some(old) => QueueEntry { attributes, modified_ms: self.stamp_ms, ..QueueEntry::clone(&old) },
            None => {
                let id = QueueId(self.next_id);
                self.next_id += 1;
                QueueEntry::new(id, &put.archive_name(), attributes, self.shards(), self.stamp_ms)
            }
        };
        self.store(QueueEntry { role, ..entry }).map(|_| true)
    }

    /// Makes no revision, because shards need not know the floor.
    pub(super) fn raise_archive_floor(&mut self, id: QueueId, to_ms: u64) -> Applied {
        let mut entry = self.find_hidden(id)?;
        let Role::Archive { floor_ms, .. } = &mut Arc::make_mut(&mut entry).role else {
            return Err(CatalogueRefusal::Missing);
        };
        *floor_ms = to_ms.max(*floor_ms);
        self.queues.insert(entry.name.clone(), entry.clone());
        self.dirty.mark(row_key(id));
        Ok((Some(id), Some(CatalogueEvent::Put(entry))))
    }
}

/// An archive has no limit of messages, because a refusal would hold up the fan-out of a FIFO topic.
fn attributes(retention_seconds: u32) -> QueueAttributes {
    let settings = QueueSettings { retention_seconds, max_messages: u64::MAX, ..QueueSettings::default() };
    QueueAttributes { is_relay: true, is_archive: true, ..QueueAttributes::from(settings) }
}
