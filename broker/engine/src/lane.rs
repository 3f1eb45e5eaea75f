//! A lane: one message group of a queue, or all its messages without a group. A dense sequence with state only for
//! exceptions.
//!
//! Below `fresh` a message without a record is finished; from `fresh` to `tail` one without a record was never touched, or is packed.
//! So neither a backlog nor what was deleted out of order costs memory. Records at or above `fresh` are those of messages
//! that are delayed in a message group. One that was removed from the middle of a backlog leaves a *hole*, which is one bit. A standard
//! queue keeps its delayed messages without a group in a lane of their own, where none is fresh. The message at `fresh` is not
//! finished, and only in a FIFO queue it can be delayed.

mod delays;
mod holes;
mod listing;
mod open;
mod packed;
mod records;
mod rows;
mod runs;
mod salvage;
mod small_map;
mod trash;
mod untouched;
mod waiting;

use std::ops::Range;

pub(crate) use listing::{Listing, OptionalStamp};
use open::OpenChunk;
use records::Records;
pub(crate) use trash::Trashed;

use crate::chunk::{Chunk, ChunkKey, NamedPages};
use crate::faults::{self, Fault};
use crate::limits::CHUNK_MESSAGES;
use crate::memory::{GROUP_BYTES, HOLES_BYTES, PACKED_BATCH_BYTES, RECORD_TABLES_BYTES};
use crate::message::{LaneId, QueueEpoch, Slot};

/// Why a message has state of its own.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum State {
    /// Hidden until the stamp reaches `due_ms`.
    Delayed { due_ms: u64 },
    /// Handed out at `since_ms`; comes back when the stamp reaches `until_ms`.
    Leased { since_ms: u64, until_ms: u64 },
    /// Hidden after a lease that ended, until the stamp reaches `until_ms`: it waits for its retry, or for a confirmation.
    Waiting { until_ms: u64 },
    /// Ready again after a lease, or after a delay where it needs a timer for its age. One that has failed often is
    /// *parked* until `fresh` has reached `behind`; for the others that is 0.
    Returned { behind: u64 },
    /// A hole as engine versions before 6 make it. `fresh` forgets it when it passes.
    Finished,
}

/// State of one message that is not untouched.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Record {
    pub(crate) slot: Slot,
    pub(crate) state: State,
    /// Of the latest delivery from this place; 0 before the first.
    pub(crate) generation: u32,
    /// The latest delivery is the last that the queue allows, and awaits its [confirmation](crate::disposition). Such a message keeps
    /// its record.
    pub(crate) is_unconfirmed: bool,
}

impl Record {
    pub(crate) fn new(slot: Slot, state: State) -> Self {
        Self { slot, state, generation: 0, is_unconfirmed: false }
    }

    /// Whether it is hidden until its last delivery is confirmed.
    pub(crate) fn is_held(&self) -> bool {
        self.is_unconfirmed && matches!(self.state, State::Waiting { .. })
    }

    pub(crate) fn is_returned(&self) -> bool {
        matches!(self.state, State::Returned { .. })
    }

    /// None unless it is parked.
    fn turn(&self, sequence: u64) -> Option<Turn> {
        let State::Returned { behind: behind @ 1.. } = self.state else { return None };
        Some(Turn { behind, receives: self.slot.receive_count, sequence })
    }

    fn lease(&mut self, stamp_ms: u64, until_ms: u64) {
        self.state = State::Leased { since_ms: stamp_ms, until_ms };
        self.generation += 1;
        self.is_unconfirmed = false;
        if self.slot.receive_count == 0 {
            self.slot.first_received_ms = stamp_ms;
        }
        self.slot.receive_count = self.slot.receive_count.saturating_add(1);
    }
}

/// Place of a parked message among those of its lane.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Turn {
    behind: u64,
    /// Makes those take turns that wait behind the same message.
    receives: u32,
    sequence: u64,
}

/// What a lane can hand out next.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Head {
    /// Nothing.
    None,
    /// A message that came back.
    Returned(u64),
    /// The oldest untouched message.
    Fresh,
}

/// What moving `fresh` leaves to write.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Passed {
    /// Numbers of the chunk rows that are not needed any more.
    pub(crate) chunks: Range<u64>,
    /// Numbers of the chunks in which records of finished messages were forgotten.
    pub(crate) records: Range<u64>,
}

