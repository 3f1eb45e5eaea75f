//! What keeps the balancing of leaders from flapping: waits after a node's faults, and between repeats of a transfer.
//!
//! A graceful stop is no fault, because the node transfers its leaderships first. So a rollout leaves no node on probation.

use std::collections::BTreeMap;

use super::balance::Move;
use crate::NodeId;

/// Milliseconds for which a node must be healthy before it gets a shard. One that has just started needs them to notice that it lags.
const HEALTHY_FOR_MS: u64 = 3_000;
/// Milliseconds for which a node gets no shard after its first fault.
///
/// Beyond it: the broker leads its share again. Repeated faults make the wait longer, up to a minute.
const AFTER_FAULT_MS: u64 = 10_000;
/// Milliseconds before the first repeat of a transfer.
const REPEAT_MS: u64 = 3_000;
/// The factor by which both waits grow with each recurrence.
const GROWTH: u64 = 3;
/// Milliseconds after which a leader that misses a member counts as partitioned; a little less than it takes to step aside.
const PARTITIONED_FOR_MS: u64 = 3_500;

/// An exponential backoff.
#[derive(Clone, Copy, Debug, Default)]
struct Backoff {
    wait_ms: u64,
    until_ms: u64,
}

impl Backoff {
    /// Starts the wait again. It grows only if it had ended, so that a lasting fault counts once.
    fn restart(&mut self, least_ms: u64, most_ms: u64, now_ms: u64) {
        let factor = if self.is_over(now_ms) { GROWTH } else { 1 };
        self.wait_ms = (factor * self.wait_ms).max(least_ms).min(most_ms);
        self.until_ms = now_ms.saturating_add(self.wait_ms);
    }

    fn is_over(&self, now_ms: u64) -> bool {
        self.until_ms <= now_ms
    }
}

/// What this node sees of the members at one tick.
#[derive(Debug)]
pub(crate) struct Observation {
    /// Nodes that are fit, keep up and stay.
    pub(crate) healthy: Vec<NodeId>,
    /// Nodes that are unfit, or have fallen silent as leaders.
    pub(crate) faulty: Vec<NodeId>,
    /// Nodes that miss a member which this one reaches.
    pub(crate) partitioned: Vec<NodeId>,
}

/// The recent history of the members, and of this node's transfers.
#[derive(Debug)]
pub(crate) struct Probation {
    /// The longest wait. A backoff is forgotten as long after its end.
    calm_ms: u64,
    healthy_since_ms: BTreeMap<NodeId, u64>,
    partitioned_since_ms: BTreeMap<NodeId, u64>,
    faults: BTreeMap<NodeId, Backoff>,
    moves: BTreeMap<Move, Backoff>,
}

impl Probation {
    pub(crate) fn new(calm_ms: u64) -> Self {
        Self {
            calm_ms,
            healthy_since_ms: BTreeMap::new(),
            partitioned_since_ms: BTreeMap::new(),
            faults: BTreeMap::new(),
            moves: BTreeMap::new(),
        }
    }

    pub(crate) fn observe(&mut self, seen: Observation, leaders: &[Option<NodeId>], now_ms: u64) {
        let calm_ms = self.calm_ms;
        let is_recent = |backoff: &Backoff| now_ms < backoff.until_ms.saturating_add(calm_ms);
        self.faults.retain(|_, backoff| is_recent(backoff));
        self.moves.retain(|_, backoff| is_recent(backoff));

        self.healthy_since_ms.retain(|node, _| seen.healthy.contains(node));
        for node in seen.healthy {
            self.healthy_since_ms.entry(node).or_insert(now_ms);
        }
        for node in seen.faulty {
            self.faults.entry(node).or_default().restart(AFTER_FAULT_MS, calm_ms, now_ms);
        }

        self.partitioned_since_ms.retain(|node, _| seen.partitioned.contains(node));
        // Any other node may have just started, and still be connecting.
        let counts = |node: &NodeId| leaders.contains(&Some(*node)) || self.faults.contains_key(node);
        for node in seen.partitioned.into_iter().filter(counts) {
            self.partitioned_since_ms.entry(node).or_insert(now_ms);
        }
        // A leader that stepped aside for a broken link will not do so again for `calm_ms`, so it must get no shard for as long.
        for (node, since_ms) in &self.partitioned_since_ms {
            if since_ms + PARTITIONED_FOR_MS <= now_ms {
                self.faults.entry(*node).or_default().restart(calm_ms, calm_ms, now_ms);
            }
        }
    }

    /// Restarts the time for which a node must be healthy. If the node has ended, its last pulse expires meanwhile.
    pub(crate) fn disconnected(&mut self, node: NodeId) {
        self.healthy_since_ms.remove(&node);
    }

    /// Whether a node may be given shards.
    pub(crate) fn trusts(&self, node: NodeId, now_ms: u64) -> bool {
        let healthy_for_ms = HEALTHY_FOR_MS.min(self.calm_ms);
        self.healthy_since_ms.get(&node).is_some_and(|since_ms| since_ms + healthy_for_ms <= now_ms)
            && self.faults.get(&node).is_none_or(|backoff| backoff.is_over(now_ms))
    }

    /// Whether a transfer may be tried. One that failed or was undone, for whatever reason, is repeated ever more rarely.
    pub(crate) fn allows(&self, planned: Move, now_ms: u64) -> bool {
        self.moves.get(&planned).is_none_or(|backoff| backoff.is_over(now_ms))
    }

    pub(crate) fn tried(&mut self, planned: Move, now_ms: u64) {
        self.moves.entry(planned).or_default().restart(REPEAT_MS, self.calm_ms, now_ms);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::GroupId;

    #[test]
    fn a_transfer_that_never_lasts_ends_up_being_tried_once_a_minute() {
        let (mut probation, planned) = (Probation::new(60_000), Move { shard: GroupId(1), to: 2 });
        let mut tries = Vec::new();
        for second in (0..200).chain(300..305) {
            let nothing = Observation { healthy: vec![], faulty: vec![], partitioned: vec![] };
            probation.observe(nothing, &[], 1_000 * second);
            if probation.allows(planned, 1_000 * second) {
                probation.tried(planned, 1_000 * second);
                tries.push(second);
            }
        }
        assert_eq!(tries, [0, 3, 12, 39, 99, 159, 300, 303]);
    }
}
