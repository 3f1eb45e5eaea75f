//! Applying committed entries: commands to the state machine, effects to rows, outcomes to whoever asked.

use bytes::Bytes;
use cmq_engine::attributes::QueueId;
use cmq_engine::catalogue::{CatalogueCommand, CatalogueEvent};
use cmq_engine::chunk::Pages;
use cmq_engine::command::Command;
use cmq_engine::faults::{self, Fault};
use cmq_engine::message::BodyRef;
use cmq_engine::outcome::{Delivery, Effects, Outcome};
use cmq_engine::row::RowKey;
use cmq_storage::{StoreError, Tree, Write};
use raft::eraftpb::{self, EntryType};

use super::hashes::HASH_INTERVAL;
use super::{Group, Proposal};
use crate::bodies::body::{self, Message};
use crate::log::entry::{self, Commands};
use crate::membership::placement::Placement;
use crate::membership::roles::Role;
use crate::membership::upgrade::check_engine;
use crate::requests::forwarder::CallId;
use crate::requests::pending::Caller;
use crate::requests::waiters::Waiter;
use crate::shared::{Shared, WaitingChange};
use crate::state::machine::Machine;
use crate::{Fatal, Received, Reply, Token};

/// A body row that keeps no more of its entry in memory than twice its size.
fn detached(row: Bytes, entry_bytes: usize) -> Bytes {
    if 2 * row.len() < entry_bytes { Bytes::copy_from_slice(&row) } else { row }
}

/// Those of this node's clients that wait for commands of another leader's entry.
fn callers_elsewhere<T>(calls: &[(u32, CallId)], commands: usize, shared: &mut Shared<T>) -> Vec<Caller<T>> {
    let mut callers = Vec::new();
    for (position, call) in calls.iter().filter(|(_, call)| call.node == shared.config.node) {
        if let Some(call) = shared.calls.settle(call.number) {
            callers.resize_with(commands, || Caller::Own);
            callers[*position as usize] = call.caller;
        }
    }
    callers
}

impl<T: Token> Group<T> {
    /// Applies a committed entry and answers who asked for it.
    pub(super) fn apply(&mut self, committed: &eraftpb::Entry, shared: &mut Shared<T>) -> Result<(), Fatal> {
        assert_eq!(committed.index, self.applied().0 + 1, "entries are applied in order, each once");
        let own = self.settle_proposals(committed, shared)?;
        if committed.get_entry_type() != EntryType::EntryNormal {
            self.apply_members(committed, shared)?;
            self.dirty.add_entry(shared.world.monotonic_ms);
        } else if !committed.data.is_empty() {
            let (stamp_ms, commands, bodies, callers) = match own {
                // What this node wrote it need not read again.
                Some(Proposal { stamp_ms, commands, callers, .. }) => {
                    (stamp_ms, commands, entry::bodies(&committed.data, self.id, committed.index)?, callers)
                }
                None => {
                    let (entry, bodies) = entry::decode(&committed.data, self.id, committed.index)?;
                    let callers = callers_elsewhere(&entry.calls, entry.commands.len(), shared);
                    (entry.stamp_ms, entry.commands, bodies, callers)
                }
            };
            match commands {
                Commands::Shard(commands) => {
                    let bodies =
                        (self.keep_bodies(&commands, committed.index, bodies, shared)?, committed.data.len());
                    self.apply_shard(&commands, stamp_ms, committed.index, bodies, callers, shared)?;
                }
                Commands::Catalogue(commands) => {
                    self.apply_catalogue(&commands, stamp_ms, callers, shared);
                }
            }
            self.dirty.add_entry(shared.world.monotonic_ms);
        }
        check_engine(self.id, self.machine.engine(), &shared.config.engines)?;
        self.raw.mut_store().set_applied(committed.index, committed.term);
        if committed.index.is_multiple_of(HASH_INTERVAL) {
            self.note_hash(committed.index, shared)?;
        }
        Ok(())
    }

