//! Messages of a FIFO group that came back, and wait at the front of its open chunk like untouched ones.

use super::{Lane, Record};
use crate::limits::CHUNK_MESSAGES;
use crate::message::Slot;

impl Lane {
    /// Moves `fresh` back over the returned messages just before it, as far as the open chunk reaches. Returns their former records.
    pub(crate) fn pack_returned(&mut self) -> Vec<(u64, Record)> {
        if self.group.is_none() || self.records.in_flight() > 0 || self.fresh_chunk().is_some() {
            return Vec::new();
        }
        let mut packed = Vec::new();
        while !self.fresh.is_multiple_of(CHUNK_MESSAGES)
            && let Some(record) = self.records.get(self.fresh - 1)
            && record.is_returned()
            && !record.is_unconfirmed
            && record.generation == record.slot.receives_here()
        {
            self.fresh -= 1;
            self.fresh_sent_ms = record.slot.sent_ms;
            self.records.remove(self.fresh);
            packed.push((self.fresh, record));
        }
        if !packed.is_empty() {
            self.open.prepend(packed.iter().rev().map(|(_, record)| record.slot));
        }
        packed
    }

    /// The message at `fresh`, if it is in the open chunk and was received before.
    pub(crate) fn first_packed(&self) -> Option<Slot> {
        self.open.front().filter(|slot| slot.receives_here() > 0 && self.fresh_chunk().is_none())
    }
}
