//! Remote reads: bodies for the clients of a node that does not store them.
//!
//! When the leader applies a receive of such a node, it sends the bodies unasked. So they arrive about when the node applies the entry
//! itself. Only if they are late does it ask a holder.

use std::collections::BTreeMap;

use cmq_engine::message::BodyRef;
use cmq_engine::outcome::Delivery;

use super::cold::ColdReads;
use crate::NodeId;
use crate::consensus::RaftNode;
use crate::leadership::pulse::Pulses;
use crate::random::Random;
use crate::requests::forwarder::CALL_WITHIN_MS;
use crate::requests::waiters::Waiter;

/// Milliseconds after which missing bodies are requested. Each repetition waits twice as long.
const ASK_MS: u64 = 200;

/// A request that waits for bodies.
#[derive(Debug)]
pub(crate) enum RemoteRead<T> {
    Receive(Waiter<T>, Vec<Delivery>),
    Browse(T),
}

/// The requests that wait for the same bodies.
#[derive(Debug)]
struct Awaited<T> {
    reads: Vec<RemoteRead<T>>,
    ask_ms: u64,
    until_ms: u64,
}

/// The requests of one shard that wait for bodies, from a holder or from the disk. The memory reserved for responses bounds them.
#[derive(Debug)]
pub(crate) struct RemoteReads<T> {
    awaited: BTreeMap<Vec<BodyRef>, Awaited<T>>,
    cold: ColdReads<T>,
}

impl<T> RemoteReads<T> {
    pub(crate) fn new() -> Self {
        Self { awaited: BTreeMap::new(), cold: ColdReads::new() }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.awaited.is_empty() && self.cold.is_empty()
    }

    pub(crate) fn cold(&mut self) -> &mut ColdReads<T> {
        &mut self.cold
    }

    pub(crate) fn receive(&mut self, waiter: Waiter<T>, deliveries: Vec<Delivery>, now_ms: u64) {
        let bodies = deliveries.iter().map(|delivery| delivery.body).collect();
        self.wait(bodies, RemoteRead::Receive(waiter, deliveries), now_ms);
    }

    pub(crate) fn browse(&mut self, token: T, bodies: Vec<BodyRef>, now_ms: u64) {
        self.wait(bodies, RemoteRead::Browse(token), now_ms);
    }

    fn wait(&mut self, bodies: Vec<BodyRef>, read: RemoteRead<T>, now_ms: u64) {
        let first = Awaited { reads: Vec::new(), ask_ms: now_ms + ASK_MS, until_ms: now_ms + CALL_WITHIN_MS };
        self.awaited.entry(bodies).or_insert(first).reads.push(read);
    }

    /// Takes the requests that wait for exactly these bodies.
    pub(crate) fn complete(&mut self, bodies: &[BodyRef]) -> Option<Vec<RemoteRead<T>>> {
        self.awaited.remove(bodies).map(|awaited| awaited.reads)
    }

    pub(crate) fn take_overdue(&mut self, now_ms: u64) -> Vec<RemoteRead<T>> {
        let overdue = self.awaited.extract_if(.., |_, awaited| awaited.until_ms <= now_ms);
        overdue.flat_map(|(_, awaited)| awaited.reads).collect()
    }

    /// The bodies to request now. They count as requested.
    pub(crate) fn due_requests(&mut self, now_ms: u64) -> Vec<Vec<BodyRef>> {
        let mut due = Vec::new();
        for (bodies, awaited) in self.awaited.iter_mut().filter(|(_, awaited)| awaited.ask_ms <= now_ms) {
            awaited.ask_ms = now_ms + 2 * ASK_MS;
            due.push(bodies.clone());
        }
        due
    }
}

/// A random voter that is present. Every voter is a holder, unless this replica is behind.
pub(crate) fn any_holder(
    raft: &RaftNode,
    pulses: &Pulses,
    now_ms: u64,
    random: &mut Random,
) -> Option<NodeId> {
    let present = pulses.present(now_ms, |_| true).filter(|node| raft.log().members.voters.contains(node));
    // A node that has just started has heard no pulse yet, and a dead one seems present for a while.
    let voters = Vec::from_iter(present.chain(raft.leader_elsewhere()));
    random.draw().checked_rem(voters.len() as u64).map(|at| voters[at as usize])
}
