//! The messages of a lane that have state of their own, with the counts and orders that follow from it.

use std::collections::BTreeSet;
use std::num::NonZeroU64;
use std::ops::Range;

use super::delays::{Delay, Delays, Due};
use super::holes::{Bitmap, Holes};
use super::runs::Runs;
use super::small_map::SmallMap;
use super::{Record, State, Turn};
use crate::limits::CHUNK_MESSAGES;

/// Records by sequence. Allocates nothing while there are none, as in most lanes of a queue with many groups.
#[derive(Clone, Debug, Default)]
pub(crate) struct Records(Option<Box<Tables>>);

#[derive(Clone, Debug)]
struct Tables {
    /// All records that do not fit into `delays`.
    unpacked: SmallMap<Record>,
    delays: Delays,
    /// Messages that came back, except the parked ones.
    returned: BTreeSet<u64>,
    parked: BTreeSet<Turn>,
    leased: u32,
    /// Messages that wait for their retry.
    waiting: u32,
    /// The rest is here because few lanes have it, and fields of their own would enlarge every lane.
    runs: Option<Box<Runs>>,
    holes: Option<Box<Holes>>,
    /// See [`super::Lane::note_fresh_due`].
    fresh_due_ms: Option<NonZeroU64>,
}

static EMPTY: Tables = Tables::new(None);

impl Records {
    /// No records yet, for a lane whose rows hold tombstones up to `watermark`.
    pub(super) fn with_watermark(watermark: Due) -> Self {
        Self(Some(Box::new(Tables::new(Some(watermark)))))
    }

