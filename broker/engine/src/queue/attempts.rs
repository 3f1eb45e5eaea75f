//! Receives that can be repeated. Who did not get the answer asks again with the same attempt id, and gets the same messages.
//!
//! An attempt holds as long as all its messages are out as it left them. Their records tell that, so that deletes and changes
//! of the visibility know nothing of attempts.

use super::receive::delivery;
use super::{Context, Queue};
use crate::codec::{DecodeError, Reader, Writer};
use crate::faults::{self, Fault};
use crate::lane::State;
use crate::limits::{ATTEMPTS_MAX, CHUNK_MESSAGES, DEDUPLICATION_WINDOW_MS, ENTRY_BODIES_MAX};
use crate::message::LaneId;
use crate::outcome::{Delivery, Outcome};
use crate::row::RowKey;
use crate::trace::Step;

/// Attempts that each receive looks at, to forget those that are over. One comes with a receive, so their number stays in
/// proportion to those that hold.
const LOOKS_PER_RECEIVE: usize = 2;

/// One receive that can be repeated.
#[derive(Clone, Debug)]
pub(super) struct Attempt {
    /// Hash of its id.
    id: u128,
    /// From this stamp on it is a new one.
    expires_ms: u64,
    /// Until when its messages are out.
    until_ms: u64,
    /// Lane, sequence and generation of each, in the order of the answer.
    messages: Box<[(LaneId, u64, u32)]>,
}

impl Attempt {
    pub(super) fn encode(&self, out: &mut Writer) {
        out.bytes.extend_from_slice(&self.id.to_be_bytes());
        out.int(self.expires_ms).delta(self.until_ms, self.expires_ms).int(self.messages.len() as u64);
        for (lane, sequence, generation) in &self.messages {
            out.int(lane.0).int(*sequence).int(u64::from(*generation));
        }
    }

    pub(super) fn decode(from: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let (id, expires_ms) = (u128::from_be_bytes(from.array()?), from.int()?);
        let until_ms = from.delta(expires_ms)?;
        let message = |from: &mut Reader<'_>| Ok((LaneId(from.int()?), from.int()?, from.int32()?));
        let messages = from.list(ENTRY_BODIES_MAX, message)?.into();
        Ok(Self { id, expires_ms, until_ms, messages })
    }
}

impl Queue {
    /// Until when a receive with this attempt id gets the messages of an earlier one; None: it gets others.
    pub(crate) fn repeats(&self, id: u128, stamp_ms: u64) -> Option<u64> {
        self.find_attempt(id, stamp_ms).map(|at| self.attempts[at].expires_ms)
    }

    fn find_attempt(&self, id: u128, stamp_ms: u64) -> Option<usize> {
        let mut attempts = self.attempts.iter();
        let at = attempts.position(|attempt| attempt.id == id && self.holds(attempt, stamp_ms));
        at.filter(|_| !faults::is_active(Fault::AttemptForgotten))
    }

    /// Whether all messages of an attempt are out as it left them.
    fn holds(&self, attempt: &Attempt, stamp_ms: u64) -> bool {
        let is_out = |(lane, sequence, generation): &(LaneId, u64, u32)| {
            let record = self.lanes.get(lane).and_then(|lane| lane.records.get(*sequence));
            record.is_some_and(|record| {
                let is_latest = record.generation == *generation;
                is_latest
                    && matches!(record.state, State::Leased { until_ms, .. } if until_ms == attempt.until_ms)
            })
        };
        attempt.expires_ms.min(attempt.until_ms) > stamp_ms && attempt.messages.iter().all(is_out)
    }

    /// Hands the messages of an earlier receive out again, under their old handles and for the whole time. None: there was
    /// none with this id, or it does not hold any more.
    pub(crate) fn receive_again(
        &mut self,
        id: u128,
        max_bytes: u32,
        visibility_ms: Option<u64>,
        context: &mut Context<'_>,
    ) -> Option<Outcome> {
        let at = self.find_attempt(id, context.stamp_ms)?;
        let until_ms = self.hidden_until(visibility_ms, context.stamp_ms);
        let attempt = &mut self.attempts[at];
        let old_until_ms = attempt.until_ms;
        let mut deliveries = Vec::with_capacity(attempt.messages.len());
        for (id, sequence, _) in &attempt.messages {
            let record = self.lanes.get(id)?.records.get(*sequence)?;
            deliveries.push(delivery(self.epoch, *id, *sequence, &record, until_ms));
        }
        let bytes: u32 = deliveries.iter().map(|delivery| delivery.bytes).sum();
        if bytes > max_bytes {
            return Some(Outcome::Received { deliveries: Vec::new(), is_partial: false, next_bytes: bytes });
        }
        attempt.until_ms = until_ms;
        context.dirty.mark(RowKey::Queue(self.epoch));
        for Delivery { id, body, receive_count, .. } in &deliveries {
            context.trace.add(*body, Step::Received(*id, *receive_count));
            if let Some(lane) = self.lanes.get_mut(&id.lane) {
                lane.hide(id.sequence, context.stamp_ms, until_ms);
            }
            self.timers.remove(&(old_until_ms, id.lane, id.sequence));
            self.timers.insert((until_ms, id.lane, id.sequence));
            context.dirty.mark(RowKey::Records(self.epoch, id.lane, id.sequence / CHUNK_MESSAGES));
        }
        Some(Outcome::Received { deliveries, is_partial: false, next_bytes: 0 })
    }

    /// Remembers what a receive handed out, so that it can be repeated. Beyond [`ATTEMPTS_MAX`] it takes the place of the
    /// oldest.
    pub(super) fn remember_attempt(&mut self, id: u128, deliveries: &[Delivery], context: &mut Context<'_>) {
        let Some(first) = deliveries.first().filter(|_| self.is_fifo()) else { return };
        self.attempts.retain(|attempt| attempt.id != id);
        if self.attempts.len() >= ATTEMPTS_MAX {
            // They do not stand in the order of their age.
            let oldest = (0..self.attempts.len()).min_by_key(|at| self.attempts[*at].expires_ms);
            self.attempts.remove(oldest.unwrap_or_default());
        }
        let place = |Delivery { id, .. }: &Delivery| (id.lane, id.sequence, id.generation);
        self.attempts.push_back(Attempt {
            id,
            expires_ms: context.stamp_ms.saturating_add(DEDUPLICATION_WINDOW_MS),
            until_ms: first.visible_again_ms,
            messages: deliveries.iter().map(place).collect(),
        });
        context.dirty.mark(RowKey::Queue(self.epoch));
    }

    /// Forgets some of the attempts that do not hold any more.
    pub(super) fn forget_attempts(&mut self, context: &mut Context<'_>) {
        for _ in 0..LOOKS_PER_RECEIVE.min(self.attempts.len()) {
            if let Some(attempt) = self.attempts.pop_front()
                && self.holds(&attempt, context.stamp_ms)
            {
                self.attempts.push_back(attempt);
            }
            context.dirty.mark(RowKey::Queue(self.epoch));
        }
    }
}
