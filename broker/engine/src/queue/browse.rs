//! A walk over the messages of a queue in the order of lane and sequence, which changes nothing.
//!
//! A message keeps its place or moves to a later one, so a walk in small steps sees every message that stays.

use std::collections::BTreeSet;
use std::ops::ControlFlow;

use super::{AGAIN_LANE, Queue};
use crate::browse::{Blockage, BrowseBounds, Browsed, LaneByAge, MessageState, MessageView, Place, Visited};
use crate::chunk::{ChunkKey, Pages};
use crate::lane::{Lane, LaneKind, Record, State, Trashed};
use crate::ledger::RemovalCause;
use crate::limits::CHUNK_MESSAGES;
use crate::message::{DEFAULT_LANE, DeliveryId, LaneId, QueueEpoch, Slot};
use crate::shared_lanes;

/// A step of a walk under way.
struct Walk<'a> {
    visited: Visited,
    bounds: BrowseBounds,
    pages: &'a Pages,
    accept: &'a mut dyn FnMut(&MessageView) -> bool,
    out: Browsed,
}

/// The lane that the walk is in.
#[derive(Clone, Copy)]
struct Here<'a> {
    id: LaneId,
    lane: &'a Lane,
}

impl Queue {
    pub(crate) fn lane_end(&self, id: LaneId) -> Option<u64> {
        self.lanes.get(&id).map(|lane| lane.tail)
    }

    pub(crate) fn lane_of_group(&self, group: &str) -> Option<LaneId> {
        self.lanes.of_group(group)
    }

    /// See [`crate::shard::Shard::browse`].
    pub(crate) fn browse(
        &self,
        from: Place,
        visited: Visited,
        bounds: BrowseBounds,
        pages: &Pages,
        accept: &mut dyn FnMut(&MessageView) -> bool,
    ) -> Browsed {
        let out =
            Browsed { epoch: self.epoch, found: Vec::new(), next: None, looked_at: 0, pages: Vec::new() };
        let mut walk = Walk { visited, bounds, pages, accept, out };
        let lanes = from.lane.max(bounds.lane.unwrap_or(from.lane))..=bounds.lane.unwrap_or(LaneId(u64::MAX));
        if lanes.is_empty() {
            return walk.out;
        }
        // The segments are few, and there may be a million groups between them.
        let segments = (!visited.has_stored()).then(|| {
            let ids = self.segments.values().chain(&self.trash).filter(|id| lanes.contains(id));
            BTreeSet::from_iter(ids).into_iter().map(|id| (id, &self.lanes[id]))
        });
        let all =
            visited.has_stored().then(|| self.lanes.range(lanes.clone()).map(|(id, lane)| (id, &**lane)));
        for (id, lane) in all.into_iter().flatten().chain(segments.into_iter().flatten()) {
            let first = if *id == from.lane { from.sequence } else { 0 };
            if walk.look(Place { lane: *id, sequence: first }).is_break() {
                break;
            }
            if self.may_hold(*id, lane, visited) && walk.lane(Here { id: *id, lane }, first).is_break() {
                break;
            }
        }
        walk.out
    }

    /// See [`crate::shard::Shard::blockages`].
    pub(crate) fn blockages(&self, from: LaneByAge, lanes_max: usize) -> (Vec<Blockage>, Option<LaneByAge>) {
        let mut lanes = self.oldest.range(from..);
        let found = lanes.by_ref().take(lanes_max).filter_map(|(_, id)| self.blockage(*id)).collect();
        (found, lanes.next().copied())
    }

    fn blockage(&self, id: LaneId) -> Option<Blockage> {
        let lane = self.lanes.get(&id)?;
        let (sequence, first) = lane.records.first().filter(|(sequence, _)| *sequence <= lane.fresh)?;
        let leased_ms = if let State::Leased { since_ms, .. } = first.state { Some(since_ms) } else { None };
        let failures = first.slot.receives_here().saturating_sub(leased_ms.is_some().into());
        // Records before `fresh` are in flight or returned. The others stand for messages that are delayed or removed.
        let returned = (lane.returned() + lane.parked()) as u64;
        let hidden = lane.records.len() as u64 - returned - u64::from(lane.records.in_flight());
        let waiting = lane.untouched().saturating_sub(hidden) + returned - u64::from(first.is_returned());
        // A consumer that receives batches takes the followers along at each try, so none of them may be ready.
        let fails_its_batch = failures > 0 && lane.records.len() as u64 - hidden > 1;
        // A message that fails again and again blocks its group also between two tries.
        if waiting == 0 && !fails_its_batch || first.is_returned() && failures < 2 {
            return None;
        }
        Some(Blockage {
            blocker: Here { id, lane }.view(self.epoch, sequence, first)?,
            waiting,
            failures,
            leased_ms,
        })
    }

    /// Whether a lane can have messages that are visited.
    fn may_hold(&self, id: LaneId, lane: &Lane, visited: Visited) -> bool {
        lane.is_stored()
            && (visited.ready
                || visited.in_flight && lane.records.in_flight() > 0
                || visited.delayed && (self.is_fifo() || !matches!(id, DEFAULT_LANE | AGAIN_LANE)))
            || visited.deleted && matches!(lane.role, LaneKind::Kept { .. })
            || lane.trashed().is_some_and(|trashed| match trashed.cause {
                RemovalCause::Expired => visited.expired,
                _ => visited.discarded,
            })
    }

