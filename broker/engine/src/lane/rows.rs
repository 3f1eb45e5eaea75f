//! The rows of a lane: one for the lane itself with its open chunk, and one for the records of each chunk's messages.

use super::holes::{self, Bitmap};
use super::open::OpenChunk;
use super::runs::Runs;
use super::{Lane, LaneKind, Record, Records, State, Trashed};
use crate::codec::{DecodeError, Reader, Writer};
use crate::faults::{self, Fault};
use crate::limits::{CHUNK_MESSAGES, SEQUENCE_MAX};
use crate::message::Slot;

const LANE_FORMAT: u8 = 1;
/// Has the runs after the open chunk. Only engine version 6 has any.
const RUNS_FORMAT: u8 = 2;
/// Begins with the due time of the head, which a row of another format follows. Only engine version 6 notes it.
const FRESH_DUE_FORMAT: u8 = 3;
const RECORDS_FORMAT: u8 = 1;
/// Has a bitmap of holes before the records. Only engine version 6 has any.
const HOLES_FORMAT: u8 = 2;
/// The tag that precedes the state of an unconfirmed record, from engine version 4 on.
const UNCONFIRMED: u8 = 6;

impl LaneKind {
    fn encode(&self, out: &mut Writer) {
        match *self {
            Self::Live => out.u8(0),
            Self::Kept { start_ms, end_ms, is_sorted } => {
                out.u8(1).int(start_ms).delta(end_ms, start_ms).flag(is_sorted)
            }
            Self::Dropped => out.u8(2),
            Self::Rewound { from_ms, at_ms } => out.u8(3).int(from_ms).int(at_ms),
            Self::Trash(trashed) => trashed.encode(out.u8(4)),
            Self::DroppedTrash => out.u8(5),
        };
    }

    fn decode(from: &mut Reader<'_>) -> Result<Self, DecodeError> {
        Ok(match from.u8()? {
            0 => Self::Live,
            1 => {
                let start_ms = from.int()?;
                Self::Kept { start_ms, end_ms: from.delta(start_ms)?, is_sorted: from.flag()? }
            }
            2 => Self::Dropped,
            3 => Self::Rewound { from_ms: from.int()?, at_ms: from.int()? },
            4 => Self::Trash(Trashed::decode(from)?),
            5 => Self::DroppedTrash,
            _ => return Err(from.error()),
        })
    }
}

impl Lane {
    pub(crate) fn encode(&self) -> Vec<u8> {
        let runs = self.records.runs();
        let format = if runs.is_some() { RUNS_FORMAT } else { LANE_FORMAT };
        let fresh_due_ms = self.records.fresh_due_ms();
        let mut out = Writer::with_format(fresh_due_ms.map_or(format, |_| FRESH_DUE_FORMAT));
        if let Some(due_ms) = fresh_due_ms {
            out.int(due_ms).u8(format);
        }
        self.role.encode(&mut out);
        out.text_option(self.group.as_deref())
            .int(self.fresh)
            .int(self.tail)
            .int(self.fresh_sent_ms)
            .int(self.leaves_before)
            .int(self.ticket);
        self.open.encode(self.open_first(), &mut out);
        if let Some(runs) = runs {
            runs.encode(&mut out);
        }
        if let Some((due_ms, sequence)) = self.records.watermark() {
            out.int(due_ms).int(sequence);
        }
        out.bytes
    }

    /// Reads a lane row; its records come from rows of their own.
    pub(crate) fn decode(row: &[u8]) -> Result<Self, DecodeError> {
        let mut from = Reader::new(row, "a lane row");
        let (fresh_due_ms, format) = match from.u8()? {
            FRESH_DUE_FORMAT => (Some(from.int()?), from.u8()?),
            format => (None, format),
        };
        let has_runs = match format {
            LANE_FORMAT => false,
            RUNS_FORMAT => true,
            _ => return Err(from.error()),
        };
        let mut role = LaneKind::decode(&mut from)?;
        if matches!(role, LaneKind::Kept { .. }) && faults::is_active(Fault::RewindForgets) {
            role = LaneKind::Dropped;
        }
        let mut lane = Self { role, ..Self::new(from.text_option()?.map(Into::into)) };
        lane.fresh = from.int()?;
        lane.tail = from.int()?;
        lane.fresh_sent_ms = from.int()?;
        lane.leaves_before = from.int()?;
        lane.ticket = from.int()?;
        let (first, open) = OpenChunk::decode(&mut from)?;
        let is_dense = first.checked_add(open.len() as u64) == Some(lane.tail);
        // The open chunk is trimmed up to `fresh`; what is fresh below it lies in whole chunks.
        let fits = lane.fresh == first || lane.fresh < first && first.is_multiple_of(CHUNK_MESSAGES);
        let runs = has_runs.then(|| Runs::decode(&mut from, lane.tail)).transpose()?;
        if !from.is_empty() {
            lane.records = Records::with_watermark((from.int()?, from.int()?));
        }
        if let Some(runs) = runs {
            lane.records.put_runs(Box::new(runs));
        }
        lane.records.set_fresh_due_ms(fresh_due_ms);
        let is_watermark_ahead = lane.records.watermark().is_some_and(|(_, sequence)| sequence >= lane.tail);
        if lane.tail > SEQUENCE_MAX || !is_dense || !fits || is_watermark_ahead {
            return Err(from.error());
        }
        from.end()?;
        lane.open = open;
        Ok(lane)
    }

