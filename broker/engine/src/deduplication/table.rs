//! The deduplication ids of engine version 1, with a row for each.

use std::cmp::Reverse;
use std::collections::{BTreeSet, BinaryHeap, HashMap};

use crate::codec::{DecodeError, Reader, Writer};
use crate::limits::{DEDUPLICATION_SLACK_MS, DEDUPLICATION_WINDOW_MS};
use crate::maps::shrink;
use crate::message::{BodyRef, QueueEpoch};
use crate::row::{Dirty, RowKey};

const FORMAT: u8 = 1;

/// Ids forgotten with each new one, so that the table shrinks without a walk.
const FORGET_PER_INSERT: usize = 2;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Seen {
    expires_ms: u64,
    body: BodyRef,
}

impl Seen {
    fn row(&self) -> Vec<u8> {
        let mut out = Writer::with_format(FORMAT);
        out.int(self.expires_ms).int(self.body.packed());
        out.bytes
    }
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Table {
    seen: HashMap<u128, Seen>,
    by_expiry: BTreeSet<(u64, u128)>,
}

impl Table {
    pub(crate) fn len(&self) -> usize {
        self.seen.len()
    }

    /// Whether an id takes room already, inside its window or not.
    pub(crate) fn has(&self, hash: u128) -> bool {
        self.seen.contains_key(&hash)
    }

    /// When the first ids should be forgotten.
    pub(crate) fn next_due_ms(&self) -> Option<u64> {
        self.by_expiry.first().map(|(expires_ms, _)| expires_ms.saturating_add(DEDUPLICATION_SLACK_MS))
    }

    /// The message that had this id, if that was inside the window.
    pub(crate) fn find(&self, hash: u128, stamp_ms: u64) -> Option<BodyRef> {
        self.seen.get(&hash).filter(|seen| seen.expires_ms > stamp_ms).map(|seen| seen.body)
    }

    pub(super) fn bodies(&self) -> impl Iterator<Item = BodyRef> {
        self.seen.values().map(|seen| seen.body)
    }

    pub(crate) fn insert(
        &mut self,
        hash: u128,
        body: BodyRef,
        stamp_ms: u64,
        queue: QueueEpoch,
        dirty: &mut Dirty,
    ) {
        self.forget(stamp_ms, FORGET_PER_INSERT, queue, dirty);
        let seen = Seen { expires_ms: stamp_ms.saturating_add(DEDUPLICATION_WINDOW_MS), body };
        if let Some(old) = self.seen.insert(hash, seen) {
            self.by_expiry.remove(&(old.expires_ms, hash));
        }
        self.by_expiry.insert((seen.expires_ms, hash));
        dirty.mark(RowKey::Deduplication(queue, hash));
    }

    /// Forgets up to `limit` ids whose window has ended; answers how many.
    pub(crate) fn forget(
        &mut self,
        stamp_ms: u64,
        limit: usize,
        queue: QueueEpoch,
        dirty: &mut Dirty,
    ) -> usize {
        for forgotten in 0..limit {
            let Some((expires_ms, hash)) = self.by_expiry.first().copied() else { return forgotten };
            if expires_ms > stamp_ms {
                return forgotten;
            }
            self.by_expiry.pop_first();
            self.seen.remove(&hash);
            shrink(&mut self.seen);
            dirty.mark(RowKey::Deduplication(queue, hash));
        }
        limit
    }

    pub(crate) fn row(&self, hash: u128) -> Option<Vec<u8>> {
        self.seen.get(&hash).map(Seen::row)
    }

    /// The rows as they are now. A heap is made much faster than a sorted list, and leaves the sorting to the reader.
    pub(crate) fn capture(&self, queue: QueueEpoch) -> impl Iterator<Item = (RowKey, Vec<u8>)> + use<> {
        let mut ids = BinaryHeap::from_iter(self.seen.iter().map(|(hash, seen)| Reverse((*hash, *seen))));
        std::iter::from_fn(move || ids.pop())
            .map(move |Reverse((hash, seen))| (RowKey::Deduplication(queue, hash), seen.row()))
    }

    pub(crate) fn restore(&mut self, hash: u128, row: &[u8]) -> Result<(), DecodeError> {
        let mut from = Reader::with_format(row, FORMAT, "a deduplication row")?;
        let expires_ms = from.int()?;
        let body = BodyRef::checked(from.int()?).ok_or_else(|| from.error())?;
        from.end()?;
        let seen = Seen { expires_ms, body };
        self.seen.insert(hash, seen);
        self.by_expiry.insert((seen.expires_ms, hash));
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::attributes::QueueId;

    #[test]
    fn the_memory_of_a_burst_is_given_back() {
        let (mut ids, mut dirty) = (Table::default(), Dirty::default());
        let queue = QueueEpoch { queue: QueueId(0), epoch: 0 };
        (0..10_000)
            .for_each(|hash| ids.insert(hash, BodyRef { index: 1, position: 0 }, 0, queue, &mut dirty));
        assert_eq!(ids.forget(DEDUPLICATION_WINDOW_MS, 20_000, queue, &mut dirty), 10_000);
        assert!(ids.seen.capacity() < 200, "{}", ids.seen.capacity());
    }
}
