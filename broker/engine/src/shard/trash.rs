//! The trash of a shard: the epochs that purges and deletions have ended, as long as the catalogue lists them.
//!
//! To clients such an epoch is gone: its messages are counted as removed, and no command for its queue finds it. Nor does it count toward
//! [`Shard::sizes`], so no limit refuses anything because of it. But it is replicated state, and its messages keep their bodies and expire
//! as ever. Its rows keep their keys, so putting it here or taking it back costs the same for any number of messages.

use std::collections::{BTreeMap, BTreeSet};

use super::{Shard, Sizes, TrashLanes};
use crate::attributes::{QueueAttributes, QueueId};
use crate::catalogue::Change;
use crate::chunk::{ChunkKey, NamedPages, Pages};
use crate::faults::{self, Fault};
use crate::ledger::{Ledger, RemovalCause, Removals};
use crate::limits::LANES_TOUCHED_MAX;
use crate::meaning::{QueueUpdate, TrashedEpoch};
use crate::message::QueueEpoch;
use crate::queue::{Context, Queue, relist};
use crate::row::RowKey;
use crate::trace::Recorder;

/// What a shard holds of one epoch in the trash.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Trashed {
    /// Its messages, in whatever state.
    pub messages: u64,
    /// See [`Counts::bytes`](super::Counts::bytes).
    pub bytes: u64,
    /// See [`Sizes::memory_bytes`].
    pub memory_bytes: usize,
    /// That of its queue, continued: the messages that it held were counted as removed, and then entered again.
    pub ledger: Ledger,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Trash {
    pub(super) queues: BTreeMap<QueueEpoch, Queue>,
    due: BTreeSet<(u64, QueueEpoch)>,
    /// The epochs that have messages left to return, by their targets.
    pub(super) returning: BTreeSet<(QueueId, QueueEpoch)>,
}

impl Trash {
    pub(super) fn next_due_ms(&self) -> Option<u64> {
        self.due.first().map(|(due_ms, _)| *due_ms)
    }

    pub(super) fn epochs_of(&self, queue: QueueId) -> impl Iterator<Item = QueueEpoch> {
        let epochs = QueueEpoch { queue, epoch: 0 }..=QueueEpoch { queue, epoch: u32::MAX };
        self.queues.range(epochs).map(|(epoch, _)| *epoch)
    }

    fn take(&mut self, epoch: QueueEpoch) -> Option<Queue> {
        let mut queue = self.queues.remove(&epoch)?;
        relist(&mut self.due, &mut queue.registered_due_ms, None, |due_ms| (due_ms, epoch));
        relist(&mut self.returning, &mut queue.registered_target, None, |target| (target, epoch));
        Some(queue)
    }
}

impl Shard {
    /// The epochs in its trash.
    pub fn trash(&self) -> impl Iterator<Item = QueueEpoch> {
        self.trash.queues.keys().copied()
    }

    /// What it holds of an epoch in the trash; None: it has no such epoch.
    pub fn trashed(&self, epoch: QueueEpoch) -> Option<Trashed> {
        let queue = self.trash.queues.get(&epoch)?;
        let Sizes { memory_bytes, .. } = queue.sizes();
        Some(Trashed {
            messages: queue.counts().0,
            bytes: queue.stored_bytes(),
            memory_bytes,
            ledger: queue.ledger(),
        })
    }

    /// The expired and discarded messages of an epoch that is live or in the trash.
    pub fn trash_lanes(&self, epoch: QueueEpoch) -> TrashLanes {
        self.reachable(epoch).map(|(queue, _)| queue.trash_lanes()).unwrap_or_default()
    }

    /// The same for all epochs that have any. It looks at every queue.
    pub fn all_trash_lanes(&self) -> impl Iterator<Item = (QueueEpoch, TrashLanes)> {
        let all = self.queues.values().chain(self.trash.queues.values());
        all.filter(|queue| queue.trashed() > 0).map(|queue| (queue.epoch, queue.trash_lanes()))
    }

