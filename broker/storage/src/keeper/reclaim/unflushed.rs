//! What is dead in the WAL. A few bytes of its tombstones can stand for gigabytes in the tables, and an idle broker never flushes them
//! by itself.

use fjall::SeqNo;

use super::is_near_reserve;
use super::pass::Pass;
use crate::disk::DiskStore;
use crate::key::Key;
use crate::recent::Tombstone;
use crate::tables::census::Keys;
use crate::{StoreError, Tree};

/// The WAL is flushed for its own dead bytes if they fill so many files.
const DEAD_FILES_MIN: u64 = 2;

/// What the WAL holds of a tree at the start of a pass.
pub(super) struct Unflushed {
    /// In the order of their keys.
    tombstones: Vec<Tombstone>,
    /// Bytes of the rows that a flush would write.
    pub(super) live_bytes: u64,
    /// Rows of the tables with a lower sequence number had left the WAL by then.
    pub(super) seqno: SeqNo,
}

impl Unflushed {
    pub(super) fn of(store: &DiskStore, tree: Tree) -> Self {
        // During a move, a tombstone is in both places.
        let _moving = store.moving();
        let mut found = Self { tombstones: Vec::new(), live_bytes: 0, seqno: store.tables().next_seqno() };
        let mut after = None;
        loop {
            let (rows, next) = store.recent().older(tree, u32::MAX, after);
            for (key, newest) in rows {
                found.tombstones.extend(newest.tombstone(key));
                found.live_bytes += newest.value.map_or(0, |value| u64::from(value.length));
            }
            if next.is_none() {
                return found;
            }
            after = next;
        }
    }

    /// The tombstones in a range of keys.
    pub(super) fn within(&self, keys: &Keys) -> &[Tombstone] {
        let count =
            |is_before: &dyn Fn(&Key) -> bool| self.tombstones.partition_point(|it| is_before(&it.key));
        &self.tombstones
            [count(&|key| key.as_slice() < keys.start())..count(&|key| key.as_slice() <= keys.end())]
    }
}

/// Close to the reserve, gives back the files of the WAL that hold little but deleted rows.
pub(super) fn shrink_log(pass: &Pass<'_>) -> Result<(), StoreError> {
    let (store, file_bytes) = (pass.store, pass.store.files().segment_bytes());
    if !is_near_reserve(store) || pass.is_over() {
        return Ok(());
    }
    let ended_bytes = (store.recent().lives() as u64 - 1) * file_bytes;
    let dead_bytes = || ended_bytes.saturating_sub(Unflushed::of(store, Tree::Log).live_bytes);
    // A flush adds runs, which a merge that lacks room cannot afford.
    if pass.has_room_to_flush()
        && !store.space().holds_up_a_merge()
        && dead_bytes() >= DEAD_FILES_MIN * file_bytes
    {
        store.flush(&mut pass.pace())?;
    }
    // The mover would make the next file again at once.
    store.files().delete_free(1)
}
