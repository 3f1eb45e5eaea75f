//! What a leader does: its clock, its entries, and what it owes to those who wait when it loses the lead.

use std::mem;

use bytes::Bytes;
use cmq_engine::catalogue::{Catalogue, CatalogueCommand, Growth};
use cmq_engine::command::Command;
use cmq_engine::faults::{self, Fault};
use cmq_engine::limits::{CHANGES_MAX, LOG_INDEX_MAX, RECEIVE_BYTES_MAX};
use cmq_engine::version::EngineVersion;
use raft::StateRole;

use super::clock::TermClock;
use super::{Group, Lead, Proposal, Proposed, raft_failure};
use crate::bodies::body;
use crate::driver::Config;
use crate::log::entry::{self, Commands};
use crate::requests::forwarder::{CALL_WITHIN_MS, Call, CallId, PeerCall, Rejection, Work};
use crate::requests::pending::{Allowance, Caller, Operation};
use crate::shared::Shared;
use crate::state::machine::Machine;
use crate::{Fatal, GroupId, NodeId, PeerBody, Reply, Token};

/// Milliseconds between two proposals to do what is due: the resolution of delays when nobody receives.
const EXPIRE_INTERVAL_MS: u64 = 50;
/// Bytes of entries that wait for other nodes, at which no more are proposed.
const UNCOMMITTED_BYTES_MAX: usize = 32 << 20;
/// Milliseconds for which requests gather behind an entry that is not committed yet. Slow disks and long ways would else make each
/// request wait for two commits.
const GATHER_MS: u64 = 20;
/// Milliseconds for which a receive of another node may wait for its entry. That node gives up after [`CALL_WITHIN_MS`], and needs the
/// rest to get and apply the entry. Messages that are handed out later are hidden and counted, and nobody sees them.
const RECEIVE_WAIT_MS: u64 = CALL_WITHIN_MS / 3;
/// The same for a send. One that is stored after its caller has given up is most often sent again.
const SEND_WAIT_MS: u64 = CALL_WITHIN_MS / 2;
/// Bytes of requests that are worth an entry at any time.
const GATHER_BYTES: usize = 256 << 10;

/// Milliseconds between two proposals to do what is due. Who turns a clock waits for it, and nothing becomes due by itself.
pub(super) fn expire_interval_ms(config: &Config) -> u64 {
    if config.is_clock_manual { 1 } else { EXPIRE_INTERVAL_MS }
}

fn is_send(work: &Work) -> bool {
    matches!(work, Work::Shard(Command::Send { .. } | Command::Follow { .. }, _))
}

impl<T: Token> Group<T> {
    /// The leader's stamp for now: moves with the monotonic clock during its term.
    pub(crate) fn stamp_ms(&mut self, shared: &Shared<T>) -> u64 {
        let now_ms = shared.world.monotonic_ms;
        let floor_ms = match self.machine.stamp_ms().max(self.lead.last_stamp_ms) {
            // The others may be ahead of the clock, and the times of all shards are compared.
            0 => shared.newest_stamp_ms,
            own_ms => own_ms,
        };
        if shared.config.is_clock_manual {
            return floor_ms.max(shared.world.wall_ms);
        }
        let clock =
            self.lead.clock.get_or_insert_with(|| TermClock::new(shared.world, &shared.pulses, floor_ms));
        clock.stamp_ms(now_ms, floor_ms)
    }

    /// Takes what a client of this node wants done, or says why not.
    pub(crate) fn take(&mut self, call: Call<T>, shared: &mut Shared<T>) {
        let Call { caller, work, .. } = call;
        match self.refusal(&work, shared) {
            Some(Rejection::DiskFull) => shared.answer(caller, Reply::DiskFull),
            Some(Rejection::Busy) => {
                shared.answer(caller, Reply::Busy("too many requests of this queue wait for the disk"));
            }
            None => self.push(caller, work, shared.world.monotonic_ms, shared),
        }
    }

