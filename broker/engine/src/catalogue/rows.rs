//! The rows of the catalogue: what a checkpoint writes, a snapshot holds and a restore reads.

use std::sync::Arc;

use super::{
    Catalogue, Growth, Labels, MEMBERS_MAX, Owner, PastRedrive, QueueEntry, Redrive, Removal, Rewind, Role,
    Seat, TrashCause, TrashEntry, User, row_key,
};
use crate::attributes::{QueueAttributes, QueueId};
use crate::codec::{DecodeError, Reader, Writer};
use crate::ledger::Tally;
use crate::limits::{MEMBER_CHANGES_MAX, REDRIVES_MAX, REWINDS_MAX, SHARDS_MAX, USERS_MAX};
use crate::message::QueueEpoch;
use crate::row::RowKey;
use crate::version::EngineVersion;

const FORMAT: u8 = 6;
/// What the row of a removal has where that of an entry has its [`Role`].
const REMOVAL: u8 = 0;

impl Catalogue {
    /// The rows that changed since the last checkpoint; None: the row is gone.
    pub fn checkpoint(&mut self) -> Vec<(RowKey, Option<Vec<u8>>)> {
        let keys = self.dirty.take();
        keys.into_iter().map(|key| (key, self.row(&key))).collect()
    }

    /// How many rows a checkpoint would write.
    pub fn dirty_rows(&self) -> usize {
        self.dirty.len()
    }

    /// Every row of the state.
    pub fn export(&self) -> Vec<(RowKey, Vec<u8>)> {
        let ids = self.names.keys().chain(self.removals.keys());
        let keys = ids.map(|id| row_key(*id)).chain(self.trash().map(|entry| entry.row_key()));
        let keys = keys.chain([RowKey::Machine]);
        let mut rows: Vec<_> = keys.filter_map(|key| Some((key, self.row(&key)?))).collect();
        rows.sort_unstable_by_key(|(key, _)| *key);
        rows
    }

    /// A row without the key of its queue's source, and without its drain key. None: it has neither.
    ///
    /// # Errors
    /// When the row is damaged.
    pub fn without_link_keys(key: &RowKey, row: &[u8]) -> Result<Option<Vec<u8>>, DecodeError> {
        let mut alone = Self::default();
        alone.restore(key, row)?;
        let has_keys = |labels: &Labels| labels.source_key().is_some() || labels.drain_key().is_some();
        let Some(entry) = alone.queues.values_mut().find(|entry| has_keys(&entry.labels)) else {
            return Ok(None);
        };
        let labels = entry.labels.with_source(entry.labels.source(), None).with_drain_key(None);
        Arc::make_mut(entry).labels = labels;
        Ok(alone.row(key))
    }

    fn row(&self, key: &RowKey) -> Option<Vec<u8>> {
        let mut out = Writer::with_format(FORMAT);
        match key {
            RowKey::Machine => {
                self.engine.encode(&mut out);
                out.int(self.revision).int(u64::from(self.next_id)).int(self.stamp_ms).int(self.hash);
                out.int(self.complete_below);
                out.bytes.extend_from_slice(&self.cluster_id.to_be_bytes());
                out.bytes.extend_from_slice(&self.handle_key);
                out.list(&self.seats, Seat::encode).list(&self.growths, Growth::encode);
                out.u8(self.replication_factor.unwrap_or(0));
                out.list(&self.plan, |slots, out| _ = out.blob(slots));
                out.list(&self.member_changes, |stamp_ms, out| _ = out.int(*stamp_ms));
                if self.trash.keeps_seconds > 0 || self.trash.evicted != Tally::default() {
                    self.trash.evicted.encode(out.int(self.trash.keeps_seconds.into()));
                }
            }
            RowKey::Queue(QueueEpoch { queue, epoch: next @ 1.. }) => {
                self.trash.get(QueueEpoch { queue: *queue, epoch: next - 1 })?.encode(&mut out);
            }
            RowKey::Queue(epoch) => match self.names.get(&epoch.queue) {
                Some(name) => self.queues[name].encode(self.users(epoch.queue), &mut out),
                None => {
                    let removal = self.removals.get(&epoch.queue)?;
                    out.u8(REMOVAL).int(removal.revision).blob(removal.name.as_bytes()).int(removal.at_ms);
                    if let Some(tenant) = &removal.tenant {
                        out.blob(tenant.as_bytes());
                    }
                }
            },
            _ => return None,
        }
        Some(out.bytes)
    }

