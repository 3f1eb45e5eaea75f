//! Leases that an undo has carried into a queue, from engine version 5 on.
//!
//! Such a message goes behind the others of its group, where nothing can be in flight. So it is delayed until its lease ends, and the
//! queue remembers the receipt handle by which its consumer can still delete it or change its visibility.

use std::collections::BTreeMap;

use super::visibility::FLIGHT_MS_MAX;
use super::{Context, Queue};
use crate::codec::{DecodeError, Reader, Writer};
use crate::command::StaleHandle;
use crate::lane::{Record, State};
use crate::limits::CARRIED_LEASES_MAX;
use crate::message::{DeliveryId, LaneId, QueueEpoch};
use crate::outcome::{Deleted, VisibilityChange};
use crate::row::RowKey;
use crate::trace::Step;

/// The lane and the sequence of a message.
type Place = (LaneId, u64);

/// A delivery from an earlier epoch of a queue.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Lease {
    pub(super) handle: DeliveryId,
    /// The stamp of the receive.
    pub(super) since_ms: u64,
}

/// Each lease belongs to a delayed message, and ends with its delay.
#[derive(Clone, Debug, Default)]
pub(super) struct CarriedLeases {
    leases: BTreeMap<Place, Lease>,
    /// Where each message is, by the place that its handle names.
    places: BTreeMap<(QueueEpoch, Place), Place>,
}

fn origin(handle: &DeliveryId) -> (QueueEpoch, Place) {
    (handle.queue, (handle.lane, handle.sequence))
}

impl CarriedLeases {
    pub(super) fn len(&self) -> usize {
        self.leases.len()
    }

    pub(super) fn at(&self, place: Place) -> Option<Lease> {
        self.leases.get(&place).copied()
    }

    fn insert(&mut self, place: Place, lease: Lease) {
        self.places.insert(origin(&lease.handle), place);
        self.leases.insert(place, lease);
    }

    pub(super) fn encode(&self, out: &mut Writer) {
        out.int(self.leases.len() as u64);
        for ((lane, sequence), lease) in &self.leases {
            lease.handle.encode(out.int(lane.0).int(*sequence).int(lease.since_ms));
        }
    }

    pub(super) fn decode(from: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let carried = |from: &mut Reader<'_>| {
            let (place, since_ms) = ((LaneId(from.int()?), from.int()?), from.int()?);
            Ok((place, Lease { handle: DeliveryId::decode(from)?, since_ms }))
        };
        let mut all = Self::default();
        from.list(CARRIED_LEASES_MAX, carried)?
            .into_iter()
            .for_each(|(place, lease)| all.insert(place, lease));
        Ok(all)
    }
}

impl Queue {
    /// Whether an undo has brought the message of a receipt handle here, and its lease has not ended.
    pub(crate) fn carries(&self, handle: &DeliveryId) -> bool {
        self.carried.places.contains_key(&origin(handle))
    }

    /// Hides a delayed message until `due_ms`, for the consumer that has `lease`. The lane has to be settled afterwards.
    pub(super) fn carry(&mut self, place: Place, lease: Lease, due_ms: u64, context: &mut Context<'_>) {
        let (id, sequence) = place;
        let Some(lane) = self.lanes.get_mut(&id) else { return };
        let (role, Some(old)) = (lane.role, lane.records.get(sequence)) else { return };
        // A record with a generation is never packed, so its time may change in either direction.
        let generation = lease.handle.generation;
        lane.records.set(sequence, Record { state: State::Delayed { due_ms }, generation, ..old });
        self.end_state(id, sequence, &old, role, context);
        self.timers.insert((due_ms, id, sequence));
        self.carried.insert(place, lease);
        context.dirty.mark(RowKey::Queue(self.epoch));
    }

    /// Forgets the lease of a message whose delay has ended.
    pub(super) fn end_carried(&mut self, place: Place, context: &mut Context<'_>) {
        if let Some(lease) = self.carried.leases.remove(&place) {
            self.carried.places.remove(&origin(&lease.handle));
            context.dirty.mark(RowKey::Queue(self.epoch));
        }
    }

    /// [`Queue::deletable`] for a handle of an earlier epoch, with the place of its message.
    pub(super) fn deletable_carried(
        &self,
        handle: &DeliveryId,
        stale: StaleHandle,
    ) -> Result<(Place, Record), Deleted> {
        let (place, lease, record) = self.find_carried(handle).ok_or(Deleted::Gone)?;
        if lease.accepts(handle, stale) { Ok((place, record)) } else { Err(Deleted::Stale) }
    }

    /// [`Queue::change_visibility`] for a handle of an earlier epoch.
    pub(super) fn hide_carried(
        &mut self,
        handle: &DeliveryId,
        visibility_ms: u64,
        stale: StaleHandle,
        context: &mut Context<'_>,
    ) -> VisibilityChange {
        let Some((place, lease, record)) = self.find_carried(handle) else {
            return VisibilityChange::Missing;
        };
        let until_ms = context.stamp_ms.saturating_add(visibility_ms);
        if !lease.accepts(handle, stale) {
            return VisibilityChange::NotInFlight;
        }
        if until_ms > lease.since_ms.saturating_add(FLIGHT_MS_MAX) {
            return VisibilityChange::TooLong;
        }
        context.trace.add(record.slot.body, Step::Hidden(*handle, visibility_ms));
        if visibility_ms == 0 {
            self.make_ready(place.0, place.1, context);
            context.effects.wake(self.epoch.queue);
        } else {
            self.carry(place, lease, until_ms, context);
        }
        self.settle(place.0, context);
        VisibilityChange::Done
    }

    /// After a repair, the rows of a queue and of its lanes may be of different times.
    fn find_carried(&self, handle: &DeliveryId) -> Option<(Place, Lease, Record)> {
        let place = *self.carried.places.get(&origin(handle))?;
        let record = self.lanes.get(&place.0)?.records.get(place.1)?;
        let is_leased = matches!(record.state, State::Delayed { .. }) && record.generation > 0;
        is_leased.then_some((place, self.carried.at(place)?, record))
    }
}

impl Lease {
    fn accepts(&self, handle: &DeliveryId, stale: StaleHandle) -> bool {
        let is_earlier = (1..self.handle.generation).contains(&handle.generation);
        handle.generation == self.handle.generation || is_earlier && stale == StaleHandle::Accept
    }
}
