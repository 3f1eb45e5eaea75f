//! Triage of single messages: removes them whatever their state, makes them ready before their time, or sends them back to where they
//! came from. From engine version 6 on, `take.rs` does that in batches.

use super::{Cause, Context, Queue};
use crate::attributes::QueueId;
use crate::chunk::{ChunkKey, NamedPages};
use crate::faults::{self, Fault};
use crate::lane::{Lane, State};
use crate::ledger::RemovalCause;
use crate::limits::CHUNK_MESSAGES;
use crate::message::{DeliveryId, LaneId, Slot};
use crate::outcome::{Deleted, Handled, Outcome, Refusal};
use crate::row::RowKey;
use crate::trace::Step;

impl Queue {
    /// The lane of a message, where it holds messages that are neither deleted nor given up.
    pub(super) fn stored_lane(&self, message: &DeliveryId) -> Option<&Lane> {
        let lane = self.lanes.get(&message.lane)?;
        (message.queue == self.epoch && lane.is_stored()).then_some(lane)
    }

    /// The chunk pages that taking a message out touches: its own, and at the head of a lane those behind it.
    pub(crate) fn remove_pages(&self, message: &DeliveryId) -> Vec<ChunkKey> {
        let Some(lane) = self.stored_lane(message) else { return Vec::new() };
        if message.sequence == lane.fresh {
            return self.lane_pages(message.lane).collect();
        }
        let number = lane.chunk_of(message.sequence).filter(|_| !lane.records.contains(message.sequence));
        number.map(|number| ChunkKey { queue: self.epoch, lane: message.lane, number }).into_iter().collect()
    }

    /// Discards a message in any state. `has_room` says whether the shard may remember one more hole in a backlog.
    pub(crate) fn remove(
        &mut self,
        message: &DeliveryId,
        has_room: bool,
        context: &mut Context<'_>,
    ) -> Outcome {
        match self.finish_unleased(message, has_room, context) {
            Ok(slot) => {
                if context.engine.has_takes() && !self.lanes[&message.lane].role.puts_back(&slot) {
                    self.put_in_trash(message.lane, slot, RemovalCause::Removed, context);
                } else {
                    self.let_go(slot, context);
                }
                self.settle_after(message, context);
                self.count_removed(RemovalCause::Removed, 1, context);
                Outcome::Handled(Handled::Done)
            }
            Err(outcome) => outcome,
        }
    }

    /// As [`Queue::remove`], unless the message is in flight or delayed.
    pub(crate) fn remove_if_ready(
        &mut self,
        message: &DeliveryId,
        has_room: bool,
        context: &mut Context<'_>,
    ) -> Outcome {
        match self.ready_slot(message, &context.pages) {
            Err(Handled::Unsuited) => Outcome::Handled(Handled::Unsuited),
            _ => self.remove(message, has_room, context),
        }
    }

    /// Deletes a ready message that the broker has stored elsewhere. `has_room` is that of [`Queue::remove`].
    pub(crate) fn finish_move(
        &mut self,
        message: &DeliveryId,
        has_room: bool,
        context: &mut Context<'_>,
    ) -> Outcome {
        let verdict = match self.ready_slot(message, &context.pages) {
            Err(Handled::Unsuited) => Deleted::Stale,
            Err(_) => Deleted::Gone,
            Ok(_) => {
                match self.finish_unleased(message, has_room, context) {
                    Ok(slot) => self.let_go(slot, context),
                    Err(refused) => return refused,
                }
                self.settle_after(message, context);
                self.count_deleted(context);
                Deleted::Done
            }
        };
        Outcome::Deleted(vec![verdict])
    }

    /// Finishes a message without a receipt handle. Its body, its lane and the ledger are left to the caller.
    fn finish_unleased(
        &mut self,
        message: &DeliveryId,
        has_room: bool,
        context: &mut Context<'_>,
    ) -> Result<Slot, Outcome> {
        let slot = self.take_out(message, has_room, context)?;
        self.totals.deleted += 1;
        context.trace.add(slot.body, Step::Removed);
        Ok(slot)
    }

    /// The slot of a message that a receive may find.
    pub(crate) fn ready_slot(&self, message: &DeliveryId, pages: &NamedPages<'_>) -> Result<Slot, Handled> {
        let lane = self.stored_lane(message).ok_or(Handled::Missing)?;
        match lane.records.get(message.sequence) {
            Some(record) => match record.state {
                State::Returned { .. } => Ok(record.slot),
                State::Finished => Err(Handled::Missing),
                State::Leased { .. } | State::Waiting { .. } | State::Delayed { .. } => {
                    Err(Handled::Unsuited)
                }
            },
            None if message.sequence < lane.fresh => Err(Handled::Missing),
            None => {
                let slot = lane.slot_of(self.epoch, message.lane, message.sequence, pages);
                slot.filter(|slot| !lane.role.puts_back(slot)).ok_or(Handled::Missing)
            }
        }
    }

