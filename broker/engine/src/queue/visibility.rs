//! How long a message that was handed out stays hidden, changed by its receiver.

use super::{Context, Queue};
use crate::attributes::VISIBILITY_TIMEOUT_SECONDS;
use crate::command::StaleHandle;
use crate::faults::{self, Fault};
use crate::lane::State;
use crate::limits::CHUNK_MESSAGES;
use crate::message::DeliveryId;
use crate::outcome::VisibilityChange;
use crate::row::RowKey;
use crate::trace::Step;

/// Milliseconds for which a message stays hidden at most after one receive, however often that is changed.
pub(super) const FLIGHT_MS_MAX: u64 = *VISIBILITY_TIMEOUT_SECONDS.end() as u64 * 1_000;

impl Queue {
    /// Hides a message for `visibility_ms` from now; 0 makes it ready.
    pub(crate) fn change_visibility(
        &mut self,
        message: &DeliveryId,
        visibility_ms: u64,
        stale: StaleHandle,
        context: &mut Context<'_>,
    ) -> VisibilityChange {
        if message.queue != self.epoch {
            return self.hide_carried(message, visibility_ms, stale, context);
        }
        self.with_record(message, context, |queue, context| {
            queue.hide_record(message, visibility_ms, stale, context)
        })
    }

    fn hide_record(
        &mut self,
        message: &DeliveryId,
        visibility_ms: u64,
        stale: StaleHandle,
        context: &mut Context<'_>,
    ) -> VisibilityChange {
        let (handle, message) = (*message, &self.acts_on(message, stale, context));
        let (id, sequence) = (message.lane, message.sequence);
        let Some(lane) = self.stored_lane(message) else { return VisibilityChange::Missing };
        let Some(record) = lane.records.get(sequence) else { return VisibilityChange::Missing };
        let role = lane.role;
        let is_latest = message.generation == record.generation && message.generation > 0;
        let has_place = self.may_lease(lane) && self.leased < self.attributes.settings.max_in_flight;
        let since_ms = match record.state {
            State::Finished => return VisibilityChange::Missing,
            State::Leased { since_ms, until_ms } if is_latest && until_ms > context.stamp_ms => since_ms,
            // Nobody else has it: its receiver may hide it once more, unless others took its place.
            State::Leased { .. } if is_latest && stale == StaleHandle::Accept => context.stamp_ms,
            State::Waiting { .. } | State::Returned { .. }
                if is_latest && stale == StaleHandle::Accept && (visibility_ms == 0 || has_place) =>
            {
                context.stamp_ms
            }
            State::Leased { .. } | State::Waiting { .. } | State::Returned { .. } | State::Delayed { .. } => {
                return VisibilityChange::NotInFlight;
            }
        };
        let until_ms = context.stamp_ms.saturating_add(visibility_ms);
        if until_ms > since_ms.saturating_add(FLIGHT_MS_MAX) {
            return VisibilityChange::TooLong;
        }
        if faults::is_active(Fault::VisibilityKept) {
            return VisibilityChange::Done;
        }
        context.trace.add(record.slot.body, Step::Hidden(handle, visibility_ms));
        if visibility_ms == 0 {
            self.end_lease(id, sequence, context);
            context.effects.wake(self.epoch.queue);
        } else if let Some(lane) = self.lanes.get_mut(&id) {
            lane.hide(sequence, since_ms, until_ms);
            if let Some(due_ms) = self.timer_ms(&record, role) {
                self.timers.remove(&(due_ms, id, sequence));
            }
            self.in_flight += u64::from(record.is_returned());
            self.timers.insert((until_ms, id, sequence));
            context.dirty.mark(RowKey::Records(self.epoch, id, sequence / CHUNK_MESSAGES));
        }
        self.settle(id, context);
        VisibilityChange::Done
    }
}
