//! Reads the bodies that a walk has found. Neighbours share a scan, which costs a fraction of a lookup for each.

use std::collections::BTreeMap;

use bytes::Bytes;
use cmq_engine::message::BodyRef;
use cmq_storage::{ScanLimit, Store, StoreError, Tree};

use crate::log::keys::{self, KeyPrefix};

/// Entries that one scan spans at most. That bounds the deleted rows which it passes over.
const SCAN_ENTRIES: u64 = 64;
/// Fewer neighbours are looked up one by one.
const NEIGHBOURS_MIN: usize = 8;
/// What a scan may read for each wanted body. The rows of other queues lie between them.
const SCAN_PER_BODY: ScanLimit = ScanLimit { rows: 4, bytes: 8 << 10 };

/// The row of each body, in the order of `bodies`. It blocks.
pub(crate) fn read(
    store: &dyn Store,
    prefix: KeyPrefix,
    bodies: &[BodyRef],
) -> impl Iterator<Item = Result<Option<Bytes>, StoreError>> {
    let mut sorted = bodies.to_vec();
    sorted.sort_unstable();
    let runs = sorted.chunk_by(|left, right| left.index / SCAN_ENTRIES == right.index / SCAN_ENTRIES);
    let mut scanned = BTreeMap::from_iter(runs.flat_map(|run| scan(store, prefix, run)));
    bodies.iter().map(move |body| match scanned.remove(body) {
        Some(row) => Ok(Some(row)),
        None => store.get(Tree::Log, &prefix.body(*body)),
    })
}

/// Some rows of these sorted bodies. After an error it finds none, so that single lookups tell which body is corrupt.
fn scan(store: &dyn Store, prefix: KeyPrefix, run: &[BodyRef]) -> Vec<(BodyRef, Bytes)> {
    if run.len() < NEIGHBOURS_MIN {
        return Vec::new();
    }
    let (from, to) = (prefix.body(run[0]), keys::after(&prefix.body(run[run.len() - 1])));
    let limit = ScanLimit { rows: run.len() * SCAN_PER_BODY.rows, bytes: run.len() * SCAN_PER_BODY.bytes };
    let rows = store.scan(Tree::Log, &from, &to, limit).unwrap_or_default();
    let rows = rows.into_iter().filter_map(|(key, row)| Some((KeyPrefix::body_of(&key)?, row)));
    rows.filter(|(body, _)| run.binary_search(body).is_ok()).collect()
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use super::*;
    use crate::GroupId;

    const PREFIX: KeyPrefix = KeyPrefix { group: GroupId(1), incarnation: 0 };

    /// Ten bodies in each of 200 entries, whose rows are their keys.
    #[derive(Default)]
    struct Log {
        missing: Option<BodyRef>,
        corrupt: Option<BodyRef>,
        lookups: Cell<usize>,
    }

    impl Log {
        fn row(&self, body: BodyRef) -> Result<Option<Bytes>, StoreError> {
            if self.corrupt == Some(body) {
                return Err(StoreError::Damaged { place: "a table".into(), detail: "planted".into() });
            }
            Ok((self.missing != Some(body)).then(|| PREFIX.body(body)))
        }

        fn expect_rows_of(&self, bodies: &[BodyRef]) {
            let found = Vec::from_iter(read(self, PREFIX, bodies).map(Result::ok));
            assert_eq!(found, Vec::from_iter(bodies.iter().map(|body| self.row(*body).ok())));
        }
    }

    impl Store for Log {
        fn get(&self, _: Tree, key: &[u8]) -> Result<Option<Bytes>, StoreError> {
            self.lookups.set(self.lookups.get() + 1);
            self.row(KeyPrefix::body_of(key).unwrap())
        }

        fn scan(
            &self,
            _: Tree,
            from: &[u8],
            to: &[u8],
            limit: ScanLimit,
        ) -> Result<Vec<(Bytes, Bytes)>, StoreError> {
            let within = all().filter(|body| *from <= PREFIX.body(*body)[..] && PREFIX.body(*body)[..] < *to);
            let rows = within.filter_map(|body| self.row(body).transpose());
            rows.map(|row| row.map(|row| (row.clone(), row))).take(limit.rows).collect()
        }
    }

    fn all() -> impl DoubleEndedIterator<Item = BodyRef> {
        (0..200).flat_map(|index| (0..10).map(move |position| BodyRef { index, position }))
    }

    #[test]
    fn neighbours_in_any_order_need_no_lookups() {
        let log = Log::default();
        log.expect_rows_of(&Vec::from_iter(all().rev()));
        assert_eq!(log.lookups.get(), 0);
    }

    #[test]
    fn bodies_beyond_the_limit_of_a_scan_are_found() {
        let log = Log::default();
        log.expect_rows_of(&Vec::from_iter(all().step_by(10)));
        assert!((1..200).contains(&log.lookups.get()));
    }

    #[test]
    fn a_missing_or_corrupt_body_leaves_its_neighbours_readable() {
        let log = Log { missing: all().nth(15), corrupt: all().nth(1_500), ..Log::default() };
        log.expect_rows_of(&Vec::from_iter(all()));
    }
}
