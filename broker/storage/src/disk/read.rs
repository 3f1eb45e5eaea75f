//! Reading rows: from the log if they are newer there, from the tables otherwise.

use std::ops::Bound;

use bytes::Bytes;

use super::super::key::Key;
use super::super::log::frame::Value;
use super::super::log::segment;
use super::super::options::KEY_BYTES_MAX;
use super::super::recent::{Found, Place};
use super::super::tables::Tables;
use super::super::{ScanLimit, Store, StoreError, Tree};
use super::DiskStore;

impl Store for DiskStore {
    fn get(&self, tree: Tree, key: &[u8]) -> Result<Option<Bytes>, StoreError> {
        get(|key| self.recent().get(tree, key), self.tables(), tree, key)
            .inspect_err(|error| self.note_failure(error))
    }

    fn scan(
        &self,
        tree: Tree,
        from: &[u8],
        to: &[u8],
        limit: ScanLimit,
    ) -> Result<Vec<(Bytes, Bytes)>, StoreError> {
        scan(|from, to, max| self.recent().scan(tree, from, to, max), self.tables(), tree, (from, to), limit)
            .inspect_err(|error| self.note_failure(error))
    }

    fn part_end(&self, tree: Tree, from: &[u8]) -> Option<Bytes> {
        self.tables().next_end(tree, from)
    }
}

/// Reads a row, given what the log says of it.
pub(in super::super) fn get(
    recent: impl FnOnce(&Key) -> Option<Option<Place>>,
    tables: &Tables,
    tree: Tree,
    key: &[u8],
) -> Result<Option<Bytes>, StoreError> {
    let Some(short) = Key::new(key) else { return Ok(None) };
    match recent(&short) {
        None => tables.get(tree, key),
        Some(None) => Ok(None),
        Some(Some((segment, value))) => Ok(segment.read(&[value])?.pop()),
    }
}

/// Reads values, at once where they lie together.
pub(in super::super) fn read_all(places: &[Place]) -> Result<Vec<Bytes>, StoreError> {
    let mut found = Vec::with_capacity(places.len());
    for run in places.chunk_by(|(left, _), (right, _)| left.life() == right.life()) {
        let values: Vec<Value> = run.iter().map(|(_, value)| *value).collect();
        found.extend(run[0].0.read(&values)?);
    }
    Ok(found)
}

/// A row of a scan: its value, or where that lies.
enum Row {
    Here(Bytes),
    InLog(Place),
}

/// Reads rows in order. The log is always looked at before the tables: rows move from the one to the other, never back.
pub(in super::super) fn scan(
    recent: impl Fn(Bound<&Key>, Bound<&Key>, usize) -> (Vec<Found>, Option<Key>),
    tables: &Tables,
    tree: Tree,
    (from, to): (&[u8], &[u8]),
    limit: ScanLimit,
) -> Result<Vec<(Bytes, Bytes)>, StoreError> {
    let mut rows: Vec<(Bytes, Row)> = Vec::new();
    let mut bytes = 0;
    if from >= to {
        return Ok(Vec::new());
    }
    let (mut next, end) = bounds(from, to);
    'full: loop {
        let (found, last) = recent(next.as_ref(), end.as_ref(), limit.rows);
        let until = last.map_or(end, Bound::Included);
        let bytes_of = |bound: Bound<Key>| bound.map(|key| Bytes::copy_from_slice(key.as_slice()));
        let mut older = tables.range(tree, (bytes_of(next), bytes_of(until))).peekable();
        let mut recent = found.into_iter().peekable();
        loop {
            let is_older_first = match (recent.peek(), older.peek()) {
                (_, Some(Err(_))) => true,
                (Some((key, _)), Some(Ok((older, _)))) => older[..] < *key.as_slice(),
                (None, Some(_)) => true,
                (Some(_), None) => false,
                (None, None) => break,
            };
            let (key, row, length) = if is_older_first {
                let Some(row) = older.next() else { break };
                let (key, value) = row?;
                let length = value.len();
                (key, Row::Here(value), length)
            } else {
                let Some((key, place)) = recent.next() else { break };
                // The tables may have an older version.
                older.next_if(|row| row.as_ref().is_ok_and(|(older, _)| older[..] == *key.as_slice()));
                let Some(place) = place else { continue };
                let length = place.1.length as usize;
                (Bytes::copy_from_slice(key.as_slice()), Row::InLog(place), length)
            };
            bytes += key.len() + length;
            if !rows.is_empty() && bytes > limit.bytes {
                break 'full;
            }
            rows.push((key, row));
            if rows.len() >= limit.rows {
                break 'full;
            }
        }
        let Some(last) = last else { break };
        next = Bound::Excluded(last);
    }
    let places: Vec<Place> = rows
        .iter()
        .filter_map(|(_, row)| match row {
            Row::InLog(place) => Some(place.clone()),
            Row::Here(_) => None,
        })
        .collect();
    let mut read = read_all(&places)?.into_iter().map(segment::detached);
    let mut value = |row| match row {
        Row::Here(value) => value,
        Row::InLog(_) => read.next().expect("a value for each place"),
    };
    Ok(rows.into_iter().map(|(key, row)| (key, value(row))).collect())
}

/// The bounds of a scan as keys. No row has a longer key than those, so one that is as large as the cut bound comes before the
/// whole one.
pub(in super::super) fn bounds(from: &[u8], to: &[u8]) -> (Bound<Key>, Bound<Key>) {
    let key = |bytes: &[u8]| Key::new(&bytes[..bytes.len().min(KEY_BYTES_MAX)]).expect("it is cut");
    let from =
        if from.len() > KEY_BYTES_MAX { Bound::Excluded(key(from)) } else { Bound::Included(key(from)) };
    let to = if to.len() > KEY_BYTES_MAX { Bound::Included(key(to)) } else { Bound::Excluded(key(to)) };
    (from, to)
}
