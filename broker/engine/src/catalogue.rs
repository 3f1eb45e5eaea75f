//! The catalogue: which queues exist, with which attributes. It is the state machine of group 0; its changes are also
//! commands of every shard, so that attributes are part of a shard's state.

mod change;
mod command;
mod dead_copies;
mod dead_letters;
mod epochs;
mod keys;
mod labels;
mod links;
mod members;
mod notes;
mod owner;
mod patch;
mod placement;
mod role;
mod rows;
mod salvage;
mod schedules;
mod shards;
mod tables;
mod topics;
mod trash;
mod users;

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;

use crate::attributes::{
    DEAD_LETTER_SOURCES_MAX, DeadLetterPolicy, DeduplicationScope, QueueAttributes, QueueId, QueueKind,
};
use crate::faults::{self, Fault};
use crate::limits::{HOME_SLOTS, LABELS_ALL_BYTES_MAX, LABELS_BYTES_MAX, QUEUES_MAX};
use crate::message::QueueEpoch;
use crate::outcome::Digest;
use crate::row::{Dirty, RowKey};
use crate::version::{DECLARERS_SINCE, EngineVersion, GRANTS_SINCE, SOURCES_SINCE};

pub use change::{Change, PastRedrive, Redrive, Rewind};
pub use command::{CatalogueCommand, CatalogueOutcome, CatalogueRefusal, OPERATIONS_SINCE, PutMode};
pub use dead_copies::DEAD_COPIES_LEASE_MS;
pub use labels::{LabelChange, Labels};
pub use members::{MEMBERS_MAX, Member, REPLICATION_FACTORS, Seat, ZONE_BYTES_MAX};
pub use owner::{Creator, Declarer, DeletionPolicy, ObjectRef, Owner, Realm};
pub use placement::Layout;
pub use role::{DeliveryFailure, Health, Role, Settings};
pub use salvage::OrderNumbers;
pub use shards::Growth;
pub use topics::{FENCE_NAME, PARKED_PREFIX, TOPICS_ENGINE_VERSION, TopicCommand, TopicPut, TopicRefusal};
pub use trash::{TrashCause, TrashCommand, TrashEntry};
pub use users::User;

/// Milliseconds for which a deleted name may be closed at most.
pub const RECREATE_WAIT_MS_MAX: u64 = 60_000;
/// Milliseconds after a purge for which the next one may be refused at most.
pub const PURGE_WAIT_MS_MAX: u64 = 60_000;

/// One queue of the catalogue.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct QueueEntry {
    /// Number, never used again.
    pub id: QueueId,
    /// Name on the wire.
    pub name: Box<str>,
    /// Whether it is a queue of clients, or the hidden one of a topic or a subscription.
    pub role: Role,
    /// All attributes.
    pub attributes: QueueAttributes,
    /// Texts that clients keep with the queue.
    pub labels: Labels,
    /// The manifest or object that declares the queue, or did until it was closed.
    pub owner: Option<Owner>,
    /// Shards that the Broker had when the queue was created; see [`QueueEntry::home`].
    pub shards: u16,
    /// Stamp of the creation.
    pub created_ms: u64,
    /// Stamp of the last change of an attribute or a label. Some labels are attributes to those who set them.
    pub modified_ms: u64,
    /// One more after each purge.
    pub epoch: u32,
    /// Stamp of the last purge.
    pub purged_ms: Option<u64>,
    /// The latest rewinds, oldest first, up to [`crate::limits::REWINDS_MAX`].
    pub rewinds: Vec<Rewind>,
    /// The latest redrive.
    pub redrive: Option<Redrive>,
    /// Those before it, oldest first; with it up to [`crate::limits::REDRIVES_MAX`].
    pub past_redrives: Vec<PastRedrive>,
    /// Messages that were sent before this stamp are out of the reach of rewinds for good: the rewind time was shorter once.
    pub rewind_floor_ms: u64,
    /// Revision of the catalogue at which it changed last.
    pub revision: u64,
}

