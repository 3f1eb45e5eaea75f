//! Whether a replica can answer in time. A follower answers its clients by its own log, so it must keep up with its leader.

use super::Group;
use crate::replication::calls::CALL_WITHIN_MS;
use crate::replication::shared::Shared;
use crate::replication::{NodeId, Token};

/// Milliseconds that a follower may take to apply what its leader has applied.
const LAG_MS_MAX: u64 = 2_000;

/// How long a replica takes for what its leader has.
#[derive(Debug, Default)]
pub(super) struct Lag {
    /// An entry that the leader has applied, and when it said so, monotonic milliseconds.
    goal: Option<(u64, u64)>,
    /// It stays so until a goal is reached in time: to reach an old one says nothing.
    is_too_long: bool,
}

impl Lag {
    fn look(&mut self, applied: u64, now_ms: u64) {
        let Some((index, since_ms)) = self.goal else { return };
        let is_late = since_ms + LAG_MS_MAX <= now_ms;
        if applied >= index {
            // It may have been paused, and have had the entry all the time.
            (self.goal, self.is_too_long) = (None, self.is_too_long && is_late);
        } else {
            self.is_too_long |= is_late;
        }
    }
}

impl<T: Token> Group<T> {
    /// Takes note of the newest entry that a member has applied.
    pub(crate) fn hear_applied(&mut self, from: NodeId, index: u64, now_ms: u64) {
        // After a repair a leader may have less than the one before.
        if self.leader() == Some(from) && self.lag.goal.is_none_or(|(goal, _)| index < goal) {
            self.lag.goal = Some((index, now_ms));
        }
    }

    pub(super) fn look_at_lag(&mut self, now_ms: u64) {
        if self.leads() {
            self.lag = Lag::default();
        }
        self.lag.look(self.applied().0, now_ms);
    }

    /// Whether this replica is too far behind for its clients.
    pub(crate) fn lags(&self) -> bool {
        self.lag.is_too_long
    }

    /// Whether a receive would get its messages only after its caller has given up: this node does not hear its leader, or it leads and
    /// an entry has waited too long for the others. Each new try of the client would be counted too, until the messages are dead letters
    /// that nobody has seen. So receives wait outside the log, as they do while there is no leader. Those that got an entry before the
    /// stall showed still count once.
    pub(crate) fn holds_back_receives(&self, shared: &Shared<T>) -> bool {
        if !self.is_serving() {
            return !self.is_in_touch();
        }
        let committed = self.raw.raft.raft_log.committed;
        let oldest = self.proposals.iter().find(|proposal| proposal.index > committed);
        !shared.is_alone
            && oldest.is_some_and(|oldest| oldest.proposed_ms + CALL_WITHIN_MS <= shared.world.monotonic_ms)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_goal_that_is_reached_in_time_ends_a_lag() {
        let mut lag = Lag::default();
        let mut look = |goal, applied, now_ms| {
            lag.goal = Some(goal);
            lag.look(applied, now_ms);
            lag.is_too_long
        };
        assert!(!look((10, 0), 10, 5_000), "it was paused, and had the entry");
        assert!(!look((20, 5_000), 19, 6_999));
        assert!(look((20, 5_000), 19, 7_000));
        assert!(look((20, 5_000), 20, 8_000), "the leader is further by now");
        assert!(look((30, 8_000), 29, 9_000));
        assert!(!look((30, 8_000), 30, 9_999));
    }
}
