//! What Raft wants done: rows to the disk, messages to the others once they may leave, committed entries to the state machine.

use cmq_engine::faults::{self, Fault};
use cmq_engine::message::BodyRef;
use cmq_storage::Tree;
use raft::StateRole;
use raft::eraftpb::{self, Message, MessageType};

use super::{Group, members, round_of, unreadable};
use crate::driver::UNSENT_MAX;
use crate::log::encode_hard_state;
use crate::log::entry;
use crate::log::keys;
use crate::shared::Shared;
use crate::{Fatal, GroupId, PeerBody, Token};

impl<T: Token> Group<T> {
    /// Turns protocol state into rows, messages and applied entries until there is nothing more to do, or a batch is full.
    pub(crate) fn drain_ready(&mut self, shared: &mut Shared<T>) -> Result<(), Fatal> {
        while self.raw.has_ready() && !shared.is_batch_full() {
            let mut ready = self.raw.ready();
            for state in ready.take_read_states() {
                if let Some(round) = round_of(&state.request_ctx, shared.config.node) {
                    self.rounds.answer(round, state.index);
                }
            }
            let mut needs_sync = ready.must_sync();
            if !ready.snapshot().is_empty() {
                self.install(ready.snapshot(), shared)?;
                needs_sync = true;
            }
            let committed = ready.take_committed_entries();
            let entries = ready.take_entries();
            if faults::is_active(Fault::ReadUncommittedBody) && self.id != GroupId::CATALOGUE {
                self.cache_bodies(&entries, shared)?;
            }
            let entry_bytes = entries.iter().map(|entry| entry.data.len()).sum::<usize>();
            self.dirty.bytes += entry_bytes;
            shared.entry_bytes += entry_bytes;
            if let Some(first) = entries.first() {
                // Damage found here is this broker's own, and makes it begin anew.
                self.raw.mut_store().lengthen_window(first.index)?;
            }
            let appended = self.raw.mut_store().append(entries, &mut shared.writes);
            appended.map_err(|error| unreadable(self.id, error))?;
            let (number, state) = (ready.number(), self.raw.raft.hard_state());
            // A commit index may get lost, except this one: who hears of it lets the outgoing voters go.
            let has_new_voters = committed.iter().any(members::ends_joint_step);
            if ready.hs().is_some() || has_new_voters {
                if self.raw.mut_store().set_hard_state(&state) || has_new_voters {
                    (self.vote_durable_at, needs_sync) = (number, true);
                }
                if !faults::is_active(Fault::CommitWrittenLate) || self.vote_durable_at == number {
                    shared.put(Tree::Meta, keys::hard_state(self.id), encode_hard_state(&state));
                }
            }
            let (mut at_once, mut messages) = (ready.take_messages(), ready.take_persisted_messages());
            if self.vote_durable_at <= self.persisted_ready {
                at_once.extend(messages.extract_if(.., |message| says_nothing_of_log(message)));
            } else if !faults::is_active(Fault::LeadBeforeSync) {
                // Raft takes the term of a leader for durable. But a sole voter needs no sync to win: after a crash it would lead in
                // an older term than that of the entries which it has sent.
                messages.append(&mut at_once);
            }
            self.send_all(at_once, shared);
            self.raw.advance_append_async(ready);
            shared.must_sync |= needs_sync;
            if faults::is_active(Fault::VoteBeforeSync) {
                self.send_all(messages, shared);
            } else {
                self.held.push_back((number, messages));
            }
            if needs_sync || self.building.is_some() || !self.persisting.is_empty() {
                self.building = Some(number);
                self.building_syncs |= needs_sync;
            } else {
                self.persist_ready(number, shared);
            }
            for entry in committed {
                self.apply(&entry, shared)?;
            }
            self.advance_apply();
        }
        self.rounds.applied(self.applied().0);
        self.release_former_voters();
        self.notice_leadership(shared);
        if let Err(failure) = self.raw.store().take_unsent() {
            // The disk may have the entry whole, or without a body that is finished by now.
            self.raw.mut_store().shrink_window(0);
            self.outlast(failure, shared)?;
        }
        Ok(self.raw.store().take_failure()?)
    }

