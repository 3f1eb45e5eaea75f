//! Frees the deleted rows of one table, with no more room than its other rows take.
//!
//! fjall cannot compact a part of a tree on order. But it can drop all tables that lie within a range of keys. So what has to stay of
//! them is first written as a new table, which ends just behind the range, and so is not dropped:
//!
//! ```text
//!  new       ├─ rows that stay ───────┤
//!  marks  ├────────┤ ├───┤                the second one is dropped too
//!  table     ├── rows, many deleted ─┤    dropped
//! ```
//! A crash between the two steps leaves rows twice, which does no harm.

use bytes::Bytes;
use fjall::AbstractTree;

use super::super::pace::Pace;
use super::super::{StoreError, Tree};
use super::census::{Keys, Listed};
use super::liveness::Row;
use super::{Tables, refused};

/// Bytes of the tables that one rewrite drops at most. It reads them, and the mover waits meanwhile.
///
/// Beyond it: the tables are not rewritten.
pub(in super::super) const DROPPED_BYTES_MAX: u64 = 128 << 20;
/// Tables that one rewrite drops at most. It has all of them open.
///
/// Beyond it: the tables are not rewritten.
pub(in super::super) const DROPPED_TABLES_MAX: usize = 128;
/// Bytes that one rewrite keeps of those tables at most. It is well below 64 MiB, where fjall would begin a second new table.
///
/// Beyond it: the tables are not rewritten.
pub(in super::super) const KEPT_BYTES_MAX: u64 = 40 << 20;

impl Tables {
    /// Replaces `tables`, which are all that lie within `keys`, by one without their dead rows. False: by now others lie there. Readers see
    /// the same rows all the time. Nobody else may [ingest](Tables::ingest) meanwhile.
    pub(in super::super) fn rewrite(
        &self,
        tree: Tree,
        (keys, tables): (&Keys, &[Listed]),
        pace: &mut Pace<'_>,
    ) -> Result<bool, StoreError> {
        self.compactor.exclusively(tree, || {
            // The second look: should fjall have made several new tables, it would drop the first ones.
            if !self.are_within(tree, keys, tables)
                || !self.copy_live_rows(tree, keys, tables, pace)?
                || !self.are_within(tree, keys, tables)
            {
                return Ok(false);
            }
            let dropped = self.tree(tree).tree.drop_range(keys.clone());
            dropped.map_err(|error| refused("drop tables", &error.into()))?;
            self.delete_old_lists(tree)?;
            Ok(true)
        })
    }

    /// Whether all tables within a range of keys are among these.
    fn are_within(&self, tree: Tree, keys: &Keys, tables: &[Listed]) -> bool {
        self.within(tree, keys).iter().all(|found| tables.iter().any(|table| table.id == found.id))
    }

