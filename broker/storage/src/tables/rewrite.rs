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

use std::collections::BTreeSet;
use std::ops::RangeInclusive;

use bytes::Bytes;
use fjall::{AbstractTree, Slice};
use lsm_tree::Table;

use super::super::pace::Pace;
use super::super::{StoreError, Tree};
use super::{Tables, refused};

/// Bytes of the tables that one rewrite drops at most. It reads them, and the mover waits meanwhile.
///
/// Beyond it: the tables are not rewritten.
const DROPPED_BYTES_MAX: u64 = 128 << 20;
/// Bytes that one rewrite keeps of those tables at most. It is well below 64 MiB, where fjall would begin a second new table.
///
/// Beyond it: the tables are not rewritten.
const KEPT_BYTES_MAX: u64 = 40 << 20;
/// What a row takes beside its key and its value, at most. Were it too little, a table would seem to shrink with every rewrite.
const ROW_BYTES: u64 = 12;

/// The first and the last key of a table.
type Keys = RangeInclusive<Bytes>;
/// A row, or without a value the mark of a delete.
type Row = (Bytes, Option<Bytes>);

/// What a rewrite of a range of keys would do.
#[derive(Clone, Debug)]
pub(in super::super) struct Rewrite {
    keys: Keys,
    /// The numbers of the tables that lie within them.
    tables: BTreeSet<u64>,
    /// Their bytes.
    pub(in super::super) dropped: u64,
    /// Bytes of the table that is written, or somewhat more.
    pub(in super::super) kept: u64,
}

impl Tables {
    /// Number and keys of each table of a tree.
    pub(in super::super) fn list(&self, tree: Tree) -> Vec<(u64, Keys)> {
        let version = self.tree(tree).tree.current_version();
        let listed = version.iter_tables().map(|table| {
            let keys = &table.metadata.key_range;
            (table.id(), Bytes::copy_from_slice(keys.min())..=Bytes::copy_from_slice(keys.max()))
        });
        listed.collect()
    }

    /// The tables whose range of keys overlaps this one.
    fn overlapping(&self, tree: Tree, keys: &Keys) -> Vec<Table> {
        let version = self.tree(tree).tree.current_version();
        let overlapping = version.iter_tables().filter(|table| {
            let own = &table.metadata.key_range;
            own.min()[..] <= keys.end()[..] && keys.start()[..] <= own.max()[..]
        });
        overlapping.cloned().collect()
    }

    /// A number that changes when rows in a range of keys are deleted; 0: none are. It reads only tables that are mostly marks.
    pub(in super::super) fn marks(&self, tree: Tree, keys: &Keys) -> Result<u64, StoreError> {
        let mut marks = 0;
        for table in self.overlapping(tree, keys) {
            if !is_mostly_marks(&table) {
                marks += table.tombstone_count();
                continue;
            }
            for row in table.range(slices(keys)) {
                marks += u64::from(row.map_err(|error| self.read_error(tree, &error.into()))?.is_tombstone());
            }
        }
        Ok(marks)
    }

    /// Bytes of the tables on which the plan for the range of a table depends. Marks can go when the tables are gone that they overlap.
    pub(in super::super) fn planned_bytes(&self, tree: Tree, table: u64, keys: &Keys) -> u64 {
        let overlapping = self.overlapping(tree, keys);
        if overlapping.iter().any(|own| own.id() == table && is_mostly_marks(own)) {
            return overlapping.iter().map(|table| table.metadata.file_size).sum();
        }
        self.within(tree, keys).1
    }

    /// Reads the tables within a range of keys. None: they are too large for one rewrite, or too much of them stays.
    pub(in super::super) fn plan(&self, tree: Tree, keys: &Keys) -> Result<Option<Rewrite>, StoreError> {
        let (tables, dropped) = self.within(tree, keys);
        if dropped > DROPPED_BYTES_MAX {
            return Ok(None);
        }
        let (mut next, mut kept) = (self.kept_rows(tree, keys, &tables), 0);
        while let Some((key, value)) = next()? {
            kept += ROW_BYTES + (key.len() + value.map_or(0, |value| value.len())) as u64;
        }
        Ok((kept <= KEPT_BYTES_MAX).then(|| Rewrite {
            keys: keys.clone(),
            tables: tables.clone(),
            dropped,
            kept,
        }))
    }

