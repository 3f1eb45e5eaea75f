//! Keeps the rows of a group on disk while a backup reads them, so that the backup is the state at one moment.
//!
//! There is no checkpoint meanwhile, so chunk rows stay, and a restart begins before the backup. The bodies of deleted messages stay
//! until the backup has read past them. All this is bounded by time, by count and by disk space. At a limit the backup is given up,
//! never the work that frees space.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use cmq_engine::capture::Capture;
use cmq_engine::chunk::ChunkKey;
use cmq_engine::message::BodyRef;
use cmq_storage::Tree;

use super::NotNow;
use crate::World;
use crate::consensus::RaftNode;
use crate::log::GroupLog;
use crate::log::batch::BatchBuilder;
use crate::log::id::LogId;
use crate::log::keys::KeyPrefix;
use crate::state::machine::Machine;

/// Milliseconds in which a backup has to be read. A restart meanwhile replays as much log.
///
/// Beyond it: the backup fails.
pub const COPY_MS_MAX: u64 = 3_600_000;
/// Milliseconds in which a backup has to be read while the disk is nearly full, because what is kept for it takes room.
///
/// Beyond it: the backup fails.
pub const COPY_MS_MAX_SHORT: u64 = 600_000;
/// Bodies of finished messages that a shard keeps for a backup at most; 8 bytes of memory each. As many rows of its state may change
/// until the next checkpoint, at about 50 bytes.
///
/// Beyond it: the backup fails.
pub const KEPT_MAX: usize = 1_000_000;
/// Bodies that are deleted in one turn afterwards.
const RELEASED_PER_TURN: usize = 4_096;

/// How far a copy is, for both sides.
#[derive(Debug, Default)]
pub(crate) struct Progress {
    /// All bodies of entries up to this one are read.
    read: AtomicU64,
    is_over: AtomicBool,
}

impl Progress {
    /// Says that all bodies up to an entry are read.
    pub(crate) fn has_read(&self, index: u64) {
        self.read.store(index, Ordering::Release);
    }

    /// Whether the group keeps nothing for the copy any more. What is read after that may lack rows.
    pub(crate) fn is_over(&self) -> bool {
        self.is_over.load(Ordering::Acquire)
    }
}

/// The state of a group at one moment.
#[derive(Debug)]
pub(crate) struct Captured {
    pub(crate) prefix: KeyPrefix,
    /// The newest entry in it.
    pub(crate) applied: LogId,
    /// Rows of the state machine, except closed chunks.
    pub(crate) rows: Capture,
    /// Closed chunks that belong to it.
    pub(crate) chunks: Vec<ChunkKey>,
    /// Bodies that belong to it at least.
    pub(crate) bodies: u64,
    /// Everything else is on disk when this batch is.
    pub(crate) after_batch: u64,
    pub(crate) progress: Arc<Progress>,
}

/// A backup in progress.
#[derive(Debug)]
struct Active {
    /// The newest entry in the backup.
    index: u64,
    begun_ms: u64,
    progress: Arc<Progress>,
    /// Packed addresses of the bodies whose deletion is deferred.
    kept: Vec<u64>,
}

/// What one group keeps on disk for a backup.
#[derive(Debug, Default)]
pub(crate) struct BackupPin {
    active: Option<Active>,
    /// Packed addresses of the bodies that were kept for a backup which has ended.
    released: Vec<u64>,
    /// The index from which the state has the body of each of its messages.
    whole_from: u64,
}

impl BackupPin {
    /// Allows no backup before `index` is applied, because the bodies of messages deleted up to there may be gone already.
    pub(crate) fn postpone_to(&mut self, index: u64) {
        self.whole_from = self.whole_from.max(index);
    }

    /// Checks that the rows of a replica are one whole state. A restored shard gets the changes that it lacks from the catalogue, so it
    /// must not be ahead of the catalogue's `revision`.
    pub(crate) fn check(&self, raft: &RaftNode, machine: &Machine, revision: u64) -> Result<(), NotNow> {
        if self.is_active() {
            return Err(NotNow::Busy);
        }
        let applied = raft.applied().index;
        let fits_catalogue = machine.shard().is_none_or(|shard| applied > 0 && shard.revision() <= revision);
        let is_whole = raft.is_holder() && applied >= self.whole_from && !self.has_released();
        if is_whole && fits_catalogue { Ok(()) } else { Err(NotNow::Behind) }
    }