impl QueueEntry {
    /// A queue that is created at a stamp, without labels and owner. It gets its revision when it is stored.
    fn new(id: QueueId, name: &str, attributes: QueueAttributes, shards: u16, stamp_ms: u64) -> Self {
        Self {
            id,
            name: name.into(),
            role: Role::Queue,
            attributes,
            labels: Labels::default(),
            owner: None,
            shards,
            created_ms: stamp_ms,
            modified_ms: stamp_ms,
            epoch: 0,
            purged_ms: None,
            rewinds: Vec::new(),
            redrive: None,
            past_redrives: Vec::new(),
            rewind_floor_ms: 0,
            revision: 0,
        }
    }

    /// Whose it is: the namespace of the object that declares it, or of the caller that created it. None: the broker's.
    pub fn namespace(&self) -> Option<&str> {
        self.owner.as_ref().map(|owner| &*owner.object.namespace).or_else(|| self.labels.creator_namespace())
    }

    /// The namespace that is charged for it: its [own](Self::namespace), or the one that left it behind by `Retain`.
    pub fn tenant(&self) -> Option<&str> {
        self.namespace().or_else(|| self.labels.retained_by())
    }

    /// Whether it has outlived the object that declared it, by `Retain` or by an undo.
    pub fn is_retained(&self) -> bool {
        self.namespace().is_none() && self.labels.retained_by().is_some()
    }

    /// Whether its dead letters go to `target`.
    pub fn is_source_of(&self, target: QueueId) -> bool {
        self.attributes.dead_letter.is_some_and(|policy| policy.queue == target)
    }

    /// The shard, 1 or more, that a message must go to; None: any. What must be one thing for a whole FIFO queue, or for a
    /// message group, stays on the shard that this names, whatever shards are added later. `group` is a hash of the
    /// message group; None: the message has none.
    pub fn home(&self, group: Option<u64>) -> Option<u16> {
        let slot = match self.attributes.kind {
            QueueKind::Standard => {
                // The same for all queues of as many shards, so that dead letters, which stay on their shard, find their group there.
                self.attributes.group_limit()?;
                group? % HOME_SLOTS
            }
            QueueKind::Fifo { .. } if self.spreads_groups() => {
                u64::from(self.id.0) + group.unwrap_or(0) % HOME_SLOTS
            }
            QueueKind::Fifo { .. } => u64::from(self.id.0),
        };
        Some(1 + (slot % u64::from(self.shards)) as u16)
    }

    /// Whether the message groups of a FIFO queue are on several shards. This never changes, because a group that moved would lose its order.
    fn spreads_groups(&self) -> bool {
        let is_by_group =
            self.attributes.kind == QueueKind::Fifo { deduplication: DeduplicationScope::MessageGroup };
        is_by_group && self.shards > 1 && !self.labels.is_pinned()
    }

    /// Whether the queue can take the deduplication scope of `kind`. Only a single shard can deduplicate across groups.
    fn may_become(&self, kind: QueueKind) -> bool {
        ![self.attributes.kind, kind].contains(&QueueKind::Standard) && !self.spreads_groups()
    }
}

/// What changed for readers of the catalogue.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum CatalogueEvent {
    /// These are all queues: a replica read, or received, the catalogue as a whole.
    Reloaded(Vec<Arc<QueueEntry>>),
    /// The queue is as given from now on.
    Put(Arc<QueueEntry>),
    /// The queue is gone; a topic, with its subscriptions and its archive.
    Removed(Arc<QueueEntry>),
    /// These are the nodes that the Broker wants.
    Members(Vec<Seat>),
    /// The Broker has so many shards.
    Shards(u16),
    /// Receipt handles are signed with this key. A repair with losses makes another one.
    HandleKey([u8; 32]),
}

/// What a command did: the queue, and what readers must know.
type Applied = Result<(Option<QueueId>, Option<CatalogueEvent>), CatalogueRefusal>;

/// A queue that is gone, kept for shards that are behind and for its name.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Removal {
    revision: u64,
    name: Box<str>,
    at_ms: u64,
    /// See [`QueueEntry::tenant`]. Only engine version 4 keeps it.
    tenant: Option<Box<str>>,
}