/// What the messages of a lane are to their queue.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum LaneKind {
    /// Messages that were not deleted yet.
    #[default]
    Live,
    /// Deleted messages that a rewind can bring back, in the order in which they were deleted. They have no records.
    Kept {
        /// The first of them was sent at this stamp or later.
        start_ms: u64,
        /// The last of them was sent before this stamp.
        end_ms: u64,
        /// Whether the open chunk is in the order of the sends.
        is_sorted: bool,
    },
    /// Deleted messages that wait to be freed, for rewinding was turned off.
    Dropped,
    /// Deleted messages that came back.
    Rewound {
        /// Those that were sent before this stamp have to go back.
        from_ms: u64,
        /// When they came back.
        at_ms: u64,
    },
    /// Messages that have expired or were discarded. They have no records.
    Trash(Trashed),
    /// Such messages that have given way, and wait to be freed.
    DroppedTrash,
}

impl LaneKind {
    /// Whether an untouched message is still deleted, and only came back with its segment.
    pub(crate) fn puts_back(&self, slot: &Slot) -> bool {
        matches!(self, Self::Rewound { from_ms, .. } if slot.sent_ms < *from_ms)
    }
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Lane {
    pub(crate) role: LaneKind,
    /// Name of the message group; None for the lane of messages without one.
    pub(crate) group: Option<Box<str>>,
    /// Sequence of the first message that was never touched.
    pub(crate) fresh: u64,
    /// Sequence of the next message to come.
    pub(crate) tail: u64,
    /// The slots of the open chunk from `fresh` on; the last one has the sequence `tail - 1`.
    open: OpenChunk,
    pub(crate) records: Records,
    /// When the first untouched message was sent, or a stamp before it where its page was not at hand.
    pub(crate) fresh_sent_ms: u64,
    /// A redrive takes what stands before this place; 0: none does.
    pub(crate) leaves_before: u64,
    /// When it became ready, or was served last; decides whose turn it is. Must not change while the lane is listed as ready.
    pub(crate) ticket: u64,
    pub(crate) listing: Listing,
}

impl Lane {
    pub(crate) fn new(group: Option<Box<str>>) -> Self {
        Self { group, ..Self::default() }
    }

    /// A segment for deleted messages, the first of which was sent at `sent_ms`.
    pub(crate) fn segment(sent_ms: u64) -> Self {
        Self::of_kind(LaneKind::Kept { start_ms: sent_ms, end_ms: sent_ms + 1, is_sorted: true })
    }

    pub(crate) fn of_kind(role: LaneKind) -> Self {
        Self { role, ..Self::default() }
    }

    /// Whether its messages only wait to be freed.
    pub(crate) fn is_dropped(&self) -> bool {
        matches!(self.role, LaneKind::Dropped | LaneKind::DroppedTrash)
    }

    /// The messages from `fresh` on, without the holes that are bits.
    pub(crate) fn untouched(&self) -> u64 {
        self.tail - self.fresh - self.records.holes()
    }

    /// Whether its messages are stored: neither deleted nor given up.
    pub(crate) fn is_stored(&self) -> bool {
        matches!(self.role, LaneKind::Live | LaneKind::Rewound { .. })
    }

    /// The memory of a message group, without its records and what receives add. A queue has few other lanes, and they are not counted.
    pub(crate) fn memory_bytes(&self) -> u16 {
        let Some(name) = self.group.as_deref().filter(|_| !self.is_drained()) else { return 0 };
        let tables = match self.records.runs() {
            Some(runs) => RECORD_TABLES_BYTES + runs.memory_bytes(),
            None if self.records.packed_len() > 0 || self.records.holes() > 0 => RECORD_TABLES_BYTES,
            None => 0,
        };
        let tables = tables + if self.records.holes() > 0 { HOLES_BYTES } else { 0 };
        let slots = self.open.encoded_bytes();
        let slack = slots.saturating_sub(self.first_packed().map_or(0, |_| PACKED_BATCH_BYTES)) / 2;
        let bytes = GROUP_BYTES + name.len().next_multiple_of(16) + slots + slack + tables;
        bytes.try_into().unwrap_or(u16::MAX)
    }

    /// Whether it has something to hand out.
    pub(crate) fn is_ready(&self, is_fifo: bool) -> bool {
        self.is_stored() && self.head(is_fifo, 0) != Head::None
    }

    /// Whether every message that ever came is finished.
    pub(crate) fn is_drained(&self) -> bool {
        self.fresh == self.tail && self.records.is_empty()
    }

    pub(crate) fn has_fresh(&self) -> bool {
        self.fresh < self.tail
    }

