//! The trash: the epochs that purges and deletions have ended, kept so that their messages can come back. From engine version 4 on.
//!
//! An entry is no queue. It has no name that a call could find, and no limit or quota counts it. Shards learn of it with every change of
//! its queue: see [`Catalogue::changes_since`].

mod command;
mod undo;

use std::collections::BTreeMap;
use std::sync::Arc;

use super::{
    Applied, Catalogue, CatalogueRefusal, Change, Health, QueueEntry, Redrive, Removal, Role, Settings,
};
use crate::attributes::{QueueAttributes, QueueId, QueueSettings};
use crate::ledger::Tally;
use crate::limits::{LABELS_ALL_BYTES_MAX, TRASH_ENTRIES_MAX};
use crate::meaning::TrashedEpoch;
use crate::message::QueueEpoch;
use crate::row::RowKey;

pub use command::TrashCommand;

/// What ended an epoch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TrashCause {
    /// Its queue was purged.
    Purged,
    /// Its queue was deleted, or the subscription whose copies it holds.
    Deleted,
}

/// One epoch in the trash.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TrashEntry {
    /// The revision of the catalogue that ended the epoch. No other entry ever has it.
    pub id: u64,
    /// What ended it.
    pub cause: TrashCause,
    /// The stamp of that, or of the change that stopped its return.
    pub at_ms: u64,
    /// Its queue as it was then, without owner, grants, schedules, source, drain key and the settings of a subscription. The tenant stays.
    pub queue: Arc<QueueEntry>,
    /// The queue or subscription to which its messages are on their way; None: nobody has asked for that.
    pub returns_to: Option<QueueId>,
    /// For how long it stays after `at_ms`.
    pub(super) keeps_seconds: u32,
    /// Where the dead letters of its queue went.
    pub(super) dead_letter_queue: Option<QueueId>,
}

impl TrashEntry {
    /// The epoch, by which shards know it.
    pub fn epoch(&self) -> QueueEpoch {
        QueueEpoch { queue: self.queue.id, epoch: self.queue.epoch }
    }

    /// The stamp at which its time is over.
    pub fn until_ms(&self) -> u64 {
        self.at_ms.saturating_add(u64::from(self.keeps_seconds) * 1_000)
    }

    /// Epoch 0 is the key of the queue's own row, so an entry has the key of the epoch that follows it.
    pub(super) fn row_key(&self) -> RowKey {
        RowKey::Queue(QueueEpoch { queue: self.queue.id, epoch: self.queue.epoch + 1 })
    }

    /// The epoch as shards keep it. They move its messages themselves, except the copies of a subscription.
    fn change(&self) -> Change {
        let returns_to = self.returns_to.filter(|_| self.queue.role == Role::Queue);
        let in_force = self.queue.attributes_in_force();
        let attributes = QueueAttributes {
            closed: true,
            settings: QueueSettings { rewind_seconds: 0, paused: true, ..in_force.settings },
            ..in_force
        };
        TrashedEpoch { epoch: self.epoch(), attributes: &attributes, returns_to }.change(self.at_ms)
    }
}

/// The entries, and the tables that follow from them.
#[derive(Clone, Debug, Default)]
pub(super) struct Trash {
    /// For how long new entries stay. 0: purges and deletions make none.
    pub(super) keeps_seconds: u32,
    /// The messages of the entries that have given way.
    pub(super) evicted: Tally,
    entries: BTreeMap<QueueEpoch, Arc<TrashEntry>>,
    epochs: BTreeMap<u64, QueueEpoch>,
    label_bytes: usize,
}

impl Trash {
    pub(super) fn insert(&mut self, entry: TrashEntry) {
        self.remove(entry.epoch());
        self.label_bytes += entry.queue.labels.bytes();
        self.epochs.insert(entry.id, entry.epoch());
        self.entries.insert(entry.epoch(), Arc::new(entry));
    }

    fn remove(&mut self, epoch: QueueEpoch) {
        if let Some(entry) = self.entries.remove(&epoch) {
            self.label_bytes -= entry.queue.labels.bytes();
            self.epochs.remove(&entry.id);
        }
    }