    /// Takes the changes of a command, and keeps the epochs that they list in the trash.
    pub(super) fn take_with_trash(&mut self, changes: &[Change]) {
        let mut returns = Vec::new();
        for QueueUpdate { live, trashed: listed } in QueueUpdate::all(changes) {
            let id = live.queue();
            if let Change::Put { epoch, .. } = live
                && !self.queues.contains_key(&id)
            {
                self.reinstate(QueueEpoch { queue: id, epoch: *epoch });
            }
            let ending = listed.iter().find(|it| Some(it.epoch) == self.epoch(id));
            let ending = ending.filter(|_| !faults::is_active(Fault::TrashFiledLate));
            if let Some(ending) = ending {
                self.shut(ending);
            }
            self.take_change(live);
            if let Some(ending) = ending {
                self.rescue(ending.epoch);
            }
            let is_listed = |epoch: &QueueEpoch| listed.binary_search_by_key(epoch, |it| it.epoch).is_ok();
            let unlisted = self.trash.epochs_of(id).filter(|epoch| !is_listed(epoch));
            for epoch in Vec::from_iter(unlisted.filter(|_| !faults::is_active(Fault::TrashStays))) {
                self.erase(epoch);
            }
            let unasked = faults::is_active(Fault::TrashDelivers).then_some(id);
            returns.extend(listed.iter().map(|it| (it.epoch, it.returns_to.or(unasked))));
        }
        // A target may come later in the command than the epoch that returns to it.
        let running = self.trash.queues.values().filter_map(|it| Some((it.epoch, Some(it.returns_to()?))));
        for (epoch, target) in BTreeMap::from_iter(running.chain(returns)) {
            let takes_returns = |queue: &Queue| !queue.attributes.closed || self.engine.has_whole_returns();
            let target = target.filter(|id| self.queues.get(id).is_some_and(takes_returns));
            if self.trash.queues.get(&epoch).is_some_and(|queue| queue.returns_to() != target) {
                self.on_trashed(epoch, &Pages::default(), |queue, context| queue.set_return(target, context));
            }
        }
    }

    /// Ends the redrive, the dead-letter policy and the rewind history of an epoch that is about to go to the trash.
    fn shut(&mut self, ending: &TrashedEpoch<'_>) {
        let id = ending.epoch.queue;
        let target = self.queues.get(&id).and_then(Queue::dead_letter_queue);
        self.on_queue(id, &Pages::default(), |queue, context| {
            queue.set_return(None, context);
            queue.set_attributes(QueueAttributes { dead_letter: None, ..ending.attributes.clone() }, context);
        });
        self.bind(id, target);
    }

    /// Takes an epoch that has just ended from the remains, before anything of it is freed.
    fn rescue(&mut self, epoch: QueueEpoch) {
        let Some(mut queue) = self.removed.remove(&epoch) else { return };
        queue.registered_due_ms = None;
        queue.open_ledger();
        self.trash.queues.insert(epoch, queue);
        self.on_trashed(epoch, &Pages::default(), |_, _| ());
    }

    /// Makes a deleted queue live again, as far as the shard has kept it.
    fn reinstate(&mut self, epoch: QueueEpoch) {
        self.deleted_queues.retain(|deleted| deleted.queue != epoch.queue);
        self.on_trashed(epoch, &Pages::default(), |queue, context| queue.set_return(None, context));
        if let Some(queue) = self.trash.take(epoch) {
            self.sizes = self.sizes.plus(&queue.sizes());
            self.queues.insert(epoch.queue, queue);
        }
    }

    /// Turns an epoch of the trash into remains.
    pub(super) fn erase(&mut self, epoch: QueueEpoch) {
        if let Some(queue) = self.trash.take(epoch) {
            self.dirty.mark(RowKey::Queue(epoch));
            self.removed.insert(epoch, queue);
        }
    }

