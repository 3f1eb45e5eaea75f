//! A shard: all queues of a Broker, each with the part of its messages that lies on this shard.
//!
//! Every replica applies the same commands with the same stamps, so every replica has the same state. Applying has two
//! phases: [`Shard::prefetch`] moves time forward and names the chunk pages that the command may touch, [`Shard::apply`]
//! does the rest with those pages. What else happens to be in memory never changes an outcome.

mod browse;
mod budget;
mod complete_and_send;
mod demand;
mod disposition;
mod handles;
mod headroom;
mod ledger;
mod queues;
mod retention;
mod returns;
mod rows;
mod salvage;
mod stray;
mod take;
mod tick;
mod transfer;
mod trash;
mod view;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use crate::attributes::QueueId;
use crate::chunk::{Chunk, ChunkKey, NamedPages, Pages};
use crate::command::{Command, NewMessage};
use crate::faults::{self, Fault};
use crate::ledger::{DeletedQueue, RemovalCause, Removals};
use crate::limits::{
    DEDUPLICATION_IDS_MAX, HIDDEN_MAX, HOLES_MAX, IN_FLIGHT_RESERVE, LANES_MAX, LANES_TOUCHED_MAX,
    RECORDS_CROWDED, STEPS_MAX, TRASH_SECONDS_AT_FIRST,
};
use crate::meaning::Action;
use crate::message::{BodyRef, DeliveryId, LaneId, QueueEpoch};
use crate::outcome::{Deleted, Digest, Effects, Handled, Moved, Outcome, Refusal, Totals};
use crate::queue::{Cause, Context, Load, Move, Queue, Standing, relist};
use crate::row::{Dirty, RowKey};
use crate::trace::{Recorder, Step};
use crate::version::EngineVersion;

pub use crate::queue::{Demand, Next, RedriveProgress, TrashLanes, TrashSegment};
pub use budget::Admission;
pub use headroom::Headroom;
pub use stray::Stray;
pub use trash::Trashed;
pub use view::{Counts, Sizes};

const MISSING: Outcome = Outcome::Handled(Handled::Missing);

/// The state machine of one shard.
#[derive(Clone, Debug, Default)]
pub struct Shard {
    queues: BTreeMap<QueueId, Queue>,
    /// Queues that are deleted and wait for their rows and bodies to be freed, a bounded step at a time.
    removed: BTreeMap<QueueEpoch, Queue>,
    trash: trash::Trash,
    /// What the latest [`Command::KeepTrash`] has said.
    trash_seconds: Option<u32>,
    due: BTreeSet<(u64, QueueId)>,
    /// Revision of the catalogue that this shard has.
    revision: u64,
    engine: EngineVersion,
    stamp_ms: u64,
    hash: u64,
    /// The first body that counts toward [`Counts::bytes`]. None: counting begins with the next command of engine version 2.
    counted_from: Option<BodyRef>,
    /// Each dead-letter queue with the queues whose messages it takes. Follows from the attributes.
    sources: BTreeSet<(QueueId, QueueId)>,
    /// The removals of all queues, those that are gone included.
    removals: Removals,
    deleted_queues: Vec<DeletedQueue>,
    sizes: Sizes,
    dirty: Dirty,
    /// What happened on all queues, those that are gone included.
    totals: Totals,
    /// Whether what happens is counted; see [`Shard::set_counting`].
    is_counting: bool,
    trace: Recorder,
    /// What `prefetch` prepared for the `apply` that follows it.
    prepared: Prepared,
}

/// What the first phase found, for the second.
#[derive(Clone, Debug, Default)]
struct Prepared {
    effects: Effects,
    moves: Vec<Move>,
    steps_left: usize,
    /// The pages that were asked for.
    named: Vec<ChunkKey>,
    /// The pages that would have been asked for, but were closed a moment before.
    closed: Pages,
    aged: Vec<(QueueId, LaneId)>,
    aged_in_trash: Vec<(QueueEpoch, LaneId)>,
    returning: Vec<(QueueEpoch, LaneId)>,
    /// Queues with a retention floor that the command has touched.
    floored: BTreeSet<QueueId>,
}

