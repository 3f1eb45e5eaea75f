//! What a [`Fate`] does to one message of a queue, of its rewind history or of its trash lanes.

use super::rows::Standing;
use super::{Cause, Context, Move, Queue, priority_of};
use crate::attributes::QueueId;
use crate::chunk::{ChunkKey, NamedPages};
use crate::faults::{self, Fault};
use crate::lane::{LaneKind, State};
use crate::ledger::RemovalCause;
use crate::message::{DeliveryId, Slot};
use crate::outcome::{Handled, Outcome};
use crate::take::{Chosen, Fate};
use crate::trace::Step;

/// A chosen message that is still there.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Found {
    /// As its lane stores it.
    pub(crate) slot: Slot,
    role: LaneKind,
    /// Whether it is in flight or delayed.
    pub(crate) is_hidden: bool,
}

impl Found {
    /// Whether its queue counts it, unlike a message of the rewind history or the trash.
    fn is_stored(&self) -> bool {
        matches!(self.role, LaneKind::Live | LaneKind::Rewound { .. })
    }

    /// Whether a consumer has deleted it, and it only came back with its segment.
    pub(crate) fn goes_back(&self) -> bool {
        self.role.puts_back(&self.slot)
    }
}

impl Queue {
    /// The chunk page that has the slot of a message, unless that is in memory.
    pub(crate) fn page_of(&self, chosen: &Chosen) -> Option<ChunkKey> {
        let lane = self.lanes.get(&chosen.lane).filter(|lane| !lane.records.contains(chosen.sequence))?;
        Some(ChunkKey { queue: self.epoch, lane: chosen.lane, number: lane.chunk_of(chosen.sequence)? })
    }

    pub(crate) fn find(&self, chosen: &Chosen, pages: &NamedPages<'_>) -> Option<Found> {
        let lane = self.lanes.get(&chosen.lane).filter(|lane| !lane.is_dropped())?;
        let (slot, is_hidden) = match lane.records.get(chosen.sequence) {
            Some(record) if record.state == State::Finished => return None,
            Some(record) => (record.slot, !record.is_returned()),
            None if lane.is_unplaced(chosen.sequence) => {
                (lane.open_slots().map(|(_, slot)| slot).find(|slot| slot.body == chosen.body)?, false)
            }
            None => (lane.slot_of(self.epoch, chosen.lane, chosen.sequence, pages)?, false),
        };
        let is_meant = slot.body == chosen.body || faults::is_active(Fault::TakeIgnoresAddress);
        is_meant.then_some(Found { slot, role: lane.role, is_hidden })
    }

    /// Where a message may move on this shard. A FIFO group has its home here only in its own queue, and in the one that gave it up.
    pub(crate) fn move_target(
        &self,
        (chosen, found): (&Chosen, &Found),
        target: Option<QueueId>,
        standing: Standing,
    ) -> Option<QueueId> {
        if self.is_fifo() && !found.is_stored() && chosen.group.is_none() {
            return None;
        }
        let has_left = standing == Standing::Trashed || !found.is_stored();
        target.filter(|id| has_left && *id == self.epoch.queue).or(self.redrive_target(&found.slot, target))
    }

    /// Gives a message its fate. The caller has checked that it can move, and names its target.
    pub(crate) fn give_fate(
        &mut self,
        (chosen, found): (&Chosen, &Found),
        fate: Fate,
        standing: Standing,
        context: &mut Context<'_>,
    ) -> Handled {
        let (lane, sequence, generation) = (chosen.lane, chosen.sequence, chosen.generation);
        let message = DeliveryId { queue: self.epoch, lane, sequence, generation };
        let is_live = standing == Standing::Live && found.is_stored();
        match fate {
            Fate::MakeReady if is_live => return self.return_early(&message, context),
            Fate::MakeReady => return Handled::Unsuited,
            Fate::FinishIfReady if found.is_hidden => return Handled::Unsuited,
            _ => {}
        }
        let slot = match found.role {
            LaneKind::Trash(_) | LaneKind::Kept { .. } => self.take_removed(chosen, found, context),
            _ => match self.take_out(&message, true, context) {
                Ok(slot) => slot,
                Err(Outcome::Handled(handled)) => return handled,
                Err(_) => return Handled::Unsuited,
            },
        };
        match fate {
            Fate::Move(target) if is_live => self.give_away(lane, slot, target, Cause::RedriveOne, context),
            Fate::Move(Some(target)) => self.revive(chosen, found, slot, target, context),
            Fate::Discard if is_live && !found.goes_back() => {
                self.put_in_trash(lane, slot, RemovalCause::Removed, context);
                self.count_taken(found, fate, context);
            }
            Fate::Erase if faults::is_active(Fault::ErasedStaysInHistory) => {
                self.let_go(slot, context);
                self.count_taken(found, fate, context);
            }
            _ => {
                self.count_gone(found, context);
                context.effects.dead_bodies.push(slot.body);
                self.count_taken(found, fate, context);
            }
        }
        self.settle_after(&message, context);
        Handled::Done
    }

    /// Takes a message out of the rewind history or the trash. Its lane has to be settled afterwards.
    fn take_removed(&mut self, chosen: &Chosen, found: &Found, context: &mut Context<'_>) -> Slot {
        let (id, sequence) = (chosen.lane, chosen.sequence);
        match self.lanes.get_mut(&id).filter(|lane| lane.is_unplaced(sequence)) {
            Some(lane) => lane.remove_unplaced(chosen.body),
            None => self.pass_or_punch(id, sequence, &found.slot, context),
        }
        if let LaneKind::Trash(_) = found.role {
            self.leave_trash(id, &found.slot);
            return found.slot.out_of_trash();
        }
        self.rewindable -= 1;
        found.slot
    }

    /// Sends a message to `target` that no live queue had any more.
    fn revive(
        &mut self,
        chosen: &Chosen,
        found: &Found,
        slot: Slot,
        target: QueueId,
        context: &mut Context<'_>,
    ) {
        self.count_gone(found, context);
        let (group, priority) = match found.role {
            LaneKind::Trash(trashed) => (chosen.group.clone(), trashed.priority),
            LaneKind::Kept { .. } => (chosen.group.clone(), 0),
            _ => {
                self.count_moved(context);
                (self.lanes[&chosen.lane].group.clone(), priority_of(chosen.lane))
            }
        };
        let slot = Slot { sent_ms: context.stamp_ms, ..slot.unreceived() };
        let source = self.epoch.queue;
        context.moves.push(Move { source, target, group, priority, slot, cause: Cause::Undo(None) });
    }

    /// Takes a body out of the stored bytes. One of a trash lane has left them before.
    fn count_gone(&mut self, found: &Found, context: &mut Context<'_>) {
        if !matches!(found.role, LaneKind::Trash(_)) {
            self.count_out(&found.slot, context);
        }
    }

    /// Enters a message in the ledger that was discarded, erased or finished.
    fn count_taken(&mut self, found: &Found, fate: Fate, context: &mut Context<'_>) {
        let cause = match found.role {
            _ if matches!(fate, Fate::Finish | Fate::FinishIfReady) => None,
            LaneKind::Trash(_) => Some(RemovalCause::TrashDropped),
            LaneKind::Kept { .. } => Some(RemovalCause::HistoryDropped),
            _ => Some(RemovalCause::Removed),
        };
        match cause {
            Some(cause) => self.count_removed(cause, 1, context),
            None if found.is_stored() => self.count_deleted(context),
            None => {}
        }
        if found.is_stored() {
            self.totals.deleted += 1;
            context.trace.add(found.slot.body, Step::Removed);
        }
    }
}
