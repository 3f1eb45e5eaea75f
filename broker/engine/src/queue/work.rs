//! How long consumers take for a message, where they finish some after the lease has ended.
//!
//! No part of the replicated state: each replica counts what it applies, and forgets it with the process. A queue whose consumers are
//! in time has no table, and pays for a comparison a delete.

use super::Queue;
use crate::lane::{Record, State};
use crate::message::DeliveryId;
use crate::outcome::Deleted;

/// Bounds of the buckets in seconds, each at most twice the one before: an answer is one of them.
const BOUNDS_S: [u32; 22] = [
    1, 2, 3, 5, 10, 15, 20, 30, 45, 60, 90, 120, 180, 300, 600, 900, 1_800, 3_600, 7_200, 14_400, 28_800,
    43_200,
];
/// Deletes of the last one to two spans count.
const SPAN_MS: u64 = 30 * 60 * 1_000;
/// With fewer late deletes nothing is said: a consumer may have been restarted.
const LATE_MIN: u32 = 3;

/// Deletes of a span of time.
#[derive(Clone, Copy, Debug, Default)]
struct Span {
    /// Those whose message was out for so long; longer ones are in the last bucket.
    finished: [u32; BOUNDS_S.len()],
    /// Those that came after the end of the lease.
    late: u32,
}

/// The deletes since the first late one.
#[derive(Clone, Debug, Default)]
pub(super) struct Work {
    since_ms: u64,
    now: Span,
    before: Span,
}

impl Work {
    fn note(&mut self, took_ms: u64, is_late: bool, stamp_ms: u64) {
        let span_ms = stamp_ms.saturating_sub(self.since_ms);
        if span_ms >= SPAN_MS {
            self.before = if span_ms < 2 * SPAN_MS { self.now } else { Span::default() };
            (self.now, self.since_ms) = (Span::default(), stamp_ms);
        }
        let bucket = BOUNDS_S.partition_point(|bound| u64::from(*bound) * 1_000 < took_ms);
        let finished = &mut self.now.finished[bucket.min(BOUNDS_S.len() - 1)];
        *finished = finished.saturating_add(1);
        self.now.late = self.now.late.saturating_add(is_late.into());
    }

    /// The bound within which 99 % of the messages were finished, if more than 1 % were late.
    fn needed_s(&self, stamp_ms: u64) -> Option<u32> {
        let sum = |one: u32, other: u32| u64::from(one) + u64::from(other);
        let count = |at: usize| sum(self.now.finished[at], self.before.finished[at]);
        let (all, late) = ((0..BOUNDS_S.len()).map(count).sum::<u64>(), sum(self.now.late, self.before.late));
        if late < LATE_MIN.into()
            || late * 100 <= all
            || stamp_ms.saturating_sub(self.since_ms) >= 2 * SPAN_MS
        {
            return None;
        }
        let mut slower = all;
        let is_enough = |at: &usize| {
            slower -= count(*at);
            slower * 100 <= all
        };
        (0..BOUNDS_S.len()).find(is_enough).map(|at| BOUNDS_S[at])
    }
}

impl Queue {
    /// Seconds within which consumers finish 99 % of the messages, if they finish more than 1 % after the lease has ended.
    pub(crate) fn late_work_s(&self, stamp_ms: u64) -> Option<u32> {
        self.work.as_ref()?.needed_s(stamp_ms)
    }

    /// Notes how long a message was out that its receiver finishes.
    pub(super) fn note_work(&mut self, id: &DeliveryId, record: &Record, stamp_ms: u64) {
        let (since_ms, is_late) = match record.state {
            State::Delayed { .. } | State::Finished => return,
            State::Leased { since_ms, until_ms } if id.generation == record.generation => {
                (since_ms, until_ms <= stamp_ms)
            }
            // Of deliveries before the latest, only the stamp of the first is known.
            _ if is_first(id, record) => (record.slot.first_received_ms, true),
            _ => return,
        };
        if is_late && self.work.is_none() {
            self.work = Some(Box::new(Work { since_ms: stamp_ms, ..Work::default() }));
        }
        let Some(work) = &mut self.work else { return };
        work.note(stamp_ms.saturating_sub(since_ms), is_late, stamp_ms);
        if (work.now.late, work.before.late) == (0, 0) {
            self.work = None;
        }
    }

    /// Notes the same of a message whose lease had ended, so that its receiver could not finish it.
    pub(crate) fn note_refused(&mut self, id: &DeliveryId, verdict: Deleted, stamp_ms: u64) {
        let record = self.lanes.get(&id.lane).and_then(|lane| lane.records.get(id.sequence));
        if let Some(record) = record.filter(|_| verdict == Deleted::Stale) {
            self.note_work(id, &record, stamp_ms);
        }
    }
}

/// Whether a delivery was the first one of its message.
fn is_first(id: &DeliveryId, record: &Record) -> bool {
    record.slot.receive_count == record.generation - id.generation + 1
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_99_of_100_need_is_told_while_some_are_late() {
        let mut work = Work { since_ms: 1_000, ..Work::default() };
        let minute = |number: u64| 1_000 + number * 60_000;
        (0..2).for_each(|_| work.note(250_000, true, minute(1)));
        assert_eq!(work.needed_s(minute(1)), None, "so few may be chance");
        work.note(250_000, true, minute(1));
        assert_eq!(work.needed_s(minute(1)), Some(300));
        // With 297 others, 1 of 100 is late.
        (0..296).for_each(|_| work.note(8_000, false, minute(2)));
        assert_eq!(work.needed_s(minute(2)), Some(300));
        work.note(8_000, false, minute(2));
        assert_eq!(work.needed_s(minute(2)), None);

        (0..9).for_each(|_| work.note(90_000_000, true, minute(3)));
        assert_eq!(work.needed_s(minute(40)), Some(43_200), "the last bucket has no end");
        assert_eq!(work.needed_s(minute(60)), None, "nobody knows how it is now");
        work.note(1, false, minute(40));
        assert_eq!(work.now.late + work.before.late, 12);
        work.note(1, false, minute(70));
        assert_eq!(work.now.late + work.before.late, 0);
    }
}