    /// Sends a dead letter to `target`, or back to where it came from. The caller knows that it is ready and can go.
    pub(crate) fn redrive_one(
        &mut self,
        message: &DeliveryId,
        target: Option<QueueId>,
        has_room: bool,
        context: &mut Context<'_>,
    ) -> Outcome {
        match self.take_out(message, has_room, context) {
            Ok(slot) => {
                self.give_away(message.lane, slot, target, Cause::RedriveOne, context);
                self.settle_after(message, context);
                Outcome::Handled(Handled::Done)
            }
            Err(outcome) => outcome,
        }
    }

    pub(super) fn settle_after(&mut self, message: &DeliveryId, context: &mut Context<'_>) {
        self.settle(message.lane, context);
        if self.locks_groups() {
            // The group may be unlocked now.
            context.effects.wake(self.epoch.queue);
        }
    }

    /// Takes a message out of the queue whatever its state. What becomes of it, and settling its lane, is left to the caller.
    pub(super) fn take_out(
        &mut self,
        message: &DeliveryId,
        has_room: bool,
        context: &mut Context<'_>,
    ) -> Result<Slot, Outcome> {
        const MISSING: Outcome = Outcome::Handled(Handled::Missing);
        let (id, sequence) = (message.lane, message.sequence);
        let lane = self.stored_lane(message).ok_or(MISSING)?;
        match lane.records.get(sequence) {
            Some(record) if record.state == State::Finished => Err(MISSING),
            Some(_) if faults::is_active(Fault::RemovedComesBack) => Err(Outcome::Handled(Handled::Done)),
            Some(record) => {
                let slot = record.slot;
                self.finish(id, sequence, context);
                Ok(slot)
            }
            None if sequence < lane.fresh => Err(MISSING),
            None => {
                let slot = lane.slot_of(self.epoch, id, sequence, &context.pages).ok_or(MISSING)?;
                if sequence > lane.fresh && !has_room {
                    return Err(Outcome::Refused(Refusal::ShardFull));
                }
                self.remove_untouched(id, sequence, &slot, context);
                Ok(slot)
            }
        }
    }

    /// Takes an untouched message out of the queue.
    pub(super) fn remove_untouched(
        &mut self,
        id: LaneId,
        sequence: u64,
        slot: &Slot,
        context: &mut Context<'_>,
    ) {
        self.stored -= 1;
        self.pass_or_punch(id, sequence, slot, context);
    }

    /// Finishes a message from `fresh` on that has no record: `fresh` passes it, or it leaves a hole.
    pub(super) fn pass_or_punch(
        &mut self,
        id: LaneId,
        sequence: u64,
        slot: &Slot,
        context: &mut Context<'_>,
    ) {
        let Some(lane) = self.lanes.get_mut(&id) else { return };
        if sequence == lane.fresh {
            return self.pass_fresh(id, slot, context);
        }
        if context.engine.has_takes() {
            lane.records.punch(sequence);
        } else {
            lane.finish_untouched(sequence, *slot);
            self.records += 1;
            self.holes += 1;
        }
        context.dirty.mark(RowKey::Records(self.epoch, id, sequence / CHUNK_MESSAGES));
    }

    /// Makes a message ready that is in flight or delayed. The handle of that delivery is stale afterwards, as after any lease.
    pub(crate) fn return_early(&mut self, message: &DeliveryId, context: &mut Context<'_>) -> Handled {
        let (id, sequence) = (message.lane, message.sequence);
        let Some(lane) = self.stored_lane(message) else { return Handled::Missing };
        let Some(record) = lane.records.get(sequence) else {
            let is_untouched = (lane.fresh..lane.tail).contains(&sequence) && !lane.is_hole(sequence);
            return if is_untouched { Handled::Unsuited } else { Handled::Missing };
        };
        match record.state {
            State::Finished => return Handled::Missing,
            State::Returned { .. } => return Handled::Unsuited,
            State::Leased { .. } | State::Waiting { .. } | State::Delayed { .. }
                if record.generation != message.generation =>
            {
                return Handled::Unsuited;
            }
            State::Leased { .. } | State::Waiting { .. } | State::Delayed { .. } => {}
        }
        if faults::is_active(Fault::ReturnedHides) {
            return Handled::Done;
        }
        context.trace.add(record.slot.body, Step::MadeReady);
        self.make_ready(id, sequence, context);
        self.settle(id, context);
        context.effects.wake(self.epoch.queue);
        Handled::Done
    }
}
