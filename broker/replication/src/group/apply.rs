//! Applying committed entries: commands to the state machine, effects to rows, outcomes to whoever asked.

use bytes::Bytes;
use cmq_engine::attributes::QueueId;
use cmq_engine::catalogue::{CatalogueCommand, CatalogueEvent, CatalogueOutcome, TrashCommand};
use cmq_engine::chunk::Pages;
use cmq_engine::command::Command;
use cmq_engine::faults::{self, Fault};
use cmq_engine::message::BodyRef;
use cmq_engine::outcome::{Effects, Handled, Outcome};
use cmq_engine::row::RowKey;
use cmq_storage::Tree;
use raft::eraftpb::{self, EntryType};

use super::Group;
use crate::bodies::local;
use crate::integrity::hashes::{HASH_INTERVAL, StateHash};
use crate::log::entry::{self, Commands};
use crate::log::id::LogId;
use crate::membership::roles::Role;
use crate::membership::upgrade::check_engine;
use crate::requests::barrier::AfterShards;
use crate::requests::forwarder::CallId;
use crate::requests::operations::Proposed;
use crate::requests::pending::ReplyTo;
use crate::requests::proposer::{Decided, Proposal};
use crate::requests::receives::Settled;
use crate::shared::Shared;
use crate::state::machine::Machine;
use crate::trace::Report;
use crate::{Fatal, Reply, Token};

/// A body row that keeps no more of its entry in memory than twice its size.
fn detached(row: Bytes, entry_bytes: usize) -> Bytes {
    if 2 * row.len() < entry_bytes { Bytes::copy_from_slice(&row) } else { row }
}

/// Whether the caller's next request depends on the change, so that every shard must have it before the response.
fn waits_for_shards(command: &CatalogueCommand, event: Option<&CatalogueEvent>) -> bool {
    match command.unconditional() {
        // A send to the old queue must not be taken once there may be a new one of its name.
        CatalogueCommand::Delete { .. } => true,
        CatalogueCommand::Withdraw { .. } => matches!(event, Some(CatalogueEvent::Removed(_))),
        CatalogueCommand::Trash(command) => !matches!(command, TrashCommand::KeepFor { .. }),
        CatalogueCommand::Purge { .. }
        | CatalogueCommand::Rewind { .. }
        | CatalogueCommand::Redrive { .. }
        | CatalogueCommand::StopRedrive { .. } => true,
        _ => false,
    }
}

/// Responds to a change of the catalogue. A success may have to wait until all shards have a revision.
fn respond<T: Token>(token: T, outcome: CatalogueOutcome, revision: Option<u64>, shared: &mut Shared<T>) {
    match (outcome, revision) {
        (Ok(queue), Some(revision)) if !faults::is_active(Fault::PurgeAnsweredEarly) => {
            shared.barrier.await_revision(revision, token, AfterShards::Change(queue), shared.now_ms());
        }
        (outcome, _) => shared.reply(token, Reply::Catalogue(outcome)),
    }
}

impl<T: Token> Group<T> {
    /// Applies a committed entry and answers who asked for it.
    pub(super) fn apply(&mut self, committed: &eraftpb::Entry, shared: &mut Shared<T>) -> Result<(), Fatal> {
        assert_eq!(committed.index, self.raft.applied().index + 1, "entries are applied in order, each once");
        let own = self.settle_proposals(LogId::of(committed), shared)?;
        if committed.get_entry_type() != EntryType::EntryNormal {
            if let Some(before) = self.raft.apply_change(committed, &mut shared.random)? {
                self.membership.changed(before);
                shared.topology.invalidate();
            }
            self.checkpointer.changed(shared.now_ms());
        } else if !committed.data.is_empty() {
            let (mut dispositions, mut operations) = (Vec::new(), Vec::new());
            let (stamp_ms, commands, bodies, callers) = match own {
                // What this node wrote it need not read again.
                Some(Proposal { stamp_ms, commands, callers, .. }) => {
                    (stamp_ms, commands, entry::bodies(&committed.data, self.id, committed.index)?, callers)
                }
                None => {
                    let (entry, bodies) = entry::decode(&committed.data, self.id, committed.index)?;
                    (dispositions, operations) = (entry.dispositions, entry.operations);
                    let callers =
                        shared.forwarder.settle_entry(self.raft.node(), &entry.calls, entry.commands.len());
                    (entry.stamp_ms, entry.commands, bodies, callers)
                }
            };
            match commands {
                Commands::Shard(commands) => {
                    let kept =
                        local::keep(bodies, &commands, committed.index, &self.raft, &mut shared.batch)?;
                    let bodies = (kept, committed.data.len());
                    self.apply_shard(&commands, stamp_ms, committed.index, bodies, callers, shared)?;
                    self.apply_dispositions(&dispositions, committed.index, shared);
                    self.report_trace(committed.index, shared);
                }
                Commands::Catalogue(commands) => {
                    self.apply_catalogue(&commands, stamp_ms, callers, shared);
                    self.apply_operations(&operations, stamp_ms, shared);
                }
            }
            self.checkpointer.changed(shared.now_ms());
        }
        check_engine(self.id, self.machine.engine(), &shared.config.engines)?;
        self.raft.log_mut().set_applied(LogId::of(committed));
        if committed.index.is_multiple_of(HASH_INTERVAL) {
            self.hashes.record(StateHash { index: committed.index, hash: self.machine.hash() });
            self.compare_hashes(committed.index, shared)?;
        }
        Ok(())
    }