/// The state machine of group 0.
#[derive(Clone, Debug, Default)]
pub struct Catalogue {
    queues: BTreeMap<Box<str>, Arc<QueueEntry>>,
    names: BTreeMap<QueueId, Box<str>>,
    /// How many queues have each name, in lower case.
    folded: HashMap<Box<str>, usize>,
    /// Names of deleted dead-letter queues, each with a queue whose policy waits for it.
    detached: BTreeSet<(Box<str>, QueueId)>,
    /// How many queues have this one as dead-letter queue.
    sources: HashMap<QueueId, usize>,
    /// Bytes of the labels of all queues.
    label_bytes: usize,
    /// Queues by the revision of their last change.
    changed: BTreeMap<u64, QueueId>,
    /// The latest removals, as many as `REMOVALS_MAX`.
    removals: BTreeMap<QueueId, Removal>,
    /// Removals by their revision.
    removed: BTreeMap<u64, QueueId>,
    /// Removals by their name and stamp.
    deleted_names: BTreeSet<(Box<str>, u64, QueueId)>,
    /// Shards below this revision need the whole catalogue.
    complete_below: u64,
    revision: u64,
    engine: EngineVersion,
    next_id: u32,
    stamp_ms: u64,
    hash: u64,
    cluster_id: u128,
    handle_key: [u8; 32],
    seats: Vec<Seat>,
    /// Stamps of the latest changes of the seats, oldest first.
    member_changes: Vec<u64>,
    /// None: nobody has ordered one.
    replication_factor: Option<u8>,
    growths: Vec<Growth>,
    plan: placement::Plan,
    topics: topics::TopicTable,
    trash: trash::Trash,
    users: users::UserTable,
    dirty: Dirty,
}

/// Which queues the sender of a command reaches.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Reach<'a> {
    Any,
    /// Only those of some namespaces. It may give a [note](CatalogueCommand::IfOwned).
    Owner(Option<&'a str>),
}

impl<'a> Reach<'a> {
    fn note(self) -> Option<&'a str> {
        if let Self::Owner(note) = self { note } else { None }
    }
}

impl Catalogue {
    /// Does a command at a stamp, and adds its outcome to the hash. Answers what readers must know.
    pub fn apply(
        &mut self,
        command: &CatalogueCommand,
        stamp_ms: u64,
    ) -> (CatalogueOutcome, Option<CatalogueEvent>) {
        self.stamp_ms = self.stamp_ms.max(stamp_ms);
        let (outcome, event) = match self.carry_out(command, Reach::Any) {
            Ok((id, event)) => (Ok(id), event),
            Err(refusal) => (Err(refusal), None),
        };
        let mut digest = Digest(self.hash);
        digest.add(self.stamp_ms).add(u64::from(self.engine.number)).add(self.revision);
        digest.add(outcome.as_ref().map_or(u64::MAX, |id| id.map_or(0, |id| u64::from(id.0))));
        self.hash = digest.0;
        self.dirty.mark(RowKey::Machine);
        (outcome, event)
    }

