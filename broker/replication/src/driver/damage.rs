//! Whether a node stops for corruption that it could survive ([`crate::integrity::corruption`]).

use super::Driver;
use crate::leadership::pulse::Pulses;
use crate::{Fatal, NodeId, Token};

impl<T: Token> Driver<T> {
    /// Fails if this node has found corruption, and other nodes that are to stay could elect a leader in every group.
    pub(super) fn end_if_damaged(&mut self) -> Result<(), Fatal> {
        let (wanted, now_ms) = (self.shared.topology.placement().wanted(), self.shared.now_ms());
        let is_quorum = |mut nodes: Vec<NodeId>, pulses: &Pulses| {
            nodes.retain(|node| wanted.contains(node));
            self.groups.iter().all(|group| group.raft().could_be_led_by(&nodes, pulses, now_ms))
        };
        Ok(self.shared.health.judge_corruption(now_ms, is_quorum)?)
    }
}