    /// Decides about entries that this node proposed as leader: gives this one, if it is among them. Those that
    /// another leader overwrote were not done.
    fn settle_proposals(
        &mut self,
        committed: LogId,
        shared: &mut Shared<T>,
    ) -> Result<Option<Proposal<T>>, Fatal> {
        let mut own = None;
        while let Some(decided) = self.proposer.take_decided(self.id, committed, shared.now_ms())? {
            match decided {
                Decided::Committed(proposal) => own = Some(proposal),
                Decided::Overwritten(calls) => calls.into_iter().for_each(|call| shared.reroute(call)),
            }
        }
        if committed.term > self.raft.applied().term {
            for call in shared.forwarder.settle_before(self.id, committed.term) {
                shared.reroute(call);
            }
        }
        Ok(own)
    }

    fn apply_catalogue(
        &mut self,
        commands: &[CatalogueCommand],
        stamp_ms: u64,
        callers: Vec<ReplyTo<T>>,
        shared: &mut Shared<T>,
    ) {
        let Machine::Catalogue(catalogue) = &mut self.machine else { return };
        let mut callers = callers.into_iter();
        for command in commands {
            let (outcome, event) = catalogue.apply(command, stamp_ms);
            if matches!(command, CatalogueCommand::Found { .. }) {
                shared.announce_handle_key(catalogue);
            }
            let revision = waits_for_shards(command, event.as_ref()).then(|| catalogue.revision());
            shared.on_catalogue_event(catalogue, event);
            if let Some(ReplyTo::Client(token)) = callers.next() {
                respond(token, outcome, revision, shared);
            }
        }
    }

    fn apply_operations(&mut self, operations: &[Proposed], stamp_ms: u64, shared: &mut Shared<T>) {
        let Machine::Catalogue(catalogue) = &mut self.machine else { return };
        for (call, operation) in operations {
            let (outcome, event) = catalogue.apply(operation, stamp_ms);
            let revision = waits_for_shards(operation, event.as_ref()).then(|| catalogue.revision());
            shared.on_catalogue_event(catalogue, event);
            if let Some(token) = shared.operations.settle(*call) {
                respond(token, outcome, revision, shared);
            }
        }
    }

    fn apply_shard(
        &mut self,
        commands: &[Command],
        stamp_ms: u64,
        index: u64,
        (bodies, entry_bytes): (Vec<Bytes>, usize),
        callers: Vec<ReplyTo<T>>,
        shared: &mut Shared<T>,
    ) -> Result<(), Fatal> {
        // What an earlier term did was counted by its leader, perhaps this process before it was restarted.
        let is_counting = self.is_serving();
        if let Some(shard) = self.machine.shard_mut() {
            shard.set_counting(is_counting);
            shard.trace().select(shared.tracing.queues());
        }
        let mut callers = callers.into_iter();
        let mut first = BodyRef { index, position: 0 };
        let mut pages = Pages::default();
        let mut bodies = bodies.into_iter();
        for command in commands {
            let (caller, throttled) = (callers.next(), self.throttled(command, stamp_ms));
            let (outcome, effects) = self.apply_command(command, stamp_ms, first, &mut pages, shared)?;
            if let Some(throttled) = throttled {
                self.debit(throttled, &outcome, caller.as_ref(), shared);
            }
            shared.removals.applied(command);
            let rows = bodies.by_ref().take(command.bodies());
            if let Command::Send { queue, .. } | Command::CompleteAndSend { queue, .. } = command
                && matches!(outcome, Outcome::Sent(_))
                && self.is_worth_caching(*queue, shared)
            {
                for (offset, row) in (0_u16..).zip(rows) {
                    let body = BodyRef { index, position: first.position + offset };
                    shared.bodies.insert(self.id, body, detached(row, entry_bytes));
                }
            } else {
                rows.for_each(drop);
            }
            first.position += command.bodies() as u16;
            if *command == Command::Expire
                && let Some(shard) = self.machine.shard()
            {
                self.proposer.expired(shard, stamp_ms);
            }
            // Before the effects, which may let go of bodies that this very entry handed out.
            if let Some(caller) = caller {
                self.answer(caller, command, outcome, shared)?;
            }
            self.take_effects(effects, index, shared);
        }
        Ok(())
    }

    fn report_trace(&mut self, index: u64, shared: &mut Shared<T>) {
        let events = self.machine.shard_mut().map(|shard| shard.trace().take()).unwrap_or_default();
        if !events.is_empty() {
            shared.tracing.report(Report::Applied {
                shard: self.id,
                index,
                is_leader: self.is_serving(),
                events,
            });
        }
    }

