//! Bodies of messages in memory: those that were sent a moment ago, and those that were read ahead.

use std::collections::hash_map::Entry;
use std::collections::{HashMap, VecDeque};

use bytes::Bytes;
use cmq_engine::attributes::QueueId;
use cmq_engine::faults::{self, Fault};
use cmq_engine::message::BodyRef;
use cmq_storage::{ScanLimit, Store, StoreError, Tree};
use foldhash::fast::FixedState;

use super::fetch::BodyRows;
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
    /// Whether other threads read what is missing.
    is_filled_apart: bool,
    /// The bodies that requests wait for meanwhile.
    watched: HashMap<(GroupId, u64), Watch, FixedState>,
}

#[derive(Debug, Default)]
struct Watch {
    requests: usize,
    is_finished: bool,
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
            is_filled_apart: false,
            watched: HashMap::default(),
        }
    }

    pub(crate) fn fill_apart(&mut self) {
        self.is_filled_apart = true;
    }

    pub(crate) fn is_filled_apart(&self) -> bool {
        self.is_filled_apart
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

    /// Lets go of the body of a finished message, and gives its row if it was in memory.
    pub fn remove(&mut self, group: GroupId, body: BodyRef) -> Option<Bytes> {
        if let Some(watch) = self.watched.get_mut(&(group, body.packed())) {
            watch.is_finished = true;
        }
        self.evict(group, body)
    }

    /// Notes that a request waits for a body, until [`Self::unwatch`].
    pub(crate) fn watch(&mut self, group: GroupId, body: BodyRef) {
        self.watched.entry((group, body.packed())).or_default().requests += 1;
    }

    /// Returns whether the message was finished meanwhile.
    pub(crate) fn unwatch(&mut self, group: GroupId, body: BodyRef) -> bool {
        let Entry::Occupied(mut watch) = self.watched.entry((group, body.packed())) else { return false };
        watch.get_mut().requests -= 1;
        if watch.get().requests == 0 { watch.remove().is_finished } else { watch.get().is_finished }
    }

    pub(crate) fn has(&self, group: GroupId, body: BodyRef) -> bool {
        self.rows.contains_key(&(group, body.packed()))
    }

    fn evict(&mut self, group: GroupId, body: BodyRef) -> Option<Bytes> {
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
        if let Some(row) = self.evict(prefix.group, body) {
            return Ok(Some(row));
        }
        let Some((queue, applied)) = ahead.filter(|(queue, _)| !self.reads_singly(prefix.group, *queue))
        else {
            return store.get(Tree::Log, &prefix.body(body));
        };
        let rows = read_ahead(prefix, body, applied, store)?;
        if is_sparse(&rows) {
            self.note_sparse(prefix.group, queue);
        }
        let mut found = None;
        for (at, row) in rows {
            if at == body {
                found = Some(row);
            } else {
                self.insert(prefix.group, at, row);
            }
        }
        Ok(found)
    }

    /// Has the next bodies of a queue read one by one.
    pub(crate) fn note_sparse(&mut self, group: GroupId, queue: QueueId) {
        if self.sparse.len() >= SPARSE_MAX {
            self.sparse.clear();
        }
        self.sparse.insert((group, queue), SINGLE_READS);
    }

    /// Whether the next body of a queue is read alone. It counts as read.
    pub(crate) fn reads_singly(&mut self, group: GroupId, queue: QueueId) -> bool {
        let Entry::Occupied(mut left) = self.sparse.entry((group, queue)) else { return false };
        *left.get_mut() -= 1;
        if *left.get() == 0 {
            left.remove();
        }
        true
    }
}

/// Reads a body, and some of those behind it up to the entry `applied`.
pub(super) fn read_ahead(
    prefix: KeyPrefix,
    body: BodyRef,
    applied: u64,
    store: &dyn Store,
) -> Result<BodyRows, StoreError> {
    let end = prefix.header(applied.min(body.index + READ_AHEAD_ENTRIES) + 1);
    let rows = store.scan_part(Tree::Log, &prefix.body(body), &end, READ_AHEAD)?.rows;
    Ok(rows.into_iter().filter_map(|(key, row)| Some((KeyPrefix::body_of(&key)?, row))).collect())
}

/// Whether a read ahead has found so little that it did not pay.
pub(super) fn is_sparse(rows: &BodyRows) -> bool {
    rows.len() < READ_AHEAD_FEW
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
