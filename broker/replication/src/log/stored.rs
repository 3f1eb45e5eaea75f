//! Entries as they are on disk, read by ranges of rows.

use std::collections::VecDeque;
use std::ops::Range;

use bytes::Bytes;
use cmq_storage::{ScanLimit, Store, StoreError, Tree};
use raft::eraftpb::Entry;

use crate::log::entry;
use crate::log::keys::{self, KeyPrefix};

const SCAN: ScanLimit = ScanLimit { rows: 1_024, bytes: 256 << 10 };

/// Reads consecutive entries. Bodies that are not needed any more come out empty.
pub(super) struct Stored<'a> {
    store: &'a dyn Store,
    prefix: KeyPrefix,
    next_index: u64,
    /// Keys of the rows that were not read yet.
    unread: Range<Bytes>,
    /// Index, position and value of those that were read ahead.
    rows: VecDeque<(u64, u16, Bytes)>,
}

impl<'a> Stored<'a> {
    pub(super) fn new(store: &'a dyn Store, prefix: KeyPrefix, indexes: Range<u64>) -> Self {
        let unread = prefix.header(indexes.start)..prefix.header(indexes.end);
        Self { store, prefix, next_index: indexes.start, unread, rows: VecDeque::new() }
    }

    /// The next entry, and the bytes of its header row; None: there is no row any more.
    pub(super) fn next_entry(&mut self) -> Result<Option<(Entry, usize)>, StoreError> {
        let index = self.next_index;
        // An entry is whole when a row of the next one is there.
        while !self.unread.is_empty() && self.rows.back().is_none_or(|(of, ..)| *of == index) {
            self.read_ahead()?;
        }
        let Some((found, position, header)) = self.rows.pop_front() else { return Ok(None) };
        if position > 0 {
            return Err(self.damaged(format!("entry {found} has bodies and no header")));
        }
        if found != index {
            return Err(self.damaged(format!("entry {index} is missing, {found} is there")));
        }
        let read = entry::from_rows(&header, self.prefix.group, index, |position| {
            let row = self.rows.pop_front_if(|(of, at, _)| (*of, *at) == (index, position + 1));
            Ok(row.map(|(.., body)| body))
        })?;
        while self.rows.pop_front_if(|(of, ..)| *of == index).is_some() {}
        self.next_index += 1;
        Ok(Some((read, header.len())))
    }

    fn read_ahead(&mut self) -> Result<(), StoreError> {
        let rows = self.store.scan(Tree::Log, &self.unread.start, &self.unread.end, SCAN)?;
        self.unread.start = rows.last().map_or_else(|| self.unread.end.clone(), |(key, _)| keys::after(key));
        for (key, value) in rows {
            let Some((index, position)) = KeyPrefix::log_position(&key) else {
                return Err(self.damaged("a key of the log is too short".into()));
            };
            self.rows.push_back((index, position, value));
        }
        Ok(())
    }

    fn damaged(&self, detail: String) -> StoreError {
        StoreError::Damaged { place: format!("log of group {}", self.prefix.group.0), detail }
    }
}