    /// When the message at the head was sent, or the first one that has a record. An older one may be in a run: see
    /// [`Lane::oldest_behind_ms`].
    pub(crate) fn oldest_ms(&self) -> Option<u64> {
        let fresh_ms = self.has_fresh().then_some(self.fresh_sent_ms);
        let record_ms = self.records.first().map(|(_, record)| record.slot.sent_ms);
        [fresh_ms, record_ms].into_iter().flatten().min()
    }

    /// Appends a message; answers its sequence and the row of the chunk that it closed, if it did.
    pub(crate) fn push(&mut self, slot: Slot) -> (u64, Option<(u64, Vec<u8>)>) {
        let sequence = self.tail;
        if self.fresh == sequence {
            self.fresh_sent_ms = slot.sent_ms;
        }
        self.tail += 1;
        self.open.push(slot);
        (sequence, self.close_chunk())
    }

    /// Takes the next sequence of a lane where no message is fresh, for one that has a record and needs no place in a chunk.
    pub(crate) fn skip_slot(&mut self) -> u64 {
        self.tail += 1;
        self.fresh = self.tail;
        self.tail - 1
    }

    /// Appends a message that waits again to a lane where none is fresh. Answers its sequence.
    pub(crate) fn push_returned(&mut self, slot: Slot) -> u64 {
        let sequence = self.skip_slot();
        self.records.set(sequence, Record::new(slot, State::Returned { behind: 0 }));
        sequence
    }

    /// Whether the first message that was never handed out is hidden.
    pub(crate) fn is_held_up(&self) -> bool {
        matches!(self.state_at_fresh(), Some(State::Delayed { .. }))
    }

    /// Most lanes have no record from `fresh` on, and their last record says so without a search.
    fn state_at_fresh(&self) -> Option<State> {
        self.records.may_reach(self.fresh).then(|| self.records.get(self.fresh))?.map(|record| record.state)
    }

    /// Closes the open chunk if it is full; answers its number and row.
    fn close_chunk(&mut self) -> Option<(u64, Vec<u8>)> {
        if !self.tail.is_multiple_of(CHUNK_MESSAGES) || self.open.len() == 0 {
            return None;
        }
        self.sort_open();
        let first = self.open_first();
        let head = self.open.front().filter(|head| first == self.fresh && head.due_after_seconds > 0);
        let row = Chunk::encode(|out| std::mem::take(&mut self.open).encode(first, out));
        if let Some(head) = head {
            self.note_fresh_due(head.due_ms());
        }
        Some(((self.tail - 1) / CHUNK_MESSAGES, row))
    }

    /// Appends a deleted message to a segment; answers the row of the chunk that it closed, if it did.
    pub(crate) fn keep(&mut self, slot: Slot) -> Option<(u64, Vec<u8>)> {
        if let LaneKind::Kept { is_sorted, .. } = &mut self.role {
            *is_sorted &=
                self.open.back().is_none_or(|back| (back.sent_ms, back.body) <= (slot.sent_ms, slot.body));
        }
        // The open chunk is put in order before anything is taken from it.
        if self.fresh == self.tail {
            self.fresh_sent_ms = slot.sent_ms;
        } else if self.fresh_chunk().is_none() {
            self.fresh_sent_ms = slot.sent_ms.min(self.fresh_sent_ms);
        }
        self.tail += 1;
        self.open.push(slot);
        self.close_chunk()
    }

    /// Makes the span of a segment hold a stamp.
    pub(crate) fn span(&mut self, sent_ms: u64) {
        if let LaneKind::Kept { start_ms, end_ms, .. } = &mut self.role {
            (*start_ms, *end_ms) = (sent_ms.min(*start_ms), (sent_ms + 1).max(*end_ms));
        }
    }

    /// Puts the open chunk of a segment in the order of the sends. Only there a sequence does not name a message.
    pub(crate) fn sort_open(&mut self) {
        let LaneKind::Kept { is_sorted, .. } = &mut self.role else { return };
        if !std::mem::replace(is_sorted, true) {
            self.open.sort();
        }
    }

    /// Sequence of the first slot in the open chunk.
    fn open_first(&self) -> u64 {
        self.tail - self.open.len() as u64
    }

    /// Number of the chunk row that holds the first untouched message; None when it is in the open chunk, or absent.
    pub(crate) fn fresh_chunk(&self) -> Option<u64> {
        (self.fresh < self.open_first()).then_some(self.fresh / CHUNK_MESSAGES)
    }