    /// Takes what a client of another node wants done, if this node leads in the term that the call names.
    pub(super) fn take_call(&mut self, from: NodeId, call: PeerCall, shared: &mut Shared<T>) {
        let raft = &self.raw.raft;
        let is_of_term = raft.term == call.term || faults::is_active(Fault::CallOfOtherTerm);
        let is_of_kind = matches!(call.work, Work::Catalogue(_)) == (self.id == GroupId::CATALOGUE);
        if call.work.is_receive() && self.is_serving() && self.holds_back_receives(shared) {
            // As if it had got lost: its node sends it again.
            return;
        }
        // Who is told nothing learns from the log that somebody else leads.
        // One that has left would never learn it, and its receives would hide messages from everybody.
        if raft.state != StateRole::Leader
            || !is_of_term
            || !is_of_kind
            || !self.has_member(from)
            || !self.lead.seen.is_new(from, &call)
        {
            return;
        }
        if call.revision > shared.catalogue_revision && self.id != GroupId::CATALOGUE {
            self.lead.early.push((from, call, shared.world.monotonic_ms));
            return;
        }
        self.admit_call(from, call, shared.world.monotonic_ms, shared);
    }

    fn admit_call(&mut self, from: NodeId, call: PeerCall, came_ms: u64, shared: &mut Shared<T>) {
        let PeerCall { term, number, work, .. } = call;
        match self.refusal(&work, shared) {
            Some(rejection) => shared.send(from, self.id, PeerBody::Rejected { term, number, rejection }),
            None => self.push(Caller::Elsewhere(CallId { node: from, number }), work, came_ms, shared),
        }
    }

    /// Takes calls that had to wait until this node has the catalogue that they know.
    fn admit_early(&mut self, shared: &mut Shared<T>) {
        self.drop_late_calls(shared.world.monotonic_ms);
        let known = shared.catalogue_revision;
        let ready = self.lead.early.extract_if(.., |(_, call, _)| call.revision <= known).collect::<Vec<_>>();
        ready.into_iter().for_each(|(from, call, came_ms)| self.admit_call(from, call, came_ms, shared));
    }

    /// Drops those of them whose callers have given up.
    fn drop_late_calls(&mut self, now_ms: u64) {
        self.lead.early.retain(|(.., came_ms)| now_ms < came_ms + CALL_WITHIN_MS);
    }

    fn refusal(&self, work: &Work, shared: &Shared<T>) -> Option<Rejection> {
        let has_room = match work {
            Work::Catalogue(_) => self.pending.has_room_for_change(),
            Work::Shard(command, _) => {
                command.queue().is_none_or(|queue| self.pending.has_room(queue, work.body_bytes()))
            }
        };
        if !has_room {
            return Some(Rejection::Busy);
        }
        (is_send(work) && !self.has_room(shared)).then_some(Rejection::DiskFull)
    }

    fn push(&mut self, caller: Caller<T>, work: Work, came_ms: u64, shared: &Shared<T>) {
        let wait_ms = match caller {
            Caller::Elsewhere(_) if work.is_receive() => Some(RECEIVE_WAIT_MS),
            Caller::Elsewhere(_) if is_send(&work) => Some(SEND_WAIT_MS),
            Caller::Client(_) if is_send(&work) => Some(CALL_WITHIN_MS),
            _ => None,
        };
        match work {
            Work::Catalogue(command) => self.pending.push_catalogue(caller, command),
            Work::Shard(command, bodies) => {
                let message_bytes = match &command {
                    // Only the node that answers sees the messages. It asks for twice what it expects, if it may.
                    Command::Receive { max_bytes: RECEIVE_BYTES_MAX, .. } => RECEIVE_BYTES_MAX as usize,
                    Command::Receive { queue, max, max_bytes, .. } => {
                        shared.sizes.of(*queue).max(*max_bytes as usize / (2 * usize::from(*max)).max(1))
                    }
                    _ => 0,
                };
                let mut operation = Operation::new(caller, command, bodies, message_bytes);
                operation.until_ms = wait_ms.map(|wait_ms| came_ms + wait_ms);
                self.pending.push(operation);
            }
        }
    }

    /// An entry of this node was overwritten by another leader: none of it was done.
    pub(super) fn give_back(&mut self, proposal: Proposal<T>, shared: &mut Shared<T>) -> Result<(), Fatal> {
        if proposal.data.is_empty() {
            return Ok(());
        }
        let rows = entry::bodies(&proposal.data, self.id, proposal.index)?;
        let mut bodies = rows.into_iter().map(|row| row.slice(body::PREFIX..));
        let works: Vec<Work> = match proposal.commands {
            Commands::Catalogue(commands) => commands.into_iter().map(Work::Catalogue).collect(),
            Commands::Shard(commands) => {
                let with_bodies = |command: Command| {
                    let own = bodies.by_ref().take(command.bodies()).collect();
                    Work::Shard(command, own)
                };
                commands.into_iter().map(with_bodies).collect()
            }
        };
        let until_ms = proposal.proposed_ms + CALL_WITHIN_MS;
        for (caller, work) in proposal.callers.into_iter().zip(works) {
            shared.give_back(Call { caller, group: self.id, work, until_ms });
        }
        Ok(())
    }