    /// Decides about entries that this node proposed as leader: gives this one, if it is among them. Those that
    /// another leader overwrote were not done.
    fn settle_proposals(
        &mut self,
        committed: &eraftpb::Entry,
        shared: &mut Shared<T>,
    ) -> Result<Option<Proposal<T>>, Fatal> {
        let mut own = None;
        while let Some(first) =
            self.proposals.pop_front_if(|first| first.index <= committed.index || first.term < committed.term)
        {
            if (first.index, first.term) == (committed.index, committed.term) {
                self.lead.window.learn(first.uncommitted, shared.world.monotonic_ms - first.proposed_ms);
                own = Some(first);
            } else {
                self.give_back(first, shared)?;
            }
        }
        if committed.term > self.applied().1 {
            for call in shared.calls.settle_before(self.id, committed.term) {
                shared.give_back(call);
            }
        }
        Ok(own)
    }

    fn apply_catalogue(
        &mut self,
        commands: &[CatalogueCommand],
        stamp_ms: u64,
        callers: Vec<Caller<T>>,
        shared: &mut Shared<T>,
    ) {
        let Machine::Catalogue(catalogue) = &mut self.machine else { return };
        let mut callers = callers.into_iter();
        for command in commands {
            let (outcome, event) = catalogue.apply(command, stamp_ms);
            if matches!(command, CatalogueCommand::Found { .. }) {
                shared.note_handle_key(catalogue);
            }
            match &event {
                Some(CatalogueEvent::Members(_)) => shared.note_members(catalogue),
                Some(CatalogueEvent::Shards(_)) => shared.placement = Placement::of(catalogue),
                Some(CatalogueEvent::Removed(queue)) => _ = shared.woken.insert(queue.id),
                Some(CatalogueEvent::Reloaded(_)) => shared.woken.extend(shared.waiters.queues()),
                _ => {}
            }
            let waits_for_shards = match command.unconditional() {
                // A send to the old queue must not be taken once there may be a new one of its name.
                CatalogueCommand::Delete { .. } => true,
                CatalogueCommand::Withdraw { .. } => matches!(event, Some(CatalogueEvent::Removed(_))),
                CatalogueCommand::Purge { .. }
                | CatalogueCommand::Rewind { .. }
                | CatalogueCommand::Redrive { .. }
                | CatalogueCommand::StopRedrive { .. } => true,
                _ => false,
            };
            shared.out.events.extend(event);
            let Some(Caller::Client(token)) = callers.next() else { continue };
            match outcome {
                Ok(queue) if waits_for_shards && !faults::is_active(Fault::PurgeAnsweredEarly) => {
                    let (revision, until_ms) = (catalogue.revision(), shared.patience_ms());
                    shared.waiting_changes.push_back(WaitingChange { revision, token, queue, until_ms });
                }
                outcome => shared.out.replies.push((token, Reply::Catalogue(outcome))),
            }
        }
        shared.catalogue_revision = catalogue.revision();
    }

    fn apply_shard(
        &mut self,
        commands: &[Command],
        stamp_ms: u64,
        index: u64,
        (bodies, entry_bytes): (Vec<Bytes>, usize),
        callers: Vec<Caller<T>>,
        shared: &mut Shared<T>,
    ) -> Result<(), Fatal> {
        // What an earlier term did was counted by its leader, perhaps this process before it was restarted.
        let is_counting = self.is_serving();
        if let Some(shard) = self.machine.shard_mut() {
            shard.set_counting(is_counting);
        }
        let mut callers = callers.into_iter();
        let mut first = BodyRef { index, position: 0 };
        let mut pages = Pages::default();
        let mut bodies = bodies.into_iter();
        for command in commands {
            let (outcome, effects) = self.apply_command(command, stamp_ms, first, &mut pages, shared)?;
            let rows = bodies.by_ref().take(command.bodies());
            if let Command::Send { queue, .. } | Command::Follow { queue, .. } = command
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
            if *command == Command::Expire {
                self.lead.proposed.expire = false;
                let due_ms = self.machine.shard().and_then(|shard| shard.next_due_ms());
                if due_ms.is_some_and(|due_ms| due_ms <= stamp_ms) {
                    // One command does a bounded share; what it left goes on at once.
                    self.last_expire_ms = 0;
                }
            }
            // Before the effects, which may let go of bodies that this very entry handed out.
            if let Some(caller) = callers.next() {
                self.answer(caller, outcome, shared)?;
            }
            self.take_effects(effects, index, shared);
        }
        Ok(())
    }

