//! When a replica stands for election.
//!
//! A tick is 50 ms. A broken connection is reported at once, so a killed leader is replaced in about a tenth of a second. One that
//! only falls silent is replaced in one to three seconds.

use raft::{RawNode, StateRole};

use super::{ELECTION_TICKS, HEARTBEAT_TICKS, RaftNode, UNAPPLIED_MAX};
use crate::driver::TICK_MS;
use crate::random::Random;
use crate::{Fatal, NodeId};

/// The largest factor by which the timeout of a candidate grows with slow disks: enough for syncs of five seconds.
const ELECTION_STRETCH_MAX: u64 = 18;
/// Ticks within which followers stand for election after the leader's connection broke.
const LOST_LEADER_TICKS: u64 = 4;

impl RaftNode {
    /// Starts the election timer. A sole member stands at once.
    pub(crate) fn start(&mut self, random: &mut Random) -> Result<(), Fatal> {
        self.randomize_timeout(random);
        if self.is_sole_member() && self.may_stand() {
            self.raw.campaign().map_err(|error| Fatal::raft(self.group(), error))?;
        }
        Ok(())
    }

    /// Lets the election timer expire after one heartbeat interval.
    pub(crate) fn stand_soon(&mut self) {
        if !self.leads() {
            let raft = &mut self.raw.raft;
            raft.election_elapsed = raft.randomized_election_timeout() - HEARTBEAT_TICKS;
        }
    }

    /// Counts a tick. While `is_paused`, no timer of the protocol advances. `sync_ms` is how long voters take for a sync.
    pub(crate) fn tick(&mut self, is_paused: bool, sync_ms: u64, random: &mut Random) {
        self.ticks += 1;
        self.size_windows();
        if is_paused || !self.ticks.is_multiple_of(self.election_stretch(sync_ms)) {
            return;
        }
        if !self.may_stand() {
            let raft = &mut self.raw.raft;
            raft.election_elapsed =
                raft.election_elapsed.min(raft.randomized_election_timeout().saturating_sub(2));
        }
        self.drive(random, RawNode::tick);
    }

    /// Whether another node leads, and was heard lately. A learner never stands, so it would remember its leader for ever.
    pub(crate) fn hears_leader(&self) -> bool {
        let raft = &self.raw.raft;
        raft.election_elapsed < 2 * raft.election_timeout() && self.leader_elsewhere().is_some()
    }

    /// The leader, if this voter has lost its connection or has not heard it for so long that the next tick may start an election.
    pub(crate) fn silent_leader(&self) -> Option<NodeId> {
        let raft = &self.raw.raft;
        self.leader_elsewhere().filter(|_| raft.promotable() && raft.election_elapsed + 1 >= ELECTION_TICKS)
    }

    /// Handles a broken connection. If `peer` leads, this node soon stands; should the peer be alive, the others refuse the pre-vote.
    pub(crate) fn disconnected(&mut self, peer: NodeId, random: &mut Random) {
        if self.leads() {
            self.raw.report_unreachable(peer);
        } else if self.leader() == Some(peer) {
            let ticks = 1 + (random.draw() % LOST_LEADER_TICKS) as usize;
            self.raw.raft.set_randomized_election_timeout(ELECTION_TICKS + ticks);
            self.raw.raft.election_elapsed = ELECTION_TICKS;
        }
    }

    /// Uses the longest timeout while a `fitter` voter could succeed the leader. After a first attempt the timeout is random again,
    /// or two unfit nodes would split the vote for ever.
    pub(crate) fn hold_back(&mut self, fitter: &[NodeId], random: &mut Random) {
        let has_successor = |leader| fitter.iter().any(|node| *node != leader && self.has_vote(*node));
        let holds_back = self.leader_elsewhere().is_some_and(has_successor);
        if holds_back {
            self.raw.raft.set_randomized_election_timeout(2 * ELECTION_TICKS - 1);
        } else if self.holds_back {
            self.randomize_timeout(random);
        }
        self.holds_back = holds_back;
    }

    pub(crate) fn transfer_leadership(&mut self, to: NodeId, random: &mut Random) {
        self.drive(random, |raw| raw.transfer_leader(to));
    }

    /// The target of a pending leadership transfer. Raft takes no proposals meanwhile.
    pub(crate) fn transferee(&self) -> Option<NodeId> {
        self.raw.raft.lead_transferee
    }

    pub(super) fn step_down(&mut self, term: u64, random: &mut Random) {
        self.drive(random, |raw| raw.raft.become_follower(term, raft::INVALID_ID));
    }

    pub(super) fn randomize_timeout(&mut self, random: &mut Random) {
        let ticks = ELECTION_TICKS + (random.draw() % ELECTION_TICKS as u64) as usize;
        self.raw.raft.set_randomized_election_timeout(ticks);
    }

    /// The library panics if a candidate has a snapshot that is not durable yet, or if a sole voter, which wins at once, has such entries.
    pub(super) fn may_stand(&self) -> bool {
        let log = &self.raw.raft.raft_log;
        let would_win_early = !self.leads() && log.persisted < log.last_index() && self.has_only_vote();
        let is_far_behind = log.committed > log.applied + UNAPPLIED_MAX;
        log.applied >= self.floor() && !would_win_early && !is_far_behind
    }

    /// The library gets one in so many ticks. A candidate waits for two syncs of a voter: the one under way, and that of the vote.
    fn election_stretch(&self, sync_ms: u64) -> u64 {
        if self.raw.raft.state != StateRole::Candidate {
            return 1;
        }
        (1 + sync_ms.saturating_mul(2) / (ELECTION_TICKS as u64 * TICK_MS)).min(ELECTION_STRETCH_MAX)
    }
}
