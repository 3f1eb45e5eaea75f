//! Which requests a leader takes, and how long each may wait for its entry.

use cmq_engine::command::Command;
use cmq_engine::faults::{self, Fault};
use cmq_engine::limits::RECEIVE_BYTES_MAX;

use super::Proposer;
use crate::consensus::RaftNode;
use crate::membership::topology::Topology;
use crate::requests::forwarder::{CALL_WITHIN_MS, PeerCall, Rejection, Work};
use crate::requests::pending::{Operation, ReplyTo};
use crate::requests::receives::Receives;
use crate::requests::waiters::Waiter;
use crate::{GroupId, NodeId, Token};

/// Milliseconds for which a forwarded receive may wait for its entry. Its node gives up after [`CALL_WITHIN_MS`], and needs the rest
/// to get and apply the entry. Messages that are handed out later are hidden and counted, and nobody sees them.
///
/// Beyond it: the caller gets a retryable error, and no message is delivered.
const RECEIVE_WAIT_MS: u64 = CALL_WITHIN_MS / 3;
/// Milliseconds for which a forwarded send may wait. One that is stored after its client gave up is usually sent again.
///
/// Beyond it: the caller gets a retryable error, and nothing is stored. A send of the leader's own client may wait twice as long.
const SEND_WAIT_MS: u64 = CALL_WITHIN_MS / 2;

/// A forwarded request whose sender knew a newer catalogue than this node.
#[derive(Debug)]
pub(crate) struct EarlyCall {
    pub(crate) from: NodeId,
    pub(crate) call: PeerCall,
    pub(crate) came_ms: u64,
}

impl<T: Token> Proposer<T> {
    /// Returns a forwarded request if it can be admitted now. Otherwise it waits for the catalogue, or is dropped without a response:
    /// its sender repeats it, or learns from the log that another node leads.
    pub(crate) fn screen_call(
        &mut self,
        from: NodeId,
        call: PeerCall,
        raft: &RaftNode,
        topology: &Topology,
        now_ms: u64,
    ) -> Option<PeerCall> {
        if call.work.is_receive() && raft.is_serving() && self.is_commit_stalled(raft, topology, now_ms) {
            return None;
        }
        let is_catalogue = raft.group() == GroupId::CATALOGUE;
        let is_of_term = raft.term() == call.term || faults::is_active(Fault::CallOfOtherTerm);
        let is_of_kind = matches!(call.work, Work::Catalogue(_)) == is_catalogue;
        // A node that has left would never learn the outcome, and its receives would hide messages from everybody.
        let is_valid = raft.leads() && is_of_term && is_of_kind && raft.has_member(from);
        if !is_valid || !self.tenure.seen.is_new(from, &call) {
            return None;
        }
        if call.revision > topology.catalogue_revision() && !is_catalogue {
            self.tenure.early.push(EarlyCall { from, call, came_ms: now_ms });
            return None;
        }
        Some(call)
    }

    /// Takes the forwarded requests that waited for this `revision` of the catalogue.
    pub(crate) fn take_early_calls(&mut self, revision: u64, now_ms: u64) -> Vec<EarlyCall> {
        self.drop_abandoned_calls(now_ms);
        self.tenure.early.extract_if(.., |early| early.call.revision <= revision).collect()
    }

    pub(super) fn drop_abandoned_calls(&mut self, now_ms: u64) {
        self.tenure.early.retain(|early| now_ms < early.came_ms + CALL_WITHIN_MS);
    }

    /// Why a request cannot be admitted. Only sends need disk space.
    pub(crate) fn rejection(&self, work: &Work, has_disk_space: impl FnOnce() -> bool) -> Option<Rejection> {
        let can_wait = match work {
            Work::Catalogue(_) => self.pending.has_room_for_change(),
            Work::Shard(command, _) => {
                command.queue().is_none_or(|queue| self.pending.has_room(queue, work.body_bytes()))
            }
        };
        if !can_wait {
            return Some(Rejection::Busy);
        }
        (work.is_send() && !has_disk_space()).then_some(Rejection::DiskFull)
    }

    /// Queues a request for an entry, with its deadline and its estimated cost.
    pub(crate) fn admit(&mut self, caller: ReplyTo<T>, work: Work, came_ms: u64, receives: &Receives<T>) {
        let wait_ms = match caller {
            ReplyTo::Elsewhere(_) if work.is_receive() => Some(RECEIVE_WAIT_MS),
            ReplyTo::Elsewhere(_) if work.is_send() => Some(SEND_WAIT_MS),
            ReplyTo::Client(_) if work.is_send() => Some(CALL_WITHIN_MS),
            _ => None,
        };
        match work {
            Work::Catalogue(command) => self.pending.push_catalogue(caller, command),
            Work::Shard(command, bodies) => {
                let message_bytes = match &command {
                    // Only the node that responds sees the messages. It asks for twice what it expects, up to the limit.
                    Command::Receive { max_bytes: RECEIVE_BYTES_MAX, .. } => RECEIVE_BYTES_MAX as usize,
                    Command::Receive { queue, max, max_bytes, .. } => {
                        let expected = *max_bytes as usize / (2 * usize::from(*max)).max(1);
                        receives.message_bytes(*queue).max(expected)
                    }
                    _ => 0,
                };
                let mut operation = Operation::new(caller, command, bodies, message_bytes);
                operation.until_ms = wait_ms.map(|wait_ms| came_ms + wait_ms);
                self.pending.push(operation);
            }
        }
    }

    /// Queues a local receive. It has passed the limits already, on arrival or as a waiter.
    pub(crate) fn admit_receive(&mut self, waiter: Waiter<T>, command: Command, receives: &Receives<T>) {
        let message_bytes = receives.message_bytes(waiter.queue);
        self.pending.push(Operation::new(ReplyTo::Receive(waiter), command, Vec::new(), message_bytes));
    }
}