    /// Replaces tables by one without their deleted rows. False: they were replaced since the plan. Readers see the same rows all the
    /// time. Nobody else may [ingest](Tables::ingest) meanwhile.
    pub(in super::super) fn rewrite(&self, tree: Tree, plan: &Rewrite) -> Result<bool, StoreError> {
        self.compactor.exclusively(tree, || self.replace(tree, plan))
    }

    fn replace(&self, tree: Tree, Rewrite { keys, tables, .. }: &Rewrite) -> Result<bool, StoreError> {
        let is_as_planned = || self.within(tree, keys).0 == *tables;
        if !is_as_planned() {
            return Ok(false);
        }
        let mut next = self.kept_rows(tree, keys, tables);
        if let mut first @ Some(_) = next()? {
            let behind = Bytes::from([&keys.end()[..], &[0]].concat());
            let mut last = Some((behind.clone(), self.get(tree, &behind)?));
            self.ingest(tree, &mut Pace::at_once(), || match first.take() {
                None => Ok(next()?.or_else(|| last.take())),
                first => Ok(first),
            })?;
        }
        // Should fjall have made several new tables, it would drop the first ones.
        if !is_as_planned() {
            return Ok(false);
        }
        let dropped = self.tree(tree).tree.drop_range(keys.clone());
        dropped.map_err(|error| refused("drop tables", &error.into()))?;
        self.delete_old_lists(tree)?;
        Ok(true)
    }

    /// The numbers of the tables that lie within a range of keys, and their bytes.
    fn within(&self, tree: Tree, keys: &Keys) -> (BTreeSet<u64>, u64) {
        let version = self.tree(tree).tree.current_version();
        let within = version.iter_tables().filter(|table| {
            let own = &table.metadata.key_range;
            keys.start()[..] <= own.min()[..] && own.max()[..] <= keys.end()[..]
        });
        let (tables, bytes): (_, Vec<_>) = within.map(|table| (table.id(), table.metadata.file_size)).unzip();
        (tables, bytes.into_iter().sum())
    }

    /// Gives what has to stay of some tables, one by one in the order of the keys: the rows that readers see, and the marks that
    /// hide rows of other tables.
    fn kept_rows(
        &self,
        tree: Tree,
        keys: &Keys,
        tables: &BTreeSet<u64>,
    ) -> impl FnMut() -> Result<Option<Row>, StoreError> {
        let (own, others): (Vec<_>, Vec<_>) =
            self.overlapping(tree, keys).into_iter().partition(|table| tables.contains(&table.id()));
        // The rows alone do not keep the file of their table, which a merge may replace meanwhile.
        let rows = |table: &Table| {
            let kept = table.clone();
            table.range(slices(keys)).inspect(move |_| _ = kept.id()).peekable()
        };
        let mut own = Vec::from_iter(own.iter().map(rows));
        let has_rows = |table: &&Table| table.tombstone_count() < table.metadata.item_count;
        let mut others = Vec::from_iter(others.iter().filter(has_rows).map(rows));
        let mut seen = self.range(tree, keys.clone()).peekable();
        move || loop {
            if let Some(Err(error)) = own.iter_mut().find_map(|rows| rows.next_if(Result::is_err)) {
                return Err(self.read_error(tree, &error.into()));
            }
            let heads = own.iter_mut().filter_map(|rows| rows.peek()?.as_ref().ok());
            let Some(key) = heads.map(|row| Bytes::from(row.key.user_key.clone())).min() else {
                return Ok(None);
            };
            let mut is_mark = false;
            for rows in &mut own {
                while let Some(Ok(row)) =
                    rows.next_if(|row| row.as_ref().is_ok_and(|row| row.key.user_key[..] == key[..]))
                {
                    is_mark |= row.is_tombstone();
                }
            }
            while let Some(row) = seen.next_if(|row| row.as_ref().map_or(true, |(seen, _)| *seen <= key)) {
                let (seen, value) = row?;
                if seen == key {
                    return Ok(Some((key, Some(value))));
                }
            }
            for rows in others.iter_mut().filter(|_| is_mark) {
                while let Some(row) =
                    rows.next_if(|row| row.as_ref().map_or(true, |row| row.key.user_key[..] <= key[..]))
                {
                    let row = row.map_err(|error| self.read_error(tree, &error.into()))?;
                    if row.key.user_key[..] == key[..] && !row.is_tombstone() {
                        return Ok(Some((key, None)));
                    }
                }
            }
        }
    }
}

