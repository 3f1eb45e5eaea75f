//! The rows of the catalogue: what a checkpoint writes, a snapshot holds and a restore reads.

use std::sync::Arc;

use super::{
    Catalogue, Growth, Labels, MEMBERS_MAX, Owner, PastRedrive, QueueEntry, Redrive, Removal, Rewind, Role,
    Seat, row_key,
};
use crate::attributes::QueueAttributes;
use crate::codec::{DecodeError, Reader, Writer};
use crate::limits::{MEMBER_CHANGES_MAX, REDRIVES_MAX, REWINDS_MAX, SHARDS_MAX};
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
        let keys = ids.map(|id| row_key(*id)).chain([RowKey::Machine]);
        let mut rows: Vec<_> = keys.filter_map(|key| Some((key, self.row(&key)?))).collect();
        rows.sort_unstable_by_key(|(key, _)| *key);
        rows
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
            }
            RowKey::Queue(epoch) => match self.names.get(&epoch.queue) {
                Some(name) => {
                    let entry = &self.queues[name];
                    entry.role.encode(&mut out).int(entry.revision).blob(name.as_bytes());
                    Owner::encode(entry.owner.as_ref(), &mut out);
                    out.int(u64::from(entry.shards));
                    out.int(entry.created_ms).int(entry.modified_ms);
                    out.int(u64::from(entry.epoch)).int_option(entry.purged_ms).int(entry.rewind_floor_ms);
                    out.list(&entry.rewinds, Rewind::encode);
                    Redrive::encode(entry.redrive.as_ref(), &mut out);
                    entry.labels.encode(&mut out);
                    entry.attributes.encode(&mut out);
                    if !entry.past_redrives.is_empty() {
                        out.list(&entry.past_redrives, PastRedrive::encode);
                    }
                }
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
            }
            RowKey::Queue(epoch) if from.rest().first() != Some(&REMOVAL) => {
                let entry = QueueEntry {
                    id: epoch.queue,
                    role: Role::decode(&mut from)?,
                    revision: from.int()?,
                    name: from.text()?.into(),
                    owner: Owner::decode(&mut from)?,
                    shards: Some(from.int16()?).filter(|shards| *shards > 0).ok_or(from.error())?,
                    created_ms: from.int()?,
                    modified_ms: from.int()?,
                    epoch: from.int32()?,
                    purged_ms: from.int_option()?,
                    rewind_floor_ms: from.int()?,
                    rewinds: from.list(REWINDS_MAX, Rewind::decode)?,
                    redrive: Redrive::decode(&mut from)?,
                    labels: Labels::decode(&mut from)?,
                    attributes: QueueAttributes::decode(&mut from)?,
                    past_redrives: match from.is_empty() {
                        true => Vec::new(),
                        false => from.list(REDRIVES_MAX - 1, PastRedrive::decode)?,
                    },
                };
                self.list(Arc::new(entry));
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
