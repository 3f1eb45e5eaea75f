//! Where old messages stand behind newer ones in a lane, from engine version 6 on.
//!
//! Sends arrive in the order of their age, so the first message of a lane is its oldest. A message that keeps its age on its way into a lane
//! may be older than the one before it, and then begins a *run*, which reaches to the next. A run is in order again, so it needs only
//! the time of its first message. A lane without runs pays nothing for them.

use std::ops::Range;

use super::{Lane, LaneKind};
use crate::codec::{DecodeError, Reader, Writer};
use crate::limits::RUNS_MAX;
use crate::message::Slot;

#[derive(Clone, Copy, Debug)]
struct Run {
    /// The sequence of its first unfinished message.
    first: u64,
    /// Its messages are in the order of their age from this sequence on. That is `first`, unless runs were merged.
    sorted_from: u64,
    /// None of its messages was sent before this stamp.
    oldest_ms: u64,
}

impl Run {
    fn is_sorted(&self) -> bool {
        self.sorted_from <= self.first
    }
}

#[derive(Clone, Debug, Default)]
pub(super) struct Runs {
    /// In the order of their sequences.
    list: Vec<Run>,
    /// The tail after the latest old message arrived, and when that one was sent. Its chunk may be closed since.
    latest: (u64, u64),
}

impl Runs {
    pub(super) fn is_empty(&self) -> bool {
        self.list.is_empty()
    }

    pub(super) fn memory_bytes(&self) -> usize {
        size_of::<Self>() + self.list.len().next_power_of_two().max(4) * size_of::<Run>()
    }

    /// Beyond the limit, the two neighbours whose times are closest become one run, which counts as old as the older.
    fn push(&mut self, run: Run) {
        let gap_ms = |at: &usize| self.list[*at].oldest_ms.abs_diff(self.list[at - 1].oldest_ms);
        if self.list.len() == RUNS_MAX
            && let Some(at) = (1..RUNS_MAX).min_by_key(gap_ms)
        {
            let (next, merged) = (self.list.remove(at), &mut self.list[at - 1]);
            (merged.sorted_from, merged.oldest_ms) = (next.sorted_from, merged.oldest_ms.min(next.oldest_ms));
        }
        self.list.push(run);
    }

    pub(super) fn encode(&self, out: &mut Writer) {
        out.list(&self.list, |run, out| _ = out.int(run.first).int(run.sorted_from).int(run.oldest_ms));
        out.int(self.latest.0).int(self.latest.1);
    }

    /// Reads the runs of a lane that ends at `tail`.
    pub(super) fn decode(from: &mut Reader<'_>, tail: u64) -> Result<Self, DecodeError> {
        let list = from.list(RUNS_MAX, |from| {
            Ok(Run { first: from.int()?, sorted_from: from.int()?, oldest_ms: from.int()? })
        })?;
        let is_ordered = list.is_sorted_by(|one, next| one.first < next.first);
        if !is_ordered || list.last().is_none_or(|last| last.first >= tail) {
            return Err(from.error());
        }
        Ok(Self { list, latest: (from.int()?, from.int()?) })
    }
}

impl Lane {
    /// When the oldest message of its runs was sent, or a stamp before that. None: it has no runs.
    pub(crate) fn oldest_behind_ms(&self) -> Option<u64> {
        self.records.runs()?.list.iter().map(|run| run.oldest_ms).min()
    }

    /// Must be called just before a message is appended that was not sent now.
    pub(crate) fn note_arrival(&mut self, sent_ms: u64) {
        if self.is_drained() {
            return;
        }
        let is_in_order = self.last_sent_ms().is_some_and(|last_ms| last_ms <= sent_ms);
        if is_in_order && self.records.runs().is_none() {
            return;
        }
        let mut runs = self.records.take_runs().unwrap_or_default();
        if !is_in_order {
            runs.push(Run { first: self.tail, sorted_from: self.tail, oldest_ms: sent_ms });
        }
        runs.latest = (self.tail + 1, sent_ms);
        self.records.put_runs(runs);
    }