fn is_mostly_marks(table: &Table) -> bool {
    2 * table.tombstone_count() >= table.metadata.item_count
}

fn slices(keys: &Keys) -> RangeInclusive<Slice> {
    Slice::from(keys.start().clone())..=Slice::from(keys.end().clone())
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;

    /// Runs of new rows, of changed ones and of marks, narrow and wide, with merges and rewrites between them.
    #[test]
    fn rewrites_change_nothing_that_a_reader_sees() {
        let key = |number: u32| Bytes::copy_from_slice(&number.to_be_bytes());
        for seed in 0..4 {
            let (dir, mut random) = (tempfile::tempdir().unwrap(), fastrand::Rng::with_seed(seed));
            let (mut tables, mut model) = (Tables::open(dir.path(), 1 << 20).unwrap(), BTreeMap::new());
            for step in 0..40_u8 {
                let (first, is_delete) = (random.u32(..300), random.bool());
                let numbers = first..first + random.choice([5, 30, 150]).unwrap();
                let mut run = numbers.filter(|_| random.u8(..4) > 0).map(|number| {
                    let value = (!is_delete).then(|| Bytes::from(vec![step; 100]));
                    model.insert(key(number), value.clone());
                    (key(number), value)
                });
                tables.ingest(Tree::Log, &mut Pace::at_once(), || Ok(run.next())).unwrap();
                if let Some((_, keys)) = random.choice(tables.list(Tree::Log)).filter(|_| random.bool()) {
                    tables.rewrite(Tree::Log, &tables.plan(Tree::Log, &keys).unwrap().unwrap()).unwrap();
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
    fn few_large_rows_among_many_small_ones_are_freed() {
        let dir = tempfile::tempdir().unwrap();
        let tables = Tables::open(dir.path(), 1 << 20).unwrap();
        let key = |number: u32| Bytes::copy_from_slice(&number.to_be_bytes());
        let value = |number: u32| Bytes::from(vec![7; if number.is_multiple_of(100) { 100_000 } else { 10 }]);
        let mut rows = (0..2_000).map(|number| (key(number), Some(value(number))));
        tables.ingest(Tree::Log, &mut Pace::at_once(), || Ok(rows.next())).unwrap();
        let mut marks = (0..2_000).step_by(100).map(|number| (key(number), None));
        tables.ingest(Tree::Log, &mut Pace::at_once(), || Ok(marks.next())).unwrap();

        let keys = key(0)..=key(1_999);
        assert_eq!(tables.marks(Tree::Log, &keys).unwrap(), 20);
        let plan = tables.plan(Tree::Log, &keys).unwrap().unwrap();
        assert!(plan.dropped > 2_000_000 && plan.kept < 60_000, "{plan:?}");
        tables.rewrite(Tree::Log, &plan).unwrap();
        let files = std::fs::read_dir(dir.path().join("keyspaces/1/tables")).unwrap();
        assert!(files.map(|file| file.unwrap().metadata().unwrap().len()).sum::<u64>() <= plan.kept);
        assert_eq!(tables.range(Tree::Log, ..).count(), 1_980);
    }

    #[test]
    fn rows_of_other_tables_are_not_copied_and_not_dropped() {
        let dir = tempfile::tempdir().unwrap();
        let tables = Tables::open(dir.path(), 1 << 20).unwrap();
        let key = |number: u32| Bytes::copy_from_slice(&number.to_be_bytes());
        let ingest = |numbers: &[u32]| {
            let mut rows = numbers.iter().map(|number| (key(*number), Some(Bytes::from(vec![7; 1_000]))));
            tables.ingest(Tree::Log, &mut Pace::at_once(), || Ok(rows.next())).unwrap();
        };
        ingest(&[0, 10]);
        ingest(&[1, 2, 3, 20]);
        let plan = tables.plan(Tree::Log, &(key(0)..=key(10))).unwrap().unwrap();
        assert_eq!(plan.kept, 2 * (4 + 1_000 + ROW_BYTES));
        // This makes the plan stale.
        ingest(&[5]);
        assert!(!tables.rewrite(Tree::Log, &plan).unwrap());
        assert_eq!(tables.range(Tree::Log, ..).count(), 7);
        let plan = tables.plan(Tree::Log, &(key(0)..=key(10))).unwrap().unwrap();
        tables.rewrite(Tree::Log, &plan).unwrap();
        assert_eq!(tables.range(Tree::Log, ..).count(), 7);
    }
}
