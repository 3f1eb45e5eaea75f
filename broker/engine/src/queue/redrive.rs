//! Dead letters go back to where they came from: all that are ready when that is asked, a bounded step at a time.
//!
//! Each lane remembers up to which place its messages have to go. They go from its head, as those that grow too old do. What
//! cannot go, for nobody knows its source or that takes no messages, is put behind all others, and so is not met again.
//!
//! From engine version 2 on, very many lanes are marked in batches, so that no command rewrites them all. A lane then gives what it holds
//! when its batch begins.

use super::{Cause, Context, Move, Queue, priority_of};
use crate::attributes::QueueId;
use crate::catalogue::Redrive;
use crate::codec::{DecodeError, Reader, Writer};
use crate::faults::scaled;
use crate::lane::{Head, Lane};
use crate::limits::REDRIVE_LANES_MAX;
use crate::message::{LaneId, Slot};
use crate::retention::RetentionFloor;
use crate::row::RowKey;

/// Milliseconds for which the messages of a redrive with a rate are put together, so that not each one is an entry of the log.
const BATCH_MS: u64 = 100;

/// How far the latest redrive of a queue is, on one shard or on several.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RedriveProgress {
    /// Which one it is; 0: there was none.
    pub number: u64,
    /// Messages that were ready when it began.
    pub total: u64,
    /// Messages that went to another queue.
    pub moved: u64,
    /// Messages that could not go, and stay.
    pub kept: u64,
    /// Whether there is more to do.
    pub is_running: bool,
    /// Shards that have heard of it.
    pub shards: u16,
}

impl RedriveProgress {
    pub(crate) fn encode(&self, out: &mut Writer) {
        let Self { number, total, moved, kept, is_running, shards } = self;
        out.int(*number).int(*total).int(*moved).int(*kept).flag(*is_running).int(u64::from(*shards));
    }

    pub(crate) fn decode(from: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let (number, total, moved, kept) = (from.int()?, from.int()?, from.int()?, from.int()?);
        Ok(Self { number, total, moved, kept, is_running: from.flag()?, shards: from.int16()? })
    }

    /// Both together, where they are of the same redrive; else the later one.
    #[must_use]
    pub fn plus(&self, other: &Self) -> Self {
        if self.number != other.number {
            return if self.number > other.number { *self } else { *other };
        }
        Self {
            number: self.number,
            total: self.total + other.total,
            moved: self.moved + other.moved,
            kept: self.kept + other.kept,
            is_running: self.is_running || other.is_running,
            shards: self.shards + other.shards,
        }
    }
}

/// Where dead letters go.
#[derive(Clone, Copy, Debug, Default)]
struct Way {
    /// None: each message goes to the queue that gave it up.
    target: Option<QueueId>,
    /// Whether they go only to queues whose dead letters still come here.
    to_sources_only: bool,
}

/// The latest redrive as a queue knows it.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Task {
    pub(super) number: u64,
    way: Way,
    total: u64,
    moved: u64,
    kept: u64,
    /// Microseconds from one message to the next; 0: there is no rate.
    pause_us: u64,
    /// Microseconds of the stamp from which the next message may go.
    open_us: u64,
    /// Lanes that have messages to give. Follows from the lanes.
    pub(super) lanes: usize,
    /// Start and end of the numbers of the lanes that wait for a later batch.
    pub(super) unmarked: (u64, u64),
}

impl Task {
    /// The next one, from this stamp on. It has the lanes of this one, and has counted nothing.
    pub(super) fn followed_by(self, order: &Redrive, stamp_ms: u64) -> Self {
        let pause_us =
            |rate: u16| (u64::from(order.shards.max(1)) * 1_000_000).div_ceil(u64::from(rate.max(1)));
        Self {
            number: order.number,
            way: Way { target: order.target, to_sources_only: order.is_by_owner && order.target.is_none() },
            pause_us: order.rate.map_or(0, pause_us),
            open_us: stamp_ms.saturating_mul(1_000),
            lanes: self.lanes,
            ..Self::default()
        }
    }

