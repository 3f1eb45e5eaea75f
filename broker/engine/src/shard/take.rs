//! The two phases of a [`Command::Take`](crate::command::Command::Take), on a live queue or on an epoch in the trash.

use std::collections::BTreeSet;

use super::Shard;
use crate::attributes::QueueId;
use crate::chunk::{ChunkKey, NamedPages, Pages};
use crate::message::QueueEpoch;
use crate::outcome::Handled;
use crate::queue::{Context, Found, Queue, Standing};
use crate::take::{Chosen, Fate};

impl Shard {
    /// An epoch whose messages can still be reached.
    pub(super) fn reachable(&self, epoch: QueueEpoch) -> Option<(&Queue, Standing)> {
        self.find_epoch(epoch).filter(|(_, standing)| *standing != Standing::Removed)
    }

    /// Runs an operation on such an epoch.
    pub(super) fn on_epoch<T>(
        &mut self,
        epoch: QueueEpoch,
        pages: &Pages,
        operation: impl FnOnce(&mut Queue, &mut Context<'_>) -> T,
    ) -> Option<T> {
        match self.reachable(epoch)?.1 {
            Standing::Live => self.on_queue(epoch.queue, pages, operation),
            _ => self.on_trashed(epoch, pages, operation),
        }
    }

    pub(super) fn take_pages(&self, epoch: QueueEpoch, messages: &[Chosen]) -> Vec<ChunkKey> {
        let Some((queue, _)) = self.reachable(epoch) else { return Vec::new() };
        Vec::from_iter(BTreeSet::from_iter(messages.iter().filter_map(|chosen| queue.page_of(chosen))))
    }

    pub(super) fn take(
        &mut self,
        epoch: QueueEpoch,
        fate: Fate,
        messages: &[Chosen],
        pages: &Pages,
    ) -> Vec<Handled> {
        if !self.engine.has_takes() {
            return vec![Handled::Unsuited; messages.len()];
        }
        let is_fifo = self.reachable(epoch).is_some_and(|(queue, _)| queue.is_fifo());
        // The lanes in which a message has stayed. Later ones would overtake it.
        let mut stopped = BTreeSet::new();
        let take = |chosen: &Chosen| {
            let handled = match stopped.contains(&chosen.lane) {
                true => Handled::Unsuited,
                false => self.take_one(epoch, fate, chosen, pages).unwrap_or(Handled::Missing),
            };
            if handled == Handled::Unsuited && is_fifo && matches!(fate, Fate::Move(_)) {
                stopped.insert(chosen.lane);
            }
            handled
        };
        messages.iter().map(take).collect()
    }

    fn take_one(&mut self, epoch: QueueEpoch, fate: Fate, chosen: &Chosen, pages: &Pages) -> Option<Handled> {
        let (queue, standing) = self.reachable(epoch)?;
        let named = NamedPages { named: &self.prepared.named, pages, closed: &self.prepared.closed };
        let found = queue.find(chosen, &named)?;
        let fate = match fate {
            Fate::Move(_) if found.goes_back() => return None,
            Fate::Move(target) => match self.destination(queue, standing, (chosen, &found), target) {
                Some(target) => Fate::Move(Some(target)),
                None => return Some(Handled::Unsuited),
            },
            other => other,
        };
        let handled = self.on_epoch(epoch, pages, |queue, context| {
            queue.give_fate((chosen, &found), fate, standing, context)
        });
        // The target must count this message before it is asked for room for the next.
        self.finish_moves();
        handled
    }

    /// The queue to which a message can move now. Nobody can take delivery from the trash, so what is hidden there moves too.
    fn destination(
        &self,
        source: &Queue,
        standing: Standing,
        message: (&Chosen, &Found),
        target: Option<QueueId>,
    ) -> Option<QueueId> {
        let is_held = message.1.is_hidden && standing == Standing::Live;
        let id = source.move_target(message, target, standing).filter(|_| !is_held)?;
        let target = self.queues.get(&id).filter(|target| !target.attributes.is_relay)?;
        target.takes_redriven(source.is_fifo()).then_some(id)
    }
}
