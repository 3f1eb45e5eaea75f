//! Calls of this node's clients that another node has to do, because it leads the group.
//!
//! A call is put to the leader of one term. The leader writes its number into the log entry, and this node learns what
//! became of it from its own replica. So the log decides: once an entry of a newer term is applied here, a call that was
//! not seen before it never happened, and is put to the next leader. A leader that dies costs its callers a delay, neither
//! an error nor a second copy.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use cmq_engine::catalogue::CatalogueCommand;
use cmq_engine::command::Command;
use cmq_engine::faults::{self, Fault};

use crate::requests::pending::ReplyTo;
use crate::{GroupId, NodeId, Reply};

/// Calls of a node that wait for other nodes at most.
///
/// Beyond it: the caller gets a retryable error. For a shard whose leader does not respond, that happens at half of the limit.
pub const CALLS_MAX: usize = 32_768;
/// Bytes of their bodies at most.
///
/// Beyond it: the caller gets a retryable error.
pub const CALL_BYTES_MAX: usize = 32 << 20;
/// Milliseconds after which a client is told that nobody leads, or that the outcome is unknown.
pub const CALL_WITHIN_MS: u64 = 3_000;
/// Milliseconds after which a call is put to the same leader again. It takes each number once.
const REPEAT_MS: u64 = 1_000;
/// Processes of one node whose calls a leader tells apart in one term.
const PROCESSES_MAX: usize = 16;

/// Names a call in the log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct CallId {
    /// The node that waits for the outcome.
    pub node: NodeId,
    /// Its number there. Every process begins at another random number.
    pub number: u64,
}

/// What a group is asked to do.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Work {
    /// Of a shard, with the bodies that it stores.
    Shard(Command, Vec<Bytes>),
    /// Of group 0.
    Catalogue(CatalogueCommand),
}

impl Work {
    /// Whether it hands out messages.
    pub(crate) fn is_receive(&self) -> bool {
        matches!(self, Self::Shard(Command::Receive { .. }, _))
    }

    /// Whether it stores messages.
    pub(crate) fn is_send(&self) -> bool {
        matches!(self, Self::Shard(Command::Send { .. } | Command::CompleteAndSend { .. }, _))
    }

    /// Bytes of what a client may make large.
    pub fn body_bytes(&self) -> usize {
        match self {
            Self::Shard(_, bodies) => bodies.iter().map(Bytes::len).sum(),
            Self::Catalogue(command) => command.label_bytes(),
        }
    }
}

/// A call on its way to a leader.
#[derive(Clone, Debug)]
pub struct PeerCall {
    /// The term in which the receiver must lead. One that was paused, and is elected again, must not do what went to
    /// somebody else meanwhile.
    pub term: u64,
    /// The first number of the sender's process.
    pub first: u64,
    /// The sender has the outcome of all calls below this number.
    pub settled: u64,
    /// Number of this call.
    pub number: u64,
    /// Revision of the catalogue that the client's names were looked up in.
    pub revision: u64,
    /// What to do.
    pub work: Work,
}

/// Why a leader did not take a call.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Rejection {
    /// Too much waits there.
    Busy,
    /// Its disk is full, or no majority has room.
    DiskFull,
}

impl From<Rejection> for Reply {
    fn from(rejection: Rejection) -> Self {
        match rejection {
            Rejection::Busy => Self::LEADER_FULL,
            Rejection::DiskFull => Self::DiskFull,
        }
    }
}

/// A client's request that one group has to do.
#[derive(Debug)]
pub(crate) struct Call<T> {
    pub(crate) caller: ReplyTo<T>,
    pub(crate) group: GroupId,
    pub(crate) work: Work,
    /// Monotonic milliseconds at which the client gets an answer, whatever it is.
    pub(crate) until_ms: u64,
}

#[derive(Debug)]
struct Open<T> {
    call: Call<T>,
    /// The term whose leader has it; None: nobody has it.
    term: Option<u64>,
    sent_ms: u64,
}

