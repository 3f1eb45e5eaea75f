//! The time of a leader. It follows the monotonic clock, so that a system clock that jumps ends no lease and lets nothing expire.
//!
//! Timestamps never go back. Within a term they jump only if the term began by the slow clock of another broker.

use crate::leadership::pulse::{CLOCK_ERROR_MS_MAX, Pulses};
use crate::{GroupId, World};

/// The clock of one term.
#[derive(Debug)]
pub(crate) struct TermClock {
    /// When it was set, monotonic milliseconds.
    set_ms: u64,
    /// To what, Unix milliseconds.
    shown_ms: u64,
    /// The world in which the term began.
    begun: World,
    has_warned: bool,
}

impl TermClock {
    /// One that begins now. `floor_ms` is the newest stamp.
    pub(crate) fn new(world: World, pulses: &Pulses, floor_ms: u64) -> Self {
        let shown_ms = pulses.wall_ms(world, floor_ms);
        Self { set_ms: world.monotonic_ms, shown_ms, begun: world, has_warned: false }
    }

    /// The stamp for now. The clock goes on from `floor_ms`, if that is later.
    pub(crate) fn stamp_ms(&mut self, monotonic_ms: u64, floor_ms: u64) -> u64 {
        self.shown_ms = floor_ms.max(self.read_ms(monotonic_ms));
        self.set_ms = monotonic_ms;
        self.shown_ms
    }

    pub(crate) fn read_ms(&self, monotonic_ms: u64) -> u64 {
        self.shown_ms + (monotonic_ms - self.set_ms)
    }

    /// Looks whether it is behind. The next term would make all messages older by that time, also those that are sent until then.
    pub(crate) fn compare(&mut self, group: GroupId, world: World, pulses: &Pulses) {
        let stamp_ms = self.stamp_ms(world.monotonic_ms, 0);
        let own_ms = self.begun.wall_ms + (world.monotonic_ms - self.begun.monotonic_ms);
        let behind_ms = pulses.reached_by_most_ms(world).saturating_sub(stamp_ms);
        if behind_ms <= CLOCK_ERROR_MS_MAX {
            return;
        }
        if own_ms.abs_diff(stamp_ms + behind_ms) <= CLOCK_ERROR_MS_MAX {
            tracing::warn!(
                group = group.0,
                behind_ms,
                "most clocks now agree with that of this broker: goes by it"
            );
            self.shown_ms += behind_ms;
        } else if !std::mem::replace(&mut self.has_warned, true) {
            // Nothing tells whether it was wrong before the jump, or is now.
            tracing::warn!(
                group = group.0,
                behind_ms,
                "the system clock has jumped forward. If it is right now, restart the broker: its next start makes all messages \
                 older by this time, also those that are sent until then"
            );
        }
    }
}