    pub(super) fn get(&self, epoch: QueueEpoch) -> Option<&TrashEntry> {
        self.entries.get(&epoch).map(Arc::as_ref)
    }

    fn find(&self, id: u64) -> Result<Arc<TrashEntry>, CatalogueRefusal> {
        self.epochs
            .get(&id)
            .and_then(|epoch| self.entries.get(epoch))
            .cloned()
            .ok_or(CatalogueRefusal::Missing)
    }

    /// The changes for the epochs of a queue, oldest first.
    pub(super) fn changes_of(&self, queue: QueueId) -> impl Iterator<Item = Change> {
        let epochs = QueueEpoch { queue, epoch: 0 }..=QueueEpoch { queue, epoch: u32::MAX };
        self.entries.range(epochs).map(|(_, entry)| entry.change())
    }
}

impl Catalogue {
    /// For how many seconds the next purge or deletion stays in the trash.
    pub fn trash_seconds(&self) -> u32 {
        self.trash.keeps_seconds
    }

    /// The entries of the trash, by queue and epoch.
    pub fn trash(&self) -> impl Iterator<Item = &Arc<TrashEntry>> {
        self.trash.entries.values()
    }

    /// How many messages have left the trash before their time to make room, and when the latest did.
    pub fn trash_evictions(&self) -> Tally {
        self.trash.evicted
    }

    pub(super) fn apply_trash(&mut self, command: &TrashCommand) -> Applied {
        match *command {
            TrashCommand::KeepFor { seconds } => {
                self.trash.keeps_seconds = seconds;
                Ok((None, None))
            }
            TrashCommand::Restore { id, ref name } => self.restore_queue(&*self.trash.find(id)?, name),
            TrashCommand::Return { id, target } => self.start_return(&*self.trash.find(id)?, target),
            TrashCommand::Erase { id } => self.erase(&*self.trash.find(id)?),
            TrashCommand::Expire { id } if self.stamp_ms < self.trash.find(id)?.until_ms() => {
                Err(CatalogueRefusal::Changed)
            }
            TrashCommand::Expire { id } => self.erase_unless_returning(id),
            TrashCommand::Evict { id, messages } => {
                let applied = self.erase_unless_returning(id)?;
                self.trash.evicted.add(messages, self.stamp_ms);
                Ok(applied)
            }
        }
    }

    /// Puts the present epoch of a queue into the trash. The next revision must be the one that ends it.
    pub(super) fn keep_in_trash(&mut self, queue: &QueueEntry, cause: TrashCause) {
        let keeps_seconds = self.trash.keeps_seconds;
        if keeps_seconds == 0 || self.trash.entries.len() >= TRASH_ENTRIES_MAX || queue.epoch == u32::MAX {
            return;
        }
        let role = match queue.role {
            Role::Queue => Role::Queue,
            Role::Topic(_) | Role::Archive { .. } => return,
            Role::Subscription { topic, .. } => {
                Role::Subscription { topic, settings: Settings(Arc::default()), health: Health::default() }
            }
        };
        // Parked copies belong to whoever has their subscription.
        let owning = queue.parks_for().and_then(|id| self.entry(id)).map_or(queue, Arc::as_ref);
        // A declaration brings its grants again, but those of a creator stand only in a tag.
        let grants = owning.labels.creator().and(owning.labels.grants());
        let mut labels = owning
            .labels
            .with_grants(grants)
            .with_schedules(None)
            .without_links()
            .with_retained_by(owning.tenant());
        if let Some(policy) = queue.attributes.dead_letter
            && let Some(target) = self.name_of(policy.queue)
        {
            labels = labels.with_detached_dead_letter(target, policy.rule);
        }
        let may_be_restored = cause == TrashCause::Deleted && role == Role::Queue;
        if !may_be_restored || self.trash.label_bytes + labels.bytes() > LABELS_ALL_BYTES_MAX {
            labels = labels.without_those_of_clients().with_grants(None);
        }
        let dead_letter_queue = queue.attributes.dead_letter.map(|policy| policy.queue);
        let paused = queue.attributes.settings.paused && queue.owner.is_none();
        let attributes = QueueAttributes {
            dead_letter: None,
            closed: false,
            settings: QueueSettings { paused, ..queue.attributes.settings },
            ..queue.attributes.clone()
        };
        let redrive = queue.redrive.map(|order| Redrive { is_stopped: true, ..order });
        let queue = Arc::new(QueueEntry { role, labels, attributes, redrive, owner: None, ..queue.clone() });
        self.put_in_trash(TrashEntry {
            id: self.revision + 1,
            cause,
            at_ms: self.stamp_ms,
            queue,
            returns_to: None,
            keeps_seconds,
            dead_letter_queue,
        });
    }

