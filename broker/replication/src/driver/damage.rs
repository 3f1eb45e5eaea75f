//! Whether a node ends for damage that it could go on with (`group/damage.rs`).

use super::Driver;
use crate::leadership::fitness::DAMAGE_PAUSE_MS;
use crate::leadership::pulse::PRESENT_MS;
use crate::{Fatal, NodeId, Token};

impl<T: Token> Driver<T> {
    /// Fails with the damage if the others can replace the data of this node. Otherwise they need its vote.
    ///
    /// They must have a majority from the moment of the damage until a while later. Damage often shows just when another node has failed,
    /// and still seems present; when its pod is evicted, and goes on for some seconds; or when it has met damage too.
    pub(super) fn end_if_damaged(&mut self) -> Result<(), Fatal> {
        let Some((error, met_ms)) = self.shared.damage.take() else { return Ok(()) };
        let (pulses, now_ms) = (&self.shared.pulses, self.shared.world.monotonic_ms);
        let from_ms = met_ms + DAMAGE_PAUSE_MS;
        if self.are_majority(pulses.reliable_after(from_ms)) {
            return Err(error.into());
        }
        if now_ms < from_ms + PRESENT_MS && self.are_majority(pulses.hearing(now_ms)) {
            self.shared.damage = Some((error, met_ms));
            return Ok(());
        }
        tracing::error!(
            "{error}: this broker goes on, because the others have no majority without it; see \
             docs/cluster.md#damaged-data"
        );
        Ok(())
    }

    /// Whether those of some nodes that are to stay are a majority of every group, and one of them could lead it.
    fn are_majority(&self, nodes: impl Iterator<Item = NodeId>) -> bool {
        let staying = Vec::from_iter(nodes.filter(|node| self.shared.placement.wanted().contains(node)));
        self.groups.iter().all(|group| group.could_be_led_by(&staying, &self.shared))
    }
}
