//! Untouched messages away from the head of a lane: looked at, or removed by an operator.

use std::ops::Range;

use super::{Lane, LaneKind, Record, State};
use crate::chunk::{ChunkKey, NamedPages};
use crate::limits::CHUNK_MESSAGES;
use crate::message::{BodyRef, LaneId, QueueEpoch, Slot};

impl Lane {
    /// Number of the chunk row that holds the untouched message `sequence`; None when there is no such message, or it is in
    /// the open chunk.
    pub(crate) fn chunk_of(&self, sequence: u64) -> Option<u64> {
        (self.fresh..self.open_first()).contains(&sequence).then_some(sequence / CHUNK_MESSAGES)
    }

    /// The untouched messages of the open chunk.
    pub(crate) fn open_slots(&self) -> impl Iterator<Item = (u64, Slot)> {
        (self.open_first()..).zip(self.open.slots())
    }

    /// The slot of an untouched message; None when there is no such message, or its page was not named.
    pub(crate) fn slot_of(
        &self,
        queue: QueueEpoch,
        lane: LaneId,
        sequence: u64,
        pages: &NamedPages<'_>,
    ) -> Option<Slot> {
        if self.records.has_hole(sequence) {
            return None;
        }
        if let Some(number) = self.chunk_of(sequence) {
            return pages.get(&ChunkKey { queue, lane, number })?.slot(sequence).copied();
        }
        let offset = sequence.checked_sub(self.open_first())?;
        self.open.slots().nth(usize::try_from(offset).ok()?)
    }

    /// The slots of untouched messages, as far as the chunk of the first one reaches; none when its page was not named.
    pub(crate) fn slots_of(
        &self,
        queue: QueueEpoch,
        lane: LaneId,
        sequences: Range<u64>,
        pages: &NamedPages<'_>,
    ) -> Vec<(u64, Slot)> {
        let Some(number) = self.chunk_of(sequences.start) else {
            return self.open_slots().filter(|(sequence, _)| sequences.contains(sequence)).collect();
        };
        let chunk = pages.get(&ChunkKey { queue, lane, number });
        sequences.map_while(|sequence| Some((sequence, *chunk?.slot(sequence)?))).collect()
    }

    /// Whether a message was finished before `fresh` passed it.
    pub(crate) fn is_hole(&self, sequence: u64) -> bool {
        self.records.has_hole(sequence)
            || self.records.get(sequence).is_some_and(|record| record.state == State::Finished)
    }

    /// Whether a sequence names no message, because it is in the open chunk of a segment of rewind history, which is sorted later.
    pub(crate) fn is_unplaced(&self, sequence: u64) -> bool {
        matches!(self.role, LaneKind::Kept { .. }) && sequence >= self.open_first()
    }

    /// Takes a message out of such a chunk, where it leaves no hole.
    pub(crate) fn remove_unplaced(&mut self, body: BodyRef) {
        let first = self.open_first();
        self.open.remove(body);
        self.tail = first + self.open.len() as u64;
    }

    /// Finishes an untouched message above `fresh` as engine versions before 6 do: a record remembers it until `fresh` passes.
    pub(crate) fn finish_untouched(&mut self, sequence: u64, slot: Slot) {
        self.records.set(sequence, Record::new(slot, State::Finished));
    }
}
