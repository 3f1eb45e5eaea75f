//! Reads a lane of format 1: a sequence of slots in chunks, with records for the messages that were received or delayed.

mod builder;

use std::collections::BTreeMap;

use bytes::Bytes;
use cmq_engine::codec::{DecodeError, Reader};
use cmq_engine::limits::CHUNK_MESSAGES;
use cmq_engine::message::{BodyRef, Slot};

use super::Error;
use super::rows::reader;
pub(super) use builder::LaneBuilder;

/// The base of the delta encoding of a row's first slot.
const ZERO: Slot = Slot::new(BodyRef { index: 0, position: 0 }, 0, 0);

#[derive(Clone, Copy, PartialEq, Eq)]
enum Role {
    Live,
    /// Deleted messages that a rewind can bring back.
    Kept {
        start_ms: u64,
        end_ms: u64,
    },
    /// Deleted messages that a rewind has brought back.
    Rewound {
        from_ms: u64,
        at_ms: u64,
    },
}

#[derive(Clone, Copy)]
enum State {
    Ready,
    Delayed { due_ms: u64 },
    InFlight { until_ms: u64 },
}

#[derive(Clone, Copy)]
pub(super) struct Message {
    slot: Slot,
    state: State,
    /// Which delivery a receipt handle must name. None: the message has no record.
    generation: Option<u32>,
}

impl Message {
    pub(super) fn body(&self) -> BodyRef {
        self.slot.body
    }
}

pub(super) struct OldLane {
    role: Role,
    /// Deleted messages that were sent before this time are out of the reach of rewinds.
    floor_ms: u64,
    group: Option<Box<str>>,
    /// Below this sequence, only messages with a record exist.
    fresh: u64,
    tail: u64,
    ticket: u64,
    open_chunk: BTreeMap<u64, Slot>,
    /// None: the message was deleted from the middle of the backlog.
    records: BTreeMap<u64, Option<Message>>,
}

impl OldLane {
    /// None: the lane only waited for garbage collection.
    pub(super) fn decode(row: &[u8]) -> Result<Option<Self>, DecodeError> {
        let mut from = reader(row, "a lane row")?;
        let (role, floor_ms) = match from.u8()? {
            0 => (Role::Live, 0),
            1 => {
                let start_ms = from.int()?;
                let (end_ms, floor_ms, _is_sorted) = (from.delta(start_ms)?, from.int()?, from.flag()?);
                (Role::Kept { start_ms, end_ms }, floor_ms)
            }
            2 => return Ok(None),
            3 => {
                let (from_ms, floor_ms, at_ms) = (from.int()?, from.int()?, from.int()?);
                (Role::Rewound { from_ms, at_ms }, floor_ms)
            }
            _ => return Err(from.error()),
        };
        let group = from.text_option()?.map(Into::into);
        let (fresh, tail, _fresh_sent_ms, ticket) = (from.int()?, from.int()?, from.int()?, from.int()?);
        // An index of send times may follow the open chunk. Later formats have no use for it.
        let open_chunk = decode_chunk(&mut from)?;
        Ok(Some(Self { role, floor_ms, group, fresh, tail, ticket, open_chunk, records: BTreeMap::new() }))
    }

    pub(super) fn decode_records(&mut self, row: &[u8]) -> Result<(), DecodeError> {
        let mut from = reader(row, "a records row")?;
        let mut slot = ZERO;
        while !from.is_empty() {
            let sequence = from.int()?;
            slot = decode_slot(&slot, &mut from)?;
            let state = match from.u8()? {
                0 => Some(State::Ready),
                1 => Some(State::Delayed { due_ms: from.delta(slot.sent_ms)? }),
                2 => Some(State::InFlight { until_ms: from.delta(slot.sent_ms)? }),
                3 => None,
                _ => return Err(from.error()),
            };
            let generation = Some(from.int32()?);
            (slot.receive_count, slot.first_received_ms) = (from.int32()?, from.delta(slot.sent_ms)?);
            self.records.insert(sequence, state.map(|state| Message { slot, state, generation }));
        }
        Ok(())
    }

    pub(super) fn is_rewind_history(&self) -> bool {
        matches!(self.role, Role::Kept { .. })
    }

    /// Visits the messages with a record, and then the backlog. `chunk_row` reads the closed chunk with a number.
    pub(super) fn for_each_message(
        &self,
        chunk_row: impl Fn(u64) -> Result<Bytes, Error>,
        mut visit: impl FnMut(Message) -> Result<(), Error>,
    ) -> Result<(), Error> {
        self.records.values().flatten().copied().try_for_each(&mut visit)?;
        let mut slots = self.open_chunk.clone();
        for sequence in (self.fresh..self.tail).filter(|sequence| !self.records.contains_key(sequence)) {
            if !slots.contains_key(&sequence) {
                let row = chunk_row(sequence / CHUNK_MESSAGES)?;
                slots.extend(decode_chunk(&mut reader(&row, "a chunk row")?)?);
            }
            let slot = slots.remove(&sequence).ok_or(DecodeError { what: "a chunk that fits its lane" })?;
            if slot.sent_ms >= self.floor_ms {
                visit(Message { slot, state: State::Ready, generation: None })?;
            }
        }
        Ok(())
    }
}

/// The slots of a chunk, by their sequences.
fn decode_chunk(from: &mut Reader<'_>) -> Result<BTreeMap<u64, Slot>, DecodeError> {
    let (first, count) = (from.int()?, from.int()?);
    let mut slot = ZERO;
    let next = |sequence| {
        slot = decode_slot(&slot, from)?;
        Ok((sequence, slot))
    };
    (first..first.saturating_add(count)).map(next).collect()
}

fn decode_slot(base: &Slot, from: &mut Reader<'_>) -> Result<Slot, DecodeError> {
    let body = BodyRef::checked(from.delta(base.body.packed())?).ok_or(from.error())?;
    let bytes = u32::try_from(from.delta(base.bytes.into())?).map_err(|_| from.error())?;
    Ok(Slot::new(body, bytes, from.delta(base.sent_ms)?))
}