    /// Clients whose entry waits for other nodes for too long are told that nobody knows what comes of it.
    pub(crate) fn give_up_waiting(&mut self, shared: &mut Shared<T>) {
        let log = &self.raw.raft.raft_log;
        // Entries up to this one are applied later in this turn, which tells their outcome.
        let decided = if shared.is_batch_full() { 0 } else { log.committed.min(log.persisted) };
        let is_late = |proposal: &&mut Proposal<T>| {
            proposal.proposed_ms + CALL_WITHIN_MS <= shared.world.monotonic_ms
                && proposal.index > decided
                && !proposal.callers.is_empty()
        };
        let late: Vec<Caller<T>> = self
            .proposals
            .iter_mut()
            .filter(is_late)
            .flat_map(|proposal| mem::take(&mut proposal.callers))
            .collect();
        late.into_iter().for_each(|caller| shared.answer(caller, Reply::Unknown));
        self.refuse_late_sends(shared);
        self.give_up_pending(shared);
        self.drop_late_calls(shared.world.monotonic_ms);
    }

    /// Refuses the sends that have waited too long for the others. Those that wait only for the disk here get into the next entry.
    fn refuse_late_sends(&mut self, shared: &mut Shared<T>) {
        let log = &self.raw.raft.raft_log;
        if self.room_for_sends(shared) > 0 || log.committed == log.last_index() {
            return;
        }
        for Operation { caller, .. } in self.pending.take_late_sends(shared.world.monotonic_ms) {
            match caller {
                Caller::Elsewhere(call) => self.turn_away(call, shared),
                caller => {
                    shared.answer(caller, Reply::Busy("the other brokers cannot store messages this fast"))
                }
            }
        }
    }

    /// Refuses what waits for an entry, when this leader could make none for too long and nobody took its place.
    fn give_up_pending(&mut self, shared: &mut Shared<T>) {
        let now_ms = shared.world.monotonic_ms;
        let waits = !self.pending.is_empty() && !shared.is_alone;
        self.lead.stalled_ms = waits.then_some(self.lead.stalled_ms.unwrap_or(now_ms));
        if self.lead.stalled_ms.take_if(|since_ms| *since_ms + CALL_WITHIN_MS <= now_ms).is_none() {
            return;
        }
        for (caller, _) in self.pending.drain() {
            match caller {
                Caller::Own => self.lead.proposed = Proposed::default(),
                Caller::Elsewhere(call) => self.turn_away(call, shared),
                caller => shared.answer(caller, Reply::NoLeader),
            }
        }
    }

    /// Tells another node that its call has waited for too long, and was not done.
    fn turn_away(&self, CallId { node, number }: CallId, shared: &mut Shared<T>) {
        let (term, rejection) = (self.raw.raft.term, Rejection::Busy);
        shared.send(node, self.id, PeerBody::Rejected { term, number, rejection });
    }

    pub(super) fn notice_leadership(&mut self, shared: &mut Shared<T>) {
        // Messages of this shard can be handed out from now on: here some time after it began to lead, elsewhere by calls.
        let leader = if self.is_serving() {
            Some(self.raw.raft.id)
        } else {
            self.leader_elsewhere().map(|(id, _)| id)
        };
        let known = mem::replace(&mut self.known_leader, leader);
        let raft = &self.raw.raft;
        let is_news = leader.is_some() && leader != known;
        if is_news && !self.is_only(raft.id) {
            tracing::info!(group = self.id.0, leader, term = raft.term, "has a new leader");
        }
        shared.leadership_changed |= is_news;
        let term = (raft.state == StateRole::Leader).then_some(raft.term);
        if term == self.lead.term {
            return;
        }
        self.lead = Lead { term, ..Lead::default() };
        // What is proposed is decided by the log; what was not goes to the next leader.
        let until_ms = shared.patience_ms();
        for (caller, work) in self.pending.drain() {
            shared.give_back(Call { caller, group: self.id, work, until_ms });
        }
        if term.is_none() {
            self.sending.clear();
        }
        (shared.leadership_changed, shared.members_changed) = (true, true);
    }

