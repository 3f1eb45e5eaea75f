//! What a [`Disposition`] does to its message, and how a message waits for one.

use super::{Context, Queue};
use crate::disposition::{CONFIRMATION_WITHIN_MS, Disposition, Fate};
use crate::lane::{Record, State};
use crate::limits::CHUNK_MESSAGES;
use crate::message::{DeadLetterReason, DeliveryId, LaneId};
use crate::outcome::{Delivery, Handled};
use crate::row::RowKey;
use crate::trace::Step;

impl Queue {
    /// Marks the deliveries after which a message would become a dead letter. Their receive has just marked the rows as dirty.
    pub(crate) fn await_confirmations(&mut self, deliveries: &[Delivery]) {
        if self.dead_letter_policy().is_none() {
            return;
        }
        for Delivery { id, .. } in deliveries {
            if let Some(record) = self.record_of(id).filter(|record| self.is_received_too_often(&record.slot))
                && let Some(lane) = self.lanes.get_mut(&id.lane)
            {
                lane.records.set(id.sequence, Record { is_unconfirmed: true, ..record });
            }
        }
    }

    /// Whether a delivery has to be confirmed.
    pub(crate) fn awaits(&self, delivery: &DeliveryId) -> bool {
        self.dead_letter_policy().is_some() && self.record_of(delivery).is_some_and(|it| it.is_unconfirmed)
    }

    /// Hides a returned message whose last receive is unconfirmed. The lane has to be settled afterwards.
    pub(super) fn hold(&mut self, id: LaneId, sequence: u64, record: Record, context: &mut Context<'_>) {
        let role = self.lanes[&id].role;
        let until_ms = context.stamp_ms.saturating_add(CONFIRMATION_WITHIN_MS);
        let held = Record { state: State::Waiting { until_ms }, ..record };
        self.end_state(id, sequence, &record, role, context);
        self.timers.extend(self.timer_ms(&held, role).map(|due_ms| (due_ms, id, sequence)));
        self.in_flight += 1;
        self.replace_record(id, sequence, held, context);
    }

    /// A disposition holds also after its lease has ended, unless the message was received again.
    pub(crate) fn dispose(&mut self, disposition: &Disposition, context: &mut Context<'_>) -> Handled {
        let Disposition { delivery, fate } = disposition;
        self.with_record(delivery, context, |queue, context| {
            let Some(record) = queue.record_of(delivery) else { return Handled::Missing };
            match *fate {
                Fate::Confirmed => queue.confirm(delivery.lane, delivery.sequence, record, context),
                Fate::Released { until_ms } => queue.release(delivery, record, until_ms, context),
            }
            queue.settle(delivery.lane, context);
            Handled::Done
        })
    }

    /// Lets the latest receive count, and moves a message that was held for it. The lane has to be settled afterwards.
    pub(super) fn confirm(&mut self, id: LaneId, sequence: u64, record: Record, context: &mut Context<'_>) {
        if record.is_held() && self.is_received_too_often(&record.slot) {
            self.finish(id, sequence, context);
            self.dead_letter(id, record.slot, DeadLetterReason::ReceiveCount, context);
            // In a FIFO queue, the message has held up its group.
            context.effects.wake(self.epoch.queue);
        } else {
            self.replace_record(id, sequence, Record { is_unconfirmed: false, ..record }, context);
        }
    }

    /// Undoes a receive, whose lease was to end at `until_ms`.
    fn release(&mut self, delivery: &DeliveryId, record: Record, until_ms: u64, context: &mut Context<'_>) {
        let DeliveryId { lane: id, sequence, generation, .. } = *delivery;
        // The new generation makes a repeated release stale.
        let mut record = Record { generation: generation.saturating_add(1), is_unconfirmed: false, ..record };
        record.slot.receive_count = record.slot.receive_count.saturating_sub(1);
        if record.slot.receive_count == 0 {
            record.slot.first_received_ms = 0;
        }
        self.replace_record(id, sequence, record, context);
        // An earlier receiver may have hidden the message with its old handle, and was told that this holds.
        let stays_hidden =
            matches!(record.state, State::Leased { until_ms: set_ms, .. } if set_ms != until_ms);
        context.trace.add(record.slot.body, Step::Released(*delivery, !stays_hidden));
        if !stays_hidden {
            self.make_ready(id, sequence, context);
            context.effects.wake(self.epoch.queue);
        }
    }

    /// The record of a message, if this is its latest delivery.
    fn record_of(&self, delivery: &DeliveryId) -> Option<Record> {
        let record = self.stored_lane(delivery)?.records.get(delivery.sequence)?;
        let was_delivered = !matches!(record.state, State::Delayed { .. } | State::Finished);
        (was_delivered && record.generation == delivery.generation).then_some(record)
    }

    fn replace_record(&mut self, id: LaneId, sequence: u64, record: Record, context: &mut Context<'_>) {
        if let Some(lane) = self.lanes.get_mut(&id) {
            lane.records.set(sequence, record);
        }
        context.dirty.mark(RowKey::Records(self.epoch, id, sequence / CHUNK_MESSAGES));
    }
}
