//! The rows of a shard: what a checkpoint writes, a snapshot holds and a restore reads.

use super::{Shard, Sizes};
use crate::attributes::QueueId;
use crate::capture::Capture;
use crate::chunk::{ChunkKey, Pages};
use crate::codec::{DecodeError, Reader, Writer};
use crate::faults::{self, Fault};
use crate::lane::Lane;
use crate::ledger::{DeletedQueue, Removals};
use crate::limits::DELETED_QUEUES_MAX;
use crate::message::{BodyRef, QueueEpoch};
use crate::queue::{Queue, Standing, capture_contents};
use crate::row::RowKey;
use crate::version::EngineVersion;

const FORMAT: u8 = 2;
/// Has the time of the trash lanes after the engine version. Only version 6 has one.
const TRASH_TIME_FORMAT: u8 = 3;

impl Shard {
    /// How many rows a checkpoint would write.
    pub fn dirty_rows(&self) -> usize {
        self.dirty.len()
    }

    /// The rows that changed since the last checkpoint, as they are now; None: the row is gone. Together with the rows
    /// that are on disk they are the whole state.
    pub fn checkpoint(&mut self) -> Vec<(RowKey, Option<Vec<u8>>)> {
        let leaves_out = |key: &RowKey| {
            matches!(key, RowKey::Records(..)) && faults::is_active(Fault::CheckpointWithoutRecords)
        };
        let keys = self.dirty.take();
        let row = |key: RowKey| {
            let row = self.row(&key);
            (key, row)
        };
        keys.into_iter().filter(|key| !leaves_out(key)).map(row).collect()
    }

    /// Every row of the state except for closed chunks.
    pub fn export(&self) -> Vec<(RowKey, Vec<u8>)> {
        self.capture().collect()
    }

    /// The same for a shard that serves, which must not be held up for long.
    pub fn capture(&self) -> Capture {
        let mut queues = Vec::from_iter(self.all_epochs());
        queues.sort_unstable_by_key(|queue| queue.epoch);
        let keys = [RowKey::Machine].into_iter().chain(queues.iter().map(|queue| RowKey::Queue(queue.epoch)));
        let rows = Vec::from_iter(keys.filter_map(|key| Some((key, self.row(&key)?))));
        Capture::new(rows.into_iter().chain(capture_contents(&queues)))
    }

    fn row(&self, key: &RowKey) -> Option<Vec<u8>> {
        let epoch = match key {
            RowKey::Machine => {
                let mut out = Writer::with_format(self.trash_seconds.map_or(FORMAT, |_| TRASH_TIME_FORMAT));
                let engine = match faults::is_active(Fault::EngineForgotten) {
                    true => &EngineVersion::default(),
                    false => &self.engine,
                };
                engine.encode(&mut out);
                if let Some(seconds) = self.trash_seconds {
                    out.int(seconds.into());
                }
                out.int(self.revision).int(self.stamp_ms).int(self.hash);
                if engine.has_ledgers() {
                    self.removals.encode(&mut out);
                    out.list(&self.deleted_queues, DeletedQueue::encode);
                }
                if let Some(body) = self.counted_from {
                    out.int(body.index).int(body.position.into());
                }
                return Some(out.bytes);
            }
            // Chunk rows are only marked when they are not needed any more.
            RowKey::Chunk(_) => return None,
            RowKey::Queue(epoch)
            | RowKey::Lane(epoch, _)
            | RowKey::Records(epoch, ..)
            | RowKey::Deduplication(epoch, _)
            | RowKey::DeduplicationBlock(epoch, _) => *epoch,
        };
        let (queue, standing) = self.find_epoch(epoch)?;
        match key {
            RowKey::Queue(_) => Some(queue.encode(standing)),
            _ => queue.row(key),
        }
    }

    fn all_epochs(&self) -> impl Iterator<Item = &Queue> {
        self.queues.values().chain(self.trash.queues.values()).chain(self.removed.values())
    }

    pub(super) fn find_epoch(&self, epoch: QueueEpoch) -> Option<(&Queue, Standing)> {
        let live = self.queues.get(&epoch.queue).filter(|queue| queue.epoch == epoch);
        live.map(|queue| (queue, Standing::Live))
            .or_else(|| Some((self.trash.queues.get(&epoch)?, Standing::Trashed)))
            .or_else(|| Some((self.removed.get(&epoch)?, Standing::Removed)))
    }

