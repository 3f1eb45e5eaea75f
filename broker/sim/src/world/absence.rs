//! One node is away for 10 seconds: the others serve meanwhile, and it catches up without a snapshot.

use cmq_broker::replication::calls::CALL_WITHIN_MS;
use cmq_broker::replication::{NodeId, Reply};

use super::{Phase, World};
use crate::disk::Loss;
use crate::finding::{Finding, Verdict};
use crate::history::{Action, OperationId};
use crate::tally::{Blow, Sight};

const AWAY_US: u64 = 10_000_000;
/// Time after that in which only clients reach a node that was cut off, microseconds.
const UNHEARD_US: u64 = 10_000;
/// Calls that come sooner after a node went away may fail, microseconds: votes may be split several times in a row.
const ELECTION_US: u64 = 2_000_000;

impl World {
    /// Keeps a node away, if the plan says so and the others are a majority that is well.
    pub(super) fn be_away(&mut self) -> Verdict {
        let Some(kind) = self.plan.absence else { return Ok(()) };
        self.phase = Phase::Calm;
        self.come_level()?;
        if self.running().len() < 3 || !self.may_mark() {
            return Ok(());
        }
        let (node, until_us) = (self.victim(), self.now_us + AWAY_US);
        let snapshots = self.tally.sights[Sight::Snapshot as usize];
        self.trace.note(self.now_us, || format!("node {node} is away: {kind}"));
        self.tally.sight(Sight::Absence);
        (self.phase, self.absent) = (Phase::Absence, Some((node, self.now_us)));
        self.node(node).down_until_us = until_us;
        match kind {
            Blow::Kill => _ = self.crash(node, Loss::None),
            Blow::PowerCut => _ = self.crash(node, Loss::Unsynced),
            Blow::Pause => {
                self.node(node).process().into_iter().for_each(|process| process.paused_until_us = until_us);
                // It wakes as the leader that it was, and hears its clients first.
                self.partition(node, false);
            }
            Blow::HungSync => self.node(node).hangs_until_us = until_us,
            _ => self.partition(node, kind == Blow::AsymmetricPartition),
        }
        self.run_for(AWAY_US)?;
        self.ask(None, node, Action::LookUp);
        self.run_for(UNHEARD_US)?;
        self.network.heal();
        self.phase = Phase::Calm;
        self.come_level()?;
        self.absent = None;
        if self.tally.sights[Sight::Snapshot as usize] > snapshots {
            return Err(Finding::new("10 s of absence need no snapshot", format!("node {node}: {kind}")));
        }
        Ok(())
    }

    /// The nodes that are not away answer in time, and for certain.
    pub(super) fn check_served(&mut self, node: NodeId, id: OperationId, reply: &Reply) {
        let Some((absent, since_us)) = self.absent else { return };
        let operation = self.history.operation(id);
        let wait_ms = if let Action::Receive { wait_ms, .. } = operation.action { wait_ms } else { 0 };
        let took_ms = (self.now_us - operation.asked_us) / 1_000;
        let has_failed =
            took_ms > wait_ms + CALL_WITHIN_MS || matches!(reply, Reply::NoLeader | Reply::Unknown);
        if has_failed && node != absent && since_us + ELECTION_US <= operation.asked_us {
            let detail =
                format!("node {node}, operation {id} after {took_ms} ms, without node {absent}: {reply:?}");
            self.find("no call waits over 3 s while a majority is well", detail);
        }
    }
}
