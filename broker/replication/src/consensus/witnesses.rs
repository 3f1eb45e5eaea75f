//! Saves the Raft messages of witnesses that only a quorum would need: most acknowledgements, and the confirmation of reads.
//!
//! Entries and commits still reach a witness at once, because its receives and its checks of limits go by its own replica.
//!
//! The leader marks the appends that need no acknowledgement in their `context`, which the library does not use. Release 0.2.0 neither
//! sets nor reads the mark, so it sends and gets every acknowledgement.

use bytes::Bytes;
use raft::ProgressState;
use raft::eraftpb::{Entry, Message, MessageType};

use super::{APPENDS_AHEAD, RaftNode};
use crate::membership::roles::Role;

/// A witness acknowledges one in so many entries. With more, a window of the usual size could fill up and get no response.
const ACK_INTERVAL: usize = APPENDS_AHEAD;
/// Marks an append that needs a response only if it is rejected.
const NO_ACK: &[u8] = b"n";
/// Marks an append by which the leader asks how far a witness is.
const POLL: &[u8] = b"p";

/// Why the library was called, as far as that decides which of its new messages are needed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Cause {
    Read,
    HeartbeatResponse,
    AppendWithoutAck,
}

impl RaftNode {
    pub(super) fn cause_of(&self, incoming: &Message) -> Option<Cause> {
        match incoming.get_msg_type() {
            MessageType::MsgReadIndex => Some(Cause::Read),
            MessageType::MsgHeartbeatResponse if self.role(incoming.from) == Role::Witness => {
                Some(Cause::HeartbeatResponse)
            }
            // A deposed leader learns the new term from the response.
            MessageType::MsgAppend if incoming.context == NO_ACK && incoming.term == self.term() => {
                Some(Cause::AppendWithoutAck)
            }
            _ => None,
        }
    }

    /// Drops or marks the messages that the library has queued behind the first `queued` ones.
    pub(super) fn filter_messages(&mut self, queued: usize, cause: Cause) {
        let mut messages = std::mem::take(&mut self.raw.raft.msgs);
        let is_needless = |message: &mut Message| match (cause, message.get_msg_type()) {
            (Cause::Read, MessageType::MsgHeartbeat) => self.role(message.to) == Role::Witness,
            (Cause::AppendWithoutAck, MessageType::MsgAppendResponse) => !message.reject,
            (Cause::HeartbeatResponse, MessageType::MsgAppend) => {
                message.context = Bytes::from_static(POLL);
                false
            }
            _ => false,
        };
        messages.extract_if(queued.., is_needless).for_each(drop);
        self.raw.raft.msgs = messages;
    }

    /// Marks an append to a witness as needing no acknowledgement. Probes and catch-up are paced by acknowledgements, and so keep them.
    pub(super) fn waive_ack(&self, message: &mut Message) {
        let needs_ack =
            |entry: &Entry| entry.index <= message.commit || entry.index.is_multiple_of(ACK_INTERVAL as u64);
        if message.get_msg_type() == MessageType::MsgAppend
            && message.context != POLL
            && self.progress(message.to).is_some_and(|witness| witness.state == ProgressState::Replicate)
            && !message.entries.iter().any(needs_ack)
        {
            message.context = Bytes::from_static(NO_ACK);
        }
    }

    /// Widens the window of each witness by the appends that it does not acknowledge, so that flow control pauses it no sooner for them.
    pub(super) fn size_windows(&mut self) {
        if !self.leads() {
            return;
        }
        for node in self.others() {
            let waived = if self.role(node) == Role::Witness { ACK_INTERVAL - 1 } else { 0 };
            self.raw.raft.adjust_max_inflight_msgs(node, APPENDS_AHEAD + waived);
        }
    }
}
