//! The beginning of a message's life in a queue: it is sent, or given up by another queue.

use super::{Cause, Context, DELAYED_LANE, Move, Queue, priority_lane};
use crate::chunk::ChunkKey;
use crate::command::NewMessage;
use crate::faults::{self, Fault};
use crate::lane::Lane;
use crate::limits::CHUNK_MESSAGES;
use crate::message::{BodyRef, DEFAULT_LANE, LaneId, Slot};
use crate::outcome::{Outcome, Refusal};
use crate::row::RowKey;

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
}

impl Queue {
    /// What `messages` add at most. Duplicates of earlier sends add nothing.
    pub(crate) fn load(&self, messages: &[NewMessage], stamp_ms: u64) -> Load {
        let mut load = Load::default();
        for message in messages {
            let delay_ms = self.delay_ms(message);
            load.longest_delay_ms = load.longest_delay_ms.max(delay_ms);
            if message.deduplication.is_some_and(|hash| self.deduplication.find(hash, stamp_ms).is_some()) {
                continue;
            }
            load.messages += 1;
            load.delayed += u64::from(delay_ms > 0);
            load.groups +=
                usize::from(message.group.as_ref().is_some_and(|group| !self.groups.contains_key(group)));
            load.deduplication_ids +=
                usize::from(message.deduplication.is_some_and(|hash| !self.deduplication.has(hash)));
        }
        load
    }

    /// Whether the limits of the queue refuse a send, and why.
    pub(crate) fn refuses(&self, load: &Load) -> Option<Refusal> {
        if load.longest_delay_ms >= u64::from(self.attributes.retention_seconds) * 1_000 {
            Some(Refusal::DelayTooLong)
        } else if self.attributes.closed && load.messages > 0 && !faults::is_active(Fault::ClosedTakes) {
            Some(Refusal::QueueClosed)
        } else if load.messages > load.replaced
            && self.stored + load.messages - load.replaced > self.attributes.max_messages
        {
            Some(Refusal::HeapFull)
        } else if load.delayed > 0 && self.delayed + load.delayed > u64::from(self.attributes.max_delayed) {
            Some(Refusal::TooManyDelayed)
        } else {
            None
        }
    }

    fn delay_ms(&self, message: &NewMessage) -> u64 {
        message.delay_ms.unwrap_or(u64::from(self.attributes.delay_seconds) * 1_000)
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
            if let Some(hash) = message.deduplication {
                if let Some(original) = self.deduplication.find(hash, context.stamp_ms) {
                    context.effects.dead_bodies.push(body);
                    self.totals.deduplicated += 1;
                    sent.push(original);
                    continue;
                }
                self.deduplication.insert(hash, body, context.stamp_ms, self.epoch, context.dirty);
            }
            let slot = Slot::new(body, message.bytes, context.stamp_ms);
            let id = self.store(
                slot,
                (message.group.as_deref(), message.priority),
                self.delay_ms(message),
                context,
            );
            if let Some(before) = unsettled.replace(id)
                && before != id
            {
                self.settle(before, context);
            }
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
        let slot = if message.cause == Cause::DeadLetter {
            message.slot
        } else {
            Slot::new(body, bytes, context.stamp_ms)
        };
        let id = self.store(slot, (message.group.as_deref(), message.priority), 0, context);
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
        let id = self.lane_of(group, priority, context);
        if delay_ms == 0 {
            self.append(id, slot, context);
            return id;
        }
        let due_ms = context.stamp_ms.saturating_add(delay_ms);
        let (id, sequence) = if self.is_fifo() || id != DEFAULT_LANE {
            let sequence = self.append(id, slot, context);
            let lane = self.lanes.entry(id).or_default();
            lane.delay(sequence, slot, due_ms);
            if lane.fresh == sequence && !self.is_fifo() {
                self.pass_fresh(id, &slot, context);
            }
            (id, sequence)
        } else {
            self.stored += 1;
            (DELAYED_LANE, self.lanes.entry(DELAYED_LANE).or_default().push_delayed(slot, due_ms))
        };
        self.delayed += 1;
        self.records += 1;
        self.timers.insert((due_ms, id, sequence));
        context.dirty.mark(RowKey::Records(self.epoch, id, sequence / CHUNK_MESSAGES));
        id
    }

    /// Puts a message behind all others of a lane, which has to be settled afterwards; answers its sequence.
    pub(super) fn append(&mut self, id: LaneId, slot: Slot, context: &mut Context<'_>) -> u64 {
        let (sequence, closed) = self.lanes.entry(id).or_default().push(slot);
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
        if let Some(id) = self.groups.get(group) {
            return *id;
        }
        let id = LaneId(self.next_lane);
        self.next_lane += 1;
        self.groups.insert(group.into(), id);
        self.lanes.insert(id, Box::new(Lane::new(Some(group.into()))));
        context.dirty.mark(RowKey::Queue(self.epoch));
        id
    }
}