    /// The one of this number, with nothing left to do. If it is this one, its counts stay.
    pub(super) fn passed(self, number: u64) -> Self {
        if number == self.number {
            Self { lanes: 0, unmarked: (0, 0), ..self }
        } else {
            Self { number, ..Self::default() }
        }
    }

    pub(super) fn has_unmarked(&self) -> bool {
        self.unmarked.0 < self.unmarked.1
    }

    pub(super) fn lift_rate(&mut self) {
        self.pause_us = 0;
    }

    pub(super) fn is_running(&self) -> bool {
        self.lanes > 0 || self.has_unmarked()
    }

    /// When the next messages go.
    pub(super) fn due_ms(&self) -> u64 {
        if self.pause_us == 0 { 0 } else { self.open_us / 1_000 + BATCH_MS }
    }

    /// Whether one more message may go now, which then counts. A shard that was late makes up for two batches at most.
    fn may_give(&mut self, stamp_ms: u64) -> bool {
        if self.pause_us == 0 {
            return true;
        }
        let [stamp_us, late_us] = [stamp_ms, 2 * BATCH_MS].map(|time_ms| time_ms.saturating_mul(1_000));
        if self.open_us > stamp_us {
            return false;
        }
        self.open_us = self.open_us.max(stamp_us.saturating_sub(late_us)).saturating_add(self.pause_us);
        true
    }

    pub(super) fn encode(&self, out: &mut Writer) {
        out.int(self.number);
        if self.number > 0 {
            out.int_option(self.way.target.map(|target| u64::from(target.0)));
            out.flag(self.way.to_sources_only);
            out.int(self.total).int(self.moved).int(self.kept).int(self.pause_us).int(self.open_us);
        }
    }

    pub(super) fn decode(from: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let number = from.int()?;
        if number == 0 {
            return Ok(Self::default());
        }
        let target = from.int32_option()?;
        Ok(Self {
            number,
            way: Way { target: target.map(QueueId), to_sources_only: from.flag()? },
            total: from.int()?,
            moved: from.int()?,
            kept: from.int()?,
            pause_us: from.int()?,
            open_us: from.int()?,
            ..Self::default()
        })
    }
}

impl Queue {
    pub(crate) fn redrive_progress(&self) -> RedriveProgress {
        let Task { number, total, moved, kept, .. } = self.redrive;
        RedriveProgress { number, total, moved, kept, is_running: self.redrive.is_running(), shards: 1 }
    }

    /// Begins a redrive that was not begun yet, or stops it.
    pub(crate) fn take_redrive(&mut self, order: &Redrive, context: &mut Context<'_>) {
        let is_new = order.number > self.redrive.number;
        let ends_it = order.is_stopped && self.redrive.is_running();
        if !is_new && !ends_it {
            return;
        }
        if is_new {
            let total = if order.is_stopped { 0 } else { self.active() };
            self.redrive = Task { total, ..self.redrive.followed_by(order, context.stamp_ms) };
        }
        if is_new && !order.is_stopped && !self.is_fifo() && context.engine.has_ledgers() {
            // An overdue dead letter stays while it is behind a younger one. The redrive must move it, and not let it expire at the head.
            let floor = match context.engine.has_bounded_floors() {
                true => RetentionFloor::with_head_start(context.stamp_ms),
                false => RetentionFloor::starting_at(context.stamp_ms),
            };
            self.raise_floor(floor, context);
        }
        self.mark_lanes(!order.is_stopped, context);
    }

    /// Says whether the messages that the lanes have now are to leave.
    pub(super) fn mark_lanes(&mut self, all_leave: bool, context: &mut Context<'_>) {
        let is_batched = context.engine.has_memory_budget() && all_leave;
        let (first, end) = if is_batched { self.after_batch(0, self.next_lane) } else { (0, 0) };
        self.redrive.unmarked = (first, end);
        let leaves = |id: LaneId| all_leave && !(first..end).contains(&id.0);
        let changed = self.lanes.iter().filter(|(id, lane)| leaves(**id) || lane.leaves_before > 0);
        for id in Vec::from_iter(changed.map(|(id, _)| *id)) {
            self.mark_lane(id, leaves(id), context);
        }
    }

