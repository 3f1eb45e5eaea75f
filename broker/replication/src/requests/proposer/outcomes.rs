//! How a request leaves the proposer: its entry is committed or overwritten, or it times out.

use std::mem;

use cmq_engine::command::Command;

use super::maintenance::Maintenance;
use super::{Proposal, Proposer};
use crate::bodies::body;
use crate::consensus::RaftNode;
use crate::log::entry::{self, Commands};
use crate::log::id::LogId;
use crate::membership::topology::Topology;
use crate::requests::forwarder::{CALL_WITHIN_MS, Call, Work};
use crate::requests::pending::ReplyTo;
use crate::{Fatal, GroupId, Reply, Token};

/// What the log has decided about a proposal.
#[derive(Debug)]
pub(crate) enum Decided<T> {
    Committed(Proposal<T>),
    /// Another leader overwrote it. None of these requests took effect, so they can be routed again.
    Overwritten(Vec<Call<T>>),
}

impl<T: Token> Proposer<T> {
    /// Takes the oldest proposal, if the `committed` entry decides it.
    pub(crate) fn take_decided(
        &mut self,
        group: GroupId,
        committed: LogId,
        now_ms: u64,
    ) -> Result<Option<Decided<T>>, Fatal> {
        let is_decided =
            |first: &mut Proposal<T>| first.id.index <= committed.index || first.id.term < committed.term;
        let Some(proposal) = self.proposals.pop_front_if(is_decided) else { return Ok(None) };
        if proposal.id != committed {
            return Ok(Some(Decided::Overwritten(proposal.into_calls(group)?)));
        }
        self.tenure.window.learn(proposal.uncommitted_bytes, now_ms - proposal.proposed_ms());
        Ok(Some(Decided::Committed(proposal)))
    }

    /// Takes the callers of all proposals, after a snapshot has replaced the log that would have decided them.
    pub(crate) fn abandon_proposals(&mut self) -> Vec<ReplyTo<T>> {
        self.proposals.drain(..).flat_map(|proposal| proposal.callers).collect()
    }

    /// Whether an entry has waited for a quorum for as long as a client would.
    pub(crate) fn is_commit_stalled(&self, raft: &RaftNode, topology: &Topology, now_ms: u64) -> bool {
        let oldest = self.proposals.iter().find(|proposal| proposal.id.index > raft.committed());
        !topology.is_alone() && oldest.is_some_and(|oldest| oldest.deadline_ms() <= now_ms)
    }

    /// Takes the local callers of overdue proposals after the index `decided`. Their outcome is unknown.
    pub(crate) fn time_out_proposals(&mut self, decided: u64, now_ms: u64) -> Vec<ReplyTo<T>> {
        self.proposals
            .iter_mut()
            .filter(|proposal| proposal.deadline_ms() <= now_ms && proposal.id.index > decided)
            .flat_map(|proposal| &mut proposal.callers)
            .filter(|caller| matches!(caller, ReplyTo::Client(_) | ReplyTo::Receive(_)))
            .filter(|caller| caller.speculates_until_ms().is_none_or(|until_ms| until_ms <= now_ms))
            .map(|caller| mem::replace(caller, ReplyTo::Gone))
            .collect()
    }

    /// Takes the requests that have waited too long for an entry, each with the reason. They will never take effect.
    pub(crate) fn time_out_pending(
        &mut self,
        raft: &RaftNode,
        topology: &Topology,
        now_ms: u64,
    ) -> Vec<(ReplyTo<T>, Reply)> {
        let mut refused = Vec::new();
        // Sends that wait only for the local disk get into the next entry.
        if self.send_capacity(raft, topology) == 0 && raft.committed() != raft.last_index() {
            for send in self.pending.take_late_sends(now_ms) {
                refused.push((send.caller, Reply::Busy("the other brokers cannot store messages this fast")));
            }
        }

        // This leader may be unable to make any entry, with no other node taking its place.
        let (tenure, waits) = (&mut self.tenure, !self.pending.is_empty() && !topology.is_alone());
        tenure.stalled_ms = waits.then_some(tenure.stalled_ms.unwrap_or(now_ms));
        if tenure.stalled_ms.take_if(|since_ms| *since_ms + CALL_WITHIN_MS <= now_ms).is_some() {
            for (caller, _) in self.pending.drain() {
                match caller {
                    ReplyTo::Own => tenure.maintenance = Maintenance::default(),
                    caller => refused.push((caller, Reply::NoLeader)),
                }
            }
        }

        self.drop_abandoned_calls(now_ms);
        refused
    }
}

impl<T> Proposal<T> {
    pub(super) fn proposed_ms(&self) -> u64 {
        self.proposed_us / 1_000
    }

    fn deadline_ms(&self) -> u64 {
        self.proposed_ms() + CALL_WITHIN_MS
    }

    /// Splits the entry into the requests that it was made of.
    fn into_calls(self, group: GroupId) -> Result<Vec<Call<T>>, Fatal> {
        if self.data.is_empty() {
            return Ok(Vec::new());
        }
        let (rows, until_ms) = (entry::bodies(&self.data, group, self.id.index)?, self.deadline_ms());
        let mut bodies = rows.into_iter().map(|row| row.slice(body::PREFIX..));
        let works: Vec<Work> = match self.commands {
            Commands::Catalogue(commands) => commands.into_iter().map(Work::Catalogue).collect(),
            Commands::Shard(commands) => {
                let with_bodies = |command: Command| {
                    let own = bodies.by_ref().take(command.bodies()).collect();
                    Work::Shard(command, own)
                };
                commands.into_iter().map(with_bodies).collect()
            }
        };
        let calls = self.callers.into_iter().zip(works);
        Ok(calls.map(|(caller, work)| Call { caller, group, work, until_ms }).collect())
    }
}