    /// A body is worth its memory when it will be handed out soon.
    fn is_worth_caching(&self, queue: QueueId, shared: &Shared<T>) -> bool {
        self.machine.shard().is_some_and(|shard| shard.active(queue) <= shared.config.cached_backlog_max)
    }

    fn apply_command(
        &mut self,
        command: &Command,
        stamp_ms: u64,
        first: BodyRef,
        pages: &mut Pages,
        shared: &mut Shared<T>,
    ) -> Result<(Outcome, Effects), Fatal> {
        let prefix = self.prefix();
        let Machine::Shard(shard) = &mut self.machine else {
            return Ok((Outcome::Done, Effects::default()));
        };
        let keys = shard.prefetch(command, stamp_ms);
        pages.clear();
        if !keys.is_empty() {
            self.pages.load(&keys, prefix, &*shared.store, shared.page_bytes(), pages)?;
        }
        let (outcome, effects) = shard.apply(command, first, pages);
        shard.await_confirmations(&outcome);
        // Its client may have lost the connection, and asked again here.
        if let Command::Receive { queue, attempt: Some(attempt), .. } = command
            && matches!(&outcome, Outcome::Received { deliveries, .. } if !deliveries.is_empty())
        {
            shared.receives.retry_attempt(*queue, *attempt);
        }
        Ok((outcome, effects))
    }

    /// Writes what comes of a command of the entry `index`, or of garbage collection at that entry.
    pub(super) fn take_effects(&mut self, effects: Effects, index: u64, shared: &mut Shared<T>) {
        let (prefix, is_witness) = (self.prefix(), self.raft.role(shared.config.node) == Role::Witness);
        for body in effects.dead_bodies {
            if faults::is_active(Fault::KeptBodies) {
                continue;
            }
            shared.bodies.remove(self.id, body);
            self.backfill.finished(body, index);
            if !is_witness {
                self.backup.delete_body(prefix, body, &mut shared.batch);
            }
        }
        for (key, row) in effects.closed_chunks {
            let row = Bytes::from(row);
            self.pages.closed(key, row.clone(), shared.batch.number());
            shared.batch.put(Tree::State, prefix.row(&RowKey::Chunk(key)), row);
        }
        effects.woken.into_iter().for_each(|queue| shared.receives.wake(queue));
    }

    fn answer(
        &mut self,
        caller: ReplyTo<T>,
        command: &Command,
        outcome: Outcome,
        shared: &mut Shared<T>,
    ) -> Result<(), Fatal> {
        match caller {
            ReplyTo::Own => {}
            ReplyTo::Gone => {
                if let (Command::Receive { attempt, .. }, Outcome::Received { deliveries, .. }) =
                    (command, outcome)
                {
                    self.release(&deliveries, *attempt);
                }
            }
            ReplyTo::Elsewhere(CallId { node, .. }) => {
                if let Outcome::Received { deliveries, .. } = outcome
                    && !deliveries.is_empty()
                    && self.raft.role(node) != Role::Holder
                {
                    self.push_bodies(node, &deliveries, shared)
                        .or_else(|error| self.survive(error, shared))?;
                }
            }
            ReplyTo::Client(token) => {
                let reply = match outcome {
                    Outcome::Sent(bodies) => Reply::Sent(self.id, bodies),
                    Outcome::Deleted(verdicts) => Reply::Deleted(verdicts),
                    Outcome::VisibilityChanged(verdicts) => Reply::VisibilityChanged(verdicts),
                    Outcome::Taken(verdicts) => Reply::Taken(verdicts),
                    Outcome::Done if matches!(command, Command::KeepTrash { .. }) => {
                        Reply::Handled(Handled::Done)
                    }
                    Outcome::Handled(handled) => Reply::Handled(handled),
                    Outcome::Refused(refusal) => Reply::Refused(refusal),
                    Outcome::Done | Outcome::Received { .. } => Reply::Busy("unexpected outcome"),
                };
                shared.reply(token, reply);
            }
            ReplyTo::Receive(mut waiter) => {
                match shared.receives.settle(&mut waiter, self.id, outcome, shared.now_ms()) {
                    Settled::Delivered(deliveries) => self.deliver(waiter, deliveries, shared)?,
                    Settled::Retry => shared.receives.retry(waiter),
                    Settled::Empty => shared.wait_on(waiter),
                    Settled::Refused(refusal) => shared.reply(waiter.token, Reply::Refused(refusal)),
                }
            }
        }
        Ok(())
    }

    /// Counts a receive that ended empty. It has no entry, so this changes only local statistics.
    pub(crate) fn count_empty_receive(&mut self, queue: QueueId) {
        if let Some(shard) = self.machine.shard_mut() {
            shard.count_empty_receive(queue);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_small_body_does_not_keep_a_large_neighbour() {
        let entry = Bytes::from(vec![7; 1_000]);
        for (range, is_shared) in [(995..1_000, false), (0..499, false), (0..500, true), (10..1_000, true)] {
            let row = entry.slice(range);
            let kept = detached(row.clone(), entry.len());
            assert_eq!(kept, row);
            assert_eq!(kept.as_ptr() == row.as_ptr(), is_shared);
        }
    }
}