    /// The places of the messages that a walk finds only through this chunk: the untouched ones, and the delayed ones between them.
    pub(crate) fn waiting_in(&self, chunk: &ChunkKey) -> Vec<u64> {
        let Some(lane) = self.lanes.get(&chunk.lane) else { return Vec::new() };
        let sequences = lane.fresh.max(chunk.number * CHUNK_MESSAGES)..(chunk.number + 1) * CHUNK_MESSAGES;
        sequences.filter(|sequence| !lane.is_hole(*sequence)).collect()
    }
}

impl Walk<'_> {
    /// Counts one look; breaks when none is left, to go on at `place`.
    fn look(&mut self, place: Place) -> ControlFlow<()> {
        if self.out.looked_at == self.bounds.looks_max || self.out.found.len() == self.bounds.found_max {
            self.out.next = Some(place);
            return ControlFlow::Break(());
        }
        self.out.looked_at += 1;
        ControlFlow::Continue(())
    }

    fn lane(&mut self, here: Here<'_>, first: u64) -> ControlFlow<()> {
        if !self.visited.ready && here.lane.is_stored() {
            // Only records can be in flight or delayed.
            return self.records(here, first, here.lane.tail);
        }
        self.records(here, first, here.lane.fresh)?;
        let mut sequence = first.max(here.lane.fresh);
        while let Some(number) = here.lane.chunk_of(sequence) {
            let key = ChunkKey { queue: self.out.epoch, lane: here.id, number };
            let Some(chunk) = self.pages.get(&key) else {
                let numbers = here.lane.chunk_numbers();
                let wanted = (number..numbers.end).take(self.bounds.pages_max);
                self.out.pages = wanted.map(|number| ChunkKey { number, ..key }).collect();
                self.out.next = Some(Place { lane: here.id, sequence });
                return ControlFlow::Break(());
            };
            let end = (number + 1) * CHUNK_MESSAGES;
            self.slots(here, (sequence..end).map(|at| (at, chunk.slot(at).copied())))?;
            sequence = end;
        }
        let slots = here.lane.open_slots().skip_while(|(at, _)| *at < sequence);
        self.slots(here, slots.map(|(at, slot)| (at, Some(slot))))
    }

    fn records(&mut self, here: Here<'_>, first: u64, end: u64) -> ControlFlow<()> {
        if first >= end {
            return ControlFlow::Continue(());
        }
        for (sequence, record) in here.lane.records.range(first..end) {
            self.look(Place { lane: here.id, sequence })?;
            self.record(here, sequence, record);
        }
        ControlFlow::Continue(())
    }

    /// Visits messages that are untouched or have a record.
    fn slots(&mut self, here: Here<'_>, slots: impl Iterator<Item = (u64, Option<Slot>)>) -> ControlFlow<()> {
        for (sequence, slot) in slots {
            self.look(Place { lane: here.id, sequence })?;
            match (here.lane.records.get(sequence), slot) {
                (Some(record), _) => self.record(here, sequence, record),
                (None, Some(slot)) if !here.lane.is_hole(sequence) => {
                    self.visit(here, sequence, Record::new(slot, State::Returned { behind: 0 }))
                }
                (None, _) => {}
            }
        }
        ControlFlow::Continue(())
    }

    fn record(&mut self, here: Here<'_>, sequence: u64, record: Record) {
        let is_visited = match record.state {
            State::Returned { .. } => self.visited.ready,
            State::Leased { .. } | State::Waiting { .. } => self.visited.in_flight,
            State::Delayed { .. } => self.visited.delayed,
            State::Finished => false,
        };
        if is_visited {
            self.visit(here, sequence, record);
        }
    }

    fn visit(&mut self, here: Here<'_>, sequence: u64, record: Record) {
        let view = here.view(self.out.epoch, sequence, record);
        self.out.found.extend(view.filter(|view| (self.accept)(view)));
    }
}

impl Here<'_> {
    /// None: the message is finished.
    fn view(self, queue: QueueEpoch, sequence: u64, record: Record) -> Option<MessageView> {
        let mut slot = record.slot;
        let state = match record.state {
            State::Returned { .. } if let Some(Trashed { cause, priority, .. }) = self.lane.trashed() => {
                slot = slot.out_of_trash();
                MessageState::Trashed { cause, at_ms: record.slot.sent_ms, priority }
            }
            State::Returned { .. } if !self.lane.is_stored() => MessageState::Deleted,
            State::Returned { .. } => MessageState::Ready,
            State::Leased { until_ms, .. } | State::Waiting { until_ms } => {
                MessageState::InFlight { until_ms }
            }
            State::Delayed { due_ms } => MessageState::Delayed { due_ms },
            State::Finished => return None,
        };
        Some(MessageView {
            id: DeliveryId { queue, lane: self.id, sequence, generation: record.generation },
            slot,
            state,
            group: self.lane.group.clone().filter(|name| !shared_lanes::is_shared(name)),
        })
    }
}
