//! How old messages may grow, by what they are to their queue.
//!
//! A lane takes the age of its oldest message from its head. That is exact as long as all its messages came by sends.

use super::{Context, Queue};
use crate::attributes::DeadLetterRule;
use crate::lane::{Lane, Role};
use crate::ledger::Expiry;
use crate::message::Slot;
use crate::retention::RetentionFloor;
use crate::row::RowKey;

/// Milliseconds after its send at which something becomes of a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Ages {
    /// It expires, or moves to the dead-letter queue.
    limit_ms: u64,
    /// It expires.
    retention_ms: u64,
    /// It is out of the reach of a rewind once it is deleted.
    pub(super) reach_ms: u64,
    /// Limit and retention count from this stamp at the earliest.
    start_ms: u64,
}

impl Queue {
    pub(super) fn ages(&self) -> Ages {
        let retention_ms = self.floor.retention_ms(self.attributes.retention_seconds);
        let limit_ms = match self.dead_letter_policy().map(|policy| policy.rule) {
            Some(DeadLetterRule::MaxTimeToLiveSeconds(seconds)) => {
                retention_ms.min(u64::from(seconds) * 1_000)
            }
            _ => retention_ms,
        };
        let (reach_ms, start_ms) = (self.attributes.rewind_reach_ms(), self.floor.start_ms());
        Ages { limit_ms, retention_ms, reach_ms, start_ms }
    }

    /// See [`crate::shard::Shard::expiry`].
    pub(crate) fn expiry(&self) -> Option<Expiry> {
        let ages = self.ages();
        let sent_ms = self.oldest_ms().filter(|_| !self.is_empty() && ages.limit_ms == ages.retention_ms)?;
        Some(Expiry { at_ms: ages.expires_ms(sent_ms), retention_ms: ages.retention_ms })
    }

    pub(crate) fn floor(&self) -> RetentionFloor {
        self.floor
    }

    pub(crate) fn raise_floor(&mut self, floor: RetentionFloor, context: &mut Context<'_>) {
        let before = self.ages();
        self.floor = self.floor.max(floor);
        context.dirty.mark(RowKey::Queue(self.epoch));
        if self.ages() != before {
            self.index_all();
        }
    }

    /// Ends the floor of an empty queue, which has no timer that depends on it. Any other floor follows the oldest message.
    pub(crate) fn settle_floor(&mut self, context: &mut Context<'_>) {
        if self.is_empty() {
            self.floor = RetentionFloor::default();
            context.dirty.mark(RowKey::Queue(self.epoch));
        } else if let Some(oldest_ms) = self.oldest_ms() {
            let floor = self.floor.following(self.attributes.retention_seconds, oldest_ms);
            if floor != self.floor {
                self.raise_floor(floor, context);
            }
        }
    }
}

impl Ages {
    pub(super) fn expires_ms(&self, sent_ms: u64) -> u64 {
        sent_ms.max(self.start_ms).saturating_add(self.retention_ms)
    }

    /// When a message that is not deleted is too old. For one that came back, the time to the dead-letter queue begins
    /// again, or a rewind beyond it would only fill that queue.
    pub(super) fn due_ms(&self, sent_ms: u64, role: Role) -> u64 {
        let since_ms = if let Role::Rewound { at_ms, .. } = role { at_ms.max(sent_ms) } else { sent_ms };
        self.expires_ms(sent_ms).min(since_ms.max(self.start_ms).saturating_add(self.limit_ms))
    }

    pub(super) fn is_too_old(&self, slot: &Slot, role: Role, stamp_ms: u64) -> bool {
        self.due_ms(slot.sent_ms, role) <= stamp_ms
    }

    pub(super) fn is_in_reach(&self, slot: &Slot, stamp_ms: u64) -> bool {
        slot.sent_ms.saturating_add(self.reach_ms) > stamp_ms
    }

    /// Whether an untouched message does not belong into its lane any more.
    pub(super) fn must_go(&self, slot: &Slot, role: Role, stamp_ms: u64) -> bool {
        match role {
            Role::Live => self.is_too_old(slot, role, stamp_ms),
            Role::Kept { .. } => !self.is_in_reach(slot, stamp_ms),
            Role::Dropped => true,
            Role::Rewound { .. } => role.puts_back(slot) || self.is_too_old(slot, role, stamp_ms),
        }
    }

    /// When something may have to go from the head of a lane; None when it has no untouched message.
    pub(super) fn head_due_ms(&self, lane: &Lane) -> Option<u64> {
        if !lane.has_fresh() {
            return None;
        }
        let sent_ms = lane.fresh_sent_ms;
        Some(match lane.role {
            Role::Kept { .. } => sent_ms.saturating_add(self.reach_ms),
            Role::Dropped => 0,
            Role::Rewound { from_ms, .. } if sent_ms < from_ms => 0,
            Role::Live | Role::Rewound { .. } => self.due_ms(sent_ms, lane.role),
        })
    }
}
