//! The rows of a queue: its attributes and counters, its lanes, records and deduplication ids.

use std::sync::Arc;

use super::attempts::Attempt;
use super::redrive::Task;
use super::{CarriedLeases, Lanes, Queue, Schedules, Watermarks};
use crate::attributes::{QueueAttributes, QueueId};
use crate::chunk::ChunkKey;
use crate::codec::{DecodeError, Reader, Writer};
use crate::lane::Lane;
use crate::ledger::Ledger;
use crate::limits::ATTEMPTS_MAX;
use crate::message::{LaneId, QueueEpoch};
use crate::rate::TokenBucket;
use crate::retention::RetentionFloor;
use crate::row::RowKey;
use crate::version::EngineVersion;

const FORMAT: u8 = 2;
/// Begins with the stored bytes and the lanes that a redrive has yet to mark. Engine version 1 has neither, so it never writes this.
const EXTENDED_FORMAT: u8 = 3;
/// Begins with the watermarks, which a row of another format follows. Only engine version 3 has any.
const WATERMARKS_FORMAT: u8 = 4;
/// Likewise for the watermarks of schedules.
const SCHEDULES_FORMAT: u8 = 5;
/// Likewise for the ledger and the retention floor, which only engine version 4 has.
const LEDGER_FORMAT: u8 = 6;

/// Likewise for an epoch in the trash, with the target of its return. Only engine version 4 has any.
const TRASH_FORMAT: u8 = 7;
/// Likewise for the leases that an undo has carried here. Only engine version 5 has any.
const CARRIED_FORMAT: u8 = 8;
/// As [`LEDGER_FORMAT`], with a floor that is bounded, which only engine version 5 has.
const BOUNDED_FLOOR_FORMAT: u8 = 9;
/// Begins with the own retention of a queue that keeps dead copies, which only engine version 5 notes.
const OWN_RETENTION_FORMAT: u8 = 10;
/// Begins with the token bucket of the receive rate, which only engine version 6 has.
const BUCKET_FORMAT: u8 = 11;

/// What an epoch is to its shard.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Standing {
    Live,
    Trashed,
    /// It only waits for its clean-up.
    Removed,
}

impl Queue {
    pub(crate) fn encode(&self, standing: Standing) -> Vec<u8> {
        let (mut out, is_removed) = (Writer::default(), standing == Standing::Removed);
        if standing == Standing::Trashed {
            out.u8(TRASH_FORMAT).int_option(self.returns_to.map(|target| target.0.into()));
        }
        if self.bucket != TokenBucket::default() {
            self.bucket.encode(out.u8(BUCKET_FORMAT));
        }
        if self.carried.len() > 0 {
            self.carried.encode(out.u8(CARRIED_FORMAT));
        }
        if let Some(seconds) = self.own_retention {
            out.u8(OWN_RETENTION_FORMAT).int(seconds.into());
        }
        if !self.watermarks.is_empty() {
            self.watermarks.encode(out.u8(WATERMARKS_FORMAT));
        }
        if !self.schedules.is_empty() {
            self.schedules.encode(out.u8(SCHEDULES_FORMAT));
        }
        if self.ledger != Ledger::default() || self.floor.is_set() {
            let format = if self.floor.is_bounded() { BOUNDED_FLOOR_FORMAT } else { LEDGER_FORMAT };
            self.ledger.encode(out.u8(format));
            self.floor.encode(&mut out);
        }
        match (self.stored_bytes, self.redrive.unmarked) {
            (0, (0, 0)) => out.u8(FORMAT),
            (bytes, (first, end)) => out.u8(EXTENDED_FORMAT).int(bytes).int(first).int(end),
        };
        out.flag(is_removed).int(self.next_lane).int(self.next_ticket).int(self.rewinds_done);
        self.redrive.encode(&mut out);
        self.attributes.encode(&mut out);
        if !self.attempts.is_empty() {
            out.int(self.attempts.len() as u64);
            self.attempts.iter().for_each(|attempt| attempt.encode(&mut out));
        }
        out.bytes
    }

    /// Reads a queue row. Its lanes come from rows of their own.
    pub(crate) fn decode(epoch: QueueEpoch, row: &[u8]) -> Result<(Self, Standing), DecodeError> {
        let mut from = Reader::new(row, "a queue row");
        let (standing, returns_to, format) = match from.u8()? {
            TRASH_FORMAT => (Standing::Trashed, from.int32_option()?.map(QueueId), from.u8()?),
            format => (Standing::Live, None, format),
        };
        let (bucket, format) = match format {
            BUCKET_FORMAT => (TokenBucket::decode(&mut from)?, from.u8()?),
            format => (TokenBucket::default(), format),
        };
        let (carried, format) = match format {
            CARRIED_FORMAT => (CarriedLeases::decode(&mut from)?, from.u8()?),
            format => (CarriedLeases::default(), format),
        };
        let (own_retention, format) = match format {
            OWN_RETENTION_FORMAT => (Some(from.int32()?), from.u8()?),
            format => (None, format),
        };
        let (watermarks, format) = match format {
            WATERMARKS_FORMAT => (Watermarks::decode(&mut from)?, from.u8()?),
            format => (Watermarks::default(), format),
        };
        let (schedules, format) = match format {
            SCHEDULES_FORMAT => (Schedules::decode(&mut from)?, from.u8()?),
            format => (Schedules::default(), format),
        };
        let (ledger, floor, format) = match format {
            LEDGER_FORMAT => (Ledger::decode(&mut from)?, RetentionFloor::decode(&mut from)?, from.u8()?),
            BOUNDED_FLOOR_FORMAT => {
                (Ledger::decode(&mut from)?, RetentionFloor::decode_bounded(&mut from)?, from.u8()?)
            }
            format => (Ledger::default(), RetentionFloor::default(), format),
        };
        let (stored_bytes, unmarked) = match format {
            FORMAT => (0, (0, 0)),
            EXTENDED_FORMAT => (from.int()?, (from.int()?, from.int()?)),
            _ => return Err(from.error()),
        };
        let standing = if from.flag()? { Standing::Removed } else { standing };
        let (next_lane, next_ticket, rewinds_done) = (from.int()?, from.int()?, from.int()?);
        let redrive = Task::decode(&mut from)?;
        let mut queue = Self::new(epoch, QueueAttributes::decode(&mut from)?);
        (queue.redrive, queue.watermarks, queue.schedules) = (redrive, watermarks, schedules);
        (queue.stored_bytes, queue.redrive.unmarked) = (stored_bytes, unmarked);
        (queue.ledger, queue.floor, queue.returns_to, queue.carried) = (ledger, floor, returns_to, carried);
        (queue.own_retention, queue.bucket) = (own_retention, bucket);
        if !from.is_empty() {
            queue.attempts = from.list(ATTEMPTS_MAX, Attempt::decode)?.into();
        }
        from.end()?;
        queue.lanes = Lanes::default();
        (queue.next_lane, queue.next_ticket, queue.rewinds_done) = (next_lane, next_ticket, rewinds_done);
        Ok((queue, standing))
    }