    fn carry_out(&mut self, command: &CatalogueCommand, reach: Reach<'_>) -> Applied {
        if [command.queue(), command.target()].into_iter().flatten().any(|name| self.is_hidden(name)) {
            return Err(CatalogueRefusal::Missing);
        }
        match command {
            _ if command.is_operation() && self.engine.number < OPERATIONS_SINCE => {
                Err(CatalogueRefusal::Missing)
            }
            CatalogueCommand::Trash(command) => self.apply_trash(command),
            CatalogueCommand::KeepDeadCopies(queue) => self.keep_dead_copies(*queue),
            CatalogueCommand::EndDeadCopies(queue) => self.end_dead_copies(*queue),
            CatalogueCommand::NoteUsers(uses) => self.note_users(uses),
            CatalogueCommand::Topic(command) => self.apply_topic(command),
            CatalogueCommand::Found { cluster_id, handle_key, members } => {
                if self.cluster_id == 0 {
                    (self.cluster_id, self.handle_key) = (*cluster_id, *handle_key);
                }
                let has_members = self.members().next().is_some();
                if has_members { Ok((None, None)) } else { self.set_members(members) }
            }
            CatalogueCommand::SetMembers { members } => self.set_members(members),
            CatalogueCommand::ReplaceVolume { node, volume } => self.replace_volume(*node, *volume),
            CatalogueCommand::SetReplicationFactor(factor) => self.set_replication_factor(*factor),
            CatalogueCommand::Grow(growth) => self.grow(growth),
            CatalogueCommand::Put { .. } => self.put(command),
            CatalogueCommand::Patch { name, patch, labels, sources_max, revision } => {
                if let Some(revision) = revision
                    && self.find(name)?.revision != *revision
                {
                    return Err(CatalogueRefusal::Changed);
                }
                if command.is_relabelling(&self.engine) {
                    return self.relabel(name, labels);
                }
                self.patch(name, patch, labels, *sources_max)
            }
            CatalogueCommand::Delete { name, unbinds } => self.delete(name, *unbinds),
            CatalogueCommand::Purge { name, wait_ms } => self.purge(name, *wait_ms),
            CatalogueCommand::Rewind { name, start_ms } => self.rewind(name, *start_ms),
            CatalogueCommand::Redrive { name, target, rate, shards, ended } => {
                self.redrive(name, target.as_deref(), (*rate, *shards), ended.as_ref(), reach)
            }
            CatalogueCommand::StopRedrive { name, number } => self.stop_redrive(name, *number, reach.note()),
            CatalogueCommand::Withdraw { name, owner, revision } => self.withdraw(name, owner, *revision),
            CatalogueCommand::Raise(version) => self.raise(version),
            CatalogueCommand::DeleteClosed { name, revision } => self.delete_closed(name, *revision),
            CatalogueCommand::IfOwned { note: Some(_), .. } if !self.engine.has_tenants() => {
                Err(CatalogueRefusal::Missing)
            }
            CatalogueCommand::IfOwned { owners, note, command } => {
                let holds = owners.iter().all(|(name, namespace)| {
                    self.queues.get(name).is_some_and(|entry| entry.namespace() == Some(namespace))
                });
                if holds {
                    self.carry_out(command, Reach::Owner(note.as_deref()))
                } else {
                    Err(CatalogueRefusal::Missing)
                }
            }
        }
    }

