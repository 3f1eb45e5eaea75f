//! Conservation: each message that entered a queue is held, deleted, moved or counted, on every replica and after every restart.

use std::collections::BTreeMap;

use cmq_engine::attributes::QueueId;
use cmq_engine::ledger::RemovalCause;
use cmq_engine::shard::Shard;
use cmq_engine::version::LEDGER_SINCE;
use cmq_replication::driver::Driver;
use cmq_replication::{GroupId, NodeId};

use super::World;
use crate::finding::{Finding, Verdict};
use crate::history::Action;

/// A replica is checked at each so many entries, and when it starts. A ledger that does not balance never does again.
pub(super) const CHECK_EVERY: u64 = 8;

/// For each queue of each shard, the newest entry at which its ledger was checked, and how many messages had entered by then.
#[derive(Debug, Default)]
pub(super) struct Ledgers(BTreeMap<(GroupId, QueueId), (u64, u64)>);

impl Ledgers {
    fn check(&mut self, group: GroupId, index: u64, shard: &Shard) -> Verdict {
        for queue in shard.queues().filter(|_| shard.engine().number >= LEDGER_SINCE) {
            let (Some(ledger), Some(counts)) = (shard.ledger(queue), shard.counts(queue)) else { continue };
            let detail =
                || format!("group {}, entry {index}, queue {}: {ledger:?}, {counts:?}", group.0, queue.0);
            if !ledger.balances(counts.active + counts.in_flight + counts.delayed) {
                return Err(Finding::new("every message is accounted for", detail()));
            }
            let newest = self.0.entry((group, queue)).or_default();
            if index >= newest.0 {
                if ledger.entered < newest.1 {
                    return Err(Finding::new("counts never go back", detail()));
                }
                *newest = (index, ledger.entered);
            }
        }
        Ok(())
    }
}

impl World {
    /// Checks the replica of a shard that has applied the entry `index`.
    pub(super) fn check_ledgers(&mut self, id: NodeId, group: GroupId, index: u64) {
        let shards = self.nodes[id as usize - 1].driver().into_iter().flat_map(Driver::shard_machines);
        let shard = (1..).zip(shards).find(|(number, _)| *number == group.0);
        if let Some(Err(finding)) = shard.map(|(_, shard)| self.ledgers.check(group, index, shard)) {
            self.find(finding.rule, format!("node {id}, {}", finding.detail));
        }
    }

    /// No more messages are counted as discarded than operators have asked for.
    pub(super) fn check_discards(&self) -> Verdict {
        let operations = self.history.operations.iter();
        let removes = |action: &&Action| matches!(action, Action::RemoveOne(_) | Action::EraseOne(_));
        let asked = operations.map(|operation| &operation.action).filter(removes).count() as u64;
        for driver in self.drivers() {
            let counted: u64 = driver
                .shard_machines()
                .map(|shard| shard.removals().of(RemovalCause::Removed).messages)
                .sum();
            if counted > asked {
                return Err(Finding::new(
                    "only removals are counted",
                    format!("{counted} of {asked} discards"),
                ));
            }
        }
        Ok(())
    }
}