impl Shard {
    /// First phase: moves time to `stamp_ms`, ends what is due as far as the command looks, and names the chunk pages
    /// that [`Shard::apply`] of the same command may touch. Must be followed by it.
    pub fn prefetch(&mut self, command: &Command, stamp_ms: u64) -> Vec<ChunkKey> {
        self.stamp_ms = self.stamp_ms.max(stamp_ms);
        self.prepared = Prepared { steps_left: STEPS_MAX, ..Prepared::default() };
        let named = match self.meaning_of(command) {
            Action::Receive { queue, max, .. } => self
                .on_queue(queue, &Pages::default(), |queue, context| {
                    queue.end_timers(context);
                    queue.receive_pages(max)
                })
                .unwrap_or_default(),
            Action::Expire => self.prefetch_expire(),
            Action::FinishMove(message)
            | Action::Remove(message)
            | Action::RemoveIfReady(message)
            | Action::Redrive { message, .. } => {
                self.holder(message.queue.queue).map(|queue| queue.remove_pages(message)).unwrap_or_default()
            }
            Action::Take { queue, messages, .. } => self.take_pages(queue, messages),
            Action::Catalogue { .. }
            | Action::KeepTrash(_)
            | Action::Raise(_)
            | Action::Send { .. }
            | Action::Tick { .. }
            | Action::Delete { .. }
            | Action::CompleteAndSend { .. }
            | Action::ChangeVisibility { .. }
            | Action::RemoveSegment { .. }
            | Action::Return(_) => Vec::new(),
        };
        self.ask_for(named)
    }

