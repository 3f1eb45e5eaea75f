//! How old messages may grow, by what they are to their queue.

use super::{Context, Queue};
use crate::attributes::{DeadLetterRule, RETENTION_SECONDS};
use crate::lane::{Lane, LaneKind};
use crate::ledger::Expiry;
use crate::message::Slot;
use crate::retention::RetentionFloor;
use crate::row::RowKey;

/// When something becomes of the messages of a queue.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Ages {
    retention_seconds: u32,
    floor: RetentionFloor,
    /// Milliseconds after which a message moves to the dead-letter queue.
    time_to_live_ms: Option<u64>,
    /// Milliseconds after its send at which a deleted message is out of the reach of a rewind.
    pub(super) reach_ms: u64,
}

impl Queue {
    pub(super) fn ages(&self) -> Ages {
        let time_to_live_ms = match self.dead_letter_policy().map(|policy| policy.rule) {
            Some(DeadLetterRule::MaxTimeToLiveSeconds(seconds)) => Some(u64::from(seconds) * 1_000),
            _ => None,
        };
        let (retention_seconds, reach_ms) =
            (self.attributes.settings.retention_seconds, self.attributes.rewind_reach_ms());
        Ages { retention_seconds, floor: self.floor, time_to_live_ms, reach_ms }
    }

    /// See [`crate::shard::Shard::retention_seconds`].
    pub(crate) fn retention_seconds(&self) -> u32 {
        self.floor.retention_seconds(self.attributes.settings.retention_seconds)
    }

    /// See [`crate::shard::Shard::expiry`].
    pub(crate) fn expiry(&self) -> Option<Expiry> {
        let (ages, retention_ms) = (self.ages(), u64::from(self.retention_seconds()) * 1_000);
        let moves_first = ages.time_to_live_ms.is_some_and(|time_ms| time_ms < retention_ms);
        let sent_ms = self.oldest_ms().filter(|_| !self.is_empty() && !moves_first)?;
        Some(Expiry { at_ms: ages.expires_ms(sent_ms), retention_ms })
    }

    pub(crate) fn floor(&self) -> RetentionFloor {
        self.floor
    }

    pub(crate) fn raise_floor(&mut self, floor: RetentionFloor, context: &mut Context<'_>) {
        self.set_floor(self.in_force(self.floor, context).max(self.in_force(floor, context)), context);
    }

    /// Ends the floor of an empty queue, which has no timer that depends on it. Any other floor follows the oldest message in line.
    pub(crate) fn settle_floor(&mut self, context: &mut Context<'_>) {
        if self.is_empty() {
            self.floor = RetentionFloor::default();
            context.dirty.mark(RowKey::Queue(self.epoch));
        } else if let Some(oldest_ms) = self.oldest_in_line_ms() {
            let (floor, seconds) =
                (self.in_force(self.floor, context), self.attributes.settings.retention_seconds);
            let floor = Some(floor.following(seconds, oldest_ms))
                .filter(|it| !it.has_ended(seconds, context.stamp_ms));
            self.set_floor(floor.unwrap_or_default(), context);
        }
    }

    /// Clears the floor if the next retention is a lowered one. The end of the retention of dead copies, which is above any that a user
    /// can set, is not. The tables have to be rebuilt afterwards.
    pub(super) fn note_retention(&mut self, next: u32) {
        let is_own = |seconds: u32| seconds <= *RETENTION_SECONDS.end();
        let own = Some(self.attributes.settings.retention_seconds)
            .filter(|seconds| is_own(*seconds))
            .or(self.own_retention);
        if own.is_some_and(|own| next < own) {
            self.floor = RetentionFloor::default();
        }
        self.own_retention = own.filter(|_| !is_own(next));
    }

    /// What the engine version makes of a floor in this queue now.
    fn in_force(&self, floor: RetentionFloor, context: &Context<'_>) -> RetentionFloor {
        match context.engine.has_bounded_floors() {
            true => floor.bounded(self.attributes.settings.retention_seconds, context.stamp_ms),
            false => floor,
        }
    }

    fn set_floor(&mut self, floor: RetentionFloor, context: &mut Context<'_>) {
        if floor != self.floor {
            self.floor = floor;
            context.dirty.mark(RowKey::Queue(self.epoch));
            self.index_all();
        }
    }
}

impl Ages {
    pub(super) fn expires_ms(&self, sent_ms: u64) -> u64 {
        self.floor.expires_ms(self.retention_seconds, sent_ms)
    }

    /// When a message that is not deleted is too old. For one that came back, the time to the dead-letter queue begins
    /// again, or a rewind beyond it would only fill that queue.
    pub(super) fn due_ms(&self, sent_ms: u64, role: LaneKind) -> u64 {
        let expires_ms = self.expires_ms(sent_ms);
        let Some(time_to_live_ms) = self.time_to_live_ms else { return expires_ms };
        let since_ms = self.floor.ages_from_ms(self.retention_seconds, sent_ms);
        let since_ms =
            if let LaneKind::Rewound { at_ms, .. } = role { at_ms.max(since_ms) } else { since_ms };
        expires_ms.min(since_ms.saturating_add(time_to_live_ms))
    }

    pub(super) fn is_too_old(&self, slot: &Slot, role: LaneKind, stamp_ms: u64) -> bool {
        self.due_ms(slot.sent_ms, role) <= stamp_ms
    }

    pub(super) fn is_in_reach(&self, slot: &Slot, stamp_ms: u64) -> bool {
        slot.sent_ms.saturating_add(self.reach_ms) > stamp_ms
    }

    /// Whether an untouched message does not belong into its lane any more.
    pub(super) fn must_go(&self, slot: &Slot, role: LaneKind, stamp_ms: u64) -> bool {
        match role {
            LaneKind::Live => self.is_too_old(slot, role, stamp_ms),
            LaneKind::Kept { .. } => !self.is_in_reach(slot, stamp_ms),
            LaneKind::Trash(trashed) => trashed.until_ms(slot.sent_ms) <= stamp_ms,
            LaneKind::Dropped | LaneKind::DroppedTrash => true,
            LaneKind::Rewound { .. } => role.puts_back(slot) || self.is_too_old(slot, role, stamp_ms),
        }
    }

    /// When something may have to go from the head of a lane; None when it has no untouched message.
    pub(super) fn head_due_ms(&self, lane: &Lane) -> Option<u64> {
        if !lane.has_fresh() {
            return None;
        }
        let sent_ms = lane.fresh_sent_ms;
        Some(match lane.role {
            LaneKind::Kept { .. } => sent_ms.saturating_add(self.reach_ms),
            LaneKind::Trash(trashed) => trashed.until_ms(sent_ms),
            LaneKind::Dropped | LaneKind::DroppedTrash => 0,
            LaneKind::Rewound { from_ms, .. } if sent_ms < from_ms => 0,
            LaneKind::Live | LaneKind::Rewound { .. } => self.due_ms(sent_ms, lane.role),
        })
    }
}
