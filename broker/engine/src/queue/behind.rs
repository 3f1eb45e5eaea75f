//! Old messages behind newer ones, from engine version 6 on: the queue knows their age, and they go when they are too old.
//!
//! An undo, a dead letter, a rewind, and the end of a delay or a lease all put a message with its age at the end of a lane. The lane
//! remembers that in its runs. One that goes from there leaves a hole, as if an operator had removed it.

use std::ops::Range;

use super::{Context, Queue, relist};
use crate::chunk::ChunkKey;
use crate::lane::{Lane, LaneKind};
use crate::message::{LaneId, Slot};

/// The first engine version whose lanes have runs.
const RUNS_SINCE: u32 = 6;

impl Queue {
    /// Must be called just before a message is appended to a lane, which has to be settled afterwards.
    pub(super) fn note_arrival(&mut self, id: LaneId, slot: &Slot, context: &Context<'_>) {
        if slot.sent_ms < context.stamp_ms && context.engine.number >= RUNS_SINCE {
            self.change_runs(id, |lane| lane.note_arrival(slot.sent_ms));
        }
    }

    /// For a segment that comes back with what was sent from `oldest_ms` on. It has to be settled afterwards.
    pub(super) fn note_rewind(&mut self, id: LaneId, oldest_ms: u64, context: &Context<'_>) {
        if context.engine.number >= RUNS_SINCE {
            self.change_runs(id, |lane| lane.note_rewind(oldest_ms));
        }
    }

    pub(super) fn trim_runs(&mut self, id: LaneId, context: &Context<'_>) {
        let epoch = self.epoch;
        self.change_runs(id, |lane| {
            lane.trim_runs(|lane, sequence| lane.slot_of(epoch, id, sequence, &context.pages));
        });
    }

    fn change_runs(&mut self, id: LaneId, change: impl FnOnce(&mut Lane)) {
        let Some(lane) = self.lanes.get_mut(&id) else { return };
        let mut listed = lane.oldest_behind_ms();
        change(lane);
        relist(&mut self.oldest_behind, &mut listed, lane.oldest_behind_ms(), |sent_ms| (sent_ms, id));
    }

    /// When a run of a lane may have to give up its first message, and the sequences of that run.
    pub(super) fn aging_run(&self, lane: &Lane) -> Option<(u64, Range<u64>)> {
        lane.aging_run(|sent_ms| self.ages().due_ms(sent_ms, LaneKind::Live))
    }

    fn overdue_run(&self, id: LaneId, stamp_ms: u64) -> Option<Range<u64>> {
        let (due_ms, sequences) = self.aging_run(self.lanes.get(&id)?)?;
        (due_ms <= stamp_ms).then_some(sequences)
    }

    /// The chunk page that [`Queue::age_run`] reads.
    pub(super) fn run_page(&self, id: LaneId, stamp_ms: u64) -> Option<ChunkKey> {
        let number = self.lanes.get(&id)?.chunk_of(self.overdue_run(id, stamp_ms)?.start)?;
        Some(ChunkKey { queue: self.epoch, lane: id, number })
    }

    /// Takes the first messages of a run out that are too old, within one chunk. The lane has to be settled afterwards.
    pub(super) fn age_run(&mut self, id: LaneId, context: &mut Context<'_>) {
        let Some(sequences) = self.overdue_run(id, context.stamp_ms) else { return };
        for (sequence, slot) in self.lanes[&id].slots_of(self.epoch, id, sequences, &context.pages) {
            let is_too_old = self.ages().is_too_old(&slot, LaneKind::Live, context.stamp_ms);
            let Some(lane) = self.lanes.get(&id) else { return };
            if lane.is_hole(sequence) {
                continue;
            }
            if !is_too_old || lane.records.contains(sequence) || context.steps == 0 {
                return;
            }
            context.steps -= 1;
            self.remove_untouched(id, sequence, &slot, context);
            self.age_out(id, slot, context);
        }
    }
}