    /// Reads one row of a checkpoint, in any order.
    ///
    /// # Errors
    /// When the row is damaged.
    pub fn restore(&mut self, key: &RowKey, row: &[u8]) -> Result<(), DecodeError> {
        let mut from = Reader::with_format(row, FORMAT, "a row of the catalogue")?;
        match key {
            RowKey::Machine => {
                self.engine = EngineVersion::decode(&mut from)?;
                self.revision = from.int()?;
                self.next_id = from.int32()?;
                (self.stamp_ms, self.hash, self.complete_below) = (from.int()?, from.int()?, from.int()?);
                self.cluster_id = u128::from_be_bytes(from.array()?);
                self.handle_key = from.array()?;
                self.seats = from.list(MEMBERS_MAX, Seat::decode)?;
                self.growths = from.list(usize::from(SHARDS_MAX), Growth::decode)?;
                self.replication_factor = Some(from.u8()?).filter(|factor| *factor > 0);
                self.plan = from.list(usize::from(SHARDS_MAX), |from| Ok(from.blob()?.to_vec()))?;
                if !from.is_empty() {
                    self.member_changes = from.list(MEMBER_CHANGES_MAX, Reader::int)?;
                }
                if !from.is_empty() {
                    (self.trash.keeps_seconds, self.trash.evicted) =
                        (from.int32()?, Tally::decode(&mut from)?);
                }
            }
            RowKey::Queue(QueueEpoch { queue, epoch: next @ 1.. }) => {
                let entry = TrashEntry::decode(*queue, &mut from)?;
                if entry.queue.epoch != next - 1 {
                    return Err(from.error());
                }
                self.trash.insert(entry);
            }
            RowKey::Queue(epoch) if from.rest().first() != Some(&REMOVAL) => {
                self.list(Arc::new(QueueEntry::decode(epoch.queue, &mut from)?));
                if !from.is_empty() {
                    self.users.set(epoch.queue, from.list(USERS_MAX, User::decode)?);
                }
            }
            RowKey::Queue(epoch) => {
                from.u8()?;
                let (revision, name, at_ms) = (from.int()?, from.text()?.into(), from.int()?);
                let tenant = if from.is_empty() { None } else { Some(from.text()?.into()) };
                self.list_removal(epoch.queue, Removal { revision, name, at_ms, tenant });
            }
            _ => return Err(from.error()),
        }
        from.end()
    }
}

impl QueueEntry {
    /// Must come last in its row. [`Self::decode`] leaves the users unread.
    fn encode(&self, users: &[User], out: &mut Writer) {
        self.role.encode(out).int(self.revision).blob(self.name.as_bytes());
        Owner::encode(self.owner.as_ref(), out);
        out.int(u64::from(self.shards));
        out.int(self.created_ms).int(self.modified_ms);
        out.int(u64::from(self.epoch)).int_option(self.purged_ms).int(self.rewind_floor_ms);
        out.list(&self.rewinds, Rewind::encode);
        Redrive::encode(self.redrive.as_ref(), out);
        self.labels.encode(out);
        self.attributes.encode(out);
        if !self.past_redrives.is_empty() || !users.is_empty() {
            out.list(&self.past_redrives, PastRedrive::encode);
        }
        if !users.is_empty() {
            out.list(users, User::encode);
        }
    }

    fn decode(id: QueueId, from: &mut Reader<'_>) -> Result<Self, DecodeError> {
        Ok(Self {
            id,
            role: Role::decode(from)?,
            revision: from.int()?,
            name: from.text()?.into(),
            owner: Owner::decode(from)?,
            shards: Some(from.int16()?).filter(|shards| *shards > 0).ok_or(from.error())?,
            created_ms: from.int()?,
            modified_ms: from.int()?,
            epoch: from.int32()?,
            purged_ms: from.int_option()?,
            rewind_floor_ms: from.int()?,
            rewinds: from.list(REWINDS_MAX, Rewind::decode)?,
            redrive: Redrive::decode(from)?,
            labels: Labels::decode(from)?,
            attributes: QueueAttributes::decode(from)?,
            past_redrives: match from.is_empty() {
                true => Vec::new(),
                false => from.list(REDRIVES_MAX - 1, PastRedrive::decode)?,
            },
        })
    }
}

impl TrashEntry {
    fn encode(&self, out: &mut Writer) {
        out.int(self.id)
            .flag(self.cause == TrashCause::Purged)
            .int(self.at_ms)
            .int(self.keeps_seconds.into());
        for queue in [self.returns_to, self.dead_letter_queue] {
            out.int_option(queue.map(|id| id.0.into()));
        }
        self.queue.encode(&[], out);
    }

    fn decode(queue: QueueId, from: &mut Reader<'_>) -> Result<Self, DecodeError> {
        Ok(Self {
            id: from.int()?,
            cause: if from.flag()? { TrashCause::Purged } else { TrashCause::Deleted },
            at_ms: from.int()?,
            keeps_seconds: from.int32()?,
            returns_to: from.int32_option()?.map(QueueId),
            dead_letter_queue: from.int32_option()?.map(QueueId),
            queue: Arc::new(QueueEntry::decode(queue, from)?),
        })
    }
}
