//! The end of a message's life by a receipt handle.

use super::{Context, Queue};
use crate::command::StaleHandle;
use crate::faults::{self, Fault};
use crate::lane::{Record, State};
use crate::message::{DeliveryId, LaneId};
use crate::outcome::Deleted;
use crate::trace::Step;

impl Queue {
    /// Finishes the message of a delivery.
    pub(crate) fn delete(
        &mut self,
        id: &DeliveryId,
        stale: StaleHandle,
        context: &mut Context<'_>,
    ) -> Deleted {
        if id.queue.epoch != self.epoch.epoch {
            return match self.deletable_carried(id, stale) {
                Ok((place, record)) => self.finish_deleted(place, &record, id, context),
                Err(verdict) => verdict,
            };
        }
        self.with_record(id, context, |queue, context| queue.delete_record(id, stale, context))
    }

    fn delete_record(&mut self, id: &DeliveryId, stale: StaleHandle, context: &mut Context<'_>) -> Deleted {
        let record = match self.deletable(&self.acts_on(id, stale, context), stale, context.stamp_ms) {
            Ok(record) => record,
            Err(verdict) => {
                self.note_refused(id, verdict, context.stamp_ms);
                return verdict;
            }
        };
        self.note_work(id, &record, context.stamp_ms);
        self.finish_deleted((id.lane, id.sequence), &record, id, context)
    }

    /// Finishes the message at a place, for the consumer that has `handle`.
    fn finish_deleted(
        &mut self,
        (lane, sequence): (LaneId, u64),
        record: &Record,
        handle: &DeliveryId,
        context: &mut Context<'_>,
    ) -> Deleted {
        let was_full = self.room() == 0;
        self.finish(lane, sequence, context);
        self.let_go(record.slot, context);
        self.totals.deleted += 1;
        self.count_deleted(context);
        context.trace.add(record.slot.body, Step::Deleted(*handle));
        self.settle(lane, context);
        if self.locks_groups() || was_full {
            // The group may be unlocked now, or the queue below its limit.
            context.effects.wake(self.epoch.queue);
        }
        Deleted::Done
    }

    /// The delivery that a receipt handle acts on. Where earlier handles are accepted, that is the latest one of its message: otherwise
    /// two workers whose job outlasts the visibility timeout would invalidate each other's handles for ever.
    pub(super) fn acts_on(&self, id: &DeliveryId, stale: StaleHandle, context: &Context<'_>) -> DeliveryId {
        if stale == StaleHandle::Refuse || self.is_fifo() || !context.engine.has_sqs_rules() {
            return *id;
        }
        match self.lanes.get(&id.lane).and_then(|lane| lane.records.get(id.sequence)) {
            Some(record) if (1..record.generation).contains(&id.generation) => {
                DeliveryId { generation: record.generation, ..*id }
            }
            _ => *id,
        }
    }

    /// The message of a delivery that a delete would finish, or what the delete would answer.
    pub(crate) fn deletable(
        &self,
        id: &DeliveryId,
        stale: StaleHandle,
        stamp_ms: u64,
    ) -> Result<Record, Deleted> {
        if id.queue.epoch != self.epoch.epoch {
            return self.deletable_carried(id, stale).map(|(_, record)| record);
        }
        let Some(lane) = self.lanes.get(&id.lane) else {
            return Err(if self.is_lane(id.lane) { Deleted::Gone } else { Deleted::Unknown });
        };
        let Some(record) = lane.records.get(id.sequence) else {
            return Err(if id.sequence < lane.fresh { Deleted::Gone } else { Deleted::Unknown });
        };
        if id.generation == 0 || id.generation > record.generation {
            return Err(Deleted::Unknown);
        }
        let is_live = match record.state {
            State::Leased { until_ms, .. } => until_ms > stamp_ms || stale == StaleHandle::Accept,
            State::Waiting { .. } | State::Returned { .. } => stale == StaleHandle::Accept,
            State::Delayed { .. } => return Err(Deleted::Stale),
            State::Finished => return Err(Deleted::Gone),
        };
        let is_current = id.generation == record.generation && is_live;
        if !is_current && !faults::is_active(Fault::StaleLease) {
            return Err(Deleted::Stale);
        }
        Ok(record)
    }

    /// Takes a message with a record out of the queue. What becomes of its body is up to the caller.
    pub(super) fn finish(&mut self, id: LaneId, sequence: u64, context: &mut Context<'_>) {
        let Some(lane) = self.lanes.get_mut(&id) else { return };
        let (before, role, is_passed) = (lane.records.len(), lane.role, sequence < lane.fresh);
        let finished = match context.engine.has_takes() && !lane.is_hole(sequence) {
            true => lane.records.remove(sequence),
            false => lane.finish(sequence),
        };
        let Some(record) = finished else { return };
        let (keeps_record, is_head) = (lane.records.len() == before, sequence == lane.fresh);
        self.records -= usize::from(!keeps_record);
        self.holes += usize::from(keeps_record);
        self.stored -= 1;
        match record.state {
            State::Leased { .. } | State::Waiting { .. } => self.in_flight -= 1,
            State::Delayed { .. } => self.delayed -= 1,
            State::Returned { .. } | State::Finished => {}
        }
        self.end_state(id, sequence, &record, role, context);
        if is_head || !is_passed && !keeps_record {
            self.pass_or_punch(id, sequence, &record.slot, context);
        }
    }
}
