//! Engine version 4: removals are counted, and retention floors keep messages longer.

use std::collections::BTreeMap;

use cmq_engine::attributes::QueueId;
use cmq_engine::ledger::{RemovalCause, Removals};
use cmq_engine::shard::Shard;

use super::{Model, Queue};

/// How many messages went for each cause, and when the latest did. Dropped history is left out: the model knows no segments.
pub(crate) type Removed = BTreeMap<RemovalCause, (u64, u64)>;

#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Floor {
    retention_seconds: u32,
    pub(super) restored_ms: u64,
}

fn removed_of(removals: Removals) -> Removed {
    let causes = RemovalCause::ALL.iter().filter(|cause| **cause != RemovalCause::HistoryDropped);
    let tallies = causes.map(|cause| (*cause, removals.of(*cause))).filter(|(_, tally)| tally.messages > 0);
    tallies.map(|(cause, tally)| (cause, (tally.messages, tally.latest_ms))).collect()
}

impl Queue {
    pub(super) fn retention_seconds(&self) -> u32 {
        self.attributes.retention_seconds.max(self.floor.retention_seconds)
    }
}

impl Model {
    pub(super) fn count_removed(&mut self, id: QueueId, cause: RemovalCause, messages: u64, now: u64) {
        let Some(queue) = self.queues.get_mut(&id).filter(|_| self.is_version_4 && messages > 0) else {
            return;
        };
        for removed in [&mut queue.removed, &mut self.removed] {
            let (count, latest_ms) = removed.entry(cause).or_default();
            (*count, *latest_ms) = (*count + messages, now);
        }
    }

    pub(super) fn pass_retention_on(&mut self, source: QueueId, target: QueueId) {
        if self.is_version_4 {
            let source = &self.queues[&source];
            let (retention_seconds, restored_ms) = (source.retention_seconds(), source.floor.restored_ms);
            let floor = &mut self.queues.get_mut(&target).expect("the target is there").floor;
            floor.retention_seconds = floor.retention_seconds.max(retention_seconds);
            floor.restored_ms = floor.restored_ms.max(restored_ms);
        }
    }

    pub(crate) fn restart_retention(&mut self, now: u64) {
        self.queues.values_mut().for_each(|queue| queue.floor.restored_ms = now);
    }

    /// Ends the floors of empty queues, and compares the counts.
    pub(crate) fn check_ledgers(&mut self, shard: &Shard) {
        assert_eq!(removed_of(shard.removals()), self.removed);
        for (id, queue) in &mut self.queues {
            let (ledger, held) =
                (shard.ledger(*id).expect("the queue is there"), crate::world::held(shard, *id));
            assert_eq!(removed_of(ledger.removals), queue.removed);
            assert!(ledger.balances(if self.is_version_4 { held } else { 0 }), "{ledger:?} with {held} held");
            if held == 0 {
                queue.floor = Floor::default();
            }
        }
    }
}
