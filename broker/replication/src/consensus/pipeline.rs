//! Follows each `Ready` through its batch to the disk, and holds its messages back until what they promise is durable.

use std::collections::VecDeque;

use cmq_engine::faults::{self, Fault};
use raft::eraftpb::{Message, MessageType};

/// What the rows of a `Ready` require.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Durability {
    /// They may be lost in a crash, like a commit index.
    Lazy,
    /// Entries or a snapshot: acknowledgements wait for the sync.
    Log,
    /// A new term, vote or set of voters: all messages wait for the sync.
    Vote,
}

/// The messages that wait for a `Ready` to be durable.
#[derive(Debug)]
struct HeldMessages {
    ready: u64,
    messages: Vec<Message>,
}

/// A batch in flight, with the newest `Ready` in it.
#[derive(Debug)]
struct Submitted {
    batch: u64,
    ready: u64,
}

/// The readies of one group that are not durable yet, by their numbers.
#[derive(Debug, Default)]
pub(crate) struct ReadyPipeline {
    held: VecDeque<HeldMessages>,
    /// The newest ready in the open batch.
    open: Option<u64>,
    open_needs_sync: bool,
    submitted: VecDeque<Submitted>,
    /// The newest durable ready.
    durable: u64,
    /// The newest ready with [`Durability::Vote`].
    last_vote: u64,
}

impl ReadyPipeline {
    /// Takes the two kinds of messages of a ready that was just written, and returns those that may be sent now. If the pipeline is
    /// still idle afterwards, the ready can be released at once.
    pub(crate) fn push(
        &mut self,
        ready: u64,
        durability: Durability,
        mut at_once: Vec<Message>,
        mut after_sync: Vec<Message>,
    ) -> Vec<Message> {
        if durability == Durability::Vote {
            self.last_vote = ready;
        }
        if self.is_vote_durable() {
            at_once.extend(after_sync.extract_if(.., |message| promises_no_entries(message)));
        } else if !faults::is_active(Fault::LeadBeforeSync) {
            // The library assumes that a leader's term is durable. But a sole voter wins without a sync: after a crash it would lead
            // in an older term than that of the entries it has sent.
            after_sync.append(&mut at_once);
        }
        if faults::is_active(Fault::VoteBeforeSync) {
            at_once.append(&mut after_sync);
        } else {
            self.held.push_back(HeldMessages { ready, messages: after_sync });
        }
        let needs_sync = durability != Durability::Lazy;
        if needs_sync || !self.is_idle() {
            self.open = Some(ready);
            self.open_needs_sync |= needs_sync;
        }
        at_once
    }

    /// Records that the open batch went to the disk as `batch`.
    pub(crate) fn submitted(&mut self, batch: u64) {
        debug_assert!(
            self.submitted.back().is_none_or(|last| last.batch <= batch),
            "batches persist in order"
        );
        self.submitted.extend(self.open.take().map(|ready| Submitted { batch, ready }));
        self.open_needs_sync = false;
    }

    /// Returns the newest ready that can be released now that `batch` is durable.
    pub(crate) fn persisted(&mut self, batch: u64) -> Option<u64> {
        let mut newest = None;
        while let Some(Submitted { ready, .. }) = self.submitted.pop_front_if(|first| first.batch <= batch) {
            newest = Some(ready);
        }
        if self.submitted.is_empty() && !self.open_needs_sync {
            // Only lazy rows are left, and no message waits for those.
            newest = self.open.take().or(newest);
        }
        newest
    }

    /// Marks all readies up to `ready` as durable, and returns the messages that waited for them.
    pub(crate) fn release(&mut self, ready: u64) -> Vec<Message> {
        debug_assert!(self.durable <= ready, "what is durable stays so");
        self.durable = ready;
        let count = self.held.partition_point(|held| held.ready <= ready);
        self.held.drain(..count).flat_map(|held| held.messages).collect()
    }

    /// Whether no ready waits for the disk.
    pub(crate) fn is_idle(&self) -> bool {
        self.open.is_none() && self.submitted.is_empty()
    }

    /// Whether the current term, vote and voters are on disk.
    pub(crate) fn is_vote_durable(&self) -> bool {
        self.last_vote <= self.durable
    }

    /// The number of readies whose messages are held back.
    pub(crate) fn backlog(&self) -> usize {
        self.held.len()
    }
}

/// Such messages need not wait for entries to be synced. Otherwise a slow disk would depose leaders, and each read would cost a sync.
/// Pre-votes bind nobody, and two that waited for syncs would cross and split the vote.
fn promises_no_entries(message: &Message) -> bool {
    matches!(
        message.get_msg_type(),
        MessageType::MsgHeartbeatResponse
            | MessageType::MsgReadIndex
            | MessageType::MsgReadIndexResp
            | MessageType::MsgPropose
            | MessageType::MsgRequestPreVote
            | MessageType::MsgRequestPreVoteResponse
    )
}

#[cfg(test)]
mod tests {
    use MessageType::{MsgAppend, MsgAppendResponse, MsgHeartbeatResponse};

    use super::*;

    fn messages(types: &[MessageType]) -> Vec<Message> {
        types.iter().map(|&msg_type| Message { msg_type, ..Message::default() }).collect()
    }

    #[test]
    fn acknowledgements_wait_for_entries_and_everything_waits_for_a_vote() {
        let cases: [(Durability, &[MessageType], &[MessageType]); 2] = [
            (Durability::Log, &[MsgAppend, MsgHeartbeatResponse], &[MsgAppendResponse]),
            (Durability::Vote, &[], &[MsgAppendResponse, MsgHeartbeatResponse, MsgAppend]),
        ];
        for (durability, early, late) in cases {
            let mut pipeline = ReadyPipeline::default();
            let responses = messages(&[MsgAppendResponse, MsgHeartbeatResponse]);
            assert_eq!(pipeline.push(1, durability, messages(&[MsgAppend]), responses), messages(early));
            assert_eq!(pipeline.persisted(6), None, "an earlier batch");
            pipeline.submitted(7);
            assert_eq!(pipeline.persisted(7), Some(1));
            assert_eq!(pipeline.release(1), messages(late));
        }
    }
}
