//! Whether a node ends for damage that it could go on with (`group/damage.rs`).

use super::Driver;
use crate::replication::{Fatal, Token};

impl<T: Token> Driver<T> {
    /// Fails with the damage of this turn if the others can replace the data of this node. Otherwise they need its vote.
    pub(super) fn end_if_damaged(&mut self) -> Result<(), Fatal> {
        let Some(error) = self.shared.damage.take() else { return Ok(()) };
        let others = || {
            let present = self.shared.pulses.present(self.shared.world.monotonic_ms, |pulse| pulse.hears_you);
            present.filter(|node| self.shared.placement.wanted().contains(node))
        };
        if self.groups.iter().all(|group| group.has_majority(others())) {
            return Err(error.into());
        }
        tracing::error!(
            "{error}: this broker goes on, because the others have no majority without it; see \
             docs/cluster.md#damaged-data"
        );
        self.shared.out.damage = Some(error);
        Ok(())
    }
}