    /// Marks the next batch of lanes, if the earlier ones have nothing to give now.
    pub(crate) fn continue_redrive(&mut self, context: &mut Context<'_>) {
        if !self.redrive.has_unmarked() || !self.leaving.is_empty() {
            return;
        }
        let (first, end) = self.redrive.unmarked;
        self.redrive.unmarked = self.after_batch(first, end);
        let batch = self.lanes.range(LaneId(first)..LaneId(end)).take(batch_lanes());
        for id in Vec::from_iter(batch.map(|(id, _)| *id)) {
            self.mark_lane(id, true, context);
        }
        context.dirty.mark(RowKey::Queue(self.epoch));
    }

    /// What is left of a range of lane numbers after one batch.
    fn after_batch(&self, first: u64, end: u64) -> (u64, u64) {
        self.lanes.range(LaneId(first)..LaneId(end)).nth(batch_lanes()).map_or((0, 0), |(id, _)| (id.0, end))
    }

    /// Says whether the messages that a lane has now are to leave.
    fn mark_lane(&mut self, id: LaneId, leaves: bool, context: &mut Context<'_>) {
        let Some(lane) = self.lanes.get_mut(&id) else { return };
        let was_leaving = lane.leaves_before > 0;
        lane.leaves_before = if leaves && lane.has_some_to_give() { lane.tail } else { 0 };
        let is_leaving = lane.leaves_before > 0;
        self.redrive.lanes = self.redrive.lanes + usize::from(is_leaving) - usize::from(was_leaving);
        if was_leaving || is_leaving {
            self.settle(id, context);
        }
    }

    /// Gives the messages at the head of a lane away that have to go, as far as the steps and pages go.
    pub(super) fn redrive_lane(&mut self, id: LaneId, context: &mut Context<'_>) {
        let is_fifo = self.is_fifo();
        while let Some(lane) = self.lanes.get_mut(&id)
            && lane.leaves_before > 0
        {
            let Some((sequence, slot)) =
                lane.leaving_head(is_fifo, |lane| lane.fresh_slot(self.epoch, id, &context.pages))
            else {
                if lane.has_given_all(is_fifo) {
                    lane.leaves_before = 0;
                    self.redrive.lanes -= 1;
                }
                return;
            };
            if context.steps == 0 {
                return;
            }
            let role = lane.role;
            let is_fresh = sequence >= lane.fresh;
            if is_fresh && self.ages().must_go(&slot, role, context.stamp_ms) {
                // Too old, or deleted: a rewind brings back whole segments.
                self.drop_fresh(id, &slot, context);
                continue;
            }
            if !self.redrive.may_give(context.stamp_ms) {
                return;
            }
            context.dirty.mark(RowKey::Queue(self.epoch));
            context.steps -= 1;
            if is_fresh {
                self.pass_fresh(id, &slot, context);
                self.stored -= 1;
            } else {
                self.finish(id, sequence, context);
            }
            if self.ages().is_too_old(&slot, role, context.stamp_ms) {
                self.age_out(id, slot, context);
            } else if let Some(target) = self.returns_to {
                self.give_back(id, slot, None, target, context);
            } else {
                let Way { target, to_sources_only } = self.redrive.way;
                self.give_away(id, slot, target, Cause::RedriveAll { to_sources_only }, context);
            }
        }
    }

