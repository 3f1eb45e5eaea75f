//! Since when the messages at the head of a lane are due.
//!
//! A record or the open chunk has the slot that tells. Of a head in a closed chunk the lane keeps a note, unless it is due since its send.

use super::{Head, Lane, LaneKind, State};
use crate::message::Slot;

/// How many of the first records of a lane are examined for a lease. Others may be before it that wait for their retry.
const RECORDS_EXAMINED_MAX: usize = 16;

impl LaneKind {
    /// Since when a message of such a lane is due, by the time in its slot. A rewind rewrites no slot.
    pub(crate) fn due_ms(&self, slot_ms: u64) -> u64 {
        if let Self::Rewound { at_ms, .. } = self { slot_ms.max(*at_ms) } else { slot_ms }
    }
}

impl Lane {
    /// The earliest due time of its first leased, returned and untouched messages. None: all wait for a delay or a backoff.
    pub(crate) fn waiting_since_ms(&self) -> Option<u64> {
        let first = self.records.unpacked().take(RECORDS_EXAMINED_MAX).map(|(_, record)| record);
        let leased = first.filter(|record| matches!(record.state, State::Leased { .. }));
        let leased_ms = leased.map(|record| self.role.due_ms(record.slot.due_ms()));
        let parked = self.records.parked().first().map(|turn| &turn.sequence);
        let returned = self.records.returned().first().into_iter().chain(parked).copied().map(Head::Returned);
        let fresh = (self.has_fresh() && !self.is_held_up()).then_some(Head::Fresh);
        returned.chain(fresh).filter_map(|head| self.due_ms(head)).chain(leased_ms).min()
    }

    /// Since when the message at a head is due.
    pub(crate) fn due_ms(&self, head: Head) -> Option<u64> {
        let slot_ms = match head {
            Head::None => return None,
            Head::Returned(sequence) => self.records.get(sequence)?.slot.due_ms(),
            Head::Fresh if self.fresh_chunk().is_none() => self.open.front()?.due_ms(),
            Head::Fresh => self.records.fresh_due_ms().unwrap_or(self.fresh_sent_ms),
        };
        Some(self.role.due_ms(slot_ms))
    }

    /// When the delay of the message at `fresh` ends; None if it has none.
    pub(crate) fn held_up_until_ms(&self) -> Option<u64> {
        if let Some(State::Delayed { due_ms }) = self.state_at_fresh() { Some(due_ms) } else { None }
    }

    /// When the delays of a FIFO group end, as far as its first and its last message tell.
    pub(crate) fn delayed_until_ms(&self) -> Option<u64> {
        if self.records.packed_len() == 0 {
            return None;
        }
        self.held_up_until_ms().max(self.open.back().map(|slot| slot.due_ms()))
    }

    /// Notes when the message at `fresh` is due. Only engine version 6 may store such a note.
    pub(crate) fn note_fresh_due(&mut self, due_ms: u64) {
        let is_needed = self.is_stored() && self.fresh_chunk().is_some() && due_ms > self.fresh_sent_ms;
        self.records.set_fresh_due_ms(is_needed.then_some(due_ms));
    }

    /// Corrects the slot of an untouched message whose delay was cut short. A closed chunk cannot change, so there only the head learns of it.
    pub(crate) fn correct_due(&mut self, sequence: u64, slot: Slot) {
        if let Some(at) = sequence.checked_sub(self.open_first()) {
            self.open.replace(at as usize, slot);
        } else if sequence == self.fresh {
            self.note_fresh_due(slot.due_ms());
        }
    }
}
