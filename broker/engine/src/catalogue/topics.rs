//! Topics and subscriptions. The catalogue keeps what must hold between entries: limits, and that every subscription and archive has its topic.

mod archives;
mod command;
mod relays;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::{Applied, Catalogue, CatalogueEvent, CatalogueRefusal, Health, QueueEntry, Role, row_key};
use crate::attributes::{QueueAttributes, QueueId};
use crate::limits::{
    FAN_OUT_BYTES_MAX, LABELS_ALL_BYTES_MAX, LABELS_BYTES_MAX, SUBSCRIPTIONS_MAX, TOPIC_SUBSCRIPTIONS_MAX,
    TOPICS_MAX,
};

pub use command::{TopicCommand, TopicPut, TopicRefusal};
pub(super) use relays::OUTBOX_RETENTION_SECONDS;
pub use relays::{FENCE_NAME, PARKED_PREFIX};

/// The first engine version with topics.
pub const TOPICS_ENGINE_VERSION: u32 = 2;

/// Which entries are topics and subscriptions.
#[derive(Clone, Debug, Default)]
pub(super) struct TopicTable {
    topics: BTreeSet<QueueId>,
    /// Each after its topic.
    subscriptions: BTreeSet<(QueueId, QueueId)>,
    /// The queue of parked copies of each subscription that has one.
    parked: BTreeMap<QueueId, QueueId>,
    /// The archive of each topic that has one.
    archives: BTreeMap<QueueId, QueueId>,
    has_fence: bool,
}

impl TopicTable {
    pub(super) fn insert(&mut self, entry: &QueueEntry) {
        match entry.role {
            Role::Queue => {}
            Role::Topic(_) if entry.is_fence() => self.has_fence = true,
            Role::Topic(_) => _ = self.topics.insert(entry.id),
            Role::Subscription { topic, .. } if entry.parks_for().is_some() => {
                _ = self.parked.insert(topic, entry.id)
            }
            Role::Subscription { topic, .. } => _ = self.subscriptions.insert((topic, entry.id)),
            Role::Archive { topic, .. } => _ = self.archives.insert(topic, entry.id),
        }
    }

    pub(super) fn remove(&mut self, entry: &QueueEntry) {
        match entry.role.parent() {
            Some(topic) if entry.archives_for().is_some() => self.archives.remove(&topic).is_some(),
            Some(parent) if entry.parks_for().is_some() => self.parked.remove(&parent).is_some(),
            Some(topic) => self.subscriptions.remove(&(topic, entry.id)),
            None if entry.is_fence() => std::mem::take(&mut self.has_fence),
            None => self.topics.remove(&entry.id),
        };
    }

    /// All hidden queues.
    pub(super) fn len(&self) -> usize {
        let below_topics = self.subscriptions.len() + self.parked.len() + self.archives.len();
        self.topics.len() + below_topics + usize::from(self.has_fence)
    }

    fn subscriptions_of(&self, topic: QueueId) -> impl Iterator<Item = QueueId> {
        self.subscriptions.range((topic, QueueId(0))..=(topic, QueueId(u32::MAX))).map(|(_, id)| *id)
    }
}

impl From<TopicRefusal> for CatalogueRefusal {
    fn from(refusal: TopicRefusal) -> Self {
        Self::Topic(refusal)
    }
}

impl Catalogue {
    pub(super) fn apply_topic(&mut self, command: &TopicCommand) -> Applied {
        if self.engine.number < TOPICS_ENGINE_VERSION {
            return Err(TopicRefusal::EngineTooOld.into());
        }
        match command {
            TopicCommand::Put(put) => self.put_hidden(put),
            TopicCommand::Delete { id, revision, cascades } => self.delete_hidden(*id, *revision, *cascades),
            TopicCommand::Report(id, report) => self.report(*id, report),
            TopicCommand::RaiseArchiveFloor(id, floor_ms) => self.raise_archive_floor(*id, *floor_ms),
        }
    }

    /// Whether a name is that of a topic's or a subscription's entry.
    pub(super) fn is_hidden(&self, name: &str) -> bool {
        self.queues.get(name).is_some_and(|entry| entry.role != Role::Queue)
    }

    fn find_hidden(&self, id: QueueId) -> Result<Arc<QueueEntry>, CatalogueRefusal> {
        let entry = self.names.get(&id).and_then(|name| self.queues.get(name));
        entry.filter(|entry| entry.role != Role::Queue).cloned().ok_or(CatalogueRefusal::Missing)
    }