    pub(crate) fn len(&self) -> usize {
        self.tables().unpacked.len() + self.packed_len()
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// How many records [`Records::unpacked`] leaves out. All of them are delayed.
    pub(crate) fn packed_len(&self) -> usize {
        self.tables().delays.len()
    }

    /// How many packed delays come before a sequence.
    pub(crate) fn packed_before(&self, sequence: u64) -> usize {
        match self.packed_len() {
            0 => 0,
            all => all - self.tables().delays.range(sequence..u64::MAX).count(),
        }
    }

    /// Messages that receivers have now.
    pub(crate) fn leased(&self) -> u32 {
        self.tables().leased
    }

    /// Messages that are leased or wait for their retry.
    pub(crate) fn in_flight(&self) -> u32 {
        self.leased() + self.tables().waiting
    }

    pub(super) fn returned(&self) -> &BTreeSet<u64> {
        &self.tables().returned
    }

    pub(super) fn parked(&self) -> &BTreeSet<Turn> {
        &self.tables().parked
    }

    pub(crate) fn get(&self, sequence: u64) -> Option<Record> {
        let tables = self.0.as_ref()?;
        tables.unpacked.get(sequence).copied().or_else(|| Some(tables.delays.get(sequence)?.unpack().1))
    }

    pub(crate) fn contains(&self, sequence: u64) -> bool {
        self.get(sequence).is_some()
    }

    /// A quick test without a search: false if no record has this sequence or a later one.
    pub(super) fn may_reach(&self, sequence: u64) -> bool {
        self.packed_len() > 0 || self.unpacked().next_back().is_some_and(|(last, _)| last >= sequence)
    }

    pub(crate) fn first(&self) -> Option<(u64, Record)> {
        match self.packed_len() {
            0 => self.unpacked().next().map(|(sequence, record)| (sequence, *record)),
            _ => self.range(0..u64::MAX).next(),
        }
    }

    pub(crate) fn range(&self, sequences: Range<u64>) -> impl Iterator<Item = (u64, Record)> {
        merge(self.tables().delays.range(sequences.clone()), self.tables().unpacked.range(sequences))
    }

    /// The records that have a timer each.
    pub(crate) fn unpacked(&self) -> impl DoubleEndedIterator<Item = (u64, &Record)> {
        self.tables().unpacked.iter()
    }

    /// The timers of the packed delays: the earliest of each chunk.
    pub(crate) fn delay_timers(&self) -> impl Iterator<Item = Due> {
        self.tables().delays.timers()
    }

    /// The timer of the packed delays in the chunk of a message.
    pub(crate) fn delay_timer(&self, sequence: u64) -> Option<Due> {
        self.tables().delays.timer(sequence / CHUNK_MESSAGES)
    }

    /// The latest delay that left a tombstone. No new delay may end before it.
    pub(crate) fn watermark(&self) -> Option<Due> {
        self.tables().delays.watermark()
    }

    /// Whether a tombstone is all that the row holds of a message.
    pub(crate) fn is_tombstone(&self, sequence: u64) -> bool {
        self.tables().delays.stored(sequence).is_some() && !self.contains(sequence)
    }

    /// Adds or replaces a record.
    pub(crate) fn set(&mut self, sequence: u64, record: Record) {
        let tables = self.tables_mut();
        match tables.unpacked.insert(sequence, record) {
            Some(old) => tables.unlist(sequence, &old),
            None => _ = tables.delays.remove(sequence),
        }
        tables.list(sequence, &record);
    }

    /// Adds the record of the newest message, which is delayed. Returns whether it was packed.
    pub(crate) fn push_delayed(&mut self, sequence: u64, record: Record) -> bool {
        let delay = Delay::pack(sequence, &record);
        match delay {
            Some(delay) => self.tables_mut().delays.push(delay),
            None => self.set(sequence, record),
        }
        delay.is_some()
    }

    pub(crate) fn remove(&mut self, sequence: u64) -> Option<Record> {
        let tables = self.0.as_mut()?;
        let record =
            tables.unpacked.remove(sequence).or_else(|| Some(tables.delays.remove(sequence)?.unpack().1))?;
        tables.unlist(sequence, &record);
        self.free_if_unused();
        Some(record)
    }

    pub(super) fn runs(&self) -> Option<&Runs> {
        self.0.as_ref()?.runs.as_deref()
    }

    /// [`Records::put_runs`] must follow.
    pub(super) fn take_runs(&mut self) -> Option<Box<Runs>> {
        self.0.as_mut()?.runs.take()
    }

    pub(super) fn put_runs(&mut self, runs: Box<Runs>) {
        if runs.is_empty() {
            self.free_if_unused();
        } else {
            self.tables_mut().runs = Some(runs);
        }
    }

    pub(super) fn fresh_due_ms(&self) -> Option<u64> {
        self.tables().fresh_due_ms.map(NonZeroU64::get)
    }

    pub(super) fn set_fresh_due_ms(&mut self, due_ms: Option<u64>) {
        if due_ms != self.fresh_due_ms() {
            self.tables_mut().fresh_due_ms = due_ms.and_then(NonZeroU64::new);
            self.free_if_unused();
        }
    }

    /// How many holes are bits.
    pub(crate) fn holes(&self) -> u64 {
        self.bits().map_or(0, Holes::len)
    }

    pub(super) fn has_hole(&self, sequence: u64) -> bool {
        self.bits().is_some_and(|holes| holes.contains(sequence))
    }

    /// Makes a hole of a message above `fresh` that has no record.
    pub(crate) fn punch(&mut self, sequence: u64) {
        self.tables_mut().holes.get_or_insert_default().insert(sequence);
    }

    /// The first sequence from this one on that has no bit.
    pub(super) fn skip_holes(&self, sequence: u64) -> u64 {
        self.bits().map_or(sequence, |holes| holes.skip(sequence))
    }

    pub(super) fn forget_holes_before(&mut self, sequence: u64) {
        let Some(tables) = &mut self.0 else { return };
        let Some(holes) = &mut tables.holes else { return };
        holes.forget_before(sequence);
        if holes.len() == 0 {
            tables.holes = None;
            self.free_if_unused();
        }
    }

    pub(super) fn bitmap(&self, number: u64) -> Option<&Bitmap> {
        self.bits()?.bitmap(number)
    }

    /// The number of the first chunk from `number` on that has a row.
    pub(crate) fn next_row(&self, number: u64) -> Option<u64> {
        let record = self.range(number.checked_mul(CHUNK_MESSAGES)?..u64::MAX).next();
        let with_holes = self.bits().and_then(|holes| holes.next_chunk(number));
        record.map(|(sequence, _)| sequence / CHUNK_MESSAGES).into_iter().chain(with_holes).min()
    }

    fn bits(&self) -> Option<&Holes> {
        self.0.as_ref()?.holes.as_deref()
    }

    fn free_if_unused(&mut self) {
        if self.is_empty() && self.runs().is_none() && self.bits().is_none() && self.fresh_due_ms().is_none()
        {
            self.0 = None;
        }
    }

    /// Unpacks the earliest delay of the lane and leaves a tombstone. The caller must end that delay at once.
    pub(crate) fn retire_delay(&mut self, sequence: u64) {
        if let Some(delay) = self.0.as_mut().and_then(|tables| tables.delays.retire(sequence)) {
            self.set(sequence, delay.unpack().1);
        }
    }

    /// What the row of a chunk holds: its records and tombstones.
    pub(super) fn row(&self, number: u64) -> impl Iterator<Item = (u64, Record)> {
        let first = number.saturating_mul(CHUNK_MESSAGES);
        let unpacked = self.tables().unpacked.range(first..first.saturating_add(CHUNK_MESSAGES));
        merge(self.tables().delays.block(number).iter(), unpacked)
    }

    /// Takes what [`Records::row`] gave. Returns false at the first record that is repeated or out of order, and keeps those before it.
    pub(super) fn restore(&mut self, number: u64, mut row: impl Iterator<Item = (u64, Record)>) -> bool {
        let (mut delays, mut previous) = (Vec::new(), None);
        let is_new = self.row(number).next().is_none();
        let is_whole = is_new
            && row.all(|(sequence, record)| {
                let delay = Delay::pack(sequence, &record);
                let is_live = delay.is_none_or(|delay| self.tables().delays.is_live(&delay));
                // Only an unpacked record may follow a tombstone of the same message.
                if previous.replace((sequence, is_live)) >= Some((sequence, delay.is_none())) {
                    return false;
                }
                match delay {
                    Some(delay) => delays.push(delay),
                    None => self.set(sequence, record),
                }
                true
            });
        self.tables_mut().delays.insert_block(number, delays);
        is_whole
    }

    fn tables(&self) -> &Tables {
        self.0.as_deref().unwrap_or(&EMPTY)
    }

    fn tables_mut(&mut self) -> &mut Tables {
        self.0.get_or_insert_with(|| Box::new(Tables::new(None)))
    }
}

impl Tables {
    const fn new(watermark: Option<Due>) -> Self {
        Self {
            unpacked: SmallMap::new(),
            delays: Delays::new(watermark),
            returned: BTreeSet::new(),
            parked: BTreeSet::new(),
            leased: 0,
            waiting: 0,
            runs: None,
            holes: None,
            fresh_due_ms: None,
        }
    }

