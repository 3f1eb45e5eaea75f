//! The beginning of a message's life in a queue: it is sent, or given up by another queue.

use super::carried::Lease;
use super::{Cause, Context, DELAYED_LANE, Hidden, Move, Queue, priority_lane, relist};
use crate::attributes::FORMER_MAX_DELAYED;
use crate::chunk::ChunkKey;
use crate::command::{NewMessage, Origin};
use crate::faults::{self, Fault, scaled};
use crate::lane::{Lane, Record, State};
use crate::limits::{CARRIED_LEASES_MAX, CHUNK_MESSAGES, OWN_LANES_MAX};
use crate::memory::{DELAY_BYTES, GROUP_BYTES, ID_BYTES, SLOT_BYTES};
use crate::message::{BodyRef, DEFAULT_LANE, DeadLetter, DeadLetterReason, LaneId, Slot};
use crate::outcome::{Outcome, Refusal};
use crate::row::RowKey;
use crate::shared_lanes;
use crate::trace::Step;
use crate::version::EngineVersion;

/// What a list of messages adds at most to what is counted.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Load {
    pub(crate) messages: u64,
    /// Messages of the queue that are finished in the same step.
    pub(crate) replaced: u64,
    pub(crate) delayed: u64,
    pub(crate) longest_delay_ms: u64,
    pub(crate) groups: usize,
    pub(crate) deduplication_ids: usize,
    pub(crate) memory_bytes: usize,
}

impl Queue {
    /// What `messages` add at most. Duplicates of earlier sends add nothing.
    pub(crate) fn load(&self, messages: &[NewMessage], stamp_ms: u64) -> Load {
        let mut load = Load::default();
        for message in messages {
            let delay_ms = self.delay_ms(message);
            load.longest_delay_ms = load.longest_delay_ms.max(delay_ms);
            if message.deduplication().is_some_and(|hash| self.deduplication.find(hash, stamp_ms).is_some()) {
                continue;
            }
            load.messages += 1;
            load.delayed += u64::from(delay_ms > 0);
            if let Some(group) = self.group_of(message) {
                let is_new = self.lanes.of_group(group).is_none();
                load.groups += usize::from(is_new);
                load.memory_bytes += SLOT_BYTES + if is_new { GROUP_BYTES + group.len() } else { 0 };
            }
            load.deduplication_ids +=
                usize::from(message.deduplication().is_some_and(|hash| !self.deduplication.table.has(hash)));
        }
        load.memory_bytes += load.delayed as usize * DELAY_BYTES + load.deduplication_ids * ID_BYTES;
        load
    }

    /// Whether the limits of the queue refuse a send, and why.
    pub(crate) fn refuses(&self, load: &Load, engine: &EngineVersion) -> Option<Refusal> {
        let max_delayed = match self.attributes.settings.max_delayed {
            FORMER_MAX_DELAYED if engine.has_memory_budget() => u64::MAX,
            max_delayed => max_delayed.into(),
        };
        if load.longest_delay_ms >= u64::from(self.attributes.settings.retention_seconds) * 1_000 {
            Some(Refusal::DelayTooLong)
        } else if self.attributes.closed && load.messages > 0 && !faults::is_active(Fault::ClosedTakes) {
            Some(Refusal::QueueClosed)
        } else if load.messages > load.replaced
            && self.stored + load.messages - load.replaced > self.attributes.settings.max_messages
        {
            Some(Refusal::HeapFull)
        } else if load.delayed > 0 && self.delayed + load.delayed > max_delayed {
            Some(Refusal::TooManyDelayed)
        } else {
            None
        }
    }