    fn put(&mut self, command: &CatalogueCommand) -> Applied {
        let CatalogueCommand::Put {
            name,
            mode,
            attributes,
            labels,
            dead_letter_queue,
            sources_max,
            owner,
            recreate_wait_ms,
        } = command
        else {
            return Ok((None, None));
        };
        let existing = self.queues.get(name).cloned();
        let mut attributes = attributes.clone();
        match (&existing, mode) {
            (Some(_), PutMode::Create) => return Err(CatalogueRefusal::NameTaken),
            (None, PutMode::Update) => return Err(CatalogueRefusal::Missing),
            (Some(existing), _) => {
                let may_change = self.engine.has_sqs_rules()
                    && *mode == PutMode::Update
                    && existing.may_become(attributes.kind);
                if existing.attributes.kind != attributes.kind && !may_change {
                    return Err(CatalogueRefusal::KindIsFixed);
                }
                if let Some(declared) = &existing.owner
                    && *mode != PutMode::Declare
                {
                    return Err(CatalogueRefusal::Declared(declared.object.clone()));
                }
            }
            (None, _) => {
                let is_case_sensitive = if owner.is_some() {
                    self.engine.has_exact_declared_names()
                } else {
                    self.engine.has_sqs_rules()
                };
                if !is_case_sensitive && self.folded.contains_key(name.to_lowercase().as_str()) {
                    return Err(CatalogueRefusal::NameTaken);
                }
                if self.queues.len() - self.topics.len() >= QUEUES_MAX || self.next_id == u32::MAX {
                    return Err(CatalogueRefusal::TooManyQueues);
                }
                let open_ms =
                    self.deleted_ms(name).map_or(0, |at_ms| at_ms.saturating_add(*recreate_wait_ms));
                if open_ms > self.stamp_ms {
                    return Err(CatalogueRefusal::RecreatedTooSoon);
                }
            }
        }
        if attributes.settings.rewind_seconds > 0 && attributes.kind != QueueKind::Standard {
            return Err(CatalogueRefusal::RewindFifo);
        }
        let mut entry = match existing.as_deref() {
            Some(old) => old.clone(),
            None => {
                let declarer = owner.as_ref().map(|owner| &*owner.object.namespace);
                self.new_queue(name, &attributes, declarer.or(labels.creator_namespace()))
            }
        };
        let id = entry.id;
        if let Some(policy) = &mut attributes.dead_letter {
            let target = self.dead_letter_target(
                id,
                attributes.kind,
                existing.as_deref(),
                dead_letter_queue.as_deref(),
                *sources_max,
            );
            *policy = DeadLetterPolicy { queue: target?, rule: policy.rule };
        }
        let declared = labels;
        let mut labels = match &existing {
            Some(existing) if *mode == PutMode::Declare => {
                let grants = labels.grants().filter(|_| self.engine.number >= GRANTS_SINCE);
                let kept = existing.labels.without_detached_dead_letter();
                let kept = kept.with_retained_by(None).with_creator(None).with_grants(grants);
                if self.engine.has_declared_trace() { kept.with_trace(labels.is_traced()) } else { kept }
            }
            Some(existing) if existing.attributes.kind != attributes.kind => labels.pinned(),
            None if entry.labels.is_pinned() => labels.pinned(),
            _ => labels.clone(),
        };
        if attributes.settings.retention_seconds < entry.attributes.settings.retention_seconds
            && self.engine.has_bounded_floors()
        {
            labels = labels.without_dead_copies();
        }
        if self.engine.has_schedules() && *mode != PutMode::Update {
            labels = labels.with_schedules_of(declared, self.stamp_ms);
        }
        if *mode == PutMode::Declare && self.engine.number >= SOURCES_SINCE {
            labels = labels.with_links_of(declared);
        }
        if *mode == PutMode::Declare && self.engine.number >= DECLARERS_SINCE {
            // The first declaration after an upgrade adds it, and must not fail for lack of room.
            let noted = labels.with_declarer(declared.declarer().as_ref());
            if self.check_labels(existing.as_deref(), &noted).is_ok() {
                labels = noted;
            }
        }
        self.check_labels(existing.as_deref(), &labels)?;
        let is_same =
            |old: &QueueEntry| old.attributes == attributes && old.labels == labels && old.owner == *owner;
        if existing.as_deref().is_some_and(is_same) {
            return Ok((Some(id), None));
        }
        let reach_ms = attributes.rewind_reach_ms();
        if entry.attributes.rewind_reach_ms() > reach_ms {
            entry.rewind_floor_ms = entry.rewind_floor_ms.max((self.stamp_ms + 1).saturating_sub(reach_ms));
        }
        self.next_id = self.next_id.max(id.0.saturating_add(1));
        let stored = self.store_with_owner(QueueEntry {
            attributes,
            labels,
            owner: owner.clone(),
            modified_ms: self.stamp_ms,
            ..entry
        })?;
        Ok(if existing.is_none() && self.reattach_sources(name) {
            (Some(id), Some(self.reloaded()))
        } else {
            stored
        })
    }

    /// Labels may always become fewer.
    fn check_labels(&self, existing: Option<&QueueEntry>, labels: &Labels) -> Result<(), CatalogueRefusal> {
        let (before, after) = (existing.map_or(0, |existing| existing.labels.bytes()), labels.bytes());
        let all = self.label_bytes - before + after;
        if after > before && (after > LABELS_BYTES_MAX || all > LABELS_ALL_BYTES_MAX) {
            return Err(CatalogueRefusal::LabelsTooLarge);
        }
        Ok(())
    }

    /// The queue that a command names.
    fn find(&self, name: &str) -> Result<Arc<QueueEntry>, CatalogueRefusal> {
        self.queues.get(name).cloned().ok_or(CatalogueRefusal::Missing)
    }

    fn entry(&self, id: QueueId) -> Option<&Arc<QueueEntry>> {
        self.queues.get(self.names.get(&id)?)
    }

