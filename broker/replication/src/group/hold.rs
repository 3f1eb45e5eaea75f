//! What stays on disk while a group is copied for a backup, so that the copy is the state at one moment.
//!
//! There is no checkpoint meanwhile: chunk rows stay, and a restart begins before the copy. Besides, the bodies
//! of messages that finish stay until the copy has read past them. All of it is bounded: by time, by what is kept, and by room on the
//! disk. Beyond a bound the copy is given up, never what frees space.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use cmq_engine::capture::Capture;
use cmq_engine::chunk::ChunkKey;
use cmq_engine::message::BodyRef;
use cmq_storage::{Tree, Write};

use super::Group;
use crate::backup::NotNow;
use crate::log::keys::KeyPrefix;
use crate::runtime::QueryError;
use crate::shared::Shared;
use crate::{GroupId, Token};

/// Milliseconds in which a backup has to be read. A restart meanwhile replays as much log.
pub const COPY_MS_MAX: u64 = 3_600_000;
/// The same while the disk is nearly full, for what is kept takes room.
pub const COPY_MS_MAX_SHORT: u64 = 600_000;
/// Bodies of finished messages that a shard keeps for a backup at most; 8 bytes of memory each. As many rows of its state may change
/// until the next checkpoint, at about 50 bytes.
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
    /// Index and term of the newest entry in it.
    pub(crate) applied: (u64, u64),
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

/// What is kept for one copy.
#[derive(Debug)]
pub(super) struct Hold {
    /// The newest entry in the copy.
    index: u64,
    begun_ms: u64,
    progress: Arc<Progress>,
    kept: Vec<u64>,
}

impl Hold {
    /// Says whether the body of a message that is finished has to stay, and remembers it then.
    pub(super) fn keep(&mut self, body: BodyRef) -> bool {
        let is_unread = body.index <= self.index && body.index > self.progress.read.load(Ordering::Acquire);
        if is_unread {
            self.kept.push(body.packed());
        }
        is_unread
    }
}

impl<T: Token> Group<T> {
    /// Bodies of finished messages that are on disk for a backup, and whose deletes were not written yet.
    pub(super) fn kept_bodies(&self) -> impl Iterator<Item = BodyRef> {
        let kept = self.hold.iter().flat_map(|hold| &hold.kept);
        kept.chain(&self.released).map(|packed| BodyRef::unpacked(*packed))
    }

    /// Whether the rows of this group are one whole state. `revision` is that of the catalogue here: a restored shard asks it for the
    /// changes that it lacks, so the shard may not know more.
    pub(crate) fn may_copy(&self, revision: u64, shared: &Shared<T>) -> Result<(), NotNow> {
        if shared.is_stopping {
            return Err(QueryError::Stopping.into());
        }
        if self.hold.is_some() {
            return Err(NotNow::Busy);
        }
        // What was kept for the copy before is nobody's any more, but still there.
        let is_clean = self.released.is_empty();
        let knows_more = self.machine.shard().is_some_and(|shard| shard.revision() > revision);
        let is_new = self.id != GroupId::CATALOGUE && self.applied().0 == 0;
        if self.applied().0 < self.whole_from || is_new || !is_clean || knows_more || !self.is_holder() {
            return Err(NotNow::Behind);
        }
        Ok(())
    }

    /// Captures the state as it is now, where [`Group::may_copy`].
    pub(crate) fn begin_copy(&mut self, shared: &mut Shared<T>) -> Captured {
        // The copy waits for the batch.
        shared.must_sync |= !shared.writes.is_empty();
        let (applied, progress) = (self.applied(), Arc::<Progress>::default());
        // The catalogue has nothing but its rows.
        if self.id != GroupId::CATALOGUE {
            self.hold = Some(Hold {
                index: applied.0,
                begun_ms: shared.world.monotonic_ms,
                progress: progress.clone(),
                kept: Vec::new(),
            });
        }
        Captured {
            prefix: self.prefix(),
            applied,
            rows: self.machine.capture(),
            chunks: self.machine.shard().map(|shard| shard.chunks().collect()).unwrap_or_default(),
            bodies: self.machine.shard().map_or(0, |shard| shard.bodies()),
            after_batch: shared.building_batch(),
            progress,
        }
    }

    pub(crate) fn end_copy_of(&mut self, progress: &Arc<Progress>) {
        if self.hold.as_ref().is_some_and(|hold| Arc::ptr_eq(&hold.progress, progress)) {
            self.end_copy();
        }
    }

    /// Lets go of what a copy has not read.
    pub(super) fn end_copy(&mut self) {
        if let Some(hold) = self.hold.take() {
            hold.progress.is_over.store(true, Ordering::Release);
            self.released.extend(hold.kept);
        }
    }

    /// Gives up a copy that is beyond a bound, and deletes what was kept for one that is over.
    pub(super) fn look_after_copy(&mut self, shared: &mut Shared<T>) {
        if let Some(hold) = &self.hold {
            let max_ms = if shared.world.has_room { COPY_MS_MAX } else { COPY_MS_MAX_SHORT };
            let is_slow = hold.begun_ms + max_ms <= shared.world.monotonic_ms;
            let is_left = Arc::strong_count(&hold.progress) == 1;
            let kept = hold.kept.len().max(self.machine.dirty_rows());
            if is_slow || is_left || kept > shared.config.kept_max || shared.is_stopping {
                self.end_copy();
            }
        }
        if shared.is_writing() {
            return;
        }
        // The last checkpoint before the end waits for all of them.
        let count = if shared.is_stopping { usize::MAX } else { RELEASED_PER_TURN };
        let (prefix, left) = (self.prefix(), self.released.len().saturating_sub(count));
        let bodies = self.released.drain(left..).map(BodyRef::unpacked);
        shared.writes.extend(bodies.map(|body| Write::Delete(Tree::Log, prefix.body(body))));
    }
}
