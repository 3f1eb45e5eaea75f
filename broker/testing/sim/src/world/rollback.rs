//! A volume is rolled back at the worst moment: two nodes have committed without the third, one of them gets an older copy of its
//! volume, and the other one is down.
//!
//! It is no fault of the storm, because the third must have heard the node after the copy was made. Else nobody could know.

use std::sync::Arc;

use super::{Phase, World};
use crate::disk::Loss;
use crate::finding::Verdict;
use crate::tally::Sight;

/// Time in which what is in a log is applied, microseconds.
const APPLIED_US: u64 = 1_000_000;
/// Time in which the others hear how far a node is, and write it down, microseconds.
const REPORTED_US: u64 = 4_000_000;
/// Time in which two nodes elect and commit, microseconds.
const COMMITTED_US: u64 = 3_000_000;

impl World {
    /// Rolls a volume back, if the plan says so and all are well. The usual rules judge what comes of it.
    pub(super) fn roll_back(&mut self) -> Verdict {
        if !self.plan.has_rollback || !self.may_mark() {
            return Ok(());
        }
        self.phase = Phase::Calm;
        self.come_level()?;
        let mut nodes = [1, 2, 3];
        self.rng.shuffle(&mut nodes);
        let [restored, ahead, behind] = nodes;
        let copy = Arc::new(self.node(restored).disk.snapshot());
        self.run_for(APPLIED_US)?;
        let copied = self.replicas.applied();
        self.phase = Phase::Absence;
        self.run_for(APPLIED_US)?;
        self.phase = Phase::Calm;
        if self.replicas.applied() == copied {
            return Ok(());
        }
        self.run_for(REPORTED_US)?;

        self.phase = Phase::Absence;
        if self.rng.bool() {
            self.partition(behind, false);
        } else {
            self.node(behind).down_until_us = self.now_us + COMMITTED_US;
            self.crash(behind, Loss::None);
        }
        self.run_for(COMMITTED_US)?;

        self.trace.note(self.now_us, || format!("the volume of node {restored} is rolled back"));
        self.tally.sight(Sight::RolledBack);
        self.node(ahead).down_until_us = self.now_us + self.rng.u64(..3 * COMMITTED_US);
        self.crash(ahead, Loss::Unsynced);
        self.crash(restored, Loss::None);
        let node = self.node(restored);
        (node.disk, node.is_marked) = (copy, true);
        self.rolled_back = Some(node.number);
        self.network.heal();
        self.run_for(COMMITTED_US)?;
        self.phase = Phase::Calm;
        self.come_level()
    }
}
