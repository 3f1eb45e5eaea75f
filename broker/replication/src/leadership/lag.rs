//! Whether a replica can answer in time. A follower answers its clients by its own log, so it must keep up with its leader.
//!
//! A node that lags, or that its leader does not hear, is not ready, unless all nodes have that trouble. It closes HTTP/1 connections
//! after their next response, and forwards no receive that it could not complete.

use crate::NodeId;
use crate::consensus::RaftNode;
use crate::requests::forwarder::CALL_WITHIN_MS;

/// Milliseconds that a follower may take to apply what its leader has applied.
const LAG_MS_MAX: u64 = 2_000;
/// Milliseconds after the loss of a leader in which a follower is level with the next one, also if a first election fails.
const NEW_LEADER_MS: u64 = 3_000;
/// Milliseconds for which a replica leaves receives to others, after it got no bodies for one. Probes and clients need time to notice.
///
/// Beyond it: the replica tries again.
const BORROW_PAUSE_MS: u64 = 15_000;

/// An entry that another member has applied, and the time from which this replica is expected to reach it.
#[derive(Clone, Copy, Debug)]
struct Goal {
    index: u64,
    since_ms: u64,
}

/// A period in which no bodies are expected from other nodes. It also ends with its term.
#[derive(Clone, Copy, Debug)]
struct BodyOutage {
    until_ms: u64,
    term: u64,
}

/// How long a replica takes for what its leader has.
#[derive(Debug, Default)]
pub(crate) struct Lag {
    goal: Option<Goal>,
    /// Stays set until a goal is reached in time: to reach an old one says nothing.
    is_too_long: bool,
    outage: Option<BodyOutage>,
    /// When bodies last arrived.
    bodies_ms: Option<u64>,
}

impl Lag {
    /// Whether this replica is too far behind for its clients, or gets no bodies for them.
    pub(crate) fn is_lagging(&self) -> bool {
        self.is_too_long || self.outage.is_some()
    }

    pub(crate) fn tick(&mut self, raft: &RaftNode, now_ms: u64) {
        if raft.leads() {
            *self = Self::default();
        }
        self.outage.take_if(|outage| outage.until_ms <= now_ms || outage.term != raft.term());
        self.look(raft.applied().index, now_ms);
    }

    /// Records the newest entry that a member has applied.
    pub(crate) fn hear_applied(&mut self, from: NodeId, index: u64, raft: &RaftNode, now_ms: u64) {
        if raft.leader() == Some(from) {
            self.hear_leader(index, now_ms);
        } else if index > raft.applied().index {
            self.hear_follower(index, now_ms);
        }
    }

    /// Records that the bodies for a receive timed out. If no others arrived either, the next receives would be counted in vain too.
    pub(crate) fn miss_bodies(&mut self, term: u64, now_ms: u64) {
        if self.bodies_ms.is_none_or(|came_ms| came_ms + 2 * CALL_WITHIN_MS <= now_ms) {
            self.outage = Some(BodyOutage { until_ms: now_ms + BORROW_PAUSE_MS, term });
        }
    }

    /// Records that a forwarded receive timed out. The leader sends the bodies first, so a witness that does not get them does not even
    /// learn of the commit.
    pub(crate) fn miss_receive(&mut self, raft: &RaftNode, now_ms: u64) {
        if !raft.is_holder() && self.goal.is_some() {
            self.miss_bodies(raft.term(), now_ms);
        }
    }

    /// Records that bodies arrived, late or not. This node may only have been paused, or the holders busy.
    pub(crate) fn got_bodies(&mut self, now_ms: u64) {
        (self.outage, self.bodies_ms) = (None, Some(now_ms));
    }

    fn hear_leader(&mut self, index: u64, now_ms: u64) {
        // After a repair a leader may have less than the one before.
        self.goal = Some(match self.goal {
            Some(goal) if goal.index <= index => Goal { since_ms: goal.since_ms.min(now_ms), ..goal },
            _ => Goal { index, since_ms: now_ms },
        });
    }

    /// What the leader says may be stuck behind its entries. But it may also have failed, and the next one needs its time. So such a goal
    /// is too easy to end a lag.
    fn hear_follower(&mut self, index: u64, now_ms: u64) {
        if !self.is_too_long {
            self.goal.get_or_insert(Goal { index, since_ms: now_ms + NEW_LEADER_MS });
        }
    }

    fn look(&mut self, applied: u64, now_ms: u64) {
        let Some(Goal { index, since_ms }) = self.goal else { return };
        let is_late = since_ms + LAG_MS_MAX <= now_ms;
        if applied >= index {
            // It may have been paused, and have had the entry all the time.
            (self.goal, self.is_too_long) = (None, self.is_too_long && is_late);
        } else {
            self.is_too_long |= is_late;
        }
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
        let mut look = |(index, since_ms), applied, now_ms| {
            lag.goal = Some(Goal { index, since_ms });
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