    pub(crate) fn restore_lane(&mut self, id: LaneId, row: &[u8]) -> Result<(), DecodeError> {
        let lane = Lane::decode(row)?;
        let is_new = lane.group.as_deref().is_none_or(|group| self.lanes.of_group(group).is_none());
        if !is_new || !self.is_lane(id) || self.lanes.get(&id).is_some() {
            return Err(DecodeError { what: "a lane row that fits its queue" });
        }
        self.lanes.insert(id, lane);
        Ok(())
    }

    pub(crate) fn needs_chunk(&self, key: &ChunkKey) -> bool {
        self.lanes.get(&key.lane).is_some_and(|lane| lane.chunk_numbers().contains(&key.number))
    }

    pub(crate) fn chunks(&self) -> impl Iterator<Item = ChunkKey> {
        self.lanes.iter().flat_map(move |(id, lane)| {
            lane.chunk_numbers().map(move |number| ChunkKey { queue: self.epoch, lane: *id, number })
        })
    }

    pub(crate) fn restore_records(&mut self, id: LaneId, number: u64, row: &[u8]) -> Result<(), DecodeError> {
        let lane = self.lanes.get_mut(&id);
        lane.ok_or(DecodeError { what: "records of a lane that is not there" })?.restore_records(number, row)
    }

    pub(crate) fn restore_deduplication(&mut self, hash: u128, row: &[u8]) -> Result<(), DecodeError> {
        self.deduplication.table.restore(hash, row)
    }

    pub(crate) fn restore_deduplication_block(&mut self, number: u64, row: &[u8]) -> Result<(), DecodeError> {
        self.deduplication.ring.restore(number, row)
    }

    /// Builds the tables that follow from the rows.
    pub(crate) fn finish_restore(&mut self, has_dead_letter_queue: bool, engine: &EngineVersion) {
        (self.has_dead_letter_queue, self.is_at_version_6) = (has_dead_letter_queue, engine.has_takes());
        self.deduplication.ring.build_index();
        self.index_all();
    }

    /// The row of a lane, its records or a deduplication id; None when it is gone.
    pub(crate) fn row(&self, key: &RowKey) -> Option<Vec<u8>> {
        match key {
            RowKey::Lane(_, id) => self.lanes.get(id).map(|lane| lane.encode()),
            RowKey::Records(_, id, number) => self.lanes.get(id)?.encode_records(*number),
            RowKey::Deduplication(_, hash) => self.deduplication.table.row(*hash),
            RowKey::DeduplicationBlock(_, number) => self.deduplication.ring.row(*number),
            RowKey::Machine | RowKey::Queue(_) | RowKey::Chunk(_) => None,
        }
    }
}

/// The rows of the lanes, records and deduplication ids of some queues as they are now, in the order of their keys if the queues are
/// sorted. The rows are encoded when they are read.
pub(crate) fn capture_contents(queues: &[&Queue]) -> impl Iterator<Item = (RowKey, Vec<u8>)> + use<> {
    let (mut lanes, mut with_records, mut ids, mut id_blocks) =
        (Vec::new(), Vec::new(), Vec::new(), Vec::new());
    for queue in queues {
        for (id, lane) in queue.lanes.iter() {
            lanes.push((queue.epoch, *id, Arc::clone(lane)));
            if !lane.records.is_empty() || lane.records.holes() > 0 {
                with_records.push((queue.epoch, *id, Arc::clone(lane)));
            }
        }
        ids.push(queue.deduplication.table.capture(queue.epoch));
        id_blocks.push(queue.deduplication.ring.capture(queue.epoch));
    }
    let records = with_records.into_iter().flat_map(|(epoch, id, lane)| {
        let mut next = 0;
        std::iter::from_fn(move || {
            let number = lane.records.next_row(next)?;
            next = number + 1;
            Some((RowKey::Records(epoch, id, number), lane.encode_records(number)?))
        })
    });
    let lanes = lanes.into_iter().map(|(epoch, id, lane)| (RowKey::Lane(epoch, id), lane.encode()));
    lanes.chain(records).chain(ids.into_iter().flatten()).chain(id_blocks.into_iter().flatten())
}