    fn group_of<'a>(&self, message: &'a NewMessage) -> Option<&'a str> {
        message.group.as_deref().filter(|_| !self.attributes.is_relay)
    }

    fn delay_ms(&self, message: &NewMessage) -> u64 {
        message.delay_ms.unwrap_or(u64::from(self.attributes.settings.delay_seconds) * 1_000)
    }

    /// Stores messages whose bodies begin at `first`.
    pub(crate) fn send(
        &mut self,
        messages: &[NewMessage],
        first: BodyRef,
        context: &mut Context<'_>,
    ) -> Outcome {
        let mut sent = Vec::with_capacity(messages.len());
        // A lane is settled once for all messages in a row that go to it.
        let mut unsettled = None;
        for (offset, message) in messages.iter().enumerate() {
            let body = first.later(offset);
            if let Some(hash) = message.deduplication() {
                if let Some(original) = self.deduplication.find(hash, context.stamp_ms) {
                    context.effects.dead_bodies.push(body);
                    self.totals.deduplicated += 1;
                    context.trace.add(original, Step::Deduplicated);
                    sent.push(original);
                    continue;
                }
                self.deduplication.insert(hash, body, self.epoch, context);
            }
            let mut slot = Slot::new(body, message.bytes, context.stamp_ms);
            if let Origin::DeadLetter(pulled) = message.origin {
                slot.dead_letter = Some(DeadLetter {
                    source: pulled.source(),
                    reason: DeadLetterReason::ReceiveCount,
                    moved_ms: context.stamp_ms,
                    earlier_receives: 0,
                });
            }
            let group = self.group_of(message);
            let shared = self.shared_lane_for(group, context.engine);
            let id = self.store(
                slot,
                (shared.as_deref().or(group), message.priority()),
                self.delay_ms(message),
                context,
            );
            if let Some(before) = unsettled.replace(id)
                && before != id
            {
                self.settle(before, context);
            }
            context.trace.add(body, Step::Sent(self.delay_ms(message)));
            self.totals.sent += 1;
            self.totals.sent_bytes += u64::from(message.bytes);
            sent.push(body);
        }
        if let Some(id) = unsettled {
            self.settle(id, context);
            context.effects.wake(self.epoch.queue);
        }
        Outcome::Sent(sent)
    }

    /// Stores a message that another queue gave up.
    pub(crate) fn adopt(&mut self, message: &Move, context: &mut Context<'_>) {
        let Slot { body, bytes, .. } = message.slot;
        let (slot, hidden) = match message.cause {
            Cause::DeadLetter => (message.slot, None),
            Cause::Undo(hidden) => (message.slot, hidden),
            Cause::RedriveOne | Cause::RedriveAll { .. } => (Slot::new(body, bytes, context.stamp_ms), None),
        };
        // A lease ends if its consumer could not delete the message any more. No handle of a predecessor reaches this queue.
        let has_room = self.carried.len() < CARRIED_LEASES_MAX;
        let may_carry = |lease: Lease| lease.handle.queue.queue == self.epoch.queue && has_room;
        let hidden = hidden.filter(|hidden| hidden.lease.is_none_or(may_carry));
        let delay_ms = hidden.map_or(0, |hidden| hidden.until_ms - context.stamp_ms);
        let id = self.store(slot, (message.group.as_deref(), message.priority), delay_ms, context);
        if let Some(Hidden { until_ms, lease: Some(lease) }) = hidden {
            self.carry((id, self.lanes[&id].tail - 1), lease, until_ms, context);
        }
        self.settle(id, context);
        context.effects.wake(self.epoch.queue);
    }

    /// Appends a message to the lane of its group or priority, which has to be settled afterwards.
    pub(super) fn store(
        &mut self,
        slot: Slot,
        (group, priority): (Option<&str>, u8),
        delay_ms: u64,
        context: &mut Context<'_>,
    ) -> LaneId {
        self.count_in(&slot, context);
        self.count_entered(1, context);
        let id = self.lane_of(group, priority, context);
        let ready_ms = context.stamp_ms.saturating_add(delay_ms);
        let due = self.due_from(slot, self.due_in_line_ms(id, ready_ms));
        if delay_ms == 0 {
            self.append(id, due, context);
            return id;
        }
        let (id, sequence) = if self.is_fifo() || id != DEFAULT_LANE {
            (id, self.append(id, due, context))
        } else {
            self.stored += 1;
            self.note_arrival(DELAYED_LANE, &slot, context);
            (DELAYED_LANE, self.lanes.get_or_create(DELAYED_LANE).skip_slot())
        };
        // The record has the time in its state, and is packed only without one in its slot.
        self.delay(id, sequence, Slot { due_after_seconds: 0, ..slot }, ready_ms);
        if self.lanes[&id].fresh == sequence && !self.is_fifo() {
            self.pass_fresh(id, &slot, context);
        }
        context.dirty.mark(RowKey::Records(self.epoch, id, sequence / CHUNK_MESSAGES));
        id
    }

    /// Hides the newest message of a lane until `due_ms`.
    fn delay(&mut self, id: LaneId, sequence: u64, slot: Slot, due_ms: u64) {
        let records = &mut self.lanes.get_or_create(id).records;
        // The watermark is in the past, unless a repair has set the time of the shard back.
        let due_ms = records.watermark().map_or(due_ms, |(ended_ms, _)| due_ms.max(ended_ms));
        let mut timer = records.delay_timer(sequence);
        if records.push_delayed(sequence, Record::new(slot, State::Delayed { due_ms })) {
            let earliest = records.delay_timer(sequence);
            relist(&mut self.timers, &mut timer, earliest, |(due_ms, sequence)| (due_ms, id, sequence));
        } else {
            self.timers.insert((due_ms, id, sequence));
        }
        self.delayed += 1;
        self.records += 1;
    }

    /// Whether its groups only serve fairness, and so need not be told apart exactly.
    pub(crate) fn may_share_lanes(&self) -> bool {
        !self.locks_groups()
    }

    /// The name of the shared lane for a message of `group`, if that group gets no lane of its own.
    pub(crate) fn shared_lane_for(&self, group: Option<&str>, engine: &EngineVersion) -> Option<Box<str>> {
        let shares = engine.has_memory_budget()
            && self.may_share_lanes()
            && self.lanes.groups() >= scaled(OWN_LANES_MAX, 2);
        group.filter(|group| shares && self.lanes.of_group(group).is_none()).map(shared_lanes::name_for)
    }

    /// Puts a message behind all others of a lane, which has to be settled afterwards; answers its sequence.
    pub(super) fn append(&mut self, id: LaneId, slot: Slot, context: &mut Context<'_>) -> u64 {
        self.unpack_before_closing(id, context);
        self.note_arrival(id, &slot, context);
        let (sequence, closed) = self.lanes.get_or_create(id).push(slot);
        if let Some((number, row)) = closed {
            context.effects.closed_chunks.push((ChunkKey { queue: self.epoch, lane: id, number }, row));
        }
        self.stored += 1;
        sequence
    }

    pub(super) fn lane_of(&mut self, group: Option<&str>, priority: u8, context: &mut Context<'_>) -> LaneId {
        let Some(group) = group else {
            return if priority == 0 || self.is_fifo() { DEFAULT_LANE } else { priority_lane(priority) };
        };
        if let Some(id) = self.lanes.of_group(group) {
            return id;
        }
        self.add_lane(Lane::new(Some(group.into())), context)
    }

    /// Gives a new lane the next number.
    pub(super) fn add_lane(&mut self, lane: Lane, context: &mut Context<'_>) -> LaneId {
        let id = LaneId(self.next_lane);
        debug_assert!(self.lanes.get(&id).is_none(), "a lane number is never used twice");
        self.next_lane += 1;
        self.lanes.insert(id, lane);
        context.dirty.mark(RowKey::Queue(self.epoch));
        id
    }
}