    /// A body is worth its memory when it will be handed out soon.
    fn is_worth_caching(&self, queue: QueueId, shared: &Shared<T>) -> bool {
        let counts = self.machine.shard().and_then(|shard| shard.counts(queue));
        counts.is_some_and(|counts| counts.active <= shared.config.cached_backlog_max)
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
        // Its client may have lost the connection, and asked again here. That call must not wait behind others, for which there is nothing.
        if let Command::Receive { queue, attempt: Some(attempt), .. } = command
            && matches!(&outcome, Outcome::Received { deliveries, .. } if !deliveries.is_empty())
            && let Some(repeat) = shared.waiters.pop_attempt(*queue, *attempt)
        {
            shared.retry(repeat);
        }
        Ok((outcome, effects))
    }

    /// Writes what comes of a command of the entry `index`, or of housework at that entry.
    pub(super) fn take_effects(&mut self, effects: Effects, index: u64, shared: &mut Shared<T>) {
        let (prefix, is_witness) = (self.prefix(), self.role(shared.config.node) == Role::Witness);
        for body in effects.dead_bodies {
            if faults::is_active(Fault::KeptBodies) {
                continue;
            }
            shared.bodies.remove(self.id, body);
            self.fill.finish(body, index);
            if !is_witness && !self.hold.as_mut().is_some_and(|hold| hold.keep(body)) {
                shared.writes.push(Write::Delete(Tree::Log, prefix.body(body)));
            }
        }
        for (key, row) in effects.closed_chunks {
            let row = Bytes::from(row);
            self.pages.closed(key, row.clone(), shared.next_batch);
            shared.put(Tree::State, prefix.row(&RowKey::Chunk(key)), row);
        }
        shared.woken.extend(effects.woken);
    }

    fn answer(&mut self, caller: Caller<T>, outcome: Outcome, shared: &mut Shared<T>) -> Result<(), Fatal> {
        match caller {
            Caller::Own => {}
            Caller::Elsewhere(CallId { node, .. }) => {
                if let Outcome::Received { deliveries, .. } = outcome
                    && !deliveries.is_empty()
                    && self.role(node) != Role::Holder
                {
                    let bodies = deliveries.iter().map(|delivery| delivery.body);
                    let rows = self.read_bodies(&deliveries, shared).map_err(Fatal::from);
                    let sent = rows.and_then(|rows| self.lend(node, bodies.zip(rows).collect(), shared));
                    sent.or_else(|failure| self.outlast(failure, shared))?;
                }
            }
            Caller::Client(token) => {
                let reply = match outcome {
                    Outcome::Sent(bodies) => Reply::Sent(self.id, bodies),
                    Outcome::Deleted(verdicts) => Reply::Deleted(verdicts),
                    Outcome::VisibilityChanged(verdicts) => Reply::VisibilityChanged(verdicts),
                    Outcome::Handled(handled) => Reply::Handled(handled),
                    Outcome::Refused(refusal) => Reply::Refused(refusal),
                    Outcome::Done | Outcome::Received { .. } => Reply::Busy("unexpected outcome"),
                };
                shared.out.replies.push((token, reply));
            }
            Caller::Receive(waiter) => self.answer_receive(waiter, outcome, shared)?,
        }
        Ok(())
    }

