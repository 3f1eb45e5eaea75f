//! Whether a replica can answer in time. A follower answers its clients by its own log, so it must keep up with its leader.

use super::Group;
use crate::requests::forwarder::CALL_WITHIN_MS;
use crate::shared::Shared;
use crate::{NodeId, Token};

/// Milliseconds that a follower may take to apply what its leader has applied.
const LAG_MS_MAX: u64 = 2_000;
/// Milliseconds after the loss of a leader in which a follower is level with the next one, also if a first election fails.
const NEW_LEADER_MS: u64 = 3_000;
/// Milliseconds for which a replica leaves receives to others, after it got no bodies for one. Probes and clients need time to notice.
const BORROW_PAUSE_MS: u64 = 15_000;

/// How long a replica takes for what its leader has.
#[derive(Debug, Default)]
pub(super) struct Lag {
    /// An entry that another member has applied, and from when the time for it counts, monotonic milliseconds.
    goal: Option<(u64, u64)>,
    /// It stays so until a goal is reached in time: to reach an old one says nothing.
    is_too_long: bool,
    /// Until when no bodies are expected from others, and in which term.
    misses_bodies: Option<(u64, u64)>,
    /// When the last ones came.
    bodies_ms: Option<u64>,
}

impl Lag {
    fn hear_leader(&mut self, index: u64, now_ms: u64) {
        // After a repair a leader may have less than the one before.
        let kept = self.goal.filter(|(goal, _)| *goal <= index);
        self.goal = Some(kept.map_or((index, now_ms), |(goal, since_ms)| (goal, since_ms.min(now_ms))));
    }

    /// What the leader says may be stuck behind its entries. But it may also have failed, and the next one needs its time. So such a goal
    /// is too easy to end a lag.
    fn hear_follower(&mut self, index: u64, now_ms: u64) {
        if !self.is_too_long {
            self.goal.get_or_insert((index, now_ms + NEW_LEADER_MS));
        }
    }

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
        if self.leader() == Some(from) {
            self.lag.hear_leader(index, now_ms);
        } else if index > self.applied().0 {
            self.lag.hear_follower(index, now_ms);
        }
    }

    /// Takes note that the bodies for a receive did not come in time. If no others came either, the next receives would be counted in vain too.
    pub(super) fn miss_bodies(&mut self, now_ms: u64) {
        if self.lag.bodies_ms.is_none_or(|came_ms| came_ms + 2 * CALL_WITHIN_MS <= now_ms) {
            self.lag.misses_bodies = Some((now_ms + BORROW_PAUSE_MS, self.raw.raft.term));
        }
    }

    /// Takes note that nothing came of a receive that the leader has. It lends the bodies first, so a witness that does not get them
    /// does not even hear what the others have committed.
    pub(crate) fn miss_receive(&mut self, now_ms: u64) {
        if !self.is_holder() && self.lag.goal.is_some() {
            self.miss_bodies(now_ms);
        }
    }

    /// Takes note that bodies come, late or not. This node may only have been paused, or the holders busy.
    pub(super) fn note_bodies(&mut self, now_ms: u64) {
        (self.lag.misses_bodies, self.lag.bodies_ms) = (None, Some(now_ms));
    }

    pub(super) fn look_at_lag(&mut self, now_ms: u64) {
        if self.leads() {
            self.lag = Lag::default();
        }
        self.lag.misses_bodies.take_if(|(until_ms, term)| *until_ms <= now_ms || *term != self.raw.raft.term);
        self.lag.look(self.applied().0, now_ms);
    }

    /// Whether this replica is too far behind for its clients, or gets no bodies for them.
    pub(crate) fn lags(&self) -> bool {
        self.lag.is_too_long || self.lag.misses_bodies.is_some()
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
    fn a_steady_lag_shows_whoever_reports_first_and_stays_when_the_leader_falls_silent() {
        let [follower, leader] = [Lag::hear_follower, Lag::hear_leader];
        for reports in [[follower, leader], [leader, follower]] {
            let mut lag = Lag::default();
            for second in 4..40 {
                let now_ms = 1_000 * second;
                lag.look(second - 4, now_ms);
                assert!(lag.is_too_long || second < 7, "after {second} s");
                let reports = if second < 20 { &reports[..] } else { &[follower] };
                reports.iter().for_each(|hear| hear(&mut lag, second, now_ms));
            }
        }
    }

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
