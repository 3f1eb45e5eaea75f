//! The library's `Ready` cycle with asynchronous writes: take one, add its rows to the batch, and report when they are durable.

use cmq_engine::faults::{self, Fault};
use cmq_storage::Tree;
use raft::eraftpb::{Entry, EntryType};
use raft::{Ready, SnapshotStatus};

use super::RaftNode;
use super::pipeline::Durability;
use crate::log::batch::BatchBuilder;
use crate::log::{encode_hard_state, keys};
use crate::random::Random;
use crate::{Fatal, NodeId};

impl RaftNode {
    /// The next `Ready`. It goes through [`Self::write`] and then [`Self::advance`].
    pub(crate) fn ready(&mut self) -> Option<Ready> {
        self.raw.has_ready().then(|| self.raw.ready())
    }

    /// Adds the new entries and the hard state of a `Ready` to the batch.
    pub(crate) fn write(&mut self, ready: &mut Ready, batch: &mut BatchBuilder) -> Result<Durability, Fatal> {
        let (group, entries) = (self.group(), ready.take_entries());
        if let Some(first) = entries.first() {
            // Corruption found here is local; corruption in the new entries is the sender's.
            self.log_mut().lengthen_window(first.index)?;
        }
        self.log_mut().append(entries, batch).map_err(|error| Fatal::from_peer(group, error))?;

        let needs_sync = ready.must_sync() || !ready.snapshot().is_empty();
        let mut durability = if needs_sync { Durability::Log } else { Durability::Lazy };
        // A commit index may be lost in a crash, except this one: whoever learns of it lets the outgoing voters go.
        let has_new_voters = ready.committed_entries().iter().any(leaves_joint_consensus);
        if ready.hs().is_some() || has_new_voters {
            let state = self.raw.raft.hard_state();
            if self.log_mut().set_hard_state(&state) || has_new_voters {
                durability = Durability::Vote;
            }
            if !faults::is_active(Fault::CommitWrittenLate) || durability == Durability::Vote {
                batch.put(Tree::Meta, keys::hard_state(group), encode_hard_state(&state));
            }
        }
        match durability {
            Durability::Lazy => {}
            Durability::Log => batch.require_sync(),
            Durability::Vote => batch.require_vote_sync(),
        }
        Ok(durability)
    }

    pub(crate) fn advance(&mut self, ready: Ready) {
        self.raw.advance_append_async(ready);
    }

    /// Reports that every `Ready` up to `number` is durable.
    pub(crate) fn persisted(&mut self, number: u64, random: &mut Random) {
        if self.leads() && !self.has_member(self.node()) {
            // The library would panic: it tracks no progress for a leader that has left the group.
            self.step_down(self.term(), random);
        }
        self.raw.on_persist_ready(number);
        self.advance_apply();
    }

    /// Reports the applied index. A snapshot counts as applied only when it is durable.
    pub(crate) fn advance_apply(&mut self) {
        let (applied, log) = (self.applied().index, &self.raw.raft.raft_log);
        if applied > log.applied && applied <= log.persisted {
            self.raw.advance_apply_to(applied);
        }
    }

    /// The number of messages that wait for the next `Ready`.
    pub(crate) fn queued_messages(&self) -> usize {
        self.raw.raft.msgs.len()
    }

    /// Whether Raft has accepted a snapshot that waits for the next `Ready`. It can no longer be abandoned.
    pub(crate) fn is_installing(&self) -> bool {
        self.raw.snap().is_some()
    }

    pub(crate) fn report_snapshot(&mut self, to: NodeId, status: SnapshotStatus) {
        self.raw.report_snapshot(to, status);
    }
}

fn leaves_joint_consensus(entry: &Entry) -> bool {
    entry.get_entry_type() == EntryType::EntryConfChangeV2 && entry.data.is_empty()
}
