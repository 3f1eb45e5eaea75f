//! A queue in the trash. Its timers run on, and while its messages return, each leaves as soon as it is ready.

use super::{Cause, Context, Move, Queue, priority_of};
use crate::attributes::QueueId;
use crate::faults::LossFault;
use crate::message::{LaneId, Slot};
use crate::row::RowKey;

impl Queue {
    /// The queue to which its messages return.
    pub(crate) fn returns_to(&self) -> Option<QueueId> {
        self.returns_to
    }

    /// Begins to return all messages to `target`. None ends that, and any redrive.
    pub(crate) fn set_return(&mut self, target: Option<QueueId>, context: &mut Context<'_>) {
        self.returns_to = target;
        self.redrive.lift_rate();
        if target.is_some() || self.redrive.is_running() {
            self.mark_lanes(target.is_some(), context);
        }
        context.dirty.mark(RowKey::Queue(self.epoch));
    }

    /// Lets the messages of a lane follow whose delay or lease has outlasted the start of the return.
    pub(super) fn extend_return(&mut self, id: LaneId) {
        if let Some(lane) = self.lanes.get_mut(&id).filter(|lane| lane.has_some_to_give()) {
            self.redrive.lanes += usize::from(lane.leaves_before == 0);
            lane.leaves_before = lane.tail;
        }
    }

    /// Sends a message that was taken out of the queue to `target`. It keeps its age and its past as a dead letter.
    pub(super) fn give_back(&mut self, id: LaneId, slot: Slot, target: QueueId, context: &mut Context<'_>) {
        self.count_out(&slot, context);
        self.count_moved(context);
        // Receives begin anew, because in a FIFO group only the first messages may have had any.
        let receive_count = slot.receive_count - slot.receives_here();
        let first_received_ms = if receive_count == 0 { 0 } else { slot.first_received_ms };
        let slot = match LossFault::UndoDropsOrigin.is_active() {
            true => Slot::new(slot.body, slot.bytes, context.stamp_ms),
            false => Slot { receive_count, first_received_ms, ..slot },
        };
        let (source, priority) = (self.epoch.queue, priority_of(id));
        let group = self.lanes.get(&id).and_then(|lane| lane.group.clone());
        context.moves.push(Move { source, target, group, priority, slot, cause: Cause::Undo });
    }
}
