//! Bodies of messages in memory: those that were sent a moment ago, and those that were read ahead.

use std::collections::hash_map::Entry;
use std::collections::{HashMap, VecDeque};

use bytes::Bytes;
use cmq_engine::attributes::QueueId;
use cmq_engine::faults::{self, Fault};
use cmq_engine::message::BodyRef;
use cmq_storage::{ScanLimit, Store, StoreError, Tree};
use foldhash::fast::FixedState;

use crate::GroupId;
use crate::log::keys::KeyPrefix;

/// Rows that a read takes along, for the messages behind it will be wanted next.
const READ_AHEAD: ScanLimit = ScanLimit { rows: 64, bytes: 256 << 10 };
/// Entries that a read looks at: behind the head of a queue, all that others have deleted may lie for a long stretch, and a
/// scan would walk over every mark.
const READ_AHEAD_ENTRIES: u64 = 64;
/// A read ahead that finds fewer bodies may have passed over megabytes of deleted ones.
const READ_AHEAD_FEW: usize = 4;
/// Bodies of the queue that are read one by one after that.
const SINGLE_READS: u8 = 64;
/// Queues for which that is remembered.
const SPARSE_MAX: usize = 1_024;
/// What a row costs beside its bytes, about: its place in the map and in the order, and what the allocator adds.
const ROW_BYTES: usize = 128;

/// A bounded cache of committed bodies, oldest out first. Evicting in the order of insertion lets whole entries go, whose
/// memory the bodies share.
#[derive(Debug)]
pub struct BodyCache {
    /// No client chooses an address, so a quick hash is safe.
    rows: HashMap<(GroupId, u64), Bytes, FixedState>,
    order: VecDeque<(GroupId, u64)>,
    bytes: usize,
    budget: usize,
    /// How many bodies of a queue are still to be read one by one.
    sparse: HashMap<(GroupId, QueueId), u8, FixedState>,
}

impl BodyCache {
    /// An empty cache of at most `budget` bytes.
    pub fn new(budget: usize) -> Self {
        Self {
            rows: HashMap::default(),
            order: VecDeque::new(),
            bytes: 0,
            budget,
            sparse: HashMap::default(),
        }
    }

    /// Takes a body row that was committed under this address.
    pub fn insert(&mut self, group: GroupId, body: BodyRef, row: Bytes) {
        let key = (group, body.packed());
        if faults::is_active(Fault::ReadUncommittedBody) && self.rows.contains_key(&key) {
            return;
        }
        self.bytes += ROW_BYTES + row.len();
        if let Some(old) = self.rows.insert(key, row) {
            self.bytes -= ROW_BYTES + old.len();
        } else {
            self.order.push_back(key);
        }
        while self.bytes > self.budget || self.order.len() > 2 * self.rows.len() + 1_024 {
            let Some(oldest) = self.order.pop_front() else { break };
            if let Some(row) = self.rows.remove(&oldest) {
                self.bytes -= ROW_BYTES + row.len();
            }
        }
    }

    /// Lets go of a body, and gives its row if it was in memory.
    pub fn remove(&mut self, group: GroupId, body: BodyRef) -> Option<Bytes> {
        let row = self.rows.remove(&(group, body.packed()))?;
        self.bytes -= ROW_BYTES + row.len();
        Some(row)
    }

    /// Bytes that all rows cost.
    pub fn bytes(&self) -> usize {
        self.bytes
    }

    /// The row at an address, if it is in memory.
    pub fn cached(&self, group: GroupId, body: BodyRef) -> Option<Bytes> {
        self.rows.get(&(group, body.packed())).cloned()
    }

    /// The row at an address, from memory or disk. It does not stay in memory: few messages are handed out twice.
    ///
    /// An empty one: this replica replays what happened to the message, and others know that it is finished.
    /// `ahead` is its queue and the applied index. With it the rows behind are read too, which helps when a backlog is handed out, but
    /// not when a message comes back. Only what is applied is read ahead: the entries behind it may yet be overwritten, and the cache
    /// would hold what they had.
    ///
    /// # Errors
    /// When the disk cannot be read.
    pub fn take(
        &mut self,
        prefix: KeyPrefix,
        body: BodyRef,
        ahead: Option<(QueueId, u64)>,
        store: &dyn Store,
    ) -> Result<Option<Bytes>, StoreError> {
        if let Some(row) = self.remove(prefix.group, body) {
            return Ok(Some(row));
        }
        let Some((queue, applied)) = ahead.filter(|(queue, _)| !self.reads_singly(prefix.group, *queue))
        else {
            return store.get(Tree::Log, &prefix.body(body));
        };
        let end = prefix.header(applied.min(body.index + READ_AHEAD_ENTRIES) + 1);
        let rows = store.scan_part(Tree::Log, &prefix.body(body), &end, READ_AHEAD)?.rows;
        if rows.iter().filter(|(key, _)| KeyPrefix::body_of(key).is_some()).count() < READ_AHEAD_FEW {
            if self.sparse.len() >= SPARSE_MAX {
                self.sparse.clear();
            }
            self.sparse.insert((prefix.group, queue), SINGLE_READS);
        }
        let mut found = None;
        for (key, row) in rows {
            let Some(at) = KeyPrefix::body_of(&key) else { continue };
            if at == body {
                found = Some(row);
            } else {
                self.insert(prefix.group, at, row);
            }
        }
        Ok(found)
    }

    /// Whether the next body of a queue is read alone. It counts as read.
    fn reads_singly(&mut self, group: GroupId, queue: QueueId) -> bool {
        let Entry::Occupied(mut left) = self.sparse.entry((group, queue)) else { return false };
        *left.get_mut() -= 1;
        if *left.get() == 0 {
            left.remove();
        }
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tiny_bodies_count_with_what_it_takes_to_find_them() {
        let mut cache = BodyCache::new(1 << 20);
        let address = |index| BodyRef { index, position: 0 };
        (0..100_000).for_each(|index| cache.insert(GroupId(1), address(index), Bytes::from_static(b"x")));
        assert!((4_000..10_000).contains(&cache.rows.len()), "{}", cache.rows.len());
        (0..100_000).for_each(|index| _ = cache.remove(GroupId(1), address(index)));
        assert_eq!(cache.bytes(), 0);
    }
}