    /// Captures the state of a replica that passed [`Self::check`], and pins the rows that it refers to.
    pub(crate) fn capture(
        &mut self,
        log: &GroupLog,
        machine: &Machine,
        batch: &mut BatchBuilder,
        now_ms: u64,
    ) -> Captured {
        if !batch.is_empty() {
            // The backup waits for this batch.
            batch.require_sync();
        }
        let (shard, progress) = (machine.shard(), Arc::<Progress>::default());
        // The catalogue refers to no rows beyond the captured ones.
        if shard.is_some() {
            self.active = Some(Active {
                index: log.applied.index,
                begun_ms: now_ms,
                progress: progress.clone(),
                kept: Vec::new(),
            });
        }
        Captured {
            prefix: log.prefix(),
            applied: log.applied,
            rows: machine.capture(),
            chunks: shard.map(|shard| shard.chunks().collect()).unwrap_or_default(),
            bodies: shard.map_or(0, |shard| shard.bodies()),
            after_batch: batch.fence(),
            progress,
        }
    }

    /// Deletes the body of a finished message: now, or after a backup that has yet to read it.
    pub(crate) fn delete_body(&mut self, prefix: KeyPrefix, body: BodyRef, batch: &mut BatchBuilder) {
        match &mut self.active {
            Some(active)
                if body.index <= active.index
                    && body.index > active.progress.read.load(Ordering::Acquire) =>
            {
                active.kept.push(body.packed());
            }
            _ => batch.delete(Tree::Log, prefix.body(body)),
        }
    }

    /// The bodies whose deletion is still deferred.
    pub(crate) fn kept_bodies(&self) -> impl Iterator<Item = BodyRef> {
        let kept = self.active.iter().flat_map(|active| &active.kept);
        kept.chain(&self.released).map(|packed| BodyRef::unpacked(*packed))
    }

    pub(crate) fn is_active(&self) -> bool {
        self.active.is_some()
    }

    pub(crate) fn has_released(&self) -> bool {
        !self.released.is_empty()
    }

    /// A checkpoint would delete chunk rows that the backup has yet to read. It would also leak the kept bodies in a crash, which
    /// otherwise the replay of the log deletes.
    pub(crate) fn allows_checkpoint(&self) -> bool {
        !self.is_active() && !self.has_released()
    }

    /// Ends the backup with this `progress`, unless it has ended already.
    pub(crate) fn finish(&mut self, progress: &Arc<Progress>) {
        if self.active.as_ref().is_some_and(|active| Arc::ptr_eq(&active.progress, progress)) {
            self.release();
        }
    }

    /// Ends the backup after a snapshot has replaced the state. The kept bodies go with their incarnation.
    pub(crate) fn invalidate(&mut self) {
        self.release();
        self.released.clear();
    }

    /// Ends a backup that is beyond a limit, or whose reader is gone.
    pub(crate) fn enforce_limits(
        &mut self,
        machine: &Machine,
        kept_max: usize,
        is_stopping: bool,
        world: World,
    ) {
        let Some(active) = &self.active else { return };
        let max_ms = if world.has_room { COPY_MS_MAX } else { COPY_MS_MAX_SHORT };
        let is_slow = active.begun_ms + max_ms <= world.monotonic_ms;
        let is_large = active.kept.len().max(machine.dirty_rows()) > kept_max;
        let is_abandoned = Arc::strong_count(&active.progress) == 1;
        if is_slow || is_large || is_abandoned || is_stopping {
            self.release();
        }
    }

    /// Deletes some released bodies; at shutdown all, because the last checkpoint waits for them.
    pub(crate) fn delete_released(&mut self, prefix: KeyPrefix, is_stopping: bool, batch: &mut BatchBuilder) {
        let left = if is_stopping { 0 } else { self.released.len().saturating_sub(RELEASED_PER_TURN) };
        for packed in self.released.drain(left..) {
            batch.delete(Tree::Log, prefix.body(BodyRef::unpacked(packed)));
        }
    }

    fn release(&mut self) {
        if let Some(active) = self.active.take() {
            active.progress.is_over.store(true, Ordering::Release);
            self.released.extend(active.kept);
        }
    }
}