/// The calls of this node that wait for other nodes.
#[derive(Debug)]
pub(crate) struct Forwarder<T> {
    first: u64,
    next: u64,
    open: BTreeMap<u64, Open<T>>,
    /// Those that nobody was looked for yet.
    fresh: Vec<u64>,
    /// Requests that certainly did not take effect, and go to whichever node leads now.
    rerouted: Vec<Call<T>>,
    bytes: usize,
}

impl<T> Forwarder<T> {
    /// None yet. `random` tells the calls of this process from those of others on this node.
    pub(crate) fn new(random: u64) -> Self {
        // Far from the end, so that numbers never wrap.
        let first = random >> 1;
        Self { first, next: first, open: BTreeMap::new(), fresh: Vec::new(), rerouted: Vec::new(), bytes: 0 }
    }

    /// The random number at which the calls of this process begin.
    pub(crate) fn first(&self) -> u64 {
        self.first
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.open.is_empty()
    }

    /// Whether no request is forwarded, or waits to be routed again.
    pub(crate) fn is_idle(&self) -> bool {
        self.open.is_empty() && self.rerouted.is_empty()
    }

    pub(crate) fn reroute(&mut self, call: Call<T>) {
        self.rerouted.push(call);
    }

    pub(crate) fn take_rerouted(&mut self) -> Vec<Call<T>> {
        std::mem::take(&mut self.rerouted)
    }

    /// Whether a call with so many bytes of bodies may wait here.
    pub(crate) fn has_room(&self, bytes: usize) -> bool {
        self.open.len() < CALLS_MAX && (self.bytes + bytes <= CALL_BYTES_MAX || self.bytes == 0)
    }

    /// Whether such a call may wait for a group whose leader is not heard. It stays long, and must leave room for those of other groups.
    pub(crate) fn has_spare_room(&self, bytes: usize) -> bool {
        self.open.len() < CALLS_MAX / 2 && (bytes == 0 || self.bytes < CALL_BYTES_MAX / 2)
    }

    /// Keeps a call until its outcome is known, or its time is over.
    pub(crate) fn wait(&mut self, call: Call<T>) {
        self.bytes += call.work.body_bytes();
        self.open.insert(self.next, Open { call, term: None, sent_ms: 0 });
        self.fresh.push(self.next);
        self.next += 1;
    }

    /// Takes a call whose outcome is known.
    pub(crate) fn settle(&mut self, number: u64) -> Option<Call<T>> {
        let open = self.open.remove(&number)?;
        self.bytes -= open.call.work.body_bytes();
        Some(open.call)
    }

    /// Takes the requests of the node `own` that an entry of so many `commands` names. Returns a caller for each command, or none at all.
    pub(crate) fn settle_entry(
        &mut self,
        own: NodeId,
        named: &[(u32, CallId)],
        commands: usize,
    ) -> Vec<ReplyTo<T>> {
        let mut callers = Vec::new();
        for (position, id) in named.iter().filter(|(_, id)| id.node == own) {
            // An earlier process may have responded to its calls, which are applied again after a restart.
            if (self.first..self.next).contains(&id.number) {
                callers.resize_with(commands, || ReplyTo::Own);
                callers[*position as usize] =
                    self.settle(id.number).map_or(ReplyTo::Gone, |call| call.caller);
            }
        }
        callers
    }

    /// Takes a call that the leader of `term` refused. One that went to another leader since then is that one's.
    pub(crate) fn settle_rejected(&mut self, number: u64, term: u64) -> Option<Call<T>> {
        self.open.get(&number).filter(|open| open.term == Some(term))?;
        self.settle(number)
    }

    fn settle_all(&mut self, suits: impl Fn(&Open<T>) -> bool) -> Vec<Call<T>> {
        let suited: Vec<u64> =
            self.open.iter().filter(|(_, open)| suits(open)).map(|(number, _)| *number).collect();
        suited.into_iter().filter_map(|number| self.settle(number)).collect()
    }

