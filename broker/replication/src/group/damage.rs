//! Damage in rows that this replica can go on without: bodies that another holder has too, what it reads for another replica, and what
//! it reads only to delete it.
//!
//! A replica that is filled often replaces one that has just failed, and to fill it reads rows that nobody has read for long. If the
//! sender gave up its data too, no majority would be left to take either of them in. So the driver decides (`driver/damage.rs`).

use super::Group;
use crate::leadership::fitness::DAMAGE_PAUSE_MS;
use crate::shared::Shared;
use crate::{Fatal, Token};

impl<T: Token> Group<T> {
    /// Takes note of a read that failed for damage, and goes on. Every other failure ends the node.
    pub(super) fn outlast(&mut self, failure: impl Into<Fatal>, shared: &mut Shared<T>) -> Result<(), Fatal> {
        match failure.into() {
            Fatal::Store(error) if error.is_damage() => {
                if !self.pauses_after_damage(shared) {
                    self.is_damaged_again = self.is_damaged();
                    self.damaged_until_ms = shared.world.monotonic_ms + DAMAGE_PAUSE_MS;
                    self.leaves_lead = true;
                    // Or the heir could hand the lead back.
                    shared.pulses.hasten();
                    shared.damage.get_or_insert((error.clone(), shared.world.monotonic_ms));
                    shared.out.damage = Some(error);
                }
                Ok(())
            }
            fatal => Err(fatal),
        }
    }

    /// Whether damage was met since the start.
    pub(crate) fn is_damaged(&self) -> bool {
        self.damaged_until_ms > 0
    }

    /// Whether damage was met a moment ago. The replica then scans no rows, to send or to delete them, and lets another one lead.
    pub(super) fn pauses_after_damage(&self, shared: &Shared<T>) -> bool {
        shared.world.monotonic_ms < self.damaged_until_ms
    }
}
