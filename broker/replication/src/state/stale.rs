//! Garbage collection of incarnations. A snapshot is written under a new key prefix, and one row switches to it. The rows that it
//! replaced, and those of abandoned snapshots, are then deleted a page at a time.

use std::collections::VecDeque;

use bytes::Bytes;
use cmq_storage::{Part, ScanLimit, Store, StoreError, Tree};

use crate::GroupId;
use crate::integrity::corruption::Corruption;
use crate::log::GroupLog;
use crate::log::batch::BatchBuilder;
use crate::log::keys::{self, KeyPrefix};

/// Rows that are deleted in one turn.
const DELETED_AT_ONCE: ScanLimit = ScanLimit { rows: 256, bytes: 1 << 20 };

#[derive(Debug)]
struct StaleRange {
    tree: Tree,
    from: Bytes,
    end: Bytes,
    /// A scan sees all of its rows once this batch is durable.
    after_batch: u64,
}

/// The key ranges of one group that have to be deleted.
#[derive(Debug)]
pub(crate) struct StaleRows {
    ranges: VecDeque<StaleRange>,
}

impl StaleRows {
    /// Everything around the valid incarnation that the previous process may have left behind.
    pub(crate) fn open(log: &GroupLog) -> Self {
        let valid = log.prefix();
        let oldest = KeyPrefix { incarnation: log.progress.clean_from, ..valid };
        let next_group = KeyPrefix { group: GroupId(valid.group.0 + 1), incarnation: 0 };
        let mut ranges = VecDeque::new();
        for tree in [Tree::Log, Tree::State] {
            if oldest < valid {
                ranges.push_back(StaleRange {
                    tree,
                    from: oldest.first(),
                    end: valid.first(),
                    after_batch: 0,
                });
            }
            ranges.push_back(StaleRange { tree, from: valid.end(), end: next_group.first(), after_batch: 0 });
        }
        Self { ranges }
    }

    /// Schedules an incarnation for deletion, including its rows that are not durable yet.
    pub(crate) fn discard(&mut self, prefix: KeyPrefix, batch: &BatchBuilder) {
        let range =
            |tree| StaleRange { tree, from: prefix.first(), end: prefix.end(), after_batch: batch.fence() };
        self.ranges.extend([Tree::Log, Tree::State].map(range));
    }

    /// Whether an incoming snapshot has to wait. Incarnations before the `valid` one only take space, so a corrupt replica, which may
    /// never get rid of them, ignores them.
    pub(crate) fn blocks_snapshot(&self, valid: KeyPrefix, corruption: &Corruption) -> bool {
        self.ranges.iter().any(|range| !corruption.was_found() || range.end > valid.first())
    }

    pub(crate) fn is_due(&self, batch: &BatchBuilder) -> bool {
        self.ranges.front().is_some_and(|range| batch.is_durable(range.after_batch))
    }

    /// Deletes one page of rows. A range that cannot be read goes to the back of the queue.
    pub(crate) fn delete_page(
        &mut self,
        log: &mut GroupLog,
        store: &dyn Store,
        batch: &mut BatchBuilder,
    ) -> Result<(), StoreError> {
        let Some(range) = self.ranges.pop_front() else { return Ok(()) };
        let Part { rows, last } = match store.scan_part(range.tree, &range.from, &range.end, DELETED_AT_ONCE)
        {
            Ok(part) => part,
            Err(error) => {
                self.ranges.push_back(range);
                return Err(error);
            }
        };
        rows.into_iter().for_each(|(key, _)| batch.delete(range.tree, key));
        if let Some(last) = last {
            self.ranges.push_front(StaleRange { from: keys::after(&last), ..range });
        }
        if self.ranges.is_empty() {
            log.progress.clean_from = log.progress.incarnation;
            log.write_progress(batch);
        }
        Ok(())
    }
}
