//! How much work a queue has for consumers. It only reads, and no outcome depends on it.

use super::Queue;
use crate::lane::Lane;

/// The work that a queue has for consumers. A *task* is what only one consumer can have at a time: a message, or a group of a FIFO queue.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Demand {
    /// Tasks that consumers have. A message that waits for its retry is with no consumer.
    pub running: u64,
    /// Tasks that further consumers would get now.
    pub runnable: u64,
    /// Messages that are leased or ready, also those that a pause, a limit or their group holds back.
    pub backlog: u64,
    /// About since when the longest-waiting runnable task is due, in Unix milliseconds.
    pub oldest_runnable_ms: Option<u64>,
}

impl Queue {
    /// Examines up to `lanes_max` ready lanes, and as many for leases. Each further ready lane or lease counts as one task.
    pub(crate) fn demand(&self, lanes_max: usize) -> Demand {
        let active = self.active();
        let examined = self.ready.iter().take(lanes_max).map(|key| &self.lanes[&key.lane]);
        let runnable = match self.attributes.group_limit() {
            _ if self.is_fifo() => self.ready.len() as u64,
            Some(limit) => {
                let unexamined = self.ready.len().saturating_sub(lanes_max) as u64;
                examined.clone().map(|lane| leasable(lane, limit)).sum::<u64>() + unexamined
            }
            None => active,
        };
        Demand {
            running: self.running_tasks(lanes_max).into(),
            runnable: runnable.min(active).min(self.room()),
            backlog: active + u64::from(self.leased),
            oldest_runnable_ms: examined.filter_map(|lane| lane.due_ms(lane.head(self.is_fifo(), 0))).min(),
        }
    }

    fn running_tasks(&self, lanes_max: usize) -> u32 {
        if !self.is_fifo() {
            return self.leased;
        }
        let leases = self.lanes.iter().take(lanes_max).map(|(_, lane)| lane.listing.leased);
        self.leased - leases.map(|batch| batch.saturating_sub(1)).sum::<u32>()
    }
}

/// How many messages a ready lane of a standard queue can hand out. Delayed ones behind its head count too.
fn leasable(lane: &Lane, group_limit: u32) -> u64 {
    let waiting = lane.tail - lane.fresh + (lane.returned() + lane.parked()) as u64;
    if lane.group.is_none() {
        return waiting;
    }
    waiting.min(group_limit.saturating_sub(lane.records.leased()).into())
}
