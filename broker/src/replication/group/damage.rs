//! Damage in rows that this replica can go on without: bodies that another holder has too, and what it reads for another replica.
//!
//! A replica that is filled often replaces one that has just failed, and to fill it reads rows that nobody has read for long. If the
//! sender gave up its data too, no majority would be left to take either of them in. So the driver decides (`driver/damage.rs`).

use super::Group;
use crate::replication::fitness::DAMAGE_PAUSE_MS;
use crate::replication::shared::Shared;
use crate::replication::{Fatal, Token};

impl<T: Token> Group<T> {
    /// Takes note of a read that failed for damage, and goes on. Every other failure ends the node.
    pub(super) fn outlast(&mut self, failure: impl Into<Fatal>, shared: &mut Shared<T>) -> Result<(), Fatal> {
        match failure.into() {
            Fatal::Store(error) if error.is_damage() => {
                if !self.has_met_damage(shared) {
                    self.damaged_until_ms = shared.world.monotonic_ms + DAMAGE_PAUSE_MS;
                    self.leaves_lead = true;
                    shared.damage.get_or_insert((error.clone(), shared.world.monotonic_ms));
                    shared.out.damage = Some(error);
                }
                Ok(())
            }
            fatal => Err(fatal),
        }
    }

    /// Whether damage was met a moment ago. The replica then sends no snapshots or pages, and lets another one lead, which can.
    pub(super) fn has_met_damage(&self, shared: &Shared<T>) -> bool {
        shared.world.monotonic_ms < self.damaged_until_ms
    }
}
