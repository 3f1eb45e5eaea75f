//! Engine version 4: removals are counted, and retention floors keep messages longer. Engine version 5 bounds the floors.

use std::collections::BTreeMap;

use cmq_engine::attributes::QueueId;
use cmq_engine::ledger::{RemovalCause, Removals};
use cmq_engine::shard::Shard;

use super::{Model, Queue};

/// How many messages went for each cause, and when the latest did. Dropped history is left out: the model knows no segments.
pub(crate) type Removed = BTreeMap<RemovalCause, (u64, u64)>;

#[derive(Clone, Debug, Default)]
pub(super) struct Floor {
    /// Retentions of other queues in milliseconds, the longest first, each with its end.
    holds: Vec<(u64, u64)>,
    restored_ms: u64,
    /// The latest send time that the queue has reported for its oldest message, rounded down to a sixteenth of the retention.
    head_ms: u64,
    is_bounded: bool,
}

impl Floor {
    fn hold(&mut self, retention_ms: u64, until_ms: u64) {
        let at = usize::from(self.holds.first().is_some_and(|(longest_ms, _)| retention_ms < *longest_ms));
        self.holds.resize(self.holds.len().max(at + 1), (0, 0));
        self.holds[at] = (self.holds[at].0.max(retention_ms), self.holds[at].1.max(until_ms));
        self.holds.dedup_by(|next, longest| next.1 <= longest.1);
    }

    fn end_holds(&mut self, now: u64) {
        self.holds.retain(|(_, until_ms)| *until_ms > now);
    }
}

fn end_of_hold(retention_ms: u64, now: u64) -> u64 {
    (now + 2 * retention_ms).next_multiple_of(retention_ms / 16)
}

fn removed_of(removals: Removals) -> Removed {
    let causes = RemovalCause::ALL.iter().filter(|cause| **cause != RemovalCause::HistoryDropped);
    let tallies = causes.map(|cause| (*cause, removals.of(*cause))).filter(|(_, tally)| tally.messages > 0);
    tallies.map(|(cause, tally)| (cause, (tally.messages, tally.latest_ms))).collect()
}

impl Queue {
    pub(super) fn own_retention_ms(&self) -> u64 {
        u64::from(self.attributes.settings.retention_seconds) * 1_000
    }

    fn retention_ms(&self) -> u64 {
        self.floor.holds.iter().fold(self.own_retention_ms(), |most, (held_ms, _)| most.max(*held_ms))
    }

    /// From when a retention counts for a message.
    pub(super) fn start_ms(&self, sent_ms: u64, retention_ms: u64) -> u64 {
        let start_ms = sent_ms.max(self.floor.restored_ms);
        let head_start_ms = self.floor.head_ms.saturating_sub(start_ms);
        start_ms + if self.floor.is_bounded { head_start_ms.min(retention_ms) } else { head_start_ms }
    }

    pub(super) fn expires_ms(&self, sent_ms: u64) -> u64 {
        let all = self.floor.holds.iter().copied().chain([(self.own_retention_ms(), u64::MAX)]);
        all.map(|(held_ms, until_ms)| until_ms.min(self.start_ms(sent_ms, held_ms) + held_ms))
            .max()
            .unwrap_or(0)
    }

    pub(super) fn begin_redrive(&mut self, is_version_5: bool, now: u64) {
        if is_version_5 {
            self.floor.head_ms = now;
        } else {
            self.floor.restored_ms = now;
        }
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

    /// How many messages a queue has lost for a cause.
    pub(crate) fn counted(&self, id: QueueId, cause: RemovalCause) -> u64 {
        self.queues.get(&id).and_then(|queue| queue.removed.get(&cause)).map_or(0, |(messages, _)| *messages)
    }

    pub(super) fn pass_retention_on(&mut self, source: QueueId, target: QueueId, age_ms: u64, now: u64) {
        if !self.is_version_4 {
            return;
        }
        let source = &self.queues[&source];
        let (mut passed, source_ms) = (source.floor.clone(), source.own_retention_ms());
        if age_ms < source.retention_ms() / 2 {
            passed.head_ms = 0;
        }
        let target = self.queues.get_mut(&target).expect("the target is there");
        let (own_ms, floor, mut until_ms) = (target.own_retention_ms(), &mut target.floor, u64::MAX);
        if self.is_version_5 {
            passed.end_holds(now);
            floor.end_holds(now);
            until_ms = end_of_hold(own_ms.max(source_ms), now);
        }
        passed
            .holds
            .iter()
            .chain([&(source_ms, until_ms)])
            .for_each(|(held_ms, until_ms)| floor.hold(*held_ms, *until_ms));
        floor.restored_ms = floor.restored_ms.max(passed.restored_ms);
        floor.head_ms = floor.head_ms.max(passed.head_ms);
    }

    /// Goes on with engine version 5.
    pub(crate) fn bound_floors(&mut self, now: u64) {
        self.is_version_5 = true;
        for queue in self.queues.values_mut() {
            let (own_ms, floor) = (queue.own_retention_ms(), &mut queue.floor);
            (floor.restored_ms, floor.is_bounded) = (floor.restored_ms.max(floor.head_ms), true);
            floor
                .holds
                .iter_mut()
                .for_each(|(held_ms, until_ms)| *until_ms = end_of_hold(own_ms.max(*held_ms), now));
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
            let (own_ms, now, floor) = (queue.own_retention_ms(), shard.stamp_ms(), &mut queue.floor);
            // A shard notices the end of a floor only when it touches the queue.
            let in_force_ms = u64::from(shard.retention_seconds(*id).expect("the queue is there")) * 1_000;
            floor.holds.retain(|(held_ms, until_ms)| {
                *until_ms > now || *held_ms == in_force_ms && *held_ms > own_ms
            });
            let has_ended = floor.holds.is_empty() && floor.restored_ms.max(floor.head_ms) + own_ms <= now;
            if held == 0 || has_ended && !shard.retention_floor(*id).is_set() {
                *floor = Floor::default();
            }
            floor.is_bounded = self.is_version_5;
            assert_eq!(in_force_ms, queue.retention_ms());
            if !queue.floor.holds.is_empty()
                && let Some(oldest_ms) = shard.oldest_in_line_ms(*id).filter(|_| held > 0)
            {
                let step_ms = in_force_ms / 16;
                queue.floor.head_ms = queue.floor.head_ms.max(oldest_ms / step_ms * step_ms);
            }
        }
    }
}