    /// The first phase of an [`Expire`](crate::command::Command::Expire), with the steps and lanes that live queues have left.
    pub(super) fn prefetch_trash(&mut self) -> Vec<ChunkKey> {
        let due = self.trash.due.iter().take_while(|(due_ms, _)| *due_ms <= self.stamp_ms);
        let mut pages = Vec::new();
        for epoch in Vec::from_iter(due.take(self.prepared.steps_left).map(|(_, epoch)| *epoch)) {
            let lanes_left = LANES_TOUCHED_MAX - self.prepared.aged.len() - self.prepared.aged_in_trash.len();
            let aged = self.on_trashed(epoch, &Pages::default(), |queue, context| {
                queue.prepare_aging(lanes_left, &mut pages, context)
            });
            self.prepared.aged_in_trash.extend(aged.into_iter().flatten().map(|lane| (epoch, lane)));
        }
        pages
    }

    /// The second phase.
    pub(super) fn age_trash(&mut self, pages: &Pages) {
        for (epoch, lane) in std::mem::take(&mut self.prepared.aged_in_trash) {
            self.pass_retention_back(epoch);
            self.on_trashed(epoch, pages, |queue, context| {
                queue.age_lane(lane, context);
                if queue.floor().is_set() {
                    queue.settle_floor(context);
                }
            });
        }
    }

    /// The queue in which a message can be read and deleted. That may be a relay in the trash, whose copies the service sends anew.
    pub(super) fn holder(&self, id: QueueId) -> Option<&Queue> {
        let trashed = || self.trash.queues.get(&self.trash.epochs_of(id).next()?);
        self.queues.get(&id).or_else(|| trashed().filter(|queue| queue.attributes.is_relay))
    }

    /// Runs an operation on the [`Shard::holder`].
    pub(super) fn on_holder<T>(
        &mut self,
        id: QueueId,
        pages: &Pages,
        operation: impl FnOnce(&mut Queue, &mut Context<'_>) -> T,
    ) -> Option<T> {
        if self.queues.contains_key(&id) {
            return self.on_queue(id, pages, operation);
        }
        self.on_trashed(self.holder(id)?.epoch, pages, operation)
    }

    /// Runs an operation on an epoch of the trash. Its messages have left the shard's counts and the trace already.
    pub(super) fn on_trashed<T>(
        &mut self,
        epoch: QueueEpoch,
        pages: &Pages,
        operation: impl FnOnce(&mut Queue, &mut Context<'_>) -> T,
    ) -> Option<T> {
        let trash_seconds = self.trash_seconds();
        let queue = self.trash.queues.get_mut(&epoch)?;
        let (totals, before, mut untraced) = (queue.totals, queue.ledger(), Recorder::default());
        let mut context = Context {
            stamp_ms: self.stamp_ms,
            engine: &self.engine,
            pages: NamedPages { named: &self.prepared.named, pages, closed: &self.prepared.closed },
            effects: &mut self.prepared.effects,
            dirty: &mut self.dirty,
            moves: &mut self.prepared.moves,
            removals: &mut Removals::default(),
            trace: untraced.of(epoch.queue, self.stamp_ms),
            steps: self.prepared.steps_left,
            is_crowded: false,
            trash_seconds,
            counted_from: self.counted_from,
        };
        let result = operation(queue, &mut context);
        (self.prepared.steps_left, queue.totals) = (context.steps, totals);
        let target = queue.returns_to().filter(|_| !queue.is_empty());
        relist(&mut self.trash.returning, &mut queue.registered_target, target, |target| (target, epoch));
        let is_moving = target.is_some() && self.engine.has_whole_returns();
        let due_ms = if is_moving { Some(0) } else { queue.next_due_ms() };
        relist(&mut self.trash.due, &mut queue.registered_due_ms, due_ms, |due_ms| (due_ms, epoch));
        let (after, deleted_ms) = (queue.ledger(), before.removals.of(RemovalCause::QueueDeleted).latest_ms);
        let saved = after.moved + after.deleted - before.moved - before.deleted;
        if saved > 0 {
            self.deleted_queues.retain_mut(|deleted| {
                if (deleted.queue, deleted.at_ms) == (epoch.queue, deleted_ms) {
                    deleted.messages = deleted.messages.saturating_sub(saved);
                }
                deleted.messages > 0
            });
        }
        Some(result)
    }
}
