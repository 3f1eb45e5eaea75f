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
    /// The latest send time that the queue has reported for its oldest message, rounded down to a sixteenth of the retention.
    head_ms: u64,
}

impl Floor {
    pub(super) fn start_ms(self) -> u64 {
        self.restored_ms.max(self.head_ms)
    }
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

    pub(super) fn pass_retention_on(&mut self, source: QueueId, target: QueueId, age_ms: u64) {
        if self.is_version_4 {
            let source = &self.queues[&source];
            let (retention_seconds, restored_ms) = (source.retention_seconds(), source.floor.restored_ms);
            let head_ms = if age_ms < u64::from(retention_seconds) * 500 { 0 } else { source.floor.head_ms };
            let floor = &mut self.queues.get_mut(&target).expect("the target is there").floor;
            floor.retention_seconds = floor.retention_seconds.max(retention_seconds);
            floor.restored_ms = floor.restored_ms.max(restored_ms);
            floor.head_ms = floor.head_ms.max(head_ms);
        }
    }

    pub(crate) fn restart_retention(&mut self, now: u64) {
        self.queues.values_mut().for_each(|queue| queue.floor.restored_ms = now);
    }

    /// Ends the floors of empty queues, lets those of dead-letter queues follow their oldest message, and compares the counts.
    pub(crate) fn check_ledgers(&mut self, shard: &Shard) {
        assert_eq!(removed_of(shard.removals()), self.removed);
        for (id, queue) in &mut self.queues {
            let (ledger, held) =
                (shard.ledger(*id).expect("the queue is there"), crate::model::world::held(shard, *id));
            assert_eq!(removed_of(ledger.removals), queue.removed);
            assert!(ledger.balances(if self.is_version_4 { held } else { 0 }), "{ledger:?} with {held} held");
            if held == 0 {
                queue.floor = Floor::default();
            } else if queue.floor.retention_seconds > 0
                && let Some(oldest_ms) = shard.counts(*id).and_then(|counts| counts.oldest_ms)
            {
                let step_ms = u64::from(queue.retention_seconds()) * 1_000 / 16;
                queue.floor.head_ms = queue.floor.head_ms.max(oldest_ms / step_ms * step_ms);
            }
        }
    }
}