    /// The chunk rows from the first untouched message on.
    pub(crate) fn chunk_numbers(&self) -> Range<u64> {
        let end = self.open_first() / CHUNK_MESSAGES;
        self.fresh_chunk().unwrap_or(end)..end
    }

    /// The first untouched message; None when there is none, or its page was not named by the prefetch.
    pub(crate) fn fresh_slot(&self, queue: QueueEpoch, lane: LaneId, pages: &NamedPages<'_>) -> Option<Slot> {
        match self.fresh_chunk() {
            None => self.open.front(),
            Some(number) => pages.get(&ChunkKey { queue, lane, number })?.slot(self.fresh).copied(),
        }
    }

    /// Leases the first untouched message, whose slot is `slot`. [`Lane::pass_fresh`] must follow.
    pub(crate) fn lease_fresh(
        &mut self,
        slot: Slot,
        generation: u32,
        stamp_ms: u64,
        until_ms: u64,
    ) -> Record {
        let mut record = Record { generation, ..Record::new(slot, State::Returned { behind: 0 }) };
        record.lease(stamp_ms, until_ms);
        self.records.set(self.fresh, record);
        record
    }

    /// Leases a message that came back.
    pub(crate) fn lease_returned(&mut self, sequence: u64, stamp_ms: u64, until_ms: u64) -> Option<Record> {
        let mut record = self.records.get(sequence)?;
        record.lease(stamp_ms, until_ms);
        self.records.set(sequence, record);
        Some(record)
    }

    /// Makes a message ready where it stands, and says whether it keeps its record. A delayed one that `fresh` has not passed is then as
    /// if it was never delayed. Any other gets `slot`, and with `parks` it waits for all that the lane has now.
    pub(crate) fn give_back(&mut self, sequence: u64, slot: Slot, parks: bool) -> bool {
        let Some(record) = self.records.get(sequence) else { return false };
        match record.state {
            State::Delayed { .. } if sequence >= self.fresh => {
                self.records.remove(sequence);
                return false;
            }
            State::Leased { .. } | State::Waiting { .. } | State::Delayed { .. } => {
                let state = State::Returned { behind: if parks { self.tail } else { 0 } };
                self.records.set(sequence, Record { slot, state, ..record });
            }
            State::Returned { .. } | State::Finished => {}
        }
        true
    }

    /// Hides a message that was handed out until another time, also when its lease has ended.
    pub(crate) fn hide(&mut self, sequence: u64, since_ms: u64, until_ms: u64) {
        self.set_state(sequence, State::Leased { since_ms, until_ms });
    }

    /// Lets a message wait whose lease has ended. It still counts as in flight.
    pub(crate) fn let_wait(&mut self, sequence: u64, until_ms: u64) {
        self.set_state(sequence, State::Waiting { until_ms });
    }

    fn set_state(&mut self, sequence: u64, state: State) {
        if let Some(record) = self.records.get(sequence) {
            self.records.set(sequence, Record { state, ..record });
        }
    }

    /// How many messages wait in memory after a lease, without the parked ones.
    pub(crate) fn returned(&self) -> usize {
        self.records.returned().len()
    }

    pub(crate) fn parked(&self) -> usize {
        self.records.parked().len()
    }

    /// Whether it goes before all other lanes: a rewind brought it back, and it has a message ready that is not parked.
    pub(crate) fn goes_first(&self) -> bool {
        matches!(self.role, LaneKind::Rewound { .. })
            && (self.has_fresh() || !self.records.returned().is_empty())
    }

    /// Moves `fresh` over the first message that was never handed out, whose slot is `slot`, and over finished ones. In a
    /// standard queue also over delayed ones, which hold up nothing.
    pub(crate) fn pass_fresh(&mut self, slot: &Slot, is_fifo: bool) -> Passed {
        let first = self.fresh;
        let chunks_before = self.chunk_numbers();
        self.fresh_sent_ms = slot.sent_ms;
        let mut has_forgotten = false;
        loop {
            has_forgotten |= self.forget_finished_head();
            self.step_fresh();
            has_forgotten |= self.skip_holes();
            if !self.is_head_finished() && (is_fifo || !self.is_held_up()) {
                break;
            }
        }
        let chunks = chunks_before.start..self.chunk_numbers().start;
        let records =
            if has_forgotten { first / CHUNK_MESSAGES..self.fresh.div_ceil(CHUNK_MESSAGES) } else { 0..0 };
        Passed { chunks, records }
    }

