//! Messages that have expired or were discarded, while that can be undone. Engine version 6 keeps them.
//!
//! They have left the queue: its ledger counts them as removed, and no receive, rewind, count or limit sees them. They lie in *segments*,
//! lanes that only grow at their end, and cost disk but next to no memory. A segment has about an eighth of the queue's trash, so that the
//! broker can make room by dropping the oldest. The expired records of an archive lie there too, but count as deleted.

use super::{Context, Queue, priority_of};
use crate::chunk::ChunkKey;
use crate::faults::{self, Fault};
use crate::lane::{Lane, LaneKind, Trashed};
use crate::ledger::RemovalCause;
use crate::limits::{CHUNK_MESSAGES, TRASH_SEGMENTS_MAX, TRASH_SPANS};
use crate::message::{DeliveryId, LaneId, Slot};

/// The expired and discarded messages of one epoch on one shard.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct TrashLanes {
    /// Messages that have reached the end of their retention.
    pub expired: u64,
    /// Messages that a person has deleted.
    pub discarded: u64,
    /// Bytes of the bodies of both.
    pub bytes: u64,
    /// The most bytes that the queue held while these lanes filled.
    pub peak_bytes: u64,
    /// What goes first if room is short.
    pub oldest: Option<TrashSegment>,
}

/// A part of the trash that gives way as a whole.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TrashSegment {
    /// When its first message was removed, or a stamp before that.
    pub removed_ms: u64,
    /// How many messages it has.
    pub messages: u64,
    /// Bytes of their bodies.
    pub bytes: u64,
    /// A [`Command::Remove`](crate::command::Command::Remove) of this place drops it.
    pub end: DeliveryId,
}

impl Queue {
    /// How many messages its trash lanes have.
    pub(crate) fn trashed(&self) -> u64 {
        self.trashed
    }

    pub(crate) fn trash_lanes(&self) -> TrashLanes {
        let mut all = TrashLanes::default();
        for (id, lane, Trashed { cause, bytes, peak_bytes, .. }) in self.trash_segments() {
            let (removed_ms, messages) = (lane.fresh_sent_ms, lane.untouched());
            *(if cause == RemovalCause::Expired { &mut all.expired } else { &mut all.discarded }) += messages;
            (all.bytes, all.peak_bytes) = (all.bytes.saturating_add(bytes), all.peak_bytes.max(peak_bytes));
            if all.oldest.is_none_or(|oldest| removed_ms < oldest.removed_ms) {
                let end = DeliveryId::of_segment(self.epoch, id);
                all.oldest = Some(TrashSegment { removed_ms, messages, bytes, end });
            }
        }
        all
    }

    fn trash_segments(&self) -> impl DoubleEndedIterator<Item = (LaneId, &Lane, Trashed)> {
        self.trash.iter().filter_map(|id| Some((*id, self.lanes.get(id)?, self.lanes[id].trashed()?)))
    }

    /// Keeps a message that was taken out of the lane `from`, or frees its body if the shard keeps no trash.
    pub(super) fn put_in_trash(
        &mut self,
        from: LaneId,
        slot: Slot,
        cause: RemovalCause,
        context: &mut Context<'_>,
    ) {
        if context.trash_seconds == 0 {
            return self.free_body(&slot, context);
        }
        let id = self.trash_segment_for(cause, priority_of(from), context);
        let lane = self.lanes.get_or_create(id);
        if let LaneKind::Trash(trashed) = &mut lane.role {
            trashed.seconds = trashed.seconds.max(context.trash_seconds);
            trashed.bytes = trashed.bytes.saturating_add(slot.bytes.into());
            trashed.peak_bytes = trashed.peak_bytes.max(self.stored_bytes);
        }
        if let (_, Some((number, row))) = lane.push(slot.into_trash(context.stamp_ms)) {
            context.effects.closed_chunks.push((ChunkKey { queue: self.epoch, lane: id, number }, row));
        }
        self.trashed += 1;
        self.count_out(&slot, context);
        self.settle(id, context);
    }

    /// A segment ends only with a closed chunk, so that it has no slots in memory, or when the time for which trash is kept changes.
    fn trash_segment_for(&mut self, cause: RemovalCause, priority: u8, context: &mut Context<'_>) -> LaneId {
        let latest = self.trash_segments().rfind(|(.., it)| (it.cause, it.priority) == (cause, priority));
        let has_room = |lane: &Lane| {
            !lane.tail.is_multiple_of(CHUNK_MESSAGES) || lane.untouched() < self.trashed / TRASH_SPANS
        };
        if let Some((id, lane, Trashed { seconds, .. })) = latest
            && (seconds == context.trash_seconds && has_room(lane) || self.trash.len() >= TRASH_SEGMENTS_MAX)
        {
            return id;
        }
        let trashed = Trashed { cause, priority, seconds: 0, bytes: 0, peak_bytes: 0 };
        let id = self.add_lane(Lane::of_kind(LaneKind::Trash(trashed)), context);
        self.trash.insert(id);
        id
    }

    /// Takes a message out of the sums that has left a trash lane.
    pub(super) fn leave_trash(&mut self, id: LaneId, slot: &Slot) {
        if let Some(LaneKind::Trash(trashed)) = self.lanes.get_mut(&id).map(|lane| &mut lane.role) {
            trashed.bytes = trashed.bytes.saturating_sub(slot.bytes.into());
            self.trashed -= 1;
        }
    }

    /// Gives up a whole segment before its time. Its bodies are freed in bounded steps.
    pub(super) fn drop_trash_segment(&mut self, id: LaneId, context: &mut Context<'_>) {
        let Some(lane) = self.lanes.get_mut(&id).filter(|_| self.trash.remove(&id)) else { return };
        let (messages, peak_bytes) = (lane.untouched(), lane.trashed().map_or(0, |it| it.peak_bytes));
        lane.role = LaneKind::DroppedTrash;
        // The later segments of a backlog saw only its rest. Without this peak, a drop would not lessen the excess over it.
        if let Some(next) = self.trash.range(id..).next()
            && let Some(LaneKind::Trash(next)) = self.lanes.get_mut(next).map(|lane| &mut lane.role)
        {
            next.peak_bytes = next.peak_bytes.max(peak_bytes);
        }
        self.trashed -= messages;
        self.count_removed(RemovalCause::TrashDropped, messages, context);
        self.settle(id, context);
    }

    /// Whether the untouched messages of a lane must not age now. In a FIFO group they would reach the trash before the one in flight.
    pub(super) fn holds_ages(&self, lane: &Lane) -> bool {
        let waits_for_leases = self.is_at_version_6 && !faults::is_active(Fault::LeasedGroupAges);
        self.is_fifo() && (lane.is_held_up() || waits_for_leases && lane.records.in_flight() > 0)
    }
}