    /// Makes a new revision, in which an entry takes the place of the one of its name.
    fn store(&mut self, entry: QueueEntry) -> Applied {
        debug_assert!(
            self.names.get(&entry.id).is_none_or(|name| *name == entry.name),
            "a queue id is never used twice"
        );
        if let Some(old) = self.queues.get(&entry.name).cloned() {
            debug_assert!(
                old.id != entry.id || old.epoch <= entry.epoch,
                "the epoch of a queue never goes back"
            );
            // A closed queue counts what returns to it, and so is not found empty before that is consumed.
            let takes_returns = entry.role == Role::Queue && self.engine.has_whole_returns();
            if entry.attributes.closed && !takes_returns || entry.tenant() != old.tenant() {
                self.stop_returns_to(entry.id);
            }
            self.unlist(&old);
        }
        self.revision += 1;
        let entry = Arc::new(QueueEntry { revision: self.revision, ..entry });
        self.list(entry.clone());
        self.dirty.mark(row_key(entry.id));
        Ok((Some(entry.id), Some(CatalogueEvent::Put(entry))))
    }

    fn dead_letter_target(
        &self,
        id: QueueId,
        kind: QueueKind,
        existing: Option<&QueueEntry>,
        target: Option<&str>,
        sources_max: u16,
    ) -> Result<QueueId, CatalogueRefusal> {
        let is_bound =
            |target: &QueueEntry| existing.is_some_and(|existing| existing.is_source_of(target.id));
        let target = target.and_then(|name| self.queues.get(name)).filter(|target| target.id != id);
        // A closed queue that is found empty must stay so.
        let target = target.filter(|target| !target.attributes.closed || is_bound(target));
        let target = target.ok_or(CatalogueRefusal::DeadLetterQueueMissing)?;
        let is_fifo = |kind| matches!(kind, QueueKind::Fifo { .. });
        if !self.may_link(id, target.id) {
            return Err(CatalogueRefusal::DeadLetterNesting);
        }
        if is_fifo(kind) != is_fifo(target.attributes.kind) {
            return Err(CatalogueRefusal::DeadLetterKind);
        }
        let sources = self.sources.get(&target.id).copied().unwrap_or(0);
        if !is_bound(target) && sources >= usize::from(sources_max.min(DEAD_LETTER_SOURCES_MAX)) {
            return Err(CatalogueRefusal::DeadLetterTooManySources);
        }
        Ok(target.id)
    }

    fn delete(&mut self, name: &str, unbinds: bool) -> Applied {
        let entry = self.find(name)?;
        if let Some(declared) = &entry.owner {
            return Err(CatalogueRefusal::Declared(declared.object.clone()));
        }
        if !unbinds || !self.sources.contains_key(&entry.id) {
            return self.discard(entry);
        }
        self.unbind_sources(entry.id)?;
        let (id, _) = self.discard(entry)?;
        Ok((id, Some(self.reloaded())))
    }

    /// What tells readers of all queues at once.
    pub fn reloaded(&self) -> CatalogueEvent {
        CatalogueEvent::Reloaded(self.queues.values().cloned().collect())
    }

    /// Takes the dead-letter policy of every queue away that has this one as dead-letter queue, or of none.
    fn unbind_sources(&mut self, target: QueueId) -> Result<(), CatalogueRefusal> {
        let sources: Vec<_> =
            self.queues.values().filter(|entry| entry.is_source_of(target)).cloned().collect();
        if let Some(declared) = sources.iter().find_map(|source| source.owner.as_ref()) {
            return Err(CatalogueRefusal::Declared(declared.object.clone()));
        }
        for source in sources {
            let mut entry = QueueEntry::clone(&source);
            if let Some(policy) = entry.attributes.dead_letter.take()
                && self.engine.has_sqs_rules()
            {
                entry.labels = entry.labels.with_detached_dead_letter(&self.names[&target], policy.rule);
            }
            self.store(QueueEntry { modified_ms: self.stamp_ms, ..entry })?;
        }
        Ok(())
    }

    /// Removes a queue that may hold messages.
    fn discard(&mut self, entry: Arc<QueueEntry>) -> Applied {
        if !self.sources.contains_key(&entry.id) {
            self.stop_returns_to(entry.id);
            self.keep_in_trash(&entry, TrashCause::Deleted);
        }
        self.remove(entry)
    }