    fn answer_receive(
        &mut self,
        mut waiter: Waiter<T>,
        outcome: Outcome,
        shared: &mut Shared<T>,
    ) -> Result<(), Fatal> {
        shared.release_claim(&waiter);
        let deliveries = match outcome {
            Outcome::Received { deliveries, is_partial, next_bytes } => {
                if next_bytes > 0 {
                    shared.sizes.saw(waiter.queue, next_bytes as usize);
                }
                if deliveries.is_empty() {
                    waiter.needs_bytes = next_bytes;
                    let has_more = is_partial || next_bytes > 0;
                    if !has_more && waiter.deadline_ms <= shared.world.monotonic_ms {
                        waiter.misses.push(self.id);
                    }
                    if has_more {
                        shared.retry(waiter)
                    } else {
                        shared.wait_on(waiter)
                    }
                    return Ok(());
                }
                deliveries
            }
            Outcome::Refused(refusal) => {
                shared.out.replies.push((waiter.token, Reply::Refused(refusal)));
                return Ok(());
            }
            Outcome::Done
            | Outcome::Sent(_)
            | Outcome::Deleted(_)
            | Outcome::VisibilityChanged(_)
            | Outcome::Handled(_) => Vec::new(),
        };
        let bytes: usize = deliveries.iter().map(|delivery| delivery.bytes as usize).sum();
        shared.sizes.saw(waiter.queue, bytes / deliveries.len().max(1));
        if !self.is_holder() {
            return self.borrow(waiter, deliveries, shared);
        }
        match self.read_bodies(&deliveries, shared) {
            Ok(rows) => self.hand_out(waiter, deliveries, rows, shared),
            Err(error) => self.borrow_instead(error, waiter, deliveries, shared),
        }
    }

    /// The body rows of messages that are being handed out.
    fn read_bodies(&self, deliveries: &[Delivery], shared: &mut Shared<T>) -> Result<Vec<Bytes>, StoreError> {
        let (prefix, applied) = (self.prefix(), self.applied().0);
        let read = |Delivery { id, body, receive_count, .. }: &Delivery| {
            let row = shared.bodies.take(
                prefix,
                *body,
                (*receive_count == 1).then_some((id.queue.queue, applied)),
                &*shared.store,
            )?;
            if faults::is_active(Fault::BodyDeletedEarly) {
                shared.writes.push(Write::Delete(Tree::Log, prefix.body(*body)));
            }
            // An empty row says that a later entry finishes the message, and a leader that serves has applied all those.
            row.filter(|row| !row.is_empty() || !self.is_serving()).ok_or_else(|| StoreError::Damaged {
                place: prefix.body_name(*body),
                detail: "the row is missing".into(),
            })
        };
        deliveries.iter().map(read).collect()
    }

    /// Answers a receive with its messages. Those that others have finished by now have empty rows.
    pub(super) fn hand_out(
        &mut self,
        waiter: Waiter<T>,
        deliveries: Vec<Delivery>,
        rows: Vec<Bytes>,
        shared: &mut Shared<T>,
    ) -> Result<(), Fatal> {
        if rows.iter().all(Bytes::is_empty) {
            shared.retry(waiter);
            return Ok(());
        }
        if rows.iter().any(Bytes::is_empty) {
            // Without the finished ones, the rest might be out of order.
            shared.out.replies.push((waiter.token, Reply::Unknown));
            return Ok(());
        }
        let mut received = Vec::with_capacity(deliveries.len());
        for (at, row) in rows.into_iter().enumerate() {
            let delivery = deliveries[at];
            match body::read(row, &|| self.prefix().body_name(delivery.body)) {
                Ok(Message { head, text }) => {
                    received.push(Received { shard: self.id, delivery, head, body: text })
                }
                Err(error) => return self.borrow_instead(error, waiter, deliveries, shared),
            }
        }
        shared.woken.insert(waiter.queue);
        // A turn that reads many bodies takes milliseconds. Meanwhile other cores can write the first answers.
        shared.out.replies.extend(waiter.token.answer_early(Reply::Received(received)));
        Ok(())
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
