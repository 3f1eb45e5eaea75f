//! Since when the messages of a queue wait for a consumer. No outcome depends on it.
//!
//! A message is *due* from the moment at which a receive could get it: its send, the end of a delay or backoff, or its arrival from another
//! queue or the trash. From engine version 6 on, its slot has that time. A lease does not renew it, or a message that always fails would
//! never look old. Lanes fill in about the order of due times, so their heads tell who has waited longest.

use super::Queue;
use crate::faults::{self, Fault};
use crate::lane::{Lane, LaneKind, Record, State};
use crate::message::{LaneId, Slot};

/// How many of the oldest lanes are examined, and then of the ready ones. An index by due time would enlarge every message group.
const LANES_EXAMINED_MAX: usize = 128;

impl Queue {
    /// See [`crate::shard::Counts::waiting_since_ms`].
    pub(crate) fn waiting_since_ms(&self, stamp_ms: u64) -> Option<u64> {
        if self.active() == 0 && self.leased == 0 {
            return None;
        }
        let of_lane = |id: &LaneId| self.lanes.get(id)?.waiting_since_ms();
        let mut since_ms: Option<u64> = None;
        for (examined, (sent_ms, id)) in self.oldest.iter().enumerate() {
            // No message is due before its send.
            if since_ms.is_some_and(|since_ms| since_ms <= *sent_ms) {
                break;
            }
            if examined == LANES_EXAMINED_MAX {
                let ready = self.ready.iter().take(LANES_EXAMINED_MAX);
                since_ms = ready.filter_map(|key| of_lane(&key.lane)).chain(since_ms).min();
                break;
            }
            since_ms = of_lane(id).into_iter().chain(since_ms).min();
        }
        since_ms.map(|since_ms| since_ms.min(stamp_ms))
    }

    /// The slot of a message that is due from `due_ms` on.
    pub(super) fn due_from(&self, slot: Slot, due_ms: u64) -> Slot {
        if !self.is_at_version_6 || faults::is_active(Fault::DelayCountsAsWaiting) {
            return slot;
        }
        let seconds = due_ms.saturating_sub(slot.sent_ms).div_ceil(1_000);
        Slot { due_after_seconds: seconds.try_into().unwrap_or(u32::MAX), ..slot }
    }

    /// When a message is due that comes to the end of a lane at `ready_ms`. In a FIFO group it also waits out the delays before it.
    pub(super) fn due_in_line_ms(&self, id: LaneId, ready_ms: u64) -> u64 {
        let lane = self.lanes.get(&id).filter(|_| self.is_fifo() && self.delayed > 0);
        lane.and_then(Lane::delayed_until_ms).map_or(ready_ms, |until_ms| until_ms.max(ready_ms))
    }

    /// The slot of a hidden message that is made ready at `stamp_ms`, which may be before its time or long after it.
    pub(super) fn due_again(&self, record: &Record, role: LaneKind, stamp_ms: u64) -> Slot {
        let renewed_ms = match record.state {
            State::Delayed { due_ms } | State::Waiting { until_ms: due_ms } => Some(due_ms.min(stamp_ms)),
            // Its backoff may have passed too before anybody noticed the end of the lease.
            State::Leased { until_ms, .. } => {
                let wait_ms =
                    self.attributes.settings.retry_backoff.map(|it| it.after(record.slot.receive_count));
                wait_ms.map(|wait_ms| until_ms.saturating_add(wait_ms)).filter(|end_ms| *end_ms <= stamp_ms)
            }
            State::Returned { .. } | State::Finished => None,
        };
        // It may leave the lane that knows the time of its rewind.
        self.due_from(record.slot, renewed_ms.unwrap_or_else(|| role.due_ms(record.slot.due_ms())))
    }
}
