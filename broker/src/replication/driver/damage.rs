//! Whether a node ends for damage that it could go on with (`group/damage.rs`).

use super::Driver;
use crate::replication::fitness::DAMAGE_PAUSE_MS;
use crate::replication::pulse::PRESENT_MS;
use crate::replication::{Fatal, Token};

impl<T: Token> Driver<T> {
    /// Fails with the damage if the others can replace the data of this node. Otherwise they need its vote.
    ///
    /// Only those count that are heard a while later. Damage often shows just when another node has failed, and still seems present; when
    /// its pod is evicted, and goes on for some seconds; or when it has met damage too.
    pub(super) fn end_if_damaged(&mut self) -> Result<(), Fatal> {
        let Some((error, met_ms)) = self.shared.damage.take() else { return Ok(()) };
        let from_ms = met_ms + DAMAGE_PAUSE_MS;
        let others = || {
            self.shared
                .pulses
                .reliable_after(from_ms)
                .filter(|node| self.shared.placement.wanted().contains(node))
        };
        if self.groups.iter().all(|group| group.has_majority(others())) {
            return Err(error.into());
        }
        if self.shared.world.monotonic_ms < from_ms + PRESENT_MS {
            self.shared.damage = Some((error, met_ms));
            return Ok(());
        }
        tracing::error!(
            "{error}: this broker goes on, because the others have no majority without it; see \
             docs/cluster.md#damaged-data"
        );
        Ok(())
    }
}