    fn put_hidden(&mut self, put: &TopicPut) -> Applied {
        let old = self.queues.get(&put.name).cloned();
        if old.as_ref().map(|old| old.revision) != put.revision {
            return Err(CatalogueRefusal::Changed);
        }
        let before = old.as_ref().map_or(0, |old| old.labels.bytes() + old.role.bytes());
        let (after, others) = (put.label_bytes(), self.label_bytes - before);
        if after > before && (after > LABELS_BYTES_MAX || others + after > LABELS_ALL_BYTES_MAX) {
            return Err(CatalogueRefusal::LabelsTooLarge);
        }
        self.check_archive(put, old.as_ref().map(|old| old.id))?;
        let attributes = self.hidden_attributes(put.topic, &put.attributes);
        let mut labels = put.labels.clone();
        let entry = match old {
            Some(old) => {
                let has_new_scope = old.attributes.kind != attributes.kind;
                if matches!(old.role, Role::Queue | Role::Archive { .. })
                    || old.role.topic() != put.topic
                    || has_new_scope && !old.may_become(attributes.kind)
                {
                    return Err(CatalogueRefusal::KindIsFixed);
                }
                if has_new_scope || old.labels.is_pinned() {
                    labels = labels.pinned();
                }
                check_fan_out(self.topics.subscriptions_of(old.id).count(), &attributes)?;
                QueueEntry { attributes, ..QueueEntry::clone(&old) }
            }
            None => {
                if put.name.starts_with(PARKED_PREFIX) {
                    self.check_may_park(put.topic)?;
                } else if !put.is_fence() {
                    self.check_room(put.topic)?;
                }
                let id = QueueId(self.next_id);
                self.next_id = id.0.checked_add(1).ok_or(TopicRefusal::TooManyTopics)?;
                QueueEntry::new(id, &put.name, attributes, self.shards(), self.stamp_ms)
            }
        };
        let settings = put.settings.clone();
        let role = match (put.topic, entry.role) {
            (None, _) => Role::Topic(settings),
            (Some(topic), Role::Subscription { health, .. }) => {
                Role::Subscription { topic, settings, health }
            }
            (Some(topic), _) => Role::Subscription { topic, settings, health: Health::default() },
        };
        let (id, owner) = (entry.id, put.owner.clone());
        let stored = self.store(QueueEntry { role, labels, owner, modified_ms: self.stamp_ms, ..entry })?;
        Ok(if self.put_archive(id, put)? { (Some(id), Some(self.reloaded())) } else { stored })
    }

    /// Whether there may be one more subscription of a topic; without one, one more topic.
    fn check_room(&self, topic: Option<QueueId>) -> Result<(), CatalogueRefusal> {
        match topic {
            None if self.topics.topics.len() >= TOPICS_MAX => Err(TopicRefusal::TooManyTopics.into()),
            None => Ok(()),
            Some(topic) if !self.topics.topics.contains(&topic) => Err(CatalogueRefusal::Missing),
            Some(_) if self.topics.subscriptions.len() >= SUBSCRIPTIONS_MAX => {
                Err(TopicRefusal::TooManySubscriptions.into())
            }
            Some(topic) => check_fan_out(
                self.topics.subscriptions_of(topic).count() + 1,
                &self.find_hidden(topic)?.attributes,
            ),
        }
    }

    /// Each subscription may have one queue of parked copies, which no limit counts.
    fn check_may_park(&self, subscription: Option<QueueId>) -> Result<(), CatalogueRefusal> {
        if !self.engine.has_relays() {
            return Err(TopicRefusal::EngineTooOld.into());
        }
        let id = subscription.filter(|id| self.is_subscription(*id)).ok_or(CatalogueRefusal::Missing)?;
        if self.topics.parked.contains_key(&id) { Err(CatalogueRefusal::Changed) } else { Ok(()) }
    }

    /// Whether an entry is a subscription of a topic that exists.
    fn is_subscription(&self, id: QueueId) -> bool {
        let topic = self.find_hidden(id).ok().and_then(|entry| entry.role.topic());
        topic.is_some_and(|topic| self.topics.topics.contains(&topic))
    }

    fn delete_hidden(&mut self, id: QueueId, revision: u64, cascades: bool) -> Applied {
        let entry = self.find_hidden(id)?;
        if entry.archives_for().is_some() {
            return Err(CatalogueRefusal::Missing);
        }
        if entry.revision != revision {
            return Err(CatalogueRefusal::Changed);
        }
        let subscriptions = Vec::from_iter(self.topics.subscriptions_of(id));
        if !cascades && !subscriptions.is_empty() {
            return Err(TopicRefusal::HasSubscriptions.into());
        }
        let parked = subscriptions.iter().chain([&id]).filter_map(|id| self.topics.parked.get(id));
        let archive = self.topics.archives.get(&id);
        for dependent in Vec::from_iter(parked.chain(&subscriptions).chain(archive).copied()) {
            self.discard(self.find_hidden(dependent)?)?;
        }
        self.discard(entry)
    }

    fn report(&mut self, id: QueueId, report: &Health) -> Applied {
        let mut entry = self.find_hidden(id)?;
        let Role::Subscription { health, .. } = &mut Arc::make_mut(&mut entry).role else {
            return Err(CatalogueRefusal::Missing);
        };
        health.merge(report);
        self.queues.insert(entry.name.clone(), entry.clone());
        self.dirty.mark(row_key(id));
        Ok((Some(id), Some(CatalogueEvent::Put(entry))))
    }

    /// Forgets the subscriptions and archives whose topic is lost. A repair then finds their messages on the shards, and recovers them as queues.
    pub(super) fn forget_orphans(&mut self) {
        let is_orphan = |entry: &&Arc<QueueEntry>| match entry.role {
            Role::Queue | Role::Topic(_) => false,
            Role::Subscription { .. } => !self.is_subscription(entry.parks_for().unwrap_or(entry.id)),
            Role::Archive { topic, .. } => !self.topics.topics.contains(&topic),
        };
        for orphan in Vec::from_iter(self.queues.values().filter(is_orphan).cloned()) {
            self.unlist(&orphan);
        }
    }
}

fn check_fan_out(subscriptions: usize, topic: &QueueAttributes) -> Result<(), CatalogueRefusal> {
    let bytes = subscriptions as u64 * u64::from(topic.settings.max_message_bytes);
    if subscriptions > TOPIC_SUBSCRIPTIONS_MAX || bytes > FAN_OUT_BYTES_MAX {
        return Err(TopicRefusal::TooManySubscriptions.into());
    }
    Ok(())
}