    /// Reads one row of a checkpoint. Rows come in the order of their keys, chunk rows not at all.
    ///
    /// # Errors
    /// When the row is damaged or does not fit the ones before it.
    pub fn restore(&mut self, key: &RowKey, row: &[u8]) -> Result<(), DecodeError> {
        const ORPHAN: DecodeError = DecodeError { what: "a row of a queue that is not there" };
        match key {
            RowKey::Machine => {
                let has_trash_time = row.first() == Some(&TRASH_TIME_FORMAT);
                let format = if has_trash_time { TRASH_TIME_FORMAT } else { FORMAT };
                let mut from = Reader::with_format(row, format, "the row of a shard")?;
                self.engine = EngineVersion::decode(&mut from)?;
                self.trash_seconds = has_trash_time.then(|| from.int32()).transpose()?;
                (self.revision, self.stamp_ms, self.hash) = (from.int()?, from.int()?, from.int()?);
                if self.engine.has_ledgers() {
                    self.removals = Removals::decode(&mut from)?;
                    self.deleted_queues = from.list(DELETED_QUEUES_MAX, DeletedQueue::decode)?;
                }
                if !from.is_empty() {
                    self.counted_from = Some(BodyRef { index: from.int()?, position: from.int16()? });
                }
                from.end()?;
            }
            RowKey::Queue(epoch) => {
                match Queue::decode(*epoch, row)? {
                    (queue, Standing::Live) => self.queues.insert(epoch.queue, queue),
                    (queue, Standing::Trashed) => self.trash.queues.insert(*epoch, queue),
                    (queue, Standing::Removed) => self.removed.insert(*epoch, queue),
                };
            }
            RowKey::Lane(epoch, lane) => self.restored(epoch).ok_or(ORPHAN)?.restore_lane(*lane, row)?,
            RowKey::Records(epoch, lane, number) => {
                self.restored(epoch).ok_or(ORPHAN)?.restore_records(*lane, *number, row)?;
            }
            RowKey::Deduplication(epoch, hash) => {
                self.restored(epoch).ok_or(ORPHAN)?.restore_deduplication(*hash, row)?;
            }
            RowKey::DeduplicationBlock(epoch, number) => {
                self.restored(epoch).ok_or(ORPHAN)?.restore_deduplication_block(*number, row)?;
            }
            RowKey::Chunk(_) => {}
        }
        Ok(())
    }

    /// As [`Shard::restore`], but it leaves out all messages that are not in the trash. Those can take as much memory as a broker has.
    ///
    /// # Errors
    /// As there.
    pub fn restore_only_trash(&mut self, key: &RowKey, row: &[u8]) -> Result<(), DecodeError> {
        let is_needed = match *key {
            RowKey::Machine | RowKey::Queue(_) => true,
            RowKey::Lane(epoch, _) => {
                self.trash.queues.contains_key(&epoch) || Lane::decode(row)?.trashed().is_some()
            }
            RowKey::Records(epoch, lane, _) => {
                self.find_epoch(epoch).is_some_and(|(it, _)| it.lane_end(lane).is_some())
            }
            RowKey::Deduplication(..) | RowKey::DeduplicationBlock(..) | RowKey::Chunk(_) => false,
        };
        if is_needed { self.restore(key, row) } else { Ok(()) }
    }

    /// Whether the row of a closed chunk belongs to this state, as far as it was restored: untouched messages lie in it.
    pub fn needs_chunk(&self, key: &ChunkKey) -> bool {
        self.find_epoch(key.queue).is_some_and(|(queue, _)| queue.needs_chunk(key))
    }

    /// The closed chunks whose rows belong to this state. Looks at every lane.
    pub fn chunks(&self) -> impl Iterator<Item = ChunkKey> {
        self.all_epochs().flat_map(Queue::chunks)
    }

    fn restored(&mut self, epoch: &QueueEpoch) -> Option<&mut Queue> {
        match self.queues.get_mut(&epoch.queue) {
            Some(queue) if queue.epoch == *epoch => Some(queue),
            _ => self.trash.queues.get_mut(epoch).or_else(|| self.removed.get_mut(epoch)),
        }
    }

    /// Rebuilds every table that follows from the rows. Call it after the last [`Shard::restore`].
    pub fn finish_restore(&mut self) {
        self.sizes = Sizes::default();
        for queue in self.queues.values() {
            // Counts from nothing, for `on_queue` adds only what an operation changed.
            self.sizes = self.sizes.plus(&queue.sizes());
            self.sources.extend(queue.dead_letter_queue().map(|target| (target, queue.epoch.queue)));
        }
        let ids: Vec<QueueId> = self.queues.keys().copied().collect();
        for id in ids {
            let is_known = self.knows_dead_letter_queue(id);
            self.on_queue(id, &Pages::default(), |queue, context| {
                queue.finish_restore(is_known, context.engine)
            });
        }
        for epoch in Vec::from_iter(self.trash()) {
            self.on_trashed(epoch, &Pages::default(), |queue, context| {
                queue.finish_restore(false, context.engine)
            });
        }
    }
}
