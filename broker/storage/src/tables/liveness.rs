//! Which rows of some tables are still needed.
//!
//! A value is dead once another row with its key is newer. A tombstone is dead once it is not the newest, or hides no value of another table.

use std::collections::{BTreeSet, VecDeque};
use std::iter::Peekable;

use fjall::Slice;
use lsm_tree::merge::Merger;
use lsm_tree::table::Scanner;
use lsm_tree::{InternalValue, Table};

/// Rows of another table that are skipped one by one. For a longer way, a seek reads less.
const SKIPPED_ROWS_MAX: usize = 64;

/// A row of a table.
pub(super) enum Row {
    /// Readers see it, or it is a tombstone that keeps them from seeing another one.
    Live(InternalValue),
    /// Nothing changes for a reader if it goes together with the other dead rows of these tables.
    Dead(InternalValue),
}

/// The rows of some tables in the order of their keys. They bypass the block cache, which is for the bodies that wait for delivery.
pub(super) struct Rows {
    own: Merger<Scanner>,
    others: Vec<Cursor>,
    last_key: Option<Slice>,
    /// A scanner does not keep its file from being deleted.
    _tables: Vec<Table>,
}

impl Rows {
    /// `runs` has all tables that overlap those with the numbers `own`, and these too. None: one of `own` is not among them.
    pub(super) fn new(runs: Vec<Vec<Table>>, own: &BTreeSet<u64>) -> lsm_tree::Result<Option<Self>> {
        let (mut tables, mut others) = (Vec::new(), Vec::new());
        for run in runs {
            let (found, rest): (Vec<_>, Vec<_>) =
                run.into_iter().partition(|table| own.contains(&table.id()));
            tables.extend(found);
            if !rest.is_empty() {
                others.push(Cursor { tables: rest.into(), rows: None });
            }
        }
        if tables.len() < own.len() {
            return Ok(None);
        }
        let own = Merger::new(tables.iter().map(Table::scan).collect::<lsm_tree::Result<_>>()?);
        Ok(Some(Self { own, others, last_key: None, _tables: tables }))
    }

    pub(super) fn next(&mut self) -> lsm_tree::Result<Option<Row>> {
        let Some(row) = self.own.next().transpose()? else { return Ok(None) };
        let key = &row.key.user_key;
        // The merger gives the newest row of a key first.
        if self.last_key.replace(key.clone()).as_ref() == Some(key) {
            return Ok(Some(Row::Dead(row)));
        }
        let (mut is_newest, mut has_other_value) = (true, false);
        for run in &mut self.others {
            while let Some(other) = run.take(key)? {
                is_newest &= other.key.seqno <= row.key.seqno;
                has_other_value |= !other.is_tombstone();
            }
        }
        let is_live = is_newest && (has_other_value || !row.is_tombstone());
        Ok(Some(if is_live { Row::Live(row) } else { Row::Dead(row) }))
    }
}

/// Looks ascending keys up in the tables of one run.
struct Cursor {
    tables: VecDeque<Table>,
    /// The rest of the first table.
    rows: Option<Peekable<Box<dyn Iterator<Item = lsm_tree::Result<InternalValue>>>>>,
}

impl Cursor {
    /// The next row with this key.
    fn take(&mut self, key: &Slice) -> lsm_tree::Result<Option<InternalValue>> {
        while self.tables.front().is_some_and(|table| table.metadata.key_range.max() < key) {
            self.rows = None;
            self.tables.pop_front();
        }
        let Some(table) = self.tables.front().filter(|table| table.metadata.key_range.min() <= key) else {
            return Ok(None);
        };
        let seek = || (Box::new(table.range(key.clone()..)) as Box<dyn Iterator<Item = _>>).peekable();
        let rows = self.rows.get_or_insert_with(seek);
        let mut skipped = 0;
        while rows.next_if(|row| row.as_ref().is_ok_and(|row| row.key.user_key < *key)).is_some() {
            skipped += 1;
            if skipped == SKIPPED_ROWS_MAX {
                *rows = seek();
            }
        }
        rows.next_if(|row| row.as_ref().map_or(true, |row| row.key.user_key == *key)).transpose()
    }
}
