//! What operators do: they look at messages and remove, erase or return single ones, and declare queues no more.

use cmq_engine::browse::{BrowseBounds, MessageState, MessageView, Place, Visited};
use cmq_engine::catalogue::DeletionPolicy;
use cmq_engine::chunk::Pages;
use cmq_engine::limits::REDRIVES_MAX;
use cmq_engine::message::{DeliveryId, Slot};
use cmq_engine::outcome::{Delivery, Handled};
use cmq_replication::driver::Driver;
use cmq_replication::runtime::browse::{Filter, Walk};
use cmq_replication::{GroupId, NodeId, Reply};

use super::World;
use super::node::Node;
use super::trash::has_trash_lanes;
use crate::finding::{Finding, Verdict};
use crate::history::{Action, KnownQueue, Meant, Operation, OperationId, QueueNumber, verdict};
use crate::plan::pick;

/// Time for which a queue that was closed is looked at all the time, microseconds.
const SOON_US: u64 = 200_000;
/// Messages that one look shows.
const LOOK_MAX: usize = 200;

impl World {
    /// What an operator does next, if one is there.
    pub(super) fn operate(&mut self) -> Option<Action> {
        let is_new = |queue: &KnownQueue| {
            queue.is_closing() && queue.withdrawn_us.is_some_and(|at_us| at_us + SOON_US > self.now_us)
        };
        if self.history.queues.iter().any(is_new)
            && let Some(action) = self.finish_closing()
        {
            return Some(action);
        }
        match self.rng.u32(..1_000) {
            0..4 if self.drivers().flat_map(Driver::shard_machines).any(has_trash_lanes) => self.erase(),
            0..10 => self.mean().map(Action::RemoveOne),
            10..20 => self.mean().map(Action::ReturnOne),
            20..28 => {
                let queues = self.history.queues_where(|queue| queue.is_live() && queue.deletion.is_some());
                // The latest may be empty yet.
                let latest = queues.last().copied().filter(|_| self.rng.bool());
                let queue = latest.or_else(|| (!queues.is_empty()).then(|| *pick(&mut self.rng, &queues)));
                queue.map(Action::Withdraw)
            }
            28..100 => self.finish_closing(),
            100..112 if self.plan.has_redrives => self.redrive(),
            112..140 if self.plan.has_redrives => self.undo(),
            _ => None,
        }
    }

    /// Erases a message from any place. Every other time it is one of a queue that can be rewound, if the run has one.
    fn erase(&mut self) -> Option<Action> {
        let mut queues = self.history.queues_where(|queue| queue.is_live() && queue.keeps_deleted());
        if queues.is_empty() || self.rng.bool() {
            queues = self.history.queues_where(KnownQueue::is_live);
        }
        let queue = *pick(&mut self.rng, &queues);
        self.mean_of(queue, Visited::ALL).filter(|meant| meant.is_by_take).map(Action::EraseOne)
    }

    /// Sends dead letters back, or ends that.
    fn redrive(&mut self) -> Option<Action> {
        let queues = self.history.queues_where(|queue| queue.id.is_some() && queue.takes_dead_letters());
        let queue = *pick(&mut self.rng, &queues);
        match self.rng.u8(..8) {
            0 => Some(Action::StopRedrive(queue)),
            1..5 => Some(Action::Redrive(queue)),
            _ => self.mean_of(queue, Visited::STORED).map(Action::RedriveOne),
        }
    }

    /// One of the messages of a queue, as a look shows it, or one that an operator meant before.
    fn mean(&mut self) -> Option<Meant> {
        if self.rng.u8(..8) == 0 {
            let meant = self.history.operations.iter().rev().filter_map(|operation| match operation.action {
                Action::RemoveOne(meant) | Action::ReturnOne(meant) => Some(meant),
                _ => None,
            });
            return meant.take(5).last();
        }
        let queues = self.history.queues_where(KnownQueue::is_live);
        let queue = *pick(&mut self.rng, &queues);
        self.mean_of(queue, Visited::STORED)
    }

    /// One of the messages of a queue, as a look shows it.
    pub(super) fn mean_of(&mut self, queue: QueueNumber, visited: Visited) -> Option<Meant> {
        let shard = GroupId(self.rng.u16(1..=self.shards));
        let walk = Walk {
            shard,
            queue: self.history.queues[queue].id?,
            epoch: None,
            from: Place::FIRST,
            visited,
            filter: Filter::default(),
        };
        let node = self.nodes.iter().find(|node| node.serves(shard))?;
        let seen = look(node, &walk, LOOK_MAX);
        if seen.is_empty() {
            return None;
        }
        let is_by_take =
            node.driver()?.shard_machines().nth(usize::from(shard.0) - 1).is_some_and(has_trash_lanes);
        let one = &seen[self.rng.usize(..seen.len())];
        Some(Meant { queue, shard, message: one.id, body: one.slot.body, state: one.state, is_by_take })
    }

    /// Deletion of a closed queue, where one is empty on every shard.
    pub(super) fn finish_closing(&mut self) -> Option<Action> {
        let closing = self.history.queues_where(KnownQueue::is_closing);
        closing.into_iter().find_map(|queue| {
            let revision = self.drained_revision(queue)?;
            Some(Action::DeleteClosed { queue, revision })
        })
    }

