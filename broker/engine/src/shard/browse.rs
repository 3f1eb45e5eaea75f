//! Walks over the messages of a queue.

use super::Shard;
use crate::attributes::QueueId;
use crate::browse::{Blockage, BrowseBounds, Browsed, LaneByAge, MessageView, Place, Visited};
use crate::chunk::Pages;
use crate::message::{LaneId, QueueEpoch};

impl Shard {
    /// Visits messages of a queue from a place on: as many as `accept` takes up to `found_max`, looking at `looks_max` at
    /// most. `pages` holds closed chunks that an earlier step asked for; where one is missing, the step ends and asks for
    /// it and those behind it, `pages_max` in all. None: the shard has no such queue.
    ///
    /// An `epoch` may be in the trash. Without one, the walk is in the present epoch.
    #[expect(clippy::too_many_arguments)]
    pub fn browse(
        &self,
        queue: QueueId,
        epoch: Option<u32>,
        from: Place,
        visited: Visited,
        bounds: BrowseBounds,
        pages: &Pages,
        accept: &mut dyn FnMut(&MessageView) -> bool,
    ) -> Option<Browsed> {
        let queue = match epoch {
            Some(epoch) => self.reachable(QueueEpoch { queue, epoch })?.0,
            None => self.holder(queue)?,
        };
        Some(queue.browse(from, visited, bounds, pages, accept))
    }

    /// The blocked groups among `lanes_max` lanes of a FIFO queue, those with the oldest messages first, and where to go on.
    pub fn blockages(
        &self,
        queue: QueueId,
        from: LaneByAge,
        lanes_max: usize,
    ) -> (Vec<Blockage>, Option<LaneByAge>) {
        let queue = self.queues.get(&queue).filter(|queue| queue.is_fifo());
        queue.map(|queue| queue.blockages(from, lanes_max)).unwrap_or_default()
    }

    /// The sequence that the next message of a lane gets.
    pub fn lane_end(&self, queue: QueueId, lane: LaneId) -> Option<u64> {
        self.holder(queue)?.lane_end(lane)
    }

    /// The lane of a message group, where it has messages.
    pub fn lane_of_group(&self, queue: QueueId, group: &str) -> Option<LaneId> {
        self.queues.get(&queue)?.lane_of_group(group)
    }
}