    /// Sends a message that was taken out of the queue to `target`, or to the queue that gave it up.
    pub(super) fn give_away(
        &mut self,
        id: LaneId,
        slot: Slot,
        target: Option<QueueId>,
        cause: Cause,
        context: &mut Context<'_>,
    ) {
        let group = self.lanes.get(&id).and_then(|lane| lane.group.clone());
        let (source, priority) = (self.epoch.queue, priority_of(id));
        // One without a target must not pass those before it that their target refuses.
        let target = self.redrive_target(&slot, target).unwrap_or(source);
        self.count_out(&slot, context);
        context.moves.push(Move { source, target, group, priority, slot, cause });
    }

    /// Where a message may go: to `target`, or to the queue that gave it up. In a FIFO queue only the latter: a message
    /// stays on its shard, and the groups of another queue may have their homes elsewhere.
    pub(crate) fn redrive_target(&self, slot: &Slot, target: Option<QueueId>) -> Option<QueueId> {
        let giver = slot.dead_letter.map(|dead_letter| dead_letter.source);
        let target = target.or(giver).filter(|target| *target != self.epoch.queue);
        target.filter(|target| !self.is_fifo() || giver == Some(*target))
    }

    /// Takes a message back that could not go.
    pub(crate) fn keep_dead_letter(
        &mut self,
        group: Option<&str>,
        priority: u8,
        slot: Slot,
        context: &mut Context<'_>,
    ) {
        let id = self.lane_of(group, priority, context);
        self.count_in(&slot, context);
        self.append(id, self.due_from(slot, context.stamp_ms), context);
        self.settle(id, context);
        self.redrive.kept += 1;
        context.dirty.mark(RowKey::Queue(self.epoch));
    }

    /// Lets a redrive to a queue that is gone end soon. It still puts each message behind the others, which keeps their order.
    pub(crate) fn miss_target(&mut self, target: QueueId) {
        if self.redrive.way.target == Some(target) {
            self.redrive.pause_us = 0;
        }
    }

    /// Counts a message that went.
    pub(crate) fn count_redriven(&mut self, context: &mut Context<'_>) {
        self.redrive.moved += 1;
        context.dirty.mark(RowKey::Queue(self.epoch));
    }

    /// Whether it takes a message back from a queue that is FIFO or not.
    pub(crate) fn takes_redriven(&self, is_from_fifo: bool) -> bool {
        // A FIFO queue takes its own dead letters even when it is full: later ones of the group would pass one that stays.
        let has_room = self.is_fifo() || self.stored < self.attributes.settings.max_messages;
        self.is_fifo() == is_from_fifo && has_room && !self.attributes.closed
    }
}

fn batch_lanes() -> usize {
    scaled(REDRIVE_LANES_MAX, 2)
}

impl Lane {
    pub(super) fn has_some_to_give(&self) -> bool {
        self.is_stored() && (self.has_fresh() || self.returned() + self.parked() > 0)
    }

    /// The next message that has to leave: the first in its lane. None also when its page is not at hand, or
    /// others of its group are out.
    fn leaving_head(&self, is_fifo: bool, fresh: impl Fn(&Self) -> Option<Slot>) -> Option<(u64, Slot)> {
        match self.first_ready(is_fifo) {
            Head::Returned(sequence) if sequence < self.leaves_before => {
                Some((sequence, self.records.get(sequence)?.slot))
            }
            Head::Fresh if self.fresh < self.leaves_before => Some((self.fresh, fresh(self)?)),
            Head::None | Head::Returned(_) | Head::Fresh => None,
        }
    }

    /// Whether nothing has to leave any more. What is out now stays.
    fn has_given_all(&self, is_fifo: bool) -> bool {
        match self.first_ready(is_fifo) {
            Head::None => !is_fifo || self.records.in_flight() == 0 && !self.is_held_up(),
            Head::Returned(sequence) => sequence >= self.leaves_before,
            Head::Fresh => self.fresh >= self.leaves_before,
        }
    }

    /// Whether something can leave now.
    pub(crate) fn can_leave(&self, is_fifo: bool) -> bool {
        self.leaves_before > 0 && (self.has_given_all(is_fifo) || self.head(is_fifo, 0) != Head::None)
    }
}