    /// The row of the holes and records of one chunk; None when there are none.
    pub(crate) fn encode_records(&self, number: u64) -> Option<Vec<u8>> {
        let mut records = self.records.row(number).peekable();
        let mut out = match self.records.bitmap(number) {
            Some(bitmap) => Writer { bytes: [&[HOLES_FORMAT][..], bitmap].concat() },
            None => records.peek().map(|_| Writer::with_format(RECORDS_FORMAT))?,
        };
        let mut base = Slot::ZERO;
        for (sequence, record) in records {
            out.int(sequence);
            record.slot.encode(&base, &mut out);
            base = record.slot;
            if record.is_unconfirmed {
                out.u8(UNCONFIRMED);
            }
            match record.state {
                State::Returned { behind: 0 } => out.u8(0),
                State::Delayed { due_ms } => out.u8(1).delta(due_ms, base.sent_ms),
                State::Leased { since_ms, until_ms } => {
                    out.u8(2).delta(since_ms, base.sent_ms).delta(until_ms, since_ms)
                }
                State::Finished => out.u8(3),
                State::Waiting { until_ms } => out.u8(4).delta(until_ms, base.sent_ms),
                State::Returned { behind } => out.u8(5).int(behind),
            };
            out.int(u64::from(record.generation));
        }
        Some(out.bytes)
    }

    /// Reads the row of the records of one chunk into this lane.
    pub(crate) fn restore_records(&mut self, number: u64, row: &[u8]) -> Result<(), DecodeError> {
        let mut records = Vec::new();
        // A repair keeps the records before the corruption.
        let decoded = self.decode_records(number, row, &mut records);
        let is_whole = self.records.restore(number, records.into_iter());
        let bitmap = split_holes(row)?.0.filter(|_| !faults::is_active(Fault::HolesForgotten));
        if bitmap.is_none_or(|bitmap| self.restore_holes(number, &bitmap)) && is_whole {
            decoded
        } else {
            Err(DecodeError { what: "a records row" })
        }
    }

    /// Takes the holes that fit this lane, and says whether all did. A repair may put one at `fresh`, and mends that afterwards.
    fn restore_holes(&mut self, number: u64, bitmap: &Bitmap) -> bool {
        let first = number.saturating_mul(CHUNK_MESSAGES);
        let mut are_all = true;
        for sequence in (first..first.saturating_add(CHUNK_MESSAGES)).filter(|it| holes::is_set(bitmap, *it))
        {
            let is_untouched =
                (self.fresh..self.tail).contains(&sequence) && !self.records.contains(sequence);
            if is_untouched && !self.is_unplaced(sequence) {
                self.records.punch(sequence);
            } else {
                are_all = false;
            }
        }
        are_all
    }

    /// Appends the records of a row to `records`, up to the first that is corrupt or does not fit this lane.
    pub(super) fn decode_records(
        &self,
        number: u64,
        row: &[u8],
        records: &mut Vec<(u64, Record)>,
    ) -> Result<(), DecodeError> {
        let (_, mut from) = split_holes(row)?;
        let mut base = Slot::ZERO;
        while !from.is_empty() {
            let sequence = from.int()?;
            base = Slot::decode(&base, &mut from)?;
            let tag = from.u8()?;
            let is_unconfirmed = tag == UNCONFIRMED;
            let state = match if is_unconfirmed { from.u8()? } else { tag } {
                0 => State::Returned { behind: 0 },
                1 => State::Delayed { due_ms: from.delta(base.sent_ms)? },
                2 => {
                    let since_ms = from.delta(base.sent_ms)?;
                    State::Leased { since_ms, until_ms: from.delta(since_ms)? }
                }
                3 => State::Finished,
                4 => State::Waiting { until_ms: from.delta(base.sent_ms)? },
                5 => State::Returned { behind: from.int()? },
                _ => return Err(from.error()),
            };
            let record = Record { slot: base, state, generation: from.int32()?, is_unconfirmed };
            let is_in_place = sequence < self.tail && sequence / CHUNK_MESSAGES == number;
            // What was handed out is below `fresh`; what is finished needs no record there.
            let is_possible = match state {
                State::Leased { .. } | State::Waiting { .. } => sequence < self.fresh,
                State::Returned { behind } => sequence < self.fresh && behind <= self.tail,
                State::Finished => sequence >= self.fresh,
                State::Delayed { .. } => !is_unconfirmed,
            };
            if !is_in_place || !is_possible {
                return Err(from.error());
            }
            records.push((sequence, record));
        }
        Ok(())
    }
}

/// The bitmap at the front of a records row, and a reader of the records.
fn split_holes(row: &[u8]) -> Result<(Option<Bitmap>, Reader<'_>), DecodeError> {
    let mut from = Reader::new(row, "a records row");
    match from.u8()? {
        RECORDS_FORMAT => Ok((None, from)),
        HOLES_FORMAT => Ok((Some(from.array()?), from)),
        _ => Err(from.error()),
    }
}
