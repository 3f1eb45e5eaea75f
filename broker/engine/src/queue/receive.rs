//! Handing messages out: whose turn it is, and what is dropped or moved away instead.
//!
//! A message that came back goes before untouched ones. After three receives it is parked until `fresh` has reached the lane's tail of
//! that moment, or a few that always fail would stop the queue. It keeps its record and its priority, but not the precedence of a rewind.
//! This is not done in a FIFO queue, nor where a dead-letter queue or a back-off deals with failures.

use super::{Context, Queue};
use crate::attributes::DeadLetterRule;
use crate::faults::{self, Fault};
use crate::lane::{Head, LaneKind, Record};
use crate::limits::CHUNK_MESSAGES;
use crate::message::{DeadLetterReason, DeliveryId, LaneId, QueueEpoch, Slot};
use crate::outcome::{Delivery, Outcome};
use crate::row::RowKey;
use crate::trace::Step;

/// Room that a receive makes for its answer at first.
const DELIVERIES_TYPICAL: usize = 16;

/// What became of the head of a lane.
enum Taken {
    /// It was handed out.
    Message(Delivery),
    /// Its time was over, or it is due for the dead-letter queue.
    Dropped,
    /// There is none.
    Nothing,
    /// Something ended the whole receive before it.
    Ended(End),
}

/// What ended a receive that might have found more.
#[derive(Clone, Copy, PartialEq, Eq)]
enum End {
    /// The next message is on a page that the prefetch did not name, or had to be dropped and no steps are left.
    Cut,
    /// The next message, of so many bytes, does not fit beside the others.
    Full(u32),
}

/// What a receive may hand out, and has.
struct Answer {
    deliveries: Vec<Delivery>,
    bytes_left: u32,
    until_ms: u64,
}

impl Queue {
    /// Hands out up to `max` messages with up to `max_bytes` together. With an `attempt` it can be repeated, see
    /// [`Queue::receive_again`].
    pub(crate) fn receive(
        &mut self,
        max: u16,
        max_bytes: u32,
        visibility_ms: Option<u64>,
        attempt: Option<u128>,
        context: &mut Context<'_>,
    ) -> Outcome {
        self.forget_attempts(context);
        let has_due_timer = self.has_due_timer(context.stamp_ms);
        let most = self.room().min(self.tokens(context.stamp_ms)).min(u64::from(max)) as usize;
        let mut answer = Answer {
            deliveries: Vec::with_capacity(most.min(DELIVERIES_TYPICAL)),
            bytes_left: max_bytes,
            until_ms: self.hidden_until(visibility_ms, context.stamp_ms),
        };
        let mut end = None;
        while answer.deliveries.len() < most
            && end.is_none()
            && let Some(id) = self.ready.first().map(|key| key.lane)
        {
            // With other groups waiting, each gets one message in turn. A FIFO group is taken as long as it has some,
            // for it is locked afterwards; what a rewind brought back is taken in order before anything else.
            let is_alone = self.is_fifo() || self.ready.len() == 1 || self.lanes[&id].goes_first();
            let before = answer.deliveries.len();
            let share = if is_alone { most } else { before + 1 };
            end = self.serve(id, share, &mut answer, context);
            if answer.deliveries.len() > before {
                self.end_turn(id);
            }
            self.settle(id, context);
        }
        let Answer { deliveries, bytes_left, .. } = answer;
        if let Some(attempt) = attempt {
            self.remember_attempt(attempt, &deliveries, context);
        }
        self.take_tokens(deliveries.len() as u64, context);
        self.totals.received += deliveries.len() as u64;
        self.totals.received_bytes += u64::from(max_bytes - bytes_left);
        let is_partial = end == Some(End::Cut) || has_due_timer && deliveries.len() < usize::from(max);
        let next_bytes = if let Some(End::Full(bytes)) = end { bytes } else { 0 };
        Outcome::Received { deliveries, is_partial, next_bytes }
    }

