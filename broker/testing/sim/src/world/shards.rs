//! Shards are added while clients work, whatever else goes on.

use cmq_engine::catalogue::Catalogue;
use cmq_replication::driver::Driver;
use cmq_replication::{GroupId, NodeId, PeerBody, PeerMessage, Reply};

use super::{Phase, World};
use crate::history::{Action, OperationId};

impl World {
    /// Now and then an order of more shards. Often one node hears of them seconds after the others use them.
    pub(super) fn order_shards(&mut self) -> Option<Action> {
        if self.phase != Phase::Storm || self.shards >= self.plan.shards {
            return None;
        }
        let founders = self.nodes.iter().filter(|node| node.is_invited && node.number <= self.plan.replicas);
        let has_founders = 2 * founders.count() as u64 > self.plan.replicas;
        // Where members change, the last one is for the time when most founders are gone.
        let most = self.plan.shards - u16::from(has_founders && self.plan.changes_members());
        if self.shards >= most || self.rng.u8(..if has_founders { 150 } else { 20 }) > 0 {
            return None;
        }
        let machine = self.rng.u64(1..=self.plan.machines);
        if self.uninformed.1 <= self.now_us && self.is_led() && !self.node(machine).serves(GroupId::CATALOGUE)
        {
            self.uninformed = (machine, self.now_us + self.rng.u64(2_000_000..8_000_000));
        }
        Some(Action::Grow(self.rng.u16(self.shards + 1..=most)))
    }

    /// Whether a message gets lost that could tell a machine of new shards.
    pub(super) fn is_withheld(&self, machine: NodeId, message: &PeerMessage) -> bool {
        let (uninformed, until_us) = self.uninformed;
        let is_of_catalogue =
            message.group == GroupId::CATALOGUE && matches!(message.body, PeerBody::Raft(_));
        is_of_catalogue && machine == uninformed && self.now_us < until_us && self.phase == Phase::Storm
    }

    /// A node may be the first that has more shards.
    pub(super) fn note_shards(&mut self, node: NodeId) {
        let shards = self.node(node).driver().and_then(Driver::catalogue).map_or(1, Catalogue::shards);
        self.shards = self.shards.max(shards);
    }

    /// The message groups of a queue stay on the shards that there were when it was created.
    pub(super) fn note_homes(&mut self, node: NodeId, id: OperationId, reply: &Reply) {
        if let Action::Create(queue) = self.history.operation(id).action
            && let Reply::Catalogue(Ok(Some(created))) = reply
            && let Some(catalogue) = self.nodes[node as usize - 1].driver().and_then(Driver::catalogue)
            && let Some(entry) = catalogue.queues().find(|entry| entry.id == *created)
        {
            self.history.queues[queue].shards = entry.shards;
        }
    }
}