    fn is_head_finished(&self) -> bool {
        self.has_fresh() && self.state_at_fresh() == Some(State::Finished)
    }

    fn forget_finished_head(&mut self) -> bool {
        self.is_head_finished() && self.records.remove(self.fresh).is_some()
    }

    /// Moves `fresh` over the holes at it, and says whether there were any.
    fn skip_holes(&mut self) -> bool {
        let (first, end) = (self.fresh, self.records.skip_holes(self.fresh));
        if end > first {
            self.records.forget_holes_before(end);
            self.fresh = first.max(end.min(self.open_first()));
            (self.fresh..end).for_each(|_| self.step_fresh());
        }
        end > first
    }

    fn step_fresh(&mut self) {
        if self.fresh == self.open_first() {
            self.open.drop_front();
        }
        self.fresh += 1;
    }

    /// Finishes a message that has a record, as engine versions before 6 do. [`Lane::pass_fresh`] must follow where it is at `fresh`.
    pub(crate) fn finish(&mut self, sequence: u64) -> Option<Record> {
        if sequence < self.fresh {
            return self.records.remove(sequence);
        }
        let finished = self.records.get(sequence).filter(|record| record.state != State::Finished)?;
        self.set_state(sequence, State::Finished);
        Some(finished)
    }

    /// What can be handed out next. `leased_now` messages were handed out by the same operation.
    pub(crate) fn head(&self, is_fifo: bool, leased_now: u32) -> Head {
        if is_fifo {
            return self.strict_head(leased_now);
        }
        let parked = self.records.parked().first().filter(|turn| turn.behind <= self.fresh);
        match self.records.returned().first().or(parked.map(|turn| &turn.sequence)) {
            Some(sequence) => Head::Returned(*sequence),
            None if self.has_fresh() => Head::Fresh,
            None => Head::None,
        }
    }

    /// The first by its sequence of those that can be handed out, whoever's turn it is.
    pub(crate) fn first_ready(&self, is_fifo: bool) -> Head {
        let Some(parked) = self.records.parked().iter().map(|turn| turn.sequence).min() else {
            return self.head(is_fifo, 0);
        };
        Head::Returned(self.records.returned().first().map_or(parked, |first| parked.min(*first)))
    }

    /// The head of a FIFO lane: nothing behind a message that is out or delayed.
    fn strict_head(&self, leased_now: u32) -> Head {
        let leased_now = if faults::is_active(Fault::GroupUnlocked) { u32::MAX } else { leased_now };
        match self.records.returned().first() {
            Some(sequence) => {
                // All before the first that came back are out. It looks at one more than may be.
                let is_behind = self.records.range(0..*sequence).nth(leased_now as usize).is_some();
                if is_behind { Head::None } else { Head::Returned(*sequence) }
            }
            None if self.records.in_flight() > leased_now => Head::None,
            None if self.has_fresh() && !self.is_held_up() => Head::Fresh,
            None => Head::None,
        }
    }

    /// Gives up the untouched messages of the chunk row `number`, for the clean-up of a removed queue.
    pub(crate) fn abandon_chunk(&mut self, number: u64, chunk: &Chunk) -> Vec<Slot> {
        let sequences = self.fresh..(number + 1) * CHUNK_MESSAGES;
        self.fresh = sequences.end;
        self.abandon(sequences.filter_map(|sequence| Some((sequence, *chunk.slot(sequence)?))).collect())
    }

    /// Gives up the untouched messages of the open chunk, for the clean-up of a removed queue.
    pub(crate) fn abandon_open(&mut self) -> Vec<Slot> {
        let first = self.open_first();
        let open = std::mem::take(&mut self.open);
        self.fresh = self.tail;
        self.abandon((first..).zip(open.slots()).collect())
    }

    /// Those of the slots whose messages have no record: records are freed by themselves, unless they are of finished
    /// messages and only waited for `fresh` to pass.
    fn abandon(&mut self, mut slots: Vec<(u64, Slot)>) -> Vec<Slot> {
        slots.retain(|&(sequence, _)| match self.records.get(sequence) {
            None => !self.records.has_hole(sequence) || faults::is_active(Fault::HolesFreedAgain),
            Some(record) => {
                if record.state == State::Finished {
                    self.records.remove(sequence);
                }
                false
            }
        });
        self.records.forget_holes_before(self.fresh);
        slots.into_iter().map(|(_, slot)| slot).collect()
    }
}
