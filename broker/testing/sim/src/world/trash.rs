//! The trash lanes of engine version 6: operators take messages back out of them, and what they hold at rest is checked.

use cmq_engine::browse::{BrowseBounds, MessageView, Place, Visited};
use cmq_engine::chunk::Pages;
use cmq_engine::shard::Shard;
use cmq_engine::version::TAKE_SINCE;
use cmq_replication::driver::Driver;
use cmq_replication::{GroupId, Reply};

use super::World;
use super::operator::is_done;
use crate::finding::{Finding, Verdict};
use crate::history::{Action, Meant, Operation, Origin, SentMessage, origin_of};

pub(super) fn has_trash_lanes(shard: &Shard) -> bool {
    shard.engine().number >= TAKE_SINCE
}

impl World {
    /// Takes an expired or discarded message back into its queue.
    pub(super) fn undo(&mut self) -> Option<Action> {
        let shards = || self.drivers().flat_map(Driver::shard_machines);
        let filled = Vec::from_iter(shards().flat_map(Shard::all_trash_lanes).map(|(epoch, _)| epoch.queue));
        let queues = self.history.queues_where(|queue| {
            queue.is_live() && queue.deletion.is_none() && queue.id.is_some_and(|id| filled.contains(&id))
        });
        let queue = *queues.get(self.history.operations.len() % queues.len().max(1))?;
        let meant = self.mean_of(queue, Visited { expired: true, discarded: true, ..Visited::NONE })?;
        Some(Action::UndoOne(meant, self.sent_as(&meant)?.group.clone()))
    }

    /// What the service would read from the head of a message. None: no answer has told which one it is.
    fn sent_as(&self, meant: &Meant) -> Option<&SentMessage> {
        let names_it = |(operation, asked): (u64, &Operation)| match asked.reply.as_ref()? {
            Reply::Received(all) => {
                let one =
                    all.iter().find(|one| (one.shard, one.delivery.body) == (meant.shard, meant.body))?;
                self.history.sent(origin_of(&one.body)?)
            }
            Reply::Sent(shard, bodies) if *shard == meant.shard => {
                let place = bodies.iter().position(|body| *body == meant.body)? as u32;
                // A duplicate is answered with the body of another message.
                self.history.sent(Origin { operation, place }).filter(|sent| sent.deduplication.is_none())
            }
            _ => None,
        };
        (0..).zip(&self.history.operations).find_map(names_it)
    }

    /// Drops the oldest segment of some trash lanes, as a broker does that needs room. None: no member has any.
    pub(super) fn drop_trash(&self) -> Option<Action> {
        let drivers = self.running().into_iter().filter_map(|id| self.driver(id));
        drivers.flat_map(|driver| (1..).zip(driver.shard_machines())).find_map(|(number, shard)| {
            let oldest = shard.all_trash_lanes().find_map(|(_, lanes)| lanes.oldest)?;
            Some(Action::DropTrash { shard: GroupId(number), end: oldest.end })
        })
    }

    /// No run outlasts the trash, so it has all that was discarded and not asked for again. What was erased is nowhere.
    pub(super) fn check_trash(&self) -> Verdict {
        for operation in
            self.history.operations.iter().filter(|operation| operation.reply.as_ref().is_some_and(is_done))
        {
            let (rule, meant, visited, expected) = match &operation.action {
                Action::EraseOne(meant) => ("an erased message is nowhere", meant, Visited::ALL, 0),
                Action::RemoveOne(meant) if meant.is_by_take && !self.may_have_left_trash(meant) => (
                    "the trash keeps what is discarded",
                    meant,
                    Visited { discarded: true, ..Visited::NONE },
                    1,
                ),
                _ => continue,
            };
            for driver in self.running().into_iter().filter_map(|id| self.driver(id)) {
                let shard = driver.shard_machines().nth(usize::from(meant.shard.0) - 1);
                let seen = shard.map(|shard| find(shard, meant, visited));
                if let Some(seen) = seen.filter(|seen| seen.len() != expected) {
                    return Err(Finding::new(rule, format!("{meant:?} is found as {seen:?}")));
                }
            }
        }
        Ok(())
    }

    fn may_have_left_trash(&self, meant: &Meant) -> bool {
        let takes_it = |operation: &Operation| match &operation.action {
            Action::EraseOne(other) | Action::UndoOne(other, _) => {
                (other.shard, other.body) == (meant.shard, meant.body)
            }
            Action::Purge(queue) => *queue == meant.queue,
            _ => false,
        };
        !self.history.queues[meant.queue].is_live() || self.history.operations.iter().any(takes_it)
    }
}

/// Where a message is in its queue, up to the first closed chunk. No run discards enough to close one.
fn find(shard: &Shard, meant: &Meant, visited: Visited) -> Vec<MessageView> {
    let bounds = BrowseBounds { found_max: usize::MAX, looks_max: usize::MAX, pages_max: 0, lane: None };
    let (queue, mut is_it) = (meant.message.queue.queue, |view: &MessageView| view.slot.body == meant.body);
    let step = shard.browse(queue, None, Place::FIRST, visited, bounds, &Pages::default(), &mut is_it);
    step.map(|step| step.found).unwrap_or_default()
}