    /// Until when a receive at a stamp hides its messages; None means the queue's own visibility timeout.
    pub(super) fn hidden_until(&self, visibility_ms: Option<u64>, stamp_ms: u64) -> u64 {
        let own_ms = u64::from(self.attributes.settings.visibility_timeout_seconds) * 1_000;
        stamp_ms.saturating_add(visibility_ms.unwrap_or(own_ms))
    }

    /// Hands out messages of one lane until `share` are in the answer; answers what ended the receive, if anything did.
    fn serve(
        &mut self,
        id: LaneId,
        share: usize,
        answer: &mut Answer,
        context: &mut Context<'_>,
    ) -> Option<End> {
        let before = answer.deliveries.len();
        while answer.deliveries.len() < share {
            match self.take(id, (answer.deliveries.len() - before) as u32, answer, context) {
                Taken::Message(delivery) => {
                    answer.bytes_left -= delivery.bytes;
                    answer.deliveries.push(delivery);
                }
                Taken::Dropped => {}
                Taken::Nothing => return None,
                Taken::Ended(end) => return Some(end),
            }
        }
        None
    }

    fn take(&mut self, id: LaneId, leased_now: u32, answer: &Answer, context: &mut Context<'_>) -> Taken {
        let is_fifo = self.is_fifo();
        let Some(lane) = self.lanes.get(&id).filter(|lane| self.may_lease(lane)) else {
            return Taken::Nothing;
        };
        match lane.head(is_fifo, leased_now) {
            Head::None => Taken::Nothing,
            Head::Returned(sequence) => self.take_returned(id, sequence, answer, context),
            // A FIFO message that cannot be packed keeps its record, so failing consumers would pile up a whole batch for each group.
            Head::Fresh
                if is_fifo && leased_now > 0 && context.is_crowded && context.engine.has_memory_budget() =>
            {
                Taken::Nothing
            }
            Head::Fresh => match lane.fresh_slot(self.epoch, id, &context.pages) {
                Some(slot) => {
                    let role = lane.role;
                    self.take_fresh(id, &slot, role, answer, context)
                }
                None => Taken::Ended(End::Cut),
            },
        }
    }

    fn take_returned(
        &mut self,
        id: LaneId,
        sequence: u64,
        answer: &Answer,
        context: &mut Context<'_>,
    ) -> Taken {
        let lane = &self.lanes[&id];
        let (record, role) =
            (lane.records.get(sequence).expect("a returned message has a record"), lane.role);
        let is_too_old = self.ages().is_too_old(&record.slot, role, context.stamp_ms);
        if is_too_old || self.is_received_too_often(&record.slot) {
            if context.steps == 0 {
                return Taken::Ended(End::Cut);
            }
            context.steps -= 1;
            if record.is_unconfirmed && !is_too_old {
                self.hold(id, sequence, record, context);
                return Taken::Dropped;
            }
            self.finish(id, sequence, context);
            if is_too_old {
                self.age_out(id, record.slot, context);
            } else {
                self.dead_letter(id, record.slot, DeadLetterReason::ReceiveCount, context);
            }
            return Taken::Dropped;
        }
        if record.slot.bytes > answer.bytes_left {
            return Taken::Ended(End::Full(record.slot.bytes));
        }
        self.timers.remove(&(self.ages().due_ms(record.slot.sent_ms, role), id, sequence));
        let lane = self.lanes.get_mut(&id).expect("it was there above");
        let record =
            lane.lease_returned(sequence, context.stamp_ms, answer.until_ms).expect("it was there above");
        Taken::Message(self.deliver(id, sequence, &record, answer.until_ms, context))
    }