    fn remove(&mut self, entry: Arc<QueueEntry>) -> Applied {
        if self.sources.contains_key(&entry.id) {
            return Err(CatalogueRefusal::InUseAsDeadLetterQueue);
        }
        self.revision += 1;
        self.unlist(&entry);
        self.users.set(entry.id, Vec::new());
        let tenant = entry.tenant().filter(|_| self.engine.has_ledgers()).map(Into::into);
        self.list_removal(
            entry.id,
            Removal { revision: self.revision, name: entry.name.clone(), at_ms: self.stamp_ms, tenant },
        );
        self.dirty.mark(row_key(entry.id));
        self.forget_removals();
        Ok((Some(entry.id), Some(CatalogueEvent::Removed(entry))))
    }

    /// An owner declares a queue no more.
    fn withdraw(&mut self, name: &str, owner: &Owner, revision: u64) -> Applied {
        let old = self.find(name)?;
        match &old.owner {
            Some(other) if other.object != owner.object => {
                return Err(CatalogueRefusal::Declared(other.object.clone()));
            }
            Some(_) if old.revision <= revision => {}
            _ => return Err(CatalogueRefusal::Changed),
        }
        let mut entry = QueueEntry::clone(&old);
        // Nobody could end the pause any more.
        entry.attributes.settings.paused = false;
        if self.engine.has_schedules() {
            entry.labels = entry.labels.with_schedules(None);
        }
        entry.labels = entry.labels.with_source(None, None);
        match owner.deletion {
            DeletionPolicy::Delete => return self.discard(old),
            DeletionPolicy::Retain if faults::is_active(Fault::RetainDeletes) => return self.remove(old),
            DeletionPolicy::DeleteIfEmpty if old.attributes.closed => return Ok((Some(old.id), None)),
            DeletionPolicy::DeleteIfEmpty => {
                (entry.attributes.closed, entry.owner) = (true, Some(owner.clone()));
            }
            DeletionPolicy::Retain => {
                (entry.attributes.closed, entry.owner) = (false, None);
                let tenant = old.namespace().filter(|_| self.engine.has_tenants());
                entry.labels = entry.labels.with_grants(None).with_drain_key(None).with_retained_by(tenant);
            }
        }
        self.store_with_owner(QueueEntry { modified_ms: self.stamp_ms, ..entry })
    }

    /// No shard took a message for it since it was found empty: see [`Catalogue::closing_revision`].
    fn delete_closed(&mut self, name: &str, revision: u64) -> Applied {
        let entry = self.find(name)?;
        if !entry.attributes.closed || entry.revision != revision {
            return Err(CatalogueRefusal::Changed);
        }
        self.remove(entry)
    }

    /// The revision of now, when a queue is closed and nobody's dead-letter queue; None when it is not. A shard that has this
    /// revision takes no message for the queue any more, until the queue's own revision changes.
    pub fn closing_revision(&self, id: QueueId) -> Option<u64> {
        let entry = self.names.get(&id).and_then(|name| self.queues.get(name))?;
        (entry.attributes.closed && !self.sources.contains_key(&id)).then_some(self.revision)
    }

    /// Whether there is a queue of this number.
    pub fn has(&self, id: QueueId) -> bool {
        self.names.contains_key(&id)
    }

    /// Whether the cluster was founded.
    pub fn is_founded(&self) -> bool {
        self.cluster_id != 0
    }

    /// Identity of the cluster; 0 before it was founded.
    pub fn cluster_id(&self) -> u128 {
        self.cluster_id
    }

    /// The engine version that rules the Broker.
    pub fn engine(&self) -> &EngineVersion {
        &self.engine
    }

    /// Signs receipt handles.
    pub fn handle_key(&self) -> &[u8; 32] {
        &self.handle_key
    }

    /// Counts the changes.
    pub fn revision(&self) -> u64 {
        self.revision
    }

    /// Stamp of the newest applied entry.
    pub fn stamp_ms(&self) -> u64 {
        self.stamp_ms
    }

    /// Rolling hash over all outcomes.
    pub fn hash(&self) -> u64 {
        self.hash
    }

    /// All queues in the order of their names, the hidden ones too.
    pub fn queues(&self) -> impl Iterator<Item = &Arc<QueueEntry>> {
        self.queues.values()
    }
}

fn row_key(queue: QueueId) -> RowKey {
    RowKey::Queue(QueueEpoch { queue, epoch: 0 })
}