    /// An entry of `term` is applied: what the leader of an earlier term had, and is not in the log, never happened.
    pub(crate) fn settle_before(&mut self, group: GroupId, term: u64) -> Vec<Call<T>> {
        self.settle_all(|open| open.call.group == group && open.term.is_some_and(|sent| sent < term))
    }

    /// Calls of a group about which the log says nothing any more, because a snapshot took its place.
    pub(crate) fn settle_sent(&mut self, group: GroupId) -> Vec<Call<T>> {
        self.settle_all(|open| open.call.group == group && open.term.is_some())
    }

    /// Calls whose time is over: those that may have been done, and those that nobody had.
    pub(crate) fn settle_overdue(&mut self, now_ms: u64) -> (Vec<Call<T>>, Vec<Call<T>>) {
        let sent = self.settle_all(|open| open.call.until_ms <= now_ms && open.term.is_some());
        (sent, self.settle_all(|open| open.call.until_ms <= now_ms))
    }

    /// New calls, for which a leader has to be found.
    pub(crate) fn take_fresh(&mut self) -> Vec<u64> {
        std::mem::take(&mut self.fresh)
    }

    /// Calls that nobody has, and those that may have got lost on their way.
    pub(crate) fn due(&self, now_ms: u64) -> Vec<u64> {
        let is_due = |open: &Open<T>| open.term.is_none() || open.sent_ms + REPEAT_MS <= now_ms;
        self.open.iter().filter(|(_, open)| is_due(open)).map(|(number, _)| *number).collect()
    }

    /// The group that has to do a call, and whether no leader has it yet.
    pub(crate) fn group_of(&self, number: u64) -> Option<(GroupId, bool)> {
        self.open.get(&number).map(|open| (open.call.group, open.term.is_none()))
    }

    /// The client of a call that would hand out messages, and their bytes at most.
    pub(crate) fn receiver(&mut self, number: u64) -> Option<(&mut T, usize)> {
        match &mut self.open.get_mut(&number)?.call {
            Call {
                caller: ReplyTo::Receive(waiter),
                work: Work::Shard(Command::Receive { max_bytes, .. }, _),
                ..
            } => Some((&mut waiter.token, *max_bytes as usize)),
            _ => None,
        }
    }

    /// The message that puts a call to the leader of `term`; None: the leader of an earlier term has it, and the log will
    /// tell what came of it.
    pub(crate) fn put(&mut self, number: u64, term: u64, revision: u64, now_ms: u64) -> Option<PeerCall> {
        let settled = self.open.first_key_value().map_or(self.next, |(number, _)| *number);
        let open = self.open.get_mut(&number)?;
        if *open.term.get_or_insert(term) != term && !faults::is_active(Fault::CallRepeatedEarly) {
            return None;
        }
        open.term = Some(term);
        open.sent_ms = now_ms;
        Some(PeerCall { term, first: self.first, settled, number, revision, work: open.call.work.clone() })
    }
}

/// Which calls of one process a leader took, or rejected, in its term.
#[derive(Debug, Default)]
struct Seen {
    settled: u64,
    numbers: BTreeSet<u64>,
}

/// The calls that a leader saw in its term, so that it takes each once however often it comes.
#[derive(Debug, Default)]
pub(crate) struct SeenCalls {
    processes: BTreeMap<(NodeId, u64), Seen>,
}

impl SeenCalls {
    /// Whether a call comes for the first time.
    pub(crate) fn is_new(&mut self, from: NodeId, call: &PeerCall) -> bool {
        let process = (from, call.first);
        if !self.processes.contains_key(&process) {
            let of_node = self.processes.range((from, 0)..=(from, u64::MAX)).map(|(process, _)| *process);
            let known: Vec<_> = of_node.collect();
            if known.len() >= PROCESSES_MAX {
                self.processes.remove(&known[0]);
            }
        }
        let seen = self.processes.entry(process).or_default();
        if call.settled > seen.settled {
            seen.settled = call.settled;
            seen.numbers = seen.numbers.split_off(&call.settled);
        }
        call.number >= seen.settled && seen.numbers.insert(call.number)
    }
}

#[cfg(test)]
mod tests;
