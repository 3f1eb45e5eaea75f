//! A queue as a tool sees it that works on a volume nobody serves.

use super::{Context, Lanes, Queue};
use crate::attributes::QueueAttributes;
use crate::catalogue::{OrderNumbers, Redrive, Rewind};
use crate::lane::{Lane, LaneKind};
use crate::message::{DEFAULT_LANE, LaneId, QueueEpoch};
use crate::retention::RetentionFloor;
use crate::shard::Stray;

/// Where lanes and turns are counted on when the row that had the counters is lost.
const COUNTERS_RESTART: u64 = 1 << 32;

impl Queue {
    /// A queue whose own row is lost: all that hangs on it is known from elsewhere, except for counters that must not be
    /// used twice.
    pub(crate) fn without_row(epoch: QueueEpoch, attributes: QueueAttributes, floor: RetentionFloor) -> Self {
        let mut queue = Self { floor, ..Self::new(epoch, attributes) };
        queue.lanes = Lanes::default();
        (queue.next_lane, queue.next_ticket) = (COUNTERS_RESTART, COUNTERS_RESTART);
        queue
    }

    /// Numbers of the last rewind and the last redrive that it has begun.
    pub(crate) fn orders_begun(&self) -> OrderNumbers {
        OrderNumbers { rewind: self.rewinds_done, redrive: self.redrive.number }
    }

    /// Takes orders as begun that its row does not know. The row may be older than its lanes: begun now, they would take messages
    /// that came after them.
    pub(crate) fn assume_begun(&mut self, rewinds: &[Rewind], redrive: Option<&Redrive>) {
        self.rewinds_done = self.rewinds_done.max(rewinds.last().map_or(0, |latest| latest.number));
        if let Some(order) = redrive.filter(|order| order.number > self.redrive.number) {
            // Lanes that have messages left to give must know where to.
            self.redrive = self.redrive.followed_by(order, order.started_ms);
        }
    }

    /// Makes the lane of messages without a group, should its row be lost.
    pub(crate) fn ensure_default_lane(&mut self) -> bool {
        let is_lost = self.lanes.get(&DEFAULT_LANE).is_none();
        self.lanes.get_or_create(DEFAULT_LANE);
        is_lost
    }

    /// Ends messages that cannot be handed out any more. Of deleted ones that a rewind could bring back, the whole segment
    /// goes. Tables over the lanes stay as they were.
    pub(crate) fn give_up(&mut self, id: LaneId, sequences: &[u64]) {
        let is_fifo = self.is_fifo();
        if let Some(lane) = self.lanes.get_mut(&id) {
            if !lane.is_stored() && lane.trashed().is_none() {
                // Its messages have no records that could say which of them are gone.
                self.lanes.remove(&id);
                return;
            }
            sequences.iter().for_each(|sequence| lane.give_up(*sequence, is_fifo));
        }
    }

    /// Puts the head of each lane right, and ends lanes without messages. Tables over the lanes stay as they were.
    pub(crate) fn mend_lanes(&mut self) {
        let is_fifo = self.is_fifo();
        self.lanes.iter_mut().for_each(|(_, lane)| lane.mend_head(is_fifo));
        self.lanes.extract(|lane| lane.is_drained() && (lane.group.is_some() || lane.role != LaneKind::Live));
    }

    /// Takes out the lanes that only wait to be freed, as the remains of a queue. Tables over the lanes stay as they were.
    pub(crate) fn take_dropped(&mut self) -> Self {
        let lanes = self.lanes.extract(Lane::is_dropped);
        Self { lanes, ..Self::new(self.epoch, self.attributes.clone()) }
    }

    /// Stores a message that had lost its place, whatever the limits say.
    pub(crate) fn take_stray(&mut self, stray: &Stray, context: &mut Context<'_>) {
        let delay_ms = stray.delay_ms.unwrap_or(u64::from(self.attributes.settings.delay_seconds) * 1_000);
        let left_ms = stray.slot.sent_ms.saturating_add(delay_ms).saturating_sub(context.stamp_ms);
        let shared = self.shared_lane_for(stray.group.as_deref(), context.engine);
        let group = shared.as_deref().or(stray.group.as_deref());
        // The default lane of a relay must stay in the order of addresses, or a watermark would take the stray for a duplicate.
        let group = group.or(self.attributes.is_relay.then_some("strays"));
        let id = self.store(stray.slot, (group, stray.priority), left_ms, context);
        self.settle(id, context);
    }
}