    /// Makes entries of the requests that wait, and of what the leader itself has to do. A shard is told what it lacks of
    /// the `catalogue`.
    pub(crate) fn propose(
        &mut self,
        catalogue: Option<&Catalogue>,
        shared: &mut Shared<T>,
    ) -> Result<(), Fatal> {
        if !self.is_serving() {
            return Ok(());
        }
        self.admit_early(shared);
        self.propose_own(catalogue, shared);
        if self.gathers_until(shared).is_some() {
            return Ok(());
        }
        let mut allowance = Allowance::with_sends(self.room_for_sends(shared));
        while self.pending.has_more(&allowance) {
            let raft = &self.raw.raft;
            if raft.lead_transferee.is_some() || raft.uncommitted_size() > UNCOMMITTED_BYTES_MAX {
                // Raft would refuse it. The lead goes to somebody else, or comes back.
                break;
            }
            if self.id == GroupId::CATALOGUE && raft.has_pending_conf() {
                // An entry that adds shards names the members, which are about to change.
                break;
            }
            let (index, term) = (raft.raft_log.last_index() + 1, raft.term);
            if index > LOG_INDEX_MAX {
                return Err(Fatal::Raft { group: self.id.0, detail: "the log has no index left".into() });
            }
            let stamp_ms = self.stamp_ms(shared);
            let (callers, commands, bodies) = self.next_entry(&mut allowance, shared);
            self.lead.stalled_ms = None;
            if callers.is_empty() {
                continue;
            }
            let calls: Vec<(u32, CallId)> = (0..)
                .zip(&callers)
                .filter_map(|(position, caller)| match caller {
                    Caller::Elsewhere(call) if !faults::is_active(Fault::CallUnnamed) => {
                        Some((position, *call))
                    }
                    _ => None,
                })
                .collect();
            let data = entry::encode(stamp_ms, self.machine.engine().number, &commands, &calls, &bodies);
            shared.counters.proposed(callers.len(), data.len());
            match self.with_raft(shared, |raw| raw.propose(Vec::new(), data)) {
                Ok(()) => {
                    self.lead.last_stamp_ms = stamp_ms;
                    let proposed_ms = shared.world.monotonic_ms;
                    let data = if shared.is_alone { Bytes::new() } else { self.newest_data() };
                    let uncommitted = self.raw.raft.uncommitted_size();
                    let proposal =
                        Proposal { index, term, proposed_ms, uncommitted, stamp_ms, commands, callers, data };
                    self.proposals.push_back(proposal);
                }
                Err(raft::Error::ProposalDropped) => {
                    callers.into_iter().for_each(|caller| shared.answer(caller, Reply::NoLeader));
                    self.lead.proposed = Proposed::default();
                    break;
                }
                Err(error) => return Err(raft_failure(self.id, &error)),
            }
        }
        Ok(())
    }

    fn room_for_sends(&self, shared: &Shared<T>) -> usize {
        if shared.is_alone { usize::MAX } else { self.lead.window.room(self.raw.raft.uncommitted_size()) }
    }

    /// Until when requests wait for the commit of the entry before, if any do. Every entry costs each replica a sync and some
    /// messages, however small it is, and a fast disk at the leader would make many small ones.
    pub(super) fn gathers_until(&self, shared: &Shared<T>) -> Option<u64> {
        let now_ms = shared.world.monotonic_ms;
        let until_ms = self.proposals.back()?.proposed_ms + GATHER_MS;
        let is_worth_an_entry = self.pending.bytes() >= GATHER_BYTES && self.room_for_sends(shared) > 0;
        (now_ms < until_ms && !self.pending.is_empty() && !is_worth_an_entry).then_some(until_ms)
    }

    /// The data of the entry that was proposed last; it shares the log's memory.
    fn newest_data(&self) -> Bytes {
        self.raw.raft.raft_log.unstable_entries().last().map(|entry| entry.data.clone()).unwrap_or_default()
    }

    /// Takes what waits for the next entry: who asked, what for, and the bodies.
    fn next_entry(
        &mut self,
        allowance: &mut Allowance,
        shared: &mut Shared<T>,
    ) -> (Vec<Caller<T>>, Commands, Vec<Bytes>) {
        if self.id == GroupId::CATALOGUE {
            let (callers, mut commands): (_, Vec<_>) = self.pending.take_catalogue().into_iter().unzip();
            self.name_first_members(&mut commands);
            return (callers, Commands::Catalogue(commands), Vec::new());
        }
        let (mut callers, mut commands, mut bodies) = (Vec::new(), Vec::new(), Vec::new());
        let now_ms = shared.world.monotonic_ms;
        for operation in self.pending.take(allowance, now_ms) {
            let is_late = operation.is_late(now_ms);
            let Operation { caller, command, bodies: own, .. } = operation;
            let caller = match (caller, &command) {
                (Caller::Elsewhere(call), Command::Receive { .. }) if is_late => {
                    self.turn_away(call, shared);
                    continue;
                }
                (Caller::Receive(waiter), Command::Receive { max_bytes, .. }) => {
                    let Some(caller) = shared.admit(waiter, *max_bytes as usize) else { continue };
                    caller
                }
                (caller, _) => caller,
            };
            callers.push(caller);
            commands.push(command);
            bodies.extend(own);
        }
        (callers, Commands::Shard(commands), bodies)
    }