    /// The revision of a closed queue that is empty for good, by the word of the leaders.
    fn drained_revision(&self, queue: QueueNumber) -> Option<u64> {
        let id = self.history.queues[queue].id?;
        let catalogue = self.drivers().find(|driver| driver.serves(GroupId::CATALOGUE))?.catalogue()?;
        let closing = catalogue.closing_revision(id)?;
        let has_drained =
            |shard: u16| self.drivers().any(|driver| driver.has_drained(GroupId(shard), id, closing));
        (1..=catalogue.shards()).all(has_drained).then_some(())?;
        catalogue.queues().find(|entry| entry.id == id).map(|entry| entry.revision)
    }

    /// Remembers that a queue may be gone from now on, or takes no more messages.
    pub(super) fn note_removal(&mut self, action: &Action) {
        let now_us = self.now_us;
        match action {
            Action::Remove(queue) => _ = self.history.queues[*queue].removal_asked_us.get_or_insert(now_us),
            Action::Withdraw(queue) => {
                let queue = &mut self.history.queues[*queue];
                if queue.deletion == Some(DeletionPolicy::Delete) {
                    queue.removal_asked_us.get_or_insert(now_us);
                }
            }
            Action::DeleteClosed { queue, .. } => {
                let queue = &mut self.history.queues[*queue];
                queue.removal_asked_us.get_or_insert(now_us);
                queue.closed_us.get_or_insert(now_us);
            }
            _ => {}
        }
    }

    /// All replicas are level: every shard knows what is closed.
    pub(super) fn note_closed(&mut self) {
        let now_us = self.now_us;
        for queue in self.history.queues.iter_mut().filter(|queue| queue.is_closing()) {
            queue.closed_us.get_or_insert(now_us);
        }
    }

    /// The last redrives of each queue are remembered, in the order in which they began.
    pub(super) fn check_redrives(&self) -> Verdict {
        let running = self.running();
        let driver = running.first().and_then(|id| self.driver(*id));
        let Some(catalogue) = driver.and_then(Driver::catalogue) else { return Ok(()) };
        for entry in catalogue.queues() {
            let past = entry.past_redrives.iter().map(|past| past.order);
            let known: Vec<u64> = past.chain(entry.redrive).map(|order| order.number).collect();
            let is_done = |operation: &&Operation| {
                let queue = if let Action::Redrive(queue) = operation.action { queue } else { return false };
                let is_ok = matches!(operation.reply, Some(Reply::Catalogue(Ok(_))));
                is_ok && self.history.queues[queue].id == Some(entry.id)
            };
            let done = self.history.operations.iter().filter(is_done).count() as u64;
            let latest = known.last().copied().unwrap_or(0);
            let first = (latest + 1).saturating_sub(REDRIVES_MAX as u64).max(1);
            if latest < done || known != Vec::from_iter(first..=latest) {
                let detail = format!("{known:?} of {done} of queue {}", entry.name);
                return Err(Finding::new("the last redrives are remembered", detail));
            }
        }
        Ok(())
    }

    /// A message that was returned is ready when that is answered, or was handed out again.
    pub(super) fn check_returned(&mut self, node: NodeId, id: OperationId, reply: &Reply) {
        let Action::ReturnOne(meant) = self.history.operation(id).action else { return };
        if !is_done(reply) {
            return;
        }
        // The receiver may have hidden it again right after that. Another node may even have answered that first.
        let asked_us = self.history.operation(id).asked_us;
        let hides = |operation: &Operation| match &operation.action {
            Action::ChangeVisibility { changes, .. } => {
                let may_be_later = operation.reply.is_none() || operation.answered_us >= asked_us;
                may_be_later && changes.iter().any(|(changed, _)| *changed == meant.message)
            }
            _ => false,
        };
        if self.history.operations.iter().any(hides) {
            return;
        }
        let DeliveryId { queue, lane, sequence, .. } = meant.message;
        let from = Place { lane, sequence };
        let walk = Walk {
            shard: meant.shard,
            queue: queue.queue,
            epoch: None,
            from,
            visited: Visited::STORED,
            filter: Filter::default(),
        };
        let seen = look(self.node(node), &walk, 1);
        let hidden = seen.first().filter(|one| one.id == meant.message && one.state != MessageState::Ready);
        if let Some(hidden) = hidden.filter(|one| !awaits_confirmation(self.node(node), one)) {
            let detail = format!("operation {id} returned {meant:?}: {hidden:?}");
            self.find("a returned message is ready at once", detail);
        }
    }
}

/// Whether a reply says that the one message was handled as the operator asked.
pub(super) fn is_done(reply: &Reply) -> bool {
    verdict(reply) == Some(Handled::Done)
}

/// Whether the last receive of a message is unconfirmed. The next receive then hides it again, and starts no delivery.
fn awaits_confirmation(node: &Node, message: &MessageView) -> bool {
    let Slot { body, bytes, receive_count, sent_ms, first_received_ms, dead_letter, .. } = message.slot;
    let (id, visible_again_ms) = (message.id, 0);
    let delivery = [Delivery {
        id,
        body,
        bytes,
        sent_ms,
        first_received_ms,
        visible_again_ms,
        receive_count,
        dead_letter,
    }];
    let mut shards = node.driver().into_iter().flat_map(Driver::shard_machines);
    shards.any(|shard| shard.confirmations(&delivery).next().is_some())
}

/// What the leader of a shard shows of a queue without its disk.
fn look(node: &Node, walk: &Walk, found_max: usize) -> Vec<MessageView> {
    let bounds = BrowseBounds { found_max, looks_max: 10 * LOOK_MAX, pages_max: 0, lane: None };
    let step = node.driver().and_then(|driver| driver.browse(walk, bounds, &Pages::default()));
    step.map(|step| step.browsed.found).unwrap_or_default()
}
