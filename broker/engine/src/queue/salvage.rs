//! A queue as a tool sees it that works on a volume nobody serves.

use super::Queue;
use crate::attributes::QueueAttributes;
use crate::message::{DEFAULT_LANE, LaneId, QueueEpoch};

/// Where lanes and turns are counted on when the row that had the counters is lost.
const COUNTERS_RESTART: u64 = 1 << 32;

impl Queue {
    /// A queue whose own row is lost: all that hangs on it is known from elsewhere, except for counters that must not be
    /// used twice.
    pub(crate) fn without_row(epoch: QueueEpoch, attributes: QueueAttributes) -> Self {
        let mut queue = Self::new(epoch, attributes);
        queue.lanes.clear();
        (queue.next_lane, queue.next_ticket) = (COUNTERS_RESTART, COUNTERS_RESTART);
        queue
    }

    /// Makes the lane of messages without a group, should its row be lost.
    pub(crate) fn ensure_default_lane(&mut self) -> bool {
        let is_lost = !self.lanes.contains_key(&DEFAULT_LANE);
        self.lanes.entry(DEFAULT_LANE).or_default();
        is_lost
    }

    /// Ends messages that cannot be handed out any more. Of deleted ones that a rewind could bring back, the whole segment
    /// goes. Tables over the lanes stay as they were.
    pub(crate) fn give_up(&mut self, id: LaneId, sequences: &[u64]) {
        let is_fifo = self.is_fifo();
        if let Some(lane) = self.lanes.get_mut(&id) {
            if !lane.is_stored() {
                // Its messages have no records that could say which of them are gone.
                self.lanes.remove(&id);
                return;
            }
            sequences.iter().for_each(|sequence| lane.give_up(*sequence, is_fifo));
            if let Some(group) = &lane.group
                && lane.is_drained()
            {
                self.groups.remove(group);
                self.lanes.remove(&id);
            }
        }
    }
}
