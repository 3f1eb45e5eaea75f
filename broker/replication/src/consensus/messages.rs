//! Raft messages in and out: those that the library must not see, the pacing of appends, and read index requests.

use std::mem;

use cmq_engine::faults::{self, Fault};
use cmq_storage::StoreError;
use raft::ProgressState;
use raft::eraftpb::{Message, MessageType};

use super::RaftNode;
use super::witnesses::Cause;
use crate::leadership::pulse::{DiskState, PRESENT_MS, Pulses};
use crate::log::entry;
use crate::membership::roles::Role;
use crate::random::Random;
use crate::{Fatal, NodeId, PeerBody};

/// Milliseconds between two probes of a follower with a stuck disk. It reports that state only while probes keep coming.
const PROBE_MS: u64 = PRESENT_MS / 3;

impl RaftNode {
    /// Checks that this replica has what a heartbeat calls committed, and returns whether the message may be stepped.
    ///
    /// A leader names only entries that the follower acknowledged. The library panics if they are missing, and compares no terms.
    pub(crate) fn verify_commit(
        &mut self,
        message: &Message,
        accepts_loss: bool,
        random: &mut Random,
    ) -> Result<bool, Fatal> {
        if message.get_msg_type() != MessageType::MsgHeartbeat || message.term < self.term() {
            return Ok(true);
        }
        let last = self.last_index();
        let is_missing = message.commit > last;
        if is_missing && !accepts_loss {
            return Err(Fatal::LostTail { group: self.group().0, committed: message.commit, last });
        }
        // An older copy of the volume may end with entries that this leader has overwritten since.
        let may_differ = message.commit > self.committed() && self.last().term < message.term;
        if accepts_loss && (is_missing || may_differ) {
            // The leader remembers acknowledgements until its term ends. A higher term in the next response ends it.
            self.step_down(message.term + 1, random);
            return Ok(false);
        }
        Ok(true)
    }

    /// Handles a message from a peer.
    pub(crate) fn step(
        &mut self,
        mut message: Message,
        pulses: &Pulses,
        now_ms: u64,
        random: &mut Random,
    ) -> Result<(), Fatal> {
        if self.must_ignore(&message) {
            return Ok(());
        }
        if message.get_msg_type() == MessageType::MsgReadIndex {
            message
                .entries
                .iter_mut()
                .for_each(|context| context.data = unique(&context.data, random).into());
        }
        let (queued, cause) = (self.queued_messages(), self.cause_of(&message));
        let result = self.step_paced(message, pulses, now_ms, random);
        if let Some(cause) = cause {
            self.filter_messages(queued, cause);
        }
        match result {
            // Late responses, those from a stranger, and messages that no peer may send.
            Ok(())
            | Err(raft::Error::StepPeerNotFound | raft::Error::StepLocalMsg | raft::Error::ProposalDropped) => {
                Ok(())
            }
            Err(error) => Err(Fatal::raft(self.group(), error)),
        }
    }

    fn must_ignore(&self, message: &Message) -> bool {
        match message.get_msg_type() {
            // The sender stays leader.
            MessageType::MsgTimeoutNow => !self.may_stand(),
            // After a stale rejection the library would go back to truncated entries, and send a snapshot.
            MessageType::MsgAppendResponse => {
                message.reject
                    && message.term == self.term()
                    && Some(message.reject_hint) < self.matched(message.from)
            }
            MessageType::MsgReadIndex => self.leads_without_vote(),
            _ => false,
        }
    }

    /// At each heartbeat response the library would read and send one more append, even to a follower that has no space for it, or
    /// whose link is still busy with those before.
    fn step_paced(
        &mut self,
        message: Message,
        pulses: &Pulses,
        now_ms: u64,
        random: &mut Random,
    ) -> raft::Result<()> {
        let from = message.from;
        let is_response =
            message.get_msg_type() == MessageType::MsgHeartbeatResponse && self.leads_in(message.term);
        let follower = self.progress(from).filter(|_| is_response);
        match follower.map(|follower| (follower.state, follower.ins.full())) {
            Some((ProgressState::Replicate, true)) if self.send_empty_append(from) => {
                self.step_silently(message)
            }
            Some((ProgressState::Probe, _)) if pulses.has_disk(from, DiskState::Stuck, now_ms) => {
                self.probed_ms.retain(|_, at_ms| now_ms < *at_ms + PROBE_MS);
                if self.probed_ms.contains_key(&from) {
                    return self.step_silently(message);
                }
                let result = self.raw.step(message);
                if self.progress(from).is_some_and(|follower| follower.paused) {
                    self.probed_ms.insert(from, now_ms);
                }
                result
            }
            _ => self.drive(random, |raw| raw.step(message)),
        }
    }