    /// When the last message was sent. None: it is finished, or only its chunk row knows.
    fn last_sent_ms(&self) -> Option<u64> {
        if self.is_hole(self.tail - 1) {
            return None;
        }
        if let Some(record) = self.records.get(self.tail - 1) {
            return Some(record.slot.sent_ms);
        }
        let latest = self.records.runs().map(|runs| runs.latest);
        let noted_ms = latest.filter(|(tail, _)| *tail == self.tail && self.has_fresh()).map(|(_, ms)| ms);
        self.open.back().map(|slot| slot.sent_ms).or(noted_ms)
    }

    /// Makes one run of a segment that a rewind brings back. Each of its chunks is in order only within itself.
    pub(crate) fn note_rewind(&mut self, oldest_ms: u64) {
        if self.fresh_chunk().is_some() {
            let list = vec![Run { first: self.fresh, sorted_from: self.open_first(), oldest_ms }];
            self.records.put_runs(Box::new(Runs { list, ..Runs::default() }));
        }
    }

    /// Lets each run begin at its first unfinished message, and ends the runs that are empty or have come to the front. `slot_of` finds
    /// an untouched message, if its page is at hand.
    pub(crate) fn trim_runs(&mut self, slot_of: impl Fn(&Self, u64) -> Option<Slot>) {
        let Some(mut runs) = self.records.take_runs() else { return };
        let mut end = self.tail;
        for at in (0..runs.list.len()).rev() {
            let run = &mut runs.list[at];
            let Some(first) = self.first_unfinished(run.first..std::mem::replace(&mut end, run.first)) else {
                runs.list.remove(at);
                continue;
            };
            // A time may be out of date only because a page was missing. A search of the open chunk would be in vain, and slow.
            let may_be_later =
                std::mem::replace(&mut run.first, first) < first || self.chunk_of(first).is_some();
            let slot = || self.records.get(first).map(|record| record.slot).or_else(|| slot_of(self, first));
            if run.is_sorted()
                && may_be_later
                && let Some(slot) = slot()
            {
                run.oldest_ms = slot.sent_ms;
            }
        }
        let head = slot_of(self, self.fresh);
        self.fresh_sent_ms = head.map_or(self.fresh_sent_ms, |slot| slot.sent_ms);
        let is_in_front = |run: &Run| run.is_sorted() && self.first_unfinished(0..run.first).is_none();
        if (head.is_some() || !self.has_fresh()) && runs.list.first().is_some_and(is_in_front) {
            runs.list.remove(0);
        }
        self.records.put_runs(runs);
    }

    fn first_unfinished(&self, sequences: Range<u64>) -> Option<u64> {
        let passed = sequences.start..sequences.end.min(self.fresh);
        let with_record = if passed.is_empty() { None } else { self.records.range(passed).next() };
        let mut untouched = self.records.skip_holes(sequences.start.max(self.fresh))..sequences.end;
        with_record
            .map(|(sequence, _)| sequence)
            .or_else(|| untouched.find(|sequence| !self.is_hole(*sequence)))
    }

    /// The sorted run behind the head that begins with the oldest untouched message. `due_ms` says when a message is too old, by its time.
    /// Returns when the run may give up that message, and its sequences.
    pub(crate) fn aging_run(&self, due_ms: impl Fn(u64) -> u64) -> Option<(u64, Range<u64>)> {
        let runs = self.records.runs().filter(|_| self.role == LaneKind::Live)?;
        let ends = runs.list.iter().skip(1).map(|next| next.first).chain([self.tail]);
        let is_untouched = |run: &Run| run.first > self.fresh && !self.records.contains(run.first);
        let behind = runs.list.iter().zip(ends).filter(|(run, _)| run.is_sorted() && is_untouched(run));
        let (run, end) = behind.min_by_key(|(run, _)| run.oldest_ms)?;
        Some((due_ms(run.oldest_ms), run.first..end))
    }
}
