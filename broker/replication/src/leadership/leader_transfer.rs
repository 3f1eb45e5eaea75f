//! Leadership transfer. [`choose`] decides whether the leader steps aside, and for whom; [`Offers`] tries those nodes in turn.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use super::fitness::{HEIR_WITHIN_MS, SLOW_SYNC_MS, STALL_MS_MAX};
use super::health::Health;
use super::pulse::{Pulse, Pulses};
use crate::consensus::RaftNode;
use crate::integrity::corruption::Severity;
use crate::{NodeId, World};

/// Milliseconds before a leader that still works starts over with its offers. It makes no entries while one is pending.
const RETRY_MS: u64 = 2_000;

/// Why a leader looks for a transferee.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Motive<'a> {
    /// It stops, or has lost its vote: any voter will do.
    Leaving,
    /// It could go on, but it has found corruption, or these nodes are fitter.
    Yielding(&'a [NodeId]),
}

/// The disk of a leader.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Disk {
    Working,
    Full,
    Hung,
}

/// What the choice needs to know about the leader.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Leader {
    disk: Disk,
    /// Whether a quorum syncs fast. Each vote and each commit costs a sync. If the leader's disk hangs, the quorum must be clearly faster,
    /// and have proved it with the entry that is stuck: when all disks slow down at once, the last pulses still call them fast.
    has_fast_quorum: bool,
    corruption: Option<Severity>,
    /// A recent commit index, if one was sampled.
    recent_index: Option<u64>,
}

/// What the choice needs to know about another node.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Peer {
    node: NodeId,
    /// The index that it has acknowledged. None: it is not a member, or does not respond.
    matched: Option<u64>,
    is_voter: bool,
    keeps_vote: bool,
    is_present: bool,
    hears_leader: bool,
    is_fit: bool,
    is_corrupt: bool,
}

/// The nodes to offer leadership to.
#[derive(Debug)]
pub(crate) struct Choice {
    /// The best first.
    transferees: Vec<NodeId>,
    /// The pause after an offer has failed.
    retry_ms: u64,
}

/// Chooses the next leader. None: an election would do more harm than this leader does.
pub(crate) fn choose(motive: Motive<'_>, leader: Leader, peers: &[Peer]) -> Option<Choice> {
    let mut eligible = Vec::from_iter(peers.iter().filter(|peer| peer.is_voter && peer.matched.is_some()));
    let mut retry_ms = 0;

    if let Motive::Yielding(fitter) = motive {
        if !leader.has_fast_quorum && leader.disk != Disk::Full {
            return None;
        }
        let is_corrupt = leader.corruption.is_some();
        eligible.retain(|peer| if is_corrupt { peer.is_present } else { fitter.contains(&peer.node) });

        // A leader that can still commit has the time to be selective.
        if leader.disk != Disk::Hung {
            retry_ms = leader.recent_index.map_or(0, |_| RETRY_MS);
            let index = leader.recent_index.unwrap_or(0);
            eligible.retain(|peer| peer.matched >= Some(index));
            // A corrupt transferee could not bring a lagging member up to date, and would transfer back.
            if !is_corrupt && peers.iter().any(|peer| peer.hears_leader && peer.matched < Some(index.max(1)))
            {
                eligible.retain(|peer| !peer.is_corrupt);
            }
            // A leaving voter would transfer back too. Still, it is better than a corrupt leader.
            if !is_corrupt || eligible.iter().any(|peer| peer.keeps_vote && !peer.is_corrupt) {
                eligible.retain(|peer| peer.keeps_vote);
            }
        }
    }

    // Two fit but corrupt voters would pass leadership to each other for ever.
    let needs_intact = leader.corruption == Some(Severity::Repeated);
    eligible.sort_by_key(|peer| {
        let is_intact = !peer.is_corrupt;
        Reverse((needs_intact && is_intact, peer.is_fit, is_intact, peer.matched, peer.node))
    });
    Some(Choice { transferees: eligible.iter().map(|peer| peer.node).collect(), retry_ms })
}

impl Leader {
    pub(crate) fn observe(
        raft: &RaftNode,
        corruption: Option<Severity>,
        recent_index: Option<u64>,
        health: &Health,
        world: World,
    ) -> Self {
        let (pulses, fitness, now_ms) = (health.pulses(), health.fitness(), world.monotonic_ms);
        let (disk, has_fast_quorum) = if fitness.hangs() {
            // At such a stall calls time out, so the proof is enough. A disk that has just recovered still reports its slow syncs.
            let is_out = fitness.newest_ms() > STALL_MS_MAX;
            let faster = pulses.present(now_ms, |other| is_out || fitness.stalls_longer_than(other));
            (
                Disk::Hung,
                raft.is_quorum(faster.filter(|node| raft.matched(*node) > Some(raft.persisted_index()))),
            )
        } else {
            let own = (fitness.sync_ms() <= SLOW_SYNC_MS).then_some(raft.node());
            let fast = pulses.present(now_ms, |other| other.sync_ms <= SLOW_SYNC_MS).chain(own);
            (if world.has_room { Disk::Working } else { Disk::Full }, raft.is_quorum(fast))
        };
        Self { disk, has_fast_quorum, corruption, recent_index }
    }
}

impl Peer {
    /// The other members of a group, and the nodes that are present but have yet to join it.
    pub(crate) fn observe_all(
        raft: &RaftNode,
        staying_voters: &BTreeSet<NodeId>,
        pulses: &Pulses,
        now_ms: u64,
    ) -> Vec<Self> {
        let voters = raft.members().voters;
        let observe = |node: NodeId| Self {
            node,
            matched: raft.matched_if_active(node),
            is_voter: voters.contains(&node),
            keeps_vote: staying_voters.contains(&node),
            is_present: pulses.is_present(node, now_ms),
            hears_leader: pulses.says(node, now_ms, |pulse| pulse.hears.has(raft.node())),
            is_fit: pulses.says(node, now_ms, Pulse::is_fit),
            is_corrupt: pulses.says(node, now_ms, |pulse| pulse.is_damaged),
        };
        let nodes = BTreeSet::from_iter(pulses.present(now_ms, |_| true).chain(raft.others()));
        nodes.into_iter().map(observe).collect()
    }
}

/// The nodes that a leader has offered its leadership to.
#[derive(Debug, Default)]
pub(crate) struct Offers {
    asked: Vec<NodeId>,
    last_ms: u64,
}

impl Offers {
    /// The node to ask now, given the transfer that is `pending` in Raft. The last offer stands until Raft aborts it, because only then
    /// does Raft check its quorum.
    pub(crate) fn next(&mut self, choice: Choice, pending: Option<NodeId>, now_ms: u64) -> Option<NodeId> {
        let wait_ms = if pending.is_some() { HEIR_WITHIN_MS } else { choice.retry_ms };
        if !self.asked.is_empty() && now_ms < self.last_ms + wait_ms {
            return None;
        }
        match pending {
            None => self.asked.clear(),
            Some(node) if !self.asked.contains(&node) => {
                // It was asked for another reason, and gets its time too.
                *self = Self { asked: vec![node], last_ms: now_ms };
                return None;
            }
            Some(_) => {}
        }
        let node = choice.transferees.into_iter().find(|node| !self.asked.contains(node))?;
        self.asked.push(node);
        self.last_ms = now_ms;
        Some(node)
    }
}

#[cfg(test)]
mod tests;