    fn cache_bodies(&self, entries: &[eraftpb::Entry], shared: &mut Shared<T>) -> Result<(), Fatal> {
        for entry in entries.iter().filter(|entry| !entry.data.is_empty()) {
            let (_, rows) = entry::decode(&entry.data, self.id, entry.index)?;
            for (position, row) in (0_u16..).zip(rows) {
                shared.bodies.insert(self.id, BodyRef { index: entry.index, position }, row);
            }
        }
        Ok(())
    }

    fn send_all(&mut self, messages: Vec<Message>, shared: &mut Shared<T>) {
        for mut message in messages {
            let to = message.to;
            if message.get_msg_type() == MessageType::MsgSnapshot {
                if !self.leads() || message.term != self.raw.raft.term {
                    // It waited for the disk.
                    continue;
                }
                self.begin_snapshot(message, shared);
            } else {
                self.strip_for_witness(&mut message);
                // The entries of other messages only name a round of reads.
                let is_append = message.get_msg_type() == MessageType::MsgAppend;
                match message
                    .entries
                    .iter()
                    .filter(|_| is_append)
                    .try_for_each(|sent| entry::check(sent, self.id))
                {
                    Ok(()) => shared.send(to, self.id, PeerBody::Raft(Box::new(message))),
                    Err(damage) => self.raw.store().note_unsent(damage),
                }
            }
        }
    }

    /// What waits for the disk before it may be sent. While a disk hangs, each heartbeat adds to it.
    pub(crate) fn unsent(&self) -> usize {
        self.raw.raft.msgs.len() + self.held.len()
    }

    /// Whether so much waits for the disk that this group says and hears nothing until it answers.
    pub(super) fn is_backed_up(&self) -> bool {
        self.unsent() >= UNSENT_MAX
    }

    /// The batch being built leaves as `batch`.
    pub(crate) fn batch_leaves(&mut self, batch: u64) {
        if let Some(number) = self.building.take() {
            self.persisting.push_back((batch, number));
        }
        self.building_syncs = false;
        self.deleted_with_batch_to = self.deleting_to().unwrap_or(self.deleted_with_batch_to);
    }

    pub(crate) fn persisted(&mut self, batch: u64, shared: &mut Shared<T>) {
        self.pages.persisted(batch);
        self.deleted_to = self.deleted_with_batch_to;
        while let Some((_, to, ack)) = self.page_acks.pop_front_if(|(number, ..)| *number <= batch) {
            shared.send(to, self.id, PeerBody::SnapshotAck(ack));
        }
        let mut newest = None;
        while let Some((_, number)) = self.persisting.pop_front_if(|(number, _)| *number <= batch) {
            newest = Some(number);
        }
        if self.persisting.is_empty() && !self.building_syncs {
            // Only rows that may get lost are left, such as a commit index: replies need not wait for their batch.
            newest = self.building.take().or(newest);
        }
        if let Some(number) = newest {
            self.persist_ready(number, shared);
        }
    }

    fn persist_ready(&mut self, number: u64, shared: &mut Shared<T>) {
        self.persisted_ready = number;
        let raft = &self.raw.raft;
        if raft.state == StateRole::Leader && raft.prs().get(raft.id).is_none() {
            // Raft would panic: a leader that has left the group counts its own entries no more.
            let term = raft.term;
            self.with_raft(shared, |raw| raw.raft.become_follower(term, raft::INVALID_ID));
        }
        self.raw.on_persist_ready(number);
        self.advance_apply();
        while let Some((_, messages)) = self.held.pop_front_if(|(held, _)| *held <= number) {
            self.send_all(messages, shared);
        }
    }

    /// Tells Raft what is applied. A snapshot counts as applied when it is durable: until then Raft holds that nothing
    /// behind the old state is.
    fn advance_apply(&mut self) {
        let (applied, log) = (self.applied().0, &self.raw.raft.raft_log);
        if applied > log.applied && applied <= log.persisted {
            self.raw.advance_apply_to(applied);
        }
    }
}

/// Whether a message promises nothing about entries that the sender has. Such ones need not wait for the disk: a slow disk
/// would otherwise depose leaders, and reads would cost a sync.
fn says_nothing_of_log(message: &Message) -> bool {
    matches!(
        message.get_msg_type(),
        MessageType::MsgHeartbeatResponse | MessageType::MsgReadIndex | MessageType::MsgReadIndexResp
    )
}
