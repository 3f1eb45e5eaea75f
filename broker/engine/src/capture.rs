//! The rows of a state machine at one moment, for somebody who reads them bit by bit while the machine goes on.

use std::collections::BTreeMap;

use crate::deduplication::Ids;
use crate::message::QueueEpoch;
use crate::row::RowKey;

/// Gives rows in the order of their keys.
///
/// Whoever captures them holds up the machine. Deduplication ids may be millions, so they are only copied then, and become rows when
/// they are read.
#[derive(Debug)]
pub struct Capture {
    rows: std::vec::IntoIter<(RowKey, Vec<u8>)>,
    ids: BTreeMap<QueueEpoch, Ids>,
}

impl Capture {
    /// The `rows` are in order, and none of them is of an id.
    pub(crate) fn new(rows: Vec<(RowKey, Vec<u8>)>, ids: BTreeMap<QueueEpoch, Ids>) -> Self {
        Self { rows: rows.into_iter(), ids }
    }
}

impl From<Vec<(RowKey, Vec<u8>)>> for Capture {
    fn from(rows: Vec<(RowKey, Vec<u8>)>) -> Self {
        Self::new(rows, BTreeMap::new())
    }
}

impl Iterator for Capture {
    type Item = (RowKey, Vec<u8>);

    fn next(&mut self) -> Option<Self::Item> {
        if let Some(row) = self.rows.next() {
            return Some(row);
        }
        loop {
            let mut queue = self.ids.first_entry()?;
            match queue.get_mut().next_row() {
                Some((hash, row)) => return Some((RowKey::Deduplication(*queue.key(), hash), row)),
                None => _ = queue.remove(),
            }
        }
    }
}