    fn propose_own(&mut self, catalogue: Option<&Catalogue>, shared: &mut Shared<T>) {
        let stamp_ms = self.stamp_ms(shared);
        let next = self.next_engine(catalogue, shared);
        match &self.machine {
            Machine::Catalogue(catalogue) => {
                if let Some(version) = next {
                    self.lead.proposed.engine = version.number;
                    self.pending.push_catalogue(Caller::Own, CatalogueCommand::Raise(version));
                }
                if !catalogue.is_founded()
                    && shared.upgrade.first_version(shared.world.monotonic_ms).is_none()
                {
                    return;
                }
                // A broker that ran alone has no members yet when it becomes one of several.
                let lacks_members = catalogue.members().next().is_none() && !shared.config.members.is_empty();
                let is_due = shared.is_meant_for(catalogue) && (lacks_members || !catalogue.is_founded());
                if is_due && !self.lead.proposed.founding {
                    let (cluster_id, handle_key) = shared.config.entropy;
                    // Nothing else of the catalogue waits before it is founded.
                    let members = shared.config.members.clone();
                    let found = CatalogueCommand::Found { cluster_id, handle_key, members };
                    self.pending.push_catalogue(Caller::Own, found);
                    self.lead.proposed.founding = true;
                }
                if let Some(shards) =
                    shared.shards_due(catalogue).filter(|due| *due > self.lead.proposed.shards)
                {
                    self.lead.proposed.shards = shards;
                    self.pending.push_catalogue(Caller::Own, CatalogueCommand::Grow(Growth::to(shards)));
                }
            }
            Machine::Shard(shard) => {
                if let Some(version) = next {
                    self.lead.proposed.engine = version.number;
                    self.pending.push_own(Command::Raise(version));
                }
                let known = shard.revision().max(self.lead.proposed.revision);
                if known < shared.catalogue_revision
                    && let Some(catalogue) = catalogue
                {
                    // All at once: the calls behind it may name any queue.
                    let limit = if faults::is_active(Fault::CatalogueInParts) { 1 } else { CHANGES_MAX };
                    let (revision, is_complete, changes) = catalogue.changes_since(known, limit);
                    self.lead.proposed.revision = revision;
                    self.pending.push_own(Command::Catalogue { revision, is_complete, changes });
                }
                // At the end there would always be more: it is done after the next start.
                let is_due =
                    !shared.is_stopping && shard.next_due_ms().is_some_and(|due_ms| due_ms <= stamp_ms);
                let now_ms = shared.world.monotonic_ms;
                if is_due
                    && !self.lead.proposed.expire
                    && self.last_expire_ms + expire_interval_ms(&shared.config) <= now_ms
                {
                    self.lead.proposed.expire = true;
                    self.last_expire_ms = now_ms;
                    self.pending.push_own(Command::Expire);
                }
            }
        }
    }

    /// The engine version that this group is to be ruled by from now on. A shard follows the catalogue. A new cluster begins with the
    /// newest that all its founders know.
    fn next_engine(&self, catalogue: Option<&Catalogue>, shared: &Shared<T>) -> Option<EngineVersion> {
        let (upgrade, now_ms) = (&shared.upgrade, shared.world.monotonic_ms);
        let next = match (&self.machine, catalogue) {
            (Machine::Shard(_), catalogue) => catalogue?.engine().clone(),
            (Machine::Catalogue(catalogue), _) => {
                let number =
                    if catalogue.is_founded() { upgrade.due(now_ms) } else { upgrade.first_version(now_ms) };
                let number = number.filter(|_| shared.is_meant_for(catalogue))?;
                EngineVersion { number, program: env!("CARGO_PKG_VERSION").into() }
            }
        };
        (next.number > self.machine.engine().number.max(self.lead.proposed.engine)).then_some(next)
    }
}