    fn take_fresh(
        &mut self,
        id: LaneId,
        slot: &Slot,
        role: LaneKind,
        answer: &Answer,
        context: &mut Context<'_>,
    ) -> Taken {
        let must_go = self.ages().must_go(slot, role, context.stamp_ms);
        if must_go || self.is_received_too_often(slot) {
            if context.steps == 0 {
                return Taken::Ended(End::Cut);
            }
            if must_go {
                self.drop_fresh(id, slot, context);
            } else {
                context.steps -= 1;
                self.pass_fresh(id, slot, context);
                self.stored -= 1;
                self.dead_letter(id, *slot, DeadLetterReason::ReceiveCount, context);
            }
            return Taken::Dropped;
        }
        if slot.bytes > answer.bytes_left {
            return Taken::Ended(End::Full(slot.bytes));
        }
        let generation = self.generation_of(slot, context);
        let lane = self.lanes.get_mut(&id).expect("the caller took the slot from it");
        let sequence = lane.fresh;
        let record = lane.lease_fresh(*slot, generation, context.stamp_ms, answer.until_ms);
        self.records += 1;
        self.pass_fresh(id, slot, context);
        Taken::Message(self.deliver(id, sequence, &record, answer.until_ms, context))
    }

    /// Moves a lane past its first untouched message, whose slot is `slot`.
    pub(super) fn pass_fresh(&mut self, id: LaneId, slot: &Slot, context: &mut Context<'_>) {
        let is_fifo = self.is_fifo();
        let Some(lane) = self.lanes.get_mut(&id) else { return };
        let before = lane.records.len();
        let passed = lane.pass_fresh(slot, is_fifo);
        let next = lane.fresh_slot(self.epoch, id, &context.pages);
        if let Some(next) = next {
            lane.fresh_sent_ms = next.sent_ms;
        }
        if self.is_at_version_6 {
            // Without its page, a message waits from now on: an earlier guess could report a wait that never was.
            let due_ms = next.map(|next| next.due_ms()).or_else(|| lane.held_up_until_ms());
            lane.note_fresh_due(due_ms.unwrap_or(context.stamp_ms));
        }
        let forgotten = before - lane.records.len();
        self.records -= forgotten;
        self.holes -= forgotten;
        for number in passed.chunks {
            context.dirty.mark(RowKey::Chunk(crate::chunk::ChunkKey { queue: self.epoch, lane: id, number }));
        }
        for number in passed.records {
            context.dirty.mark(RowKey::Records(self.epoch, id, number));
        }
    }

    /// Counts a message that was just leased, and sets the timer for its return.
    fn deliver(
        &mut self,
        id: LaneId,
        sequence: u64,
        record: &Record,
        until_ms: u64,
        context: &mut Context<'_>,
    ) -> Delivery {
        self.in_flight += 1;
        self.timers.insert((until_ms, id, sequence));
        context.dirty.mark(RowKey::Records(self.epoch, id, sequence / CHUNK_MESSAGES));
        let delivery = delivery(self.epoch, id, sequence, record, until_ms);
        context.trace.add(delivery.body, Step::Received(delivery.id, delivery.receive_count));
        delivery
    }

    pub(super) fn is_received_too_often(&self, slot: &Slot) -> bool {
        match self.dead_letter_policy().map(|policy| policy.rule) {
            Some(DeadLetterRule::MaxReceiveCount(max)) => {
                let margin = u32::from(faults::is_active(Fault::DeadLetterLate));
                slot.receives_here() >= max.saturating_add(margin)
            }
            _ => false,
        }
    }
}

/// What the receiver of a message is told, which is out until a stamp.
pub(super) fn delivery(
    queue: QueueEpoch,
    lane: LaneId,
    sequence: u64,
    record: &Record,
    until_ms: u64,
) -> Delivery {
    Delivery {
        id: DeliveryId { queue, lane, sequence, generation: record.generation },
        body: record.slot.body,
        bytes: record.slot.bytes,
        sent_ms: record.slot.sent_ms,
        first_received_ms: record.slot.first_received_ms,
        visible_again_ms: until_ms,
        receive_count: record.slot.receive_count,
        dead_letter: record.slot.dead_letter,
    }
}
