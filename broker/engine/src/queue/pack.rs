//! FIFO messages that came back are *packed*: they give up their records and go back into the open chunk of their group. A record is as
//! large as a whole group, so consumers that fail on every group would otherwise double the memory of a queue.
//!
//! Clients see no difference. The slot keeps the receive count, which is the generation too, and a late receipt handle unpacks its message.
//! A released lease makes the two differ, so its message keeps its record.

use super::{Context, Queue};
use crate::faults::scaled;
use crate::lane::{Record, State};
use crate::limits::CHUNK_MESSAGES;
use crate::message::{DeliveryId, LaneId, Slot};
use crate::row::RowKey;

/// The first engine version that packs.
const PACKING_SINCE: u32 = 3;
/// Returned messages of a queue that keep their records. Packing rewrites the open chunk, which a few failures are not worth.
const UNPACKED_MAX: usize = 64;

impl Queue {
    fn packs(&self, context: &Context<'_>) -> bool {
        self.is_fifo() && context.engine.number >= PACKING_SINCE
    }

    /// The generation of a message that has no record.
    pub(super) fn generation_of(&self, slot: &Slot, context: &Context<'_>) -> u32 {
        if self.packs(context) { slot.receives_here() } else { 0 }
    }

    /// Packs the returned messages of a lane, if the queue has many.
    pub(super) fn pack(&mut self, id: LaneId, context: &mut Context<'_>) {
        let not_returned = self.holes + (self.in_flight + self.delayed) as usize;
        if !self.packs(context) || self.records <= not_returned + scaled(UNPACKED_MAX, 0) {
            return;
        }
        let Some(lane) = self.lanes.get_mut(&id) else { return };
        let role = lane.role;
        for (sequence, record) in lane.pack_returned() {
            self.records -= 1;
            self.end_state(id, sequence, &record, role, context);
        }
    }

    /// Runs an operation that needs the record of the message of a receipt handle.
    pub(crate) fn with_record<T>(
        &mut self,
        handle: &DeliveryId,
        context: &mut Context<'_>,
        operation: impl FnOnce(&mut Self, &mut Context<'_>) -> T,
    ) -> T {
        let was_packed = handle.queue == self.epoch && self.unpack(handle.lane, handle.sequence, context);
        let result = operation(self, context);
        if was_packed {
            self.settle(handle.lane, context);
        }
        result
    }

    /// Unpacks a lane if its next message closes the open chunk. Commands with receipt handles read no closed chunks.
    pub(super) fn unpack_before_closing(&mut self, id: LaneId, context: &mut Context<'_>) {
        if self.packs(context)
            && self.lane_end(id).is_some_and(|end| (end + 1).is_multiple_of(CHUNK_MESSAGES))
        {
            self.unpack(id, u64::MAX, context);
        }
    }

    /// Gives the packed messages up to `last` their records again. If it returns true, the lane has to be settled.
    fn unpack(&mut self, id: LaneId, last: u64, context: &mut Context<'_>) -> bool {
        let mut has_unpacked = false;
        while self.packs(context)
            && let Some(lane) = self.lanes.get_mut(&id).filter(|lane| lane.fresh <= last)
            && let Some(slot) = lane.first_packed()
        {
            let (sequence, role) = (lane.fresh, lane.role);
            let state = State::Returned { behind: 0 };
            lane.records
                .set(sequence, Record { generation: slot.receives_here(), ..Record::new(slot, state) });
            self.records += 1;
            self.timers.insert((self.ages().due_ms(slot.sent_ms, role), id, sequence));
            context.dirty.mark(RowKey::Records(self.epoch, id, sequence / CHUNK_MESSAGES));
            self.pass_fresh(id, &slot, context);
            has_unpacked = true;
        }
        has_unpacked
    }
}
