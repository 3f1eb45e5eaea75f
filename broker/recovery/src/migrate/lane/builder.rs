//! Writes the rows of a lane as release 0.1.0 did.
//!
//! Messages get new sequences, because deleted ones and those below the rewind floor are left out. The new sequences follow the
//! old ones, so that no old `ref` names another message.

use cmq_engine::chunk::ChunkKey;
use cmq_engine::codec::Writer;
use cmq_engine::limits::CHUNK_MESSAGES;
use cmq_engine::message::{LaneId, QueueEpoch, Slot};
use cmq_engine::row::RowKey;

use super::{Message, OldLane, Role, State, ZERO};
use crate::migrate::rows::QueueRules;

/// The first byte of the rows of lanes, records and chunks.
const FORMAT: u8 = 1;

pub(in crate::migrate) struct LaneBuilder<'a> {
    old: &'a OldLane,
    rules: QueueRules,
    /// The time of the shard.
    stamp_ms: u64,
    /// The backlog is `fresh..tail`.
    fresh: u64,
    tail: u64,
    /// When the first message of the backlog was sent.
    fresh_sent_ms: Option<u64>,
    records: Vec<(u64, Message)>,
    open_chunk: Vec<Slot>,
    /// Numbers and rows, about 5 bytes for each message.
    closed_chunks: Vec<(u64, Vec<u8>)>,
}

impl<'a> LaneBuilder<'a> {
    pub(in crate::migrate) fn new(old: &'a OldLane, rules: QueueRules, stamp_ms: u64) -> Self {
        Self {
            old,
            rules,
            stamp_ms,
            fresh: old.tail,
            tail: old.tail,
            fresh_sent_ms: None,
            records: Vec::new(),
            open_chunk: Vec::new(),
            closed_chunks: Vec::new(),
        }
    }

    /// Appends a message. Those with a record must come before the backlog.
    pub(in crate::migrate) fn push(&mut self, message: Message) {
        let sequence = self.tail;
        self.tail += 1;
        if message.generation.is_some() {
            self.records.push((sequence, message));
            self.fresh = self.tail;
            return;
        }
        self.open_chunk.push(message.slot);
        if self.tail.is_multiple_of(CHUNK_MESSAGES) {
            let row = [vec![FORMAT], self.take_chunk()].concat();
            self.closed_chunks.push((sequence / CHUNK_MESSAGES, row));
        }
    }

    /// All rows of the lane, in the order in which a restore needs them.
    pub(in crate::migrate) fn finish(mut self, queue: QueueEpoch, lane: LaneId) -> Vec<(RowKey, Vec<u8>)> {
        if self.tail == self.old.tail && self.old.role != Role::Live {
            return Vec::new();
        }
        let mut rows = vec![(RowKey::Lane(queue, lane), self.lane_row())];
        let chunk_of = |(sequence, _): &(u64, Message)| sequence / CHUNK_MESSAGES;
        for records in self.records.chunk_by(|a, b| chunk_of(a) == chunk_of(b)) {
            rows.push((RowKey::Records(queue, lane, chunk_of(&records[0])), self.records_row(records)));
        }
        for (number, row) in self.closed_chunks {
            rows.push((RowKey::Chunk(ChunkKey { queue, lane, number }), row));
        }
        rows
    }

    /// Encodes the open chunk, and empties it.
    fn take_chunk(&mut self) -> Vec<u8> {
        let mut slots = std::mem::take(&mut self.open_chunk);
        if self.old.is_rewind_history() {
            slots.sort_unstable_by_key(|slot| (slot.sent_ms, slot.body));
        }
        self.fresh_sent_ms = self.fresh_sent_ms.or(slots.first().map(|slot| slot.sent_ms));
        let (mut out, mut base) = (Writer::default(), ZERO);
        out.int(self.tail - slots.len() as u64).int(slots.len() as u64);
        slots.iter().for_each(|slot| encode_slot(slot, &mut base, &mut out));
        out.bytes
    }

    fn lane_row(&mut self) -> Vec<u8> {
        let open_chunk = self.take_chunk();
        let (is_sorted, redrive_end) = (true, 0);
        let mut out = Writer::with_format(FORMAT);
        match self.old.role {
            Role::Live => out.u8(0),
            Role::Kept { start_ms, end_ms } => {
                out.u8(1).int(start_ms).delta(end_ms, start_ms).flag(is_sorted)
            }
            Role::Rewound { from_ms, at_ms } => out.u8(3).int(from_ms).int(at_ms),
        };
        out.text_option(self.old.group.as_deref()).int(self.fresh).int(self.tail);
        out.int(self.fresh_sent_ms.unwrap_or(0)).int(redrive_end).int(self.old.ticket);
        [out.bytes, open_chunk].concat()
    }

    fn records_row(&self, records: &[(u64, Message)]) -> Vec<u8> {
        let (mut out, mut base) = (Writer::with_format(FORMAT), ZERO);
        for (sequence, Message { slot, state, generation }) in records {
            encode_slot(slot, &mut base, out.int(*sequence));
            match *state {
                State::Ready => out.u8(0),
                State::Delayed { due_ms } => out.u8(1).delta(due_ms, slot.sent_ms),
                State::InFlight { until_ms } => {
                    // Format 1 did not store when a lease began. The bounds matter if the timeout was changed since.
                    let since_ms = until_ms.saturating_sub(self.rules.visibility_timeout_ms);
                    let since_ms = since_ms.max(slot.first_received_ms).min(self.stamp_ms);
                    out.u8(2).delta(since_ms, slot.sent_ms).delta(until_ms, since_ms)
                }
            };
            out.int(generation.unwrap_or(0).into());
        }
        out.bytes
    }
}

/// Appends a slot as a delta to `base`, and makes it the next base.
fn encode_slot(slot: &Slot, base: &mut Slot, out: &mut Writer) {
    let bytes_and_flag = |slot: &Slot| u64::from(slot.bytes) << 1 | u64::from(slot.receive_count > 0);
    out.delta(slot.body.packed(), base.body.packed())
        .delta(bytes_and_flag(slot), bytes_and_flag(base))
        .delta(slot.sent_ms, base.sent_ms);
    if slot.receive_count > 0 {
        let has_dead_letter_source = false;
        out.int(slot.receive_count.into())
            .delta(slot.first_received_ms, slot.sent_ms)
            .flag(has_dead_letter_source);
    }
    *base = *slot;
}