    /// Counts a heartbeat response for the quorum check and for reads, and sends nothing. The library does that only for a follower
    /// that awaits a snapshot.
    fn step_silently(&mut self, response: Message) -> raft::Result<()> {
        let from = response.from;
        let follower = self.raw.raft.mut_prs().get_mut(from);
        let state = follower.map(|follower| mem::replace(&mut follower.state, ProgressState::Snapshot));
        let result = self.raw.step(response);
        if let Some((follower, state)) = self.raw.raft.mut_prs().get_mut(from).zip(state) {
            (follower.state, follower.paused) = (state, state == ProgressState::Probe);
        }
        result
    }

    /// Sends an empty append behind those in flight; its response tells whether any were lost. Returns false if the last of them is
    /// truncated by now.
    fn send_empty_append(&mut self, to: NodeId) -> bool {
        let index = self.progress(to).map_or(0, |follower| follower.next_idx - 1);
        let raft = &mut self.raw.raft;
        let Ok(log_term @ 1..) = raft.raft_log.term(index) else { return false };
        let (from, term, commit) = (raft.id, raft.term, raft.raft_log.committed);
        let msg_type = MessageType::MsgAppend;
        raft.msgs.push(Message { msg_type, from, to, term, index, log_term, commit, ..Message::default() });
        true
    }

    /// Prepares a message for its receiver. None: an entry in it is corrupt, which [`Self::take_send_failure`] will report.
    pub(crate) fn outgoing(&self, mut message: Message) -> Option<PeerBody> {
        self.strip_for_witness(&mut message);
        // The entries of other messages are only read contexts.
        if message.get_msg_type() == MessageType::MsgAppend
            && let Err(error) = message.entries.iter().try_for_each(|sent| entry::check(sent, self.group()))
        {
            self.log().note_unsent(error);
            return None;
        }
        Some(PeerBody::Raft(Box::new(message)))
    }

    /// Why entries could not be sent since the last call. They are read from disk next time: it may have them intact, or without a
    /// body that is deleted by now.
    pub(crate) fn take_send_failure(&mut self) -> Result<(), StoreError> {
        self.log().take_unsent().inspect_err(|_| self.log_mut().shrink_window(0))
    }

    /// Removes the bodies from entries for a witness and waives their acknowledgement, unless a pending membership change may end its role.
    fn strip_for_witness(&self, message: &mut Message) {
        let (role, since) = self.log().roles.since(message.to);
        let may_end = self.has_pending_change() && !faults::is_active(Fault::StrippedTooLong);
        if role == Role::Witness && self.leads_in(message.term) && !may_end {
            let later = message.entries.iter_mut().filter(|sent| sent.index > since);
            later.for_each(|sent| entry::strip(sent, self.group()));
            self.waive_ack(message);
        }
    }

    pub(crate) fn leads_in(&self, term: u64) -> bool {
        self.leads() && self.term() == term
    }

    /// Asks the leader for its commit index on behalf of a read index round.
    pub(crate) fn read_index(&mut self, round: u64, random: &mut Random) {
        if !self.leads_without_vote() {
            let context = unique(&[self.node().to_be_bytes(), round.to_be_bytes()].concat(), random);
            let queued = self.queued_messages();
            self.drive(random, |raw| raw.read_index(context));
            self.filter_messages(queued, Cause::Read);
        }
    }

    /// The round in a context that [`Self::read_index`] of this node made.
    pub(crate) fn round_of(&self, context: &[u8]) -> Option<u64> {
        let round = context.strip_prefix(&self.node().to_be_bytes())?;
        Some(u64::from_be_bytes(*round.first_chunk()?))
    }

    /// Such a leader must confirm no read: with one voter left, the library takes the leader for that voter and asks nobody.
    fn leads_without_vote(&self) -> bool {
        self.leads() && !self.raw.raft.promotable()
    }
}

/// A read context that the library has never seen. If one were reused, a late confirmation of its first use would count for the second
/// and for all reads in between, and a deposed leader would serve them.
fn unique(context: &[u8], random: &mut Random) -> Vec<u8> {
    [context, &random.draw().to_be_bytes()].concat()
}
