//! When a group takes a checkpoint, and how much of its log it keeps.
//!
//! A checkpoint writes the changed rows of the state machine and the applied index in one batch. A restart reads them, and applies the
//! entries after them. By default it is due a second after a change, or after 16 MiB or 8,192 entries.
//!
//! It deletes the header rows before it, except the newest 4,096 if there are followers. A leader also keeps what a member lacks, up
//! to its share of 1 GiB. A chunk row is deleted by the first checkpoint that does not need it, because a restart may begin at the one
//! before. Bodies do not depend on checkpoints: each is deleted with its message.

use std::mem;

use cmq_engine::faults::{self, Fault};

use crate::consensus::RaftNode;
use crate::driver::Config;
use crate::leadership::pulse::{DiskState, Pulses};
use crate::snapshot::sender::SnapshotSender;
use crate::{NodeId, World};

/// How many times the usual number of entries is kept for a lagging member when disk space is short.
const LAG_FACTOR: u64 = 16;

/// What has happened since the last checkpoint.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Dirty {
    since_ms: Option<u64>,
    pub(crate) entries: u64,
    pub(crate) bytes: usize,
}

/// The checkpoint schedule and the log retention of one group.
#[derive(Debug, Default)]
pub(crate) struct Checkpointer {
    dirty: Dirty,
    /// The index up to which the leader has truncated its log.
    leader_floor: u64,
    /// Bytes of log written during an outgoing snapshot. They are kept on top of the limit until its receiver has caught up, or a long
    /// snapshot would be followed by the next at once.
    snapshot_log_bytes: u64,
}

impl Checkpointer {
    /// Counts new entries, which a restart would have to read.
    pub(crate) fn appended(&mut self, bytes: usize) {
        self.dirty.bytes += bytes;
    }

    /// Counts a change of the state.
    pub(crate) fn changed(&mut self, now_ms: u64) {
        self.dirty.since_ms.get_or_insert(now_ms);
        self.dirty.entries += 1;
    }

    /// Records that the state was written, by a checkpoint or by a snapshot.
    pub(crate) fn written(&mut self) {
        self.dirty = Dirty::default();
    }

    pub(crate) fn dirty(&self) -> Dirty {
        self.dirty
    }

    /// When the next checkpoint is due at the latest. None: nothing has changed.
    pub(crate) fn deadline_ms(&self, config: &Config) -> Option<u64> {
        self.dirty.since_ms.map(|since_ms| since_ms + config.checkpoint_interval_ms)
    }

    pub(crate) fn is_due(&self, config: &Config, is_stopping: bool, now_ms: u64) -> bool {
        let is_large =
            self.dirty.entries >= config.checkpoint_entries || self.dirty.bytes >= config.checkpoint_bytes;
        self.deadline_ms(config).is_some_and(|deadline_ms| deadline_ms <= now_ms || is_large || is_stopping)
    }

    /// Records how far a member has truncated its log. A follower may lead next, so it keeps as much as its leader.
    pub(crate) fn hear_floor(&mut self, from: NodeId, floor: u64, raft: &RaftNode) {
        if raft.leader() == Some(from) {
            self.leader_floor = floor;
        }
    }

    /// The index up to which a checkpoint may truncate the log, given the entries that are usually kept and the limit in bytes.
    pub(crate) fn log_floor(
        &mut self,
        raft: &RaftNode,
        snapshots: &SnapshotSender,
        entries_kept: u64,
        bytes_max: u64,
        pulses: &Pulses,
        world: World,
    ) -> u64 {
        let (applied, spans) = (raft.applied().index, &raft.log().progress.spans);
        let usual = applied.saturating_sub(entries_kept);
        let when_tight = applied.saturating_sub(LAG_FACTOR * entries_kept);
        let World { monotonic_ms: now_ms, has_room, is_on_last_reserve, .. } = world;
        let granted = mem::take(&mut self.snapshot_log_bytes);
        if faults::is_active(Fault::LogCutShort) {
            return usual;
        }
        if !raft.leads() {
            let kept = match (has_room, is_on_last_reserve) {
                (true, _) => self.leader_floor,
                (false, false) => self.leader_floor.max(when_tight),
                (false, true) => usual,
            };
            return spans.floor(bytes_max).max(usual.min(kept));
        }
        let mut floor = usual;
        for node in raft.nodes() {
            let snapshot = snapshots.index_for(node);
            let has = snapshot.or(raft.matched(node)).unwrap_or(0);
            if !has_room || snapshot.is_some() && pulses.has_disk(node, DiskState::Stuck, now_ms) {
                floor = floor.min(has.max(when_tight));
                continue;
            }
            floor = floor.min(has);
            let on_top = match snapshot {
                Some(index) => spans.bytes_after(index),
                None if pulses.is_present(node, now_ms) => granted.min(spans.bytes_after(has)),
                None => 0,
            };
            self.snapshot_log_bytes = self.snapshot_log_bytes.max(on_top);
        }
        floor.max(spans.floor(bytes_max + self.snapshot_log_bytes))
    }
}
