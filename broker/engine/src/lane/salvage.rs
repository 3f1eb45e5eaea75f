//! A lane as a tool sees it that works on a volume nobody serves.

use super::{Lane, Record, State};
use crate::message::{BodyRef, Slot};

impl Lane {
    /// Ends a message that cannot be handed out any more. Its timers and counts are those of before; rebuild them.
    pub(crate) fn give_up(&mut self, sequence: u64, is_fifo: bool) {
        if self.records.contains(sequence) {
            self.finish(sequence);
        } else if (self.fresh..self.tail).contains(&sequence) && self.trashed().is_some() {
            self.records.punch(sequence);
        } else if (self.fresh..self.tail).contains(&sequence) && !self.is_hole(sequence) {
            let body = BodyRef { index: 0, position: 0 };
            let slot = Slot::new(body, 0, self.fresh_sent_ms);
            self.records.set(sequence, Record::new(slot, State::Finished));
        }
        self.mend_head(is_fifo);
    }

    /// Moves `fresh` over messages that may not stand there.
    pub(crate) fn mend_head(&mut self, is_fifo: bool) {
        self.skip_holes();
        while self.forget_finished_head() || !is_fifo && self.is_held_up() {
            self.step_fresh();
            self.skip_holes();
        }
    }

    /// The slots in a row of records, each with the milliseconds of its delay, up to the first that is finished or damaged.
    pub(crate) fn slots_of_records(number: u64, row: &[u8]) -> Vec<(Slot, u64)> {
        let mut records = Vec::new();
        _ = Self { fresh: u64::MAX, tail: u64::MAX, ..Self::default() }.decode_records(
            number,
            row,
            &mut records,
        );
        let slot = |(_, Record { slot, state, .. })| match state {
            State::Delayed { due_ms } => (slot, due_ms.saturating_sub(slot.sent_ms)),
            _ => (slot, 0),
        };
        records.into_iter().map(slot).collect()
    }
}