    fn put_in_trash(&mut self, entry: TrashEntry) {
        self.dirty.mark(entry.row_key());
        self.trash.insert(entry);
    }

    fn take_from_trash(&mut self, entry: &TrashEntry) {
        self.dirty.mark(entry.row_key());
        self.trash.remove(entry.epoch());
    }

    /// An undo may have begun since the sender looked.
    fn erase_unless_returning(&mut self, id: u64) -> Applied {
        let entry = self.trash.find(id)?;
        if entry.returns_to.is_some() { Err(CatalogueRefusal::Changed) } else { self.erase(&entry) }
    }

    fn erase(&mut self, entry: &TrashEntry) -> Applied {
        self.take_from_trash(entry);
        self.announce(entry)
    }

    /// Gives the queue of an entry a new revision, so that shards hear of its epochs again.
    fn announce(&mut self, entry: &TrashEntry) -> Applied {
        let (id, queue) = (entry.queue.id, &entry.queue);
        if let Some(live) = self.entry(id) {
            return self.store(QueueEntry::clone(live));
        }
        self.revision += 1;
        let removal = self.unlist_removal(id).unwrap_or_else(|| Removal {
            revision: 0,
            name: queue.name.clone(),
            at_ms: entry.at_ms,
            tenant: queue.tenant().map(Into::into),
        });
        self.list_removal(id, Removal { revision: self.revision, ..removal });
        self.dirty.mark(super::row_key(id));
        self.forget_removals();
        Ok((Some(id), None))
    }

    /// Forgets the entries that do not fit queues whose rows are of another time, and keeps the ids of the others unique.
    pub(super) fn mend_trash(&mut self) {
        for entry in Vec::from_iter(self.trash().cloned()) {
            let is_live = self.entry(entry.queue.id).is_some_and(|live| live.epoch <= entry.queue.epoch);
            if is_live {
                self.trash.remove(entry.epoch());
            }
            self.revision = self.revision.max(entry.id);
            self.next_id = self.next_id.max(entry.queue.id.0.saturating_add(1));
        }
    }

    /// Takes back the deletion of a queue that a shard of this `revision` has again: the catalogue has lost the undo.
    pub fn keep_restored(&mut self, epoch: QueueEpoch, revision: u64) {
        if self
            .trash
            .get(epoch)
            .is_some_and(|entry| entry.cause == TrashCause::Deleted && entry.id <= revision)
        {
            self.trash.remove(epoch);
            self.unlist_removal(epoch.queue);
        }
    }

    /// See [`Catalogue::skip_epochs`].
    pub(super) fn skip_trash_epochs(&mut self, epochs: u32) {
        let entries = Vec::from_iter(self.trash().cloned());
        entries.iter().for_each(|entry| self.trash.remove(entry.epoch()));
        for entry in entries {
            if let Some(epoch) = entry.queue.epoch.checked_add(epochs).filter(|epoch| *epoch < u32::MAX) {
                let queue = Arc::new(QueueEntry { epoch, ..QueueEntry::clone(&entry.queue) });
                self.trash.insert(TrashEntry { queue, ..TrashEntry::clone(&entry) });
            }
        }
    }
}
