//! The delayed messages of a lane, packed into 32 bytes each, in one block for each records row.
//!
//! Only the earliest delay of a block needs a timer. Delays end in the order of their [`Due`], so one watermark tells which have ended.
//! From engine version 2 on, those stay in their block as tombstones until it is worth compacting. Otherwise scattered due times would
//! rewrite a whole row for each message.

use std::ops::Range;
use std::sync::Arc;

use super::small_map::SmallMap;
use super::{Record, State};
use crate::faults::scaled;
use crate::limits::CHUNK_MESSAGES;
use crate::message::{BodyRef, Slot};

/// A block grows by one part in so many, and is compacted when as much of it is tombstones.
const SLACK_PARTS: usize = 8;

/// When a delay ends, and the sequence of its message.
pub(crate) type Due = (u64, u64);

/// A delayed message that was never received.
#[derive(Clone, Copy, Debug)]
pub(super) struct Delay {
    sequence: u64,
    body: u64,
    due_ms: u64,
    delay_ms: u32,
    bytes: u32,
}

impl Delay {
    /// None if the record holds more than a `Delay` can.
    pub(super) fn pack(sequence: u64, record: &Record) -> Option<Self> {
        let Record { slot, state: State::Delayed { due_ms }, .. } = *record else { return None };
        let delay_ms = due_ms.checked_sub(slot.sent_ms)?.try_into().ok()?;
        let delay = Self { sequence, body: slot.body.packed(), due_ms, delay_ms, bytes: slot.bytes };
        (delay.unpack().1 == *record).then_some(delay)
    }

    pub(super) fn unpack(&self) -> (u64, Record) {
        let slot =
            Slot::new(BodyRef::unpacked(self.body), self.bytes, self.due_ms - u64::from(self.delay_ms));
        (self.sequence, Record::new(slot, State::Delayed { due_ms: self.due_ms }))
    }

    fn due(&self) -> Due {
        (self.due_ms, self.sequence)
    }

    fn is_live(&self, watermark: Option<Due>) -> bool {
        Some(self.due()) > watermark
    }
}

/// Holds at least one live delay.
#[derive(Clone, Debug)]
struct Block {
    /// In the order of their sequences.
    delays: Vec<Delay>,
    earliest: Due,
}

#[derive(Clone, Debug)]
pub(super) struct Delays {
    /// By chunk number. A capture shares them.
    blocks: SmallMap<Arc<Block>>,
    live: usize,
    /// Delays up to this one are tombstones.
    watermark: Option<Due>,
}

impl Delays {
    pub(super) const fn new(watermark: Option<Due>) -> Self {
        Self { blocks: SmallMap::new(), live: 0, watermark }
    }

    pub(super) fn len(&self) -> usize {
        self.live
    }

    pub(super) fn watermark(&self) -> Option<Due> {
        self.watermark
    }

    pub(super) fn is_live(&self, delay: &Delay) -> bool {
        delay.is_live(self.watermark)
    }

    pub(super) fn get(&self, sequence: u64) -> Option<&Delay> {
        self.stored(sequence).filter(|delay| self.is_live(delay))
    }

    /// The delay of a message, or its tombstone.
    pub(super) fn stored(&self, sequence: u64) -> Option<&Delay> {
        let delays = self.block(sequence / CHUNK_MESSAGES);
        delays.get(delays.binary_search_by_key(&sequence, |delay| delay.sequence).ok()?)
    }

    /// The delays and tombstones of a chunk.
    pub(super) fn block(&self, number: u64) -> &[Delay] {
        self.blocks.get(number).map_or(&[], |block| &block.delays)
    }

    pub(super) fn range(&self, sequences: Range<u64>) -> impl Iterator<Item = &Delay> {
        let blocks =
            self.blocks.range(sequences.start / CHUNK_MESSAGES..sequences.end.div_ceil(CHUNK_MESSAGES));
        blocks
            .flat_map(|(_, block)| &block.delays)
            .take_while(move |delay| delay.sequence < sequences.end)
            .filter(move |delay| delay.sequence >= sequences.start && self.is_live(delay))
    }

    /// The earliest live delay of a chunk.
    pub(super) fn timer(&self, number: u64) -> Option<Due> {
        self.blocks.get(number).map(|block| block.earliest)
    }

    pub(super) fn timers(&self) -> impl Iterator<Item = Due> {
        self.blocks.iter().map(|(_, block)| block.earliest)
    }

    /// Appends a delay, which must have the highest sequence and lie above the watermark.
    pub(super) fn push(&mut self, delay: Delay) {
        assert!(self.is_live(&delay), "a new delay would be taken for a tombstone");
        let number = delay.sequence / CHUNK_MESSAGES;
        let Some(block) = self.blocks.get_mut(number).map(Arc::make_mut) else {
            return self.insert_block(number, vec![delay]);
        };
        let len = block.delays.len();
        if len == block.delays.capacity() {
            block.delays.reserve_exact(len.div_ceil(SLACK_PARTS).min(CHUNK_MESSAGES as usize - len));
        }
        block.delays.push(delay);
        block.earliest = block.earliest.min(delay.due());
        self.live += 1;
    }

    /// Adds the block of a chunk that has none, unless it holds only tombstones.
    pub(super) fn insert_block(&mut self, number: u64, mut delays: Vec<Delay>) {
        if let Some((earliest, live)) = survey(&delays, self.watermark) {
            delays.shrink_to_fit();
            self.blocks.insert(number, Arc::new(Block { delays, earliest }));
            self.live += live;
        }
    }

    /// Takes a delay out of its block, which changes the row.
    pub(super) fn remove(&mut self, sequence: u64) -> Option<Delay> {
        self.get(sequence)?;
        let block = Arc::make_mut(self.blocks.get_mut(sequence / CHUNK_MESSAGES)?);
        let delay = block.delays.remove(block.delays.partition_point(|delay| delay.sequence < sequence));
        self.after_removal(sequence / CHUNK_MESSAGES);
        Some(delay)
    }

    /// Turns the earliest delay of the lane into a tombstone.
    pub(super) fn retire(&mut self, sequence: u64) -> Option<Delay> {
        let delay = *self.get(sequence)?;
        self.watermark = Some(delay.due());
        self.after_removal(sequence / CHUNK_MESSAGES);
        Some(delay)
    }

    /// Finds the next delay of a block that has lost one, and compacts or drops the block.
    fn after_removal(&mut self, number: u64) {
        self.live -= 1;
        let Some(block) = self.blocks.get_mut(number).map(Arc::make_mut) else { return };
        let Some((earliest, live)) = survey(&block.delays, self.watermark) else {
            self.blocks.remove(number);
            self.watermark = self.watermark.filter(|_| self.live > 0);
            return;
        };
        block.earliest = earliest;
        if (block.delays.len() - live) * scaled(SLACK_PARTS, 1) >= block.delays.len() {
            block.delays.retain(|delay| delay.is_live(self.watermark));
        }
        if (block.delays.capacity() - block.delays.len()) * SLACK_PARTS >= block.delays.capacity() {
            // A copy, because allocators keep the old size when a block shrinks by less than half.
            block.delays = block.delays.to_vec();
        }
    }
}

/// The earliest of the live delays, and their number; None if there is none.
fn survey(delays: &[Delay], watermark: Option<Due>) -> Option<(Due, usize)> {
    let (mut earliest, mut live) = ((u64::MAX, u64::MAX), 0);
    for delay in delays {
        if delay.is_live(watermark) {
            earliest = earliest.min(delay.due());
            live += 1;
        }
    }
    (live > 0).then_some((earliest, live))
}
