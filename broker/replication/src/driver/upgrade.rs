//! Runs the timer of an upgrade, and shows how far the upgrade is.

use cmq_storage::Tree;

use super::Driver;
use crate::Token;
use crate::log::keys;
use crate::membership::upgrade::EngineWait;

/// Milliseconds between two turns of an idle broker without peers, while its upgrade waits.
const IDLE_TURN_MS: u64 = 1_000;

impl<T: Token> Driver<T> {
    /// The engine version that rules the catalogue; and what the newest one that this node knows waits for, if that is newer.
    pub fn engine(&self) -> (u32, Option<EngineWait>) {
        (self.ruling_engine(), self.pending_engine().map(|version| self.engine_wait(version)))
    }

    /// What an engine version that is not in force waits for.
    pub fn engine_wait(&self, version: u32) -> EngineWait {
        self.shared.upgrade.wait(version, self.shared.now_ms())
    }

    /// Whether the catalogue and all shards on this node have reached an engine version.
    pub fn has_reached_engine(&self, version: u32) -> bool {
        self.groups.iter().all(|group| group.machine().engine().number >= version)
    }

    pub(crate) fn ruling_engine(&self) -> u32 {
        self.groups[0].machine().engine().number
    }

    fn pending_engine(&self) -> Option<u32> {
        Some(*self.shared.config.engines.end()).filter(|newest| *newest > self.ruling_engine())
    }

    pub(super) fn advance_upgrade(&mut self) {
        let ruling = self.ruling_engine();
        let shared = &mut self.shared;
        let members =
            self.groups[0].raft().nodes().chain(shared.topology.placement().wanted().iter().copied());
        let others = members.filter(|member| *member != shared.config.node).collect();
        shared.upgrade.advance(&others, shared.now_ms());
        if let Some(row) = shared.upgrade.row_to_keep(ruling) {
            shared.batch.put(Tree::Meta, keys::UPGRADE.into(), row);
        }
    }

    /// When the timer needs a turn: a broker without peers does not tick while it is idle.
    pub(super) fn upgrade_wake_ms(&self) -> Option<u64> {
        self.pending_engine().map(|_| self.next_tick_ms + IDLE_TURN_MS)
    }
}