    fn meaning_of<'a>(&self, command: &'a Command) -> Action<'a> {
        command.meaning(&self.engine, |place| {
            let queue = self
                .reachable(place.queue)
                .filter(|(_, it)| *it == Standing::Live || self.engine.has_takes());
            queue.is_some_and(|(queue, _)| queue.is_end_of_segment(place))
        })
    }

    /// Remembers which pages a command may touch; answers those that it has to be given.
    fn ask_for(&mut self, mut named: Vec<ChunkKey>) -> Vec<ChunkKey> {
        let Prepared { effects, closed, .. } = &mut self.prepared;
        for (key, row) in effects.closed_chunks.iter().filter(|(key, _)| named.contains(key)) {
            closed.insert(*key, Arc::new(Chunk::decode(row).expect("a row that was just made")));
        }
        named.retain(|key| closed.get(key).is_none());
        self.prepared.named.clone_from(&named);
        named
    }

    fn prefetch_expire(&mut self) -> Vec<ChunkKey> {
        let due = self.due.iter().take_while(|(due_ms, _)| *due_ms <= self.stamp_ms).take(STEPS_MAX);
        let queues: Vec<QueueId> = due.map(|(_, id)| *id).collect();
        let mut pages = Vec::new();
        for id in queues {
            let lanes_left = LANES_TOUCHED_MAX - self.prepared.aged.len();
            let aged = self.on_queue(id, &Pages::default(), |queue, context| {
                queue.prepare_aging(lanes_left, &mut pages, context)
            });
            self.prepared.aged.extend(aged.into_iter().flatten().map(|lane| (id, lane)));
            if self.prepared.steps_left == 0 {
                break;
            }
        }
        pages.extend(self.prefetch_trash());
        pages.extend(self.prefetch_returns());
        pages
    }

    /// Second phase: does the command, whose bodies begin at `first_body`. `pages` holds what [`Shard::prefetch`] named;
    /// it may hold more.
    ///
    /// # Panics
    /// When a page that was named and is needed is missing, or the bodies are more than an entry has: going on would
    /// make this replica differ from the others.
    pub fn apply(&mut self, command: &Command, first_body: BodyRef, pages: &Pages) -> (Outcome, Effects) {
        if self.counted_from.is_none() && self.engine.has_memory_budget() {
            self.counted_from = Some(first_body);
            let all = self.queues.values_mut().chain(self.trash.queues.values_mut());
            all.for_each(|queue| queue.reset_stored_bytes(&mut self.dirty));
        }
        let has_room = self.engine.has_takes() || self.sizes.holes < HOLES_MAX;
        let outcome = match self.meaning_of(command) {
            Action::Catalogue { revision, is_complete, changes } => {
                self.take_catalogue(revision, is_complete, changes);
                Outcome::Done
            }
            Action::Raise(version) => {
                self.raise(version);
                Outcome::Done
            }
            Action::Send { queue, messages } => self.send(queue, messages, first_body),
            Action::Tick { queue, tick, message } => self.send_tick(queue, tick, message, first_body),
            Action::Receive { queue, max, max_bytes, visibility_ms, attempt } => {
                // What is out already meets no limit.
                let again = attempt.and_then(|attempt| {
                    self.on_queue(queue, pages, |queue, context| {
                        queue.receive_again(attempt, max_bytes, visibility_ms, context)
                    })?
                });
                match again {
                    Some(outcome) => outcome,
                    None if !self.may_hide(queue) => Outcome::Refused(Refusal::ShardFull),
                    None => self
                        .on_queue(queue, pages, |queue, context| {
                            queue.receive(max, max_bytes, visibility_ms, attempt, context)
                        })
                        .unwrap_or(Outcome::Refused(Refusal::QueueMissing)),
                }
            }
            Action::Delete { deliveries, stale } => {
                Outcome::Deleted(self.delete_messages(deliveries, stale, pages))
            }
            Action::FinishMove(message) => self
                .on_holder(message.queue.queue, pages, |queue, context| {
                    queue.finish_move(message, has_room, context)
                })
                .unwrap_or_else(|| Outcome::Deleted(vec![Deleted::Unknown])),
            Action::CompleteAndSend { finished, stale, queue, message, content } => {
                self.complete_and_send((finished, stale), queue, (message, content), first_body)
            }
            Action::ChangeVisibility { deliveries, stale } => {
                let change = |(id, visibility_ms): &(DeliveryId, u64)| {
                    self.change_visibility(id, *visibility_ms, stale, pages)
                };
                Outcome::VisibilityChanged(deliveries.iter().map(change).collect())
            }
            Action::Expire => {
                for (id, lane) in std::mem::take(&mut self.prepared.aged) {
                    self.on_queue(id, pages, |queue, context| queue.age_lane(lane, context));
                }
                self.age_trash(pages);
                self.return_messages(pages);
                Outcome::Done
            }
            Action::Remove(message) => self
                .on_queue(message.queue.queue, pages, |queue, context| {
                    queue.remove(message, has_room, context)
                })
                .unwrap_or(MISSING),
            Action::RemoveIfReady(message) => self
                .on_queue(message.queue.queue, pages, |queue, context| {
                    queue.remove_if_ready(message, has_room, context)
                })
                .unwrap_or(MISSING),
            Action::RemoveSegment { queue, segment } => {
                self.on_epoch(queue, pages, |queue, context| queue.drop_segment(segment, context));
                Outcome::Handled(Handled::Done)
            }
            Action::Redrive { message, target } => self.redrive_one(message, target, has_room, pages),
            Action::Return(message) => self
                .on_queue(message.queue.queue, pages, |queue, context| queue.return_early(message, context))
                .map_or(MISSING, Outcome::Handled),
            Action::Take { queue, fate, messages } => Outcome::Taken(self.take(queue, fate, messages, pages)),
            Action::KeepTrash(seconds) if self.engine.has_takes() => {
                self.trash_seconds = Some(seconds);
                Outcome::Handled(Handled::Done)
            }
            Action::KeepTrash(_) => Outcome::Handled(Handled::Unsuited),
        };
        self.conclude(outcome)
    }

    /// Ends a command or a release, and enters its outcome in the state hash.
    fn conclude(&mut self, outcome: Outcome) -> (Outcome, Effects) {
        self.finish_moves();
        debug_assert!(
            self.prepared.moves.is_empty(),
            "a message that leaves a queue arrives in the same command"
        );
        self.settle_floors();
        let effects = std::mem::take(&mut self.prepared.effects);
        let mut digest = Digest(self.hash);
        digest
            .add(self.stamp_ms)
            .add(u64::from(self.engine.number))
            .add(effects.dead_bodies.len() as u64)
            .add(effects.moved.len() as u64)
            .outcome(&outcome);
        if self.engine.has_ledgers() {
            digest.add(self.removals.all());
        }
        if !self.trash.queues.is_empty() {
            digest.add(self.trash.queues.len() as u64);
        }
        self.hash = digest.0;
        self.dirty.mark(RowKey::Machine);
        (outcome, effects)
    }

    /// What [`Command::Raise`] does. A restore calls it on a shard that nobody serves.
    pub fn raise(&mut self, version: &EngineVersion) {
        let before = self.engine.clone();
        self.engine.raise(version);
        if !before.has_ledgers() {
            self.open_ledgers();
        }
        if self.engine.has_whole_returns() && !before.has_whole_returns() {
            self.restart_returns();
        }
        if self.engine.has_bounded_floors() && !before.has_bounded_floors() {
            self.bound_floors();
        }
        if self.engine.has_lineages() && !before.has_lineages() {
            self.begin_lineages();
        }
        if self.engine.has_takes() && !before.has_takes() {
            for id in Vec::from_iter(self.queues()) {
                self.on_queue(id, &Pages::default(), |queue, _| queue.begin_version_6());
            }
            for epoch in Vec::from_iter(self.trash()) {
                self.on_trashed(epoch, &Pages::default(), |queue, _| queue.begin_version_6());
            }
        }
    }

    /// For how many seconds it keeps a message that expires or is discarded now.
    pub fn trash_seconds(&self) -> u32 {
        if self.engine.has_takes() { self.trash_seconds.unwrap_or(TRASH_SECONDS_AT_FIRST) } else { 0 }
    }

    /// What records the events of traced queues.
    pub fn trace(&mut self) -> &mut Recorder {
        &mut self.trace
    }

    fn send(&mut self, id: QueueId, messages: &[NewMessage], first_body: BodyRef) -> Outcome {
        if let Some(refusal) = self.refusal(id, messages) {
            let bodies = (0..messages.len()).map(|offset| first_body.later(offset));
            self.prepared.effects.dead_bodies.extend(bodies);
            return Outcome::Refused(refusal);
        }
        let new = self.above_watermark(id, messages).unwrap_or_default();
        let repeated = messages.len() - new.len();
        self.prepared.effects.dead_bodies.extend((0..repeated).map(|offset| first_body.later(offset)));
        let Some(last) = new.last() else { return Outcome::Sent(Vec::new()) };
        if let Some(sequence) = last.sequence() {
            self.advance_watermark(id, sequence);
        }
        let first_body = first_body.later(repeated);
        let sent =
            self.on_queue(id, &Pages::default(), |queue, context| queue.send(new, first_body, context));
        sent.unwrap_or(Outcome::Refused(Refusal::QueueMissing))
    }

    /// Why a send would be refused now; the leader asks before it writes bodies for nothing.
    pub fn refusal(&self, queue: QueueId, messages: &[NewMessage]) -> Option<Refusal> {
        let Some((queue, messages)) = self.queues.get(&queue).zip(self.above_watermark(queue, messages))
        else {
            return Some(Refusal::QueueMissing);
        };
        self.refusal_of(queue, &queue.load(messages, self.stamp_ms))
    }

    /// How many of these messages a send would store now at most: duplicates of earlier sends do not count.
    pub fn would_store(&self, queue: QueueId, messages: &[NewMessage]) -> u64 {
        let messages = self.above_watermark(queue, messages).unwrap_or(messages);
        let queue = self.queues.get(&queue);
        queue.map_or(messages.len() as u64, |queue| queue.load(messages, self.stamp_ms).messages)
    }

    /// How many of these messages a receive could get right after their send, about.
    pub fn would_offer(&self, queue: QueueId, messages: &[NewMessage]) -> u64 {
        let Some((queue, messages)) = self.queues.get(&queue).zip(self.above_watermark(queue, messages))
        else {
            return 0;
        };
        let load = queue.load(messages, self.stamp_ms);
        if self.refusal_of(queue, &load).is_some() {
            0
        } else {
            (load.messages - load.delayed).min(queue.room())
        }
    }

    fn refusal_of(&self, queue: &Queue, load: &Load) -> Option<Refusal> {
        let has_room = self.engine.has_memory_budget() || self.is_within_counts(queue, load);
        if has_room { queue.refuses(load, &self.engine) } else { Some(Refusal::ShardFull) }
    }

    /// The limits of engine version 1.
    fn is_within_counts(&self, queue: &Queue, load: &Load) -> bool {
        let (own, all) = (queue.sizes(), &self.sizes);
        // Dead letters are never refused, so their groups count for the queue that makes them.
        let dead_letters = queue.dead_letter_queue().and_then(|id| self.queues.get(&id));
        let lanes = own.lanes + dead_letters.map_or(0, |queue| queue.sizes().lanes);
        fits(load.delayed as usize, own.hidden, all.hidden, HIDDEN_MAX)
            && fits(load.groups, lanes, all.lanes, LANES_MAX)
            && fits(
                load.deduplication_ids,
                own.deduplication_ids,
                all.deduplication_ids,
                DEDUPLICATION_IDS_MAX,
            )
    }

    /// Whether one more message of a queue may be in flight. Those that are end by themselves; what waits
    /// after that is not counted, or nobody could make room by receiving it. Nor do its delayed ones count as its share.
    fn may_hide(&self, queue: QueueId) -> bool {
        let (_, in_flight, _) = self.queues.get(&queue).map(Queue::counts).unwrap_or_default();
        let budgeted = if self.engine.has_memory_budget() { self.sizes.delayed } else { 0 };
        fits(1, in_flight as usize, self.sizes.hidden - budgeted, HIDDEN_MAX + IN_FLIGHT_RESERVE)
    }

    /// Runs an operation on one queue and brings the tables over all queues in line.
    fn on_queue<T>(
        &mut self,
        id: QueueId,
        pages: &Pages,
        operation: impl FnOnce(&mut Queue, &mut Context<'_>) -> T,
    ) -> Option<T> {
        let trash_seconds = self.trash_seconds();
        let queue = self.queues.get_mut(&id)?;
        let sizes = queue.sizes();
        let totals = queue.totals;
        let mut context = Context {
            stamp_ms: self.stamp_ms,
            engine: &self.engine,
            pages: NamedPages { named: &self.prepared.named, pages, closed: &self.prepared.closed },
            effects: &mut self.prepared.effects,
            dirty: &mut self.dirty,
            moves: &mut self.prepared.moves,
            removals: &mut self.removals,
            trace: self.trace.of(id, self.stamp_ms),
            steps: self.prepared.steps_left,
            is_crowded: self.sizes.records.saturating_sub(self.sizes.delayed) >= RECORDS_CROWDED,
            trash_seconds,
            counted_from: self.counted_from,
        };
        let result = operation(queue, &mut context);
        self.prepared.steps_left = context.steps;
        self.sizes = self.sizes.plus(&queue.sizes()).minus(&sizes);
        if !self.is_counting {
            queue.uncounted += queue.totals.since(totals);
            queue.totals = totals;
        } else if !queue.attributes.is_archive {
            // The records of an archive would count each publish once more.
            self.totals += queue.totals.since(totals);
        }
        if queue.floor().is_set() {
            self.prepared.floored.insert(id);
        }
        let due_ms = queue.next_due_ms();
        relist(&mut self.due, &mut queue.registered_due_ms, due_ms, |due_ms| (due_ms, id));
        Some(result)
    }

    fn redrive_one(
        &mut self,
        message: &DeliveryId,
        target: Option<QueueId>,
        has_room: bool,
        pages: &Pages,
    ) -> Outcome {
        let from = message.queue.queue;
        let named = NamedPages { named: &self.prepared.named, pages, closed: &self.prepared.closed };
        let Some(queue) = self.queues.get(&from) else { return MISSING };
        let slot = match queue.ready_slot(message, &named) {
            Err(handled) => return Outcome::Handled(handled),
            Ok(slot) => slot,
        };
        if !queue.redrive_target(&slot, target).is_some_and(|to| self.takes_redriven(from, to)) {
            return Outcome::Handled(Handled::Unsuited);
        }
        self.on_queue(from, pages, |queue, context| queue.redrive_one(message, target, has_room, context))
            .unwrap_or(MISSING)
    }

    fn takes_redriven(&self, from: QueueId, to: QueueId) -> bool {
        let is_from_fifo = self.queues.get(&from).is_some_and(Queue::is_fifo);
        from != to && self.queues.get(&to).is_some_and(|queue| queue.takes_redriven(is_from_fifo))
    }

    /// Takes messages that queues gave up into their dead-letter queues. Limits of the target do not hold here: a
    /// message that is refused by both would be lost.
    fn finish_moves(&mut self) {
        // An arrival has no pages at hand, so it must not look for one that the command has named.
        let named = std::mem::take(&mut self.prepared.named);
        for mut message in std::mem::take(&mut self.prepared.moves) {
            if let Cause::Undo(_) = message.cause {
                self.finish_return(message);
                continue;
            }
            let (from, to, body) = (message.source, message.target, message.slot.body);
            // A single one was checked before it was taken out.
            if let Cause::RedriveAll { to_sources_only } = message.cause {
                if !self.queues.contains_key(&to) {
                    self.on_queue(from, &Pages::default(), |queue, _| queue.miss_target(to));
                }
                let is_source = self.queues.get(&to).and_then(Queue::dead_letter_queue) == Some(from);
                let is_taken = self.takes_redriven(from, to) && (is_source || !to_sources_only);
                self.on_queue(from, &Pages::default(), |queue, context| match is_taken {
                    true => queue.count_redriven(context),
                    false => queue.keep_dead_letter(
                        message.group.as_deref(),
                        message.priority,
                        message.slot,
                        context,
                    ),
                });
                if !is_taken || faults::is_active(Fault::RedriveLoses) {
                    continue;
                }
            }
            self.on_queue(from, &Pages::default(), |queue, context| {
                match faults::is_active(Fault::MoveCounted) {
                    true => queue.count_removed(RemovalCause::Removed, 1, context),
                    false => queue.count_moved(context),
                }
            });
            if message.cause == Cause::DeadLetter {
                self.pass_retention_on(from, to, message.slot.sent_ms);
            }
            message.group = self.shared_lane_for(&message).or(message.group);
            let adopted =
                self.on_queue(to, &Pages::default(), |queue, context| queue.adopt(&message, context));
            adopted.expect("a queue keeps its messages until the shard knows its dead-letter queue");
            self.prepared.effects.moved.push(Moved { from, to, body });
            let given_up = message.slot.dead_letter.filter(|_| message.cause == Cause::DeadLetter);
            let step = given_up.map_or(Step::Redriven(to), |it| Step::DeadLettered(to, it.reason));
            self.trace.add_move(Moved { from, to, body }, self.stamp_ms, step);
        }
        self.prepared.named = named;
    }

    /// The shared lane that a message takes in its target. It keeps its exact group if redrives can bring it to a queue that limits groups.
    fn shared_lane_for(&self, message: &Move) -> Option<Box<str>> {
        let name =
            self.queues.get(&message.target)?.shared_lane_for(message.group.as_deref(), &self.engine)?;
        let first = if message.cause == Cause::DeadLetter { message.source } else { message.target };
        let mut upstream = vec![first];
        while let Some(id) = upstream.pop() {
            if !self.queues.get(&id).is_none_or(Queue::may_share_lanes) {
                return None;
            }
            // A queue has one dead-letter queue, so a cycle can only lead back to the first.
            upstream.extend(self.sources_of(id).filter(|source| *source != first));
        }
        Some(name)
    }
}

/// Whether a queue that has `own` of `all` things of a shard may add `more`. It may have as many as are free, so that a quiet
/// queue finds room beside busy ones.
fn fits(more: usize, own: usize, all: usize, max: usize) -> bool {
    more == 0 || own + more <= max.saturating_sub(all)
}