    /// The first step of a rewrite. False: one of the tables was replaced.
    pub(in super::super) fn copy_live_rows(
        &self,
        tree: Tree,
        keys: &Keys,
        tables: &[Listed],
        pace: &mut Pace<'_>,
    ) -> Result<bool, StoreError> {
        let Some(mut rows) = self.rows(tree, keys, tables)? else { return Ok(false) };
        let mut next = || loop {
            match rows.next().map_err(|error| self.read_error(tree, &error.into()))? {
                Some(Row::Dead(_)) => {}
                Some(Row::Live(row)) => {
                    let value = (!row.is_tombstone()).then(|| Bytes::from(row.value));
                    return Ok(Some((Bytes::from(row.key.user_key), value)));
                }
                None => return Ok::<_, StoreError>(None),
            }
        };
        if let mut first @ Some(_) = next()? {
            let behind = Bytes::from([&keys.end()[..], &[0]].concat());
            let mut last = Some((behind.clone(), self.get(tree, &behind)?));
            self.ingest(tree, pace, || match first.take() {
                None => Ok(next()?.or_else(|| last.take())),
                first => Ok(first),
            })?;
        }
        Ok(true)
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;

    fn key(number: u32) -> Bytes {
        Bytes::copy_from_slice(&number.to_be_bytes())
    }

    fn rewrite(tables: &Tables, keys: &Keys) -> bool {
        tables.rewrite(Tree::Log, (keys, &tables.within(Tree::Log, keys)), &mut Pace::at_once()).unwrap()
    }

    /// Runs of new rows, of changed ones and of marks, narrow and wide, with merges and rewrites between them.
    #[test]
    fn rewrites_change_nothing_that_a_reader_sees() {
        for seed in 0..8 {
            let (dir, mut random) = (tempfile::tempdir().unwrap(), fastrand::Rng::with_seed(seed));
            let (mut tables, mut model) = (Tables::open(dir.path(), 1 << 20).unwrap(), BTreeMap::new());
            for step in 0..40_u8 {
                let (first, is_delete) = (random.u32(..300), random.bool());
                let numbers = first..first + random.choice([5, 30, 150]).unwrap();
                // Between the rows of a sparse run, a rewrite seeks in the other tables.
                let numbers = numbers.step_by(random.choice([1, 1, 1, 140]).unwrap());
                let mut run = numbers.filter(|_| random.u8(..4) > 0).map(|number| {
                    let value = (!is_delete).then(|| Bytes::from(vec![step; 100]));
                    model.insert(key(number), value.clone());
                    (key(number), value)
                });
                tables.ingest(Tree::Log, &mut Pace::at_once(), || Ok(run.next())).unwrap();
                if let Some(table) = random.choice(tables.list(Tree::Log)).filter(|_| random.bool()) {
                    rewrite(&tables, &table.keys);
                }
                if step % 10 == 9 {
                    drop(tables);
                    tables = Tables::open(dir.path(), 1 << 20).unwrap();
                }
                let rows = model.iter().filter_map(|(key, value)| Some((key.clone(), value.clone()?)));
                assert!(tables.range(Tree::Log, ..).map(Result::unwrap).eq(rows), "seed {seed}, step {step}");
                for (key, value) in &model {
                    assert_eq!(&tables.get(Tree::Log, key).unwrap(), value, "seed {seed}, step {step}");
                }
            }
        }
    }

    #[test]
    fn a_tombstone_stays_while_another_table_has_its_value() {
        let dir = tempfile::tempdir().unwrap();
        let tables = Tables::open(dir.path(), 1 << 20).unwrap();
        let mut rows = (0..1_000).map(|number| (key(2 * number), Some(Bytes::from_static(b"x"))));
        tables.ingest(Tree::Log, &mut Pace::at_once(), || Ok(rows.next())).unwrap();
        // The odd ones hide nothing.
        let mut marks = [2, 3, 4, 801, 1_600].into_iter().map(|number| (key(number), None));
        tables.ingest(Tree::Log, &mut Pace::at_once(), || Ok(marks.next())).unwrap();
        assert!(rewrite(&tables, &(key(2)..=key(1_600))));
        assert_eq!(tables.range(Tree::Log, ..).count(), 997);
        // With the one that ends the new table.
        assert_eq!(tables.figures(Tree::Log).rows, 1_000 + 3 + 1);
    }

    #[test]
    fn few_large_rows_among_many_small_ones_are_freed() {
        let dir = tempfile::tempdir().unwrap();
        let tables = Tables::open(dir.path(), 1 << 20).unwrap();
        let value = |number: u32| Bytes::from(vec![7; if number.is_multiple_of(100) { 100_000 } else { 10 }]);
        let mut rows = (0..2_000).map(|number| (key(number), Some(value(number))));
        tables.ingest(Tree::Log, &mut Pace::at_once(), || Ok(rows.next())).unwrap();
        let mut marks = (0..2_000).step_by(100).map(|number| (key(number), None));
        tables.ingest(Tree::Log, &mut Pace::at_once(), || Ok(marks.next())).unwrap();

        let keys = key(0)..=key(1_999);
        let within = tables.within(Tree::Log, &keys);
        let census = tables.census(Tree::Log, (&keys, &within), &[], &mut Pace::at_once()).unwrap().unwrap();
        assert!(census.dead > 1_900_000 && census.live < 60_000, "{census:?}");
        assert!(rewrite(&tables, &keys));
        let files = std::fs::read_dir(dir.path().join("keyspaces/1/tables")).unwrap();
        assert!(files.map(|file| file.unwrap().metadata().unwrap().len()).sum::<u64>() <= census.live);
        assert_eq!(tables.range(Tree::Log, ..).count(), 1_980);
    }

    #[test]
    fn rows_of_other_tables_are_not_copied_and_not_dropped() {
        let dir = tempfile::tempdir().unwrap();
        let tables = Tables::open(dir.path(), 1 << 20).unwrap();
        let ingest = |numbers: &[u32]| {
            let mut rows = numbers.iter().map(|number| (key(*number), Some(Bytes::from(vec![7; 1_000]))));
            tables.ingest(Tree::Log, &mut Pace::at_once(), || Ok(rows.next())).unwrap();
        };
        ingest(&[0, 10]);
        ingest(&[1, 2, 3, 20]);
        let keys = key(0)..=key(10);
        let stale = tables.within(Tree::Log, &keys);
        ingest(&[5]);
        assert!(!tables.rewrite(Tree::Log, (&keys, &stale), &mut Pace::at_once()).unwrap());
        assert_eq!(tables.range(Tree::Log, ..).count(), 7);
        assert!(rewrite(&tables, &keys));
        assert_eq!(tables.range(Tree::Log, ..).count(), 7);
        assert_eq!(tables.figures(Tree::Log).rows, 7 + 1);
    }
}