    fn list(&mut self, sequence: u64, record: &Record) {
        match (record.state, record.turn(sequence)) {
            (State::Leased { .. }, _) => self.leased += 1,
            (State::Waiting { .. }, _) => self.waiting += 1,
            (State::Returned { .. }, Some(turn)) => _ = self.parked.insert(turn),
            (State::Returned { .. }, None) => _ = self.returned.insert(sequence),
            (State::Delayed { .. } | State::Finished, _) => {}
        }
    }

    fn unlist(&mut self, sequence: u64, record: &Record) {
        match (record.state, record.turn(sequence)) {
            (State::Leased { .. }, _) => self.leased -= 1,
            (State::Waiting { .. }, _) => self.waiting -= 1,
            (State::Returned { .. }, Some(turn)) => _ = self.parked.remove(&turn),
            (State::Returned { .. }, None) => _ = self.returned.remove(&sequence),
            (State::Delayed { .. } | State::Finished, _) => {}
        }
    }
}

/// Both in the order of their sequences. A tombstone comes before the record of the same message.
fn merge<'a>(
    delays: impl Iterator<Item = &'a Delay>,
    unpacked: impl Iterator<Item = (u64, &'a Record)>,
) -> impl Iterator<Item = (u64, Record)> {
    let (mut delays, mut unpacked) = (delays.map(Delay::unpack).peekable(), unpacked.peekable());
    std::iter::from_fn(move || {
        let delay =
            delays.next_if(|(sequence, _)| unpacked.peek().is_none_or(|(other, _)| sequence <= other));
        delay.or_else(|| unpacked.next().map(|(sequence, record)| (sequence, *record)))
    })
}
