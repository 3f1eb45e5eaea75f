//! A queue in the trash, whose timers run on, and how its messages return.
//!
//! Each lane gives up its messages in their order, whatever their state, so a return takes only the time of moving them. Under engine
//! version 4 a return is a redrive instead, which takes each message once it is ready.

use super::carried::Lease;
use super::{Cause, Context, Move, Queue, priority_of};
use crate::attributes::QueueId;
use crate::faults::{self, Fault};
use crate::lane::{Record, State};
use crate::message::{DeliveryId, LaneId, Slot};
use crate::row::RowKey;

/// What still hides a message that returns.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Hidden {
    pub(super) until_ms: u64,
    /// None: no consumer has it.
    pub(super) lease: Option<Lease>,
}

impl Queue {
    /// The queue to which its messages return.
    pub(crate) fn returns_to(&self) -> Option<QueueId> {
        self.returns_to
    }

    /// Begins to return all messages to `target`. None ends that, and any redrive.
    pub(crate) fn set_return(&mut self, target: Option<QueueId>, context: &mut Context<'_>) {
        self.returns_to = target;
        self.redrive.lift_rate();
        let is_redrive = target.is_some() && !context.engine.has_whole_returns();
        if is_redrive || self.redrive.is_running() {
            self.mark_lanes(is_redrive, context);
        }
        context.dirty.mark(RowKey::Queue(self.epoch));
    }

    /// Under engine version 4, lets the messages of a lane follow whose delay or lease has outlasted the start of the return.
    pub(super) fn extend_return(&mut self, id: LaneId) {
        if let Some(lane) = self.lanes.get_mut(&id).filter(|lane| lane.has_some_to_give()) {
            self.redrive.lanes += usize::from(lane.leaves_before == 0);
            lane.leaves_before = lane.tail;
        }
    }

    /// The lanes that have messages to return.
    pub(crate) fn filled_lanes(&self) -> impl Iterator<Item = LaneId> {
        self.lanes.iter().filter(|(_, lane)| lane.is_stored() && !lane.is_drained()).map(|(id, _)| *id)
    }

    /// Returns the first messages of a lane, as far as the steps and pages go.
    pub(crate) fn return_lane(&mut self, id: LaneId, context: &mut Context<'_>) {
        while context.steps > 0
            && let Some((lane, target)) = self.lanes.get(&id).zip(self.returns_to)
        {
            let role = lane.role;
            if let Some((sequence, record)) = lane.records.first().filter(|(first, _)| *first <= lane.fresh) {
                let hidden = self.hidden(id, sequence, &record).filter(|it| it.until_ms > context.stamp_ms);
                context.steps -= 1;
                self.finish(id, sequence, context);
                if self.ages().is_too_old(&record.slot, role, context.stamp_ms) {
                    self.age_out(id, record.slot, context);
                } else {
                    self.give_back(id, record.slot, hidden, target, context);
                }
            } else if let Some(slot) = lane.fresh_slot(self.epoch, id, &context.pages) {
                if self.ages().must_go(&slot, role, context.stamp_ms) {
                    self.drop_fresh(id, &slot, context);
                } else {
                    context.steps -= 1;
                    self.pass_fresh(id, &slot, context);
                    self.stored -= 1;
                    self.give_back(id, slot, None, target, context);
                }
            } else {
                break;
            }
        }
        self.settle(id, context);
    }

    fn hidden(&self, lane: LaneId, sequence: u64, record: &Record) -> Option<Hidden> {
        let (until_ms, lease) = match record.state {
            State::Leased { since_ms, until_ms } => {
                let handle = DeliveryId { queue: self.epoch, lane, sequence, generation: record.generation };
                (until_ms, Some(Lease { handle, since_ms }))
            }
            State::Delayed { due_ms } => (due_ms, self.carried.at((lane, sequence))),
            State::Waiting { until_ms } => (until_ms, None),
            State::Returned { .. } | State::Finished => return None,
        };
        Some(Hidden { until_ms, lease: lease.filter(|_| !faults::is_active(Fault::UndoForgetsLeases)) })
    }

    /// Sends a message that was taken out of the queue to `target`. It keeps its age and its past as a dead letter.
    pub(super) fn give_back(
        &mut self,
        id: LaneId,
        slot: Slot,
        hidden: Option<Hidden>,
        target: QueueId,
        context: &mut Context<'_>,
    ) {
        self.count_out(&slot, context);
        self.count_moved(context);
        // Receives begin anew, because in a FIFO group only the first messages may have had any.
        let receive_count = slot.receive_count - slot.receives_here();
        let first_received_ms = if receive_count == 0 { 0 } else { slot.first_received_ms };
        let slot = match faults::is_active(Fault::UndoDropsOrigin) {
            true => Slot::new(slot.body, slot.bytes, context.stamp_ms),
            false => Slot { receive_count, first_received_ms, ..slot },
        };
        let (source, priority) = (self.epoch.queue, priority_of(id));
        let group = self.lanes.get(&id).and_then(|lane| lane.group.clone());
        context.moves.push(Move { source, target, group, priority, slot, cause: Cause::Undo(hidden) });
    }
}
