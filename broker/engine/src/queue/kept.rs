//! Deleted messages within the reach of rewinding, and how they come back.
//!
//! They lie in lanes of their own, the segments: each holds those of a span of send times, a part of the rewind time, and
//! spans do not overlap. So what is kept costs memory by the segment, not by the message, and ends by the same machinery
//! as what grows too old. A rewind turns whole segments into lanes that are served again, before all others and oldest
//! first; in the one that the start cuts, what was sent before it goes back.
//!
//! A segment covers 1/32 of the rewind time. A queue has at most 64, of about 3 KiB of memory each, so a rewind costs the same for any
//! number of messages. The catalogue numbers the rewinds, and a shard remembers the last one that it did.

use super::{Context, Queue};
use crate::catalogue::Rewind;
use crate::chunk::ChunkKey;
use crate::faults::{self, Fault};
use crate::lane::{Lane, LaneKind};
use crate::ledger::RemovalCause;
use crate::limits::{CHUNK_MESSAGES, KEPT_SEGMENTS_MAX, KEPT_SPANS};
use crate::message::{DeliveryId, LaneId, Slot};
use crate::trace::Step;

impl Queue {
    /// Deleted messages that a rewind could bring back.
    pub(crate) fn rewindable(&self) -> u64 {
        self.rewindable
    }

    /// Keeps a deleted message if rewinding reaches it; else nothing needs its body any more.
    pub(super) fn let_go(&mut self, slot: Slot, context: &mut Context<'_>) {
        if !self.ages().is_in_reach(&slot, context.stamp_ms) {
            self.free_body(&slot, context);
            return;
        }
        let id = self.segment_for(slot.sent_ms, context);
        let Some(lane) = self.lanes.get_mut(&id) else { return };
        if let Some((number, row)) = lane.keep(slot.unreceived()) {
            context.effects.closed_chunks.push((ChunkKey { queue: self.epoch, lane: id, number }, row));
        }
        self.rewindable += 1;
        self.settle(id, context);
    }

    /// The segment that takes a message sent at `sent_ms`; its span is made to hold it.
    fn segment_for(&mut self, sent_ms: u64, context: &mut Context<'_>) -> LaneId {
        let span_ms = self.ages().reach_ms / KEPT_SPANS;
        let is_full = self.segments.len() >= KEPT_SEGMENTS_MAX;
        // A short one may span more: what it costs is memory for its open chunk.
        let takes =
            |lane: &Lane, span: u64| is_full || lane.tail - lane.fresh < CHUNK_MESSAGES || span <= span_ms;
        if let Some((start_ms, id)) = self.segments.range(..=sent_ms).next_back()
            && let Some(lane) = self.lanes.get_mut(id)
            && let LaneKind::Kept { end_ms, .. } = lane.role
            && (sent_ms < end_ms || takes(lane, sent_ms - start_ms))
        {
            lane.span(sent_ms);
            return *id;
        }
        if let Some((start_ms, id)) = self.segments.range(sent_ms..).next().map(|(start, id)| (*start, *id))
            && let Some(lane) = self.lanes.get_mut(&id)
            && let LaneKind::Kept { end_ms, .. } = lane.role
            && takes(lane, end_ms - sent_ms)
        {
            lane.span(sent_ms);
            self.segments.remove(&start_ms);
            self.segments.insert(sent_ms, id);
            return id;
        }
        let id = self.add_lane(Lane::segment(sent_ms), context);
        self.segments.insert(sent_ms, id);
        id
    }

    /// Does the rewinds that were not done yet.
    pub(crate) fn take_rewinds(&mut self, rewinds: &[Rewind], context: &mut Context<'_>) {
        for rewind in rewinds {
            if rewind.number <= self.rewinds_done {
                continue;
            }
            self.rewind(rewind.start_ms, context);
            context.trace.add(None, Step::Rewound(rewind.number));
            if !faults::is_active(Fault::RewindAgain) {
                self.rewinds_done = rewind.number;
            }
        }
    }

    fn rewind(&mut self, start_ms: u64, context: &mut Context<'_>) {
        // What is out of reach stays so, although it may still be there.
        let start_ms = start_ms.max((context.stamp_ms + 1).saturating_sub(self.ages().reach_ms));
        // What an earlier rewind has yet to put back may be wanted now.
        for id in Vec::from_iter(self.rewound.iter().copied()) {
            if let Some(lane) = self.lanes.get_mut(&id)
                && let LaneKind::Rewound { from_ms, .. } = &mut lane.role
                && *from_ms > start_ms
            {
                *from_ms = start_ms;
                self.settle(id, context);
            }
        }
        // Segments do not overlap, so their ends are in the order of their starts.
        let first = self.segments.range(..=start_ms).next_back().map_or(start_ms, |(start_ms, _)| *start_ms);
        for (segment_ms, id) in Vec::from_iter(self.segments.range(first..).map(|(start, id)| (*start, *id)))
        {
            let Some(lane) = self.lanes.get_mut(&id) else { continue };
            let LaneKind::Kept { end_ms, .. } = lane.role else { continue };
            if end_ms <= start_ms {
                continue;
            }
            lane.sort_open();
            lane.role = LaneKind::Rewound { from_ms: start_ms, at_ms: context.stamp_ms };
            lane.ticket = segment_ms;
            let count = lane.untouched();
            self.rewindable -= count;
            self.stored += count;
            self.count_entered(count, context);
            self.segments.remove(&segment_ms);
            self.rewound.insert(id);
            self.note_rewind(id, segment_ms.max(start_ms), context);
            self.settle(id, context);
        }
        context.effects.wake(self.epoch.queue);
    }

    /// Gives up segments whose messages were all sent before `floor_ms`. In the one that it cuts they go as they would with
    /// the time.
    pub(super) fn shorten_reach(&mut self, floor_ms: u64, context: &mut Context<'_>) {
        for id in Vec::from_iter(self.segments.range(..floor_ms).map(|(_, id)| *id)) {
            if matches!(self.lanes[&id].role, LaneKind::Kept { end_ms, .. } if end_ms <= floor_ms) {
                self.drop_segment(id, context);
            }
        }
    }

    /// See [`crate::shard::Shard::oldest_history`].
    pub(crate) fn oldest_history(&self) -> Option<(u64, DeliveryId)> {
        let (start_ms, id) = self.segments.first_key_value()?;
        Some((*start_ms, DeliveryId::of_segment(self.epoch, *id)))
    }

    /// Whether a place is behind all messages of a segment.
    pub(crate) fn is_end_of_segment(&self, place: &DeliveryId) -> bool {
        let is_behind = |lane: &Lane| {
            matches!(lane.role, LaneKind::Kept { .. } | LaneKind::Trash(_)) && place.sequence >= lane.tail
        };
        place.queue == self.epoch && self.lanes.get(&place.lane).is_some_and(is_behind)
    }

    /// Puts a segment out of the reach of rewinds or undos. Its bodies are freed in bounded steps.
    pub(crate) fn drop_segment(&mut self, id: LaneId, context: &mut Context<'_>) {
        let Some(lane) = self.lanes.get_mut(&id) else { return };
        let LaneKind::Kept { start_ms, .. } = lane.role else { return self.drop_trash_segment(id, context) };
        let messages = lane.untouched();
        lane.role = LaneKind::Dropped;
        self.rewindable -= messages;
        self.count_removed(RemovalCause::HistoryDropped, messages, context);
        self.segments.remove(&start_ms);
        self.settle(id, context);
    }
}
