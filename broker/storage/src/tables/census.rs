//! Counts the dead bytes of tables. The figures only choose what is rewritten: a rewrite judges each row again.

use std::ops::{Range, RangeInclusive};

use bytes::Bytes;
use fjall::{AbstractTree, SeqNo, Slice};
use lsm_tree::{InternalValue, KeyRange, Table};

use super::super::key::Key;
use super::super::pace::Pace;
use super::super::recent::Tombstone;
use super::super::{StoreError, Tree};
use super::Tables;
use super::liveness::{Row, Rows};

/// What a row takes beside its key and its value, at most.
const ROW_BYTES: u64 = 12;

/// The first and the last key of a table.
pub(in super::super) type Keys = RangeInclusive<Bytes>;

/// What is known of a table without reading it. This does not keep it from being replaced.
#[derive(Clone, Debug)]
pub(in super::super) struct Listed {
    pub(in super::super) id: u64,
    pub(in super::super) keys: Keys,
    pub(in super::super) bytes: u64,
    /// The part of them that its tombstones take, about.
    pub(in super::super) tombstone_bytes: u64,
}

impl Listed {
    fn of(table: &Table) -> Self {
        let (keys, bytes) = (&table.metadata.key_range, table.metadata.file_size);
        Self {
            id: table.id(),
            keys: Bytes::copy_from_slice(keys.min())..=Bytes::copy_from_slice(keys.max()),
            bytes,
            tombstone_bytes: bytes.min(table.tombstone_count() * (ROW_BYTES + keys.min().len() as u64)),
        }
    }
}

/// What a read of tables has found, in bytes of their files.
#[derive(Clone, Copy, Debug, Default)]
pub(in super::super) struct Census {
    pub(in super::super) dead: u64,
    /// What a rewrite writes, or somewhat more.
    pub(in super::super) live: u64,
    /// The part of that for tombstones.
    pub(in super::super) live_tombstones: u64,
    /// The largest live value.
    pub(in super::super) largest: u64,
    /// The sequence number of the oldest value that a row of the tables hides.
    pub(in super::super) oldest_dead: Option<SeqNo>,
    /// The newest life of the WAL whose tombstones count. Until it is flushed, a rewrite frees less.
    pub(in super::super) awaited_life: Option<u32>,
}

impl Tables {
    /// The tables of a tree, newest run first.
    pub(in super::super) fn list(&self, tree: Tree) -> Vec<Listed> {
        self.tree(tree).tree.current_version().iter_tables().map(Listed::of).collect()
    }

    /// The tables that lie within a range of keys.
    pub(in super::super) fn within(&self, tree: Tree, keys: &Keys) -> Vec<Listed> {
        let (range, version) = (key_range(keys), self.tree(tree).tree.current_version());
        let runs = version.iter_levels().flat_map(|level| level.iter());
        let overlapping = runs.flat_map(|run| run.get_overlapping(&range));
        overlapping.filter(|table| range.contains_range(&table.metadata.key_range)).map(Listed::of).collect()
    }

    /// The tables of each run that overlap a range of keys, newest run first.
    fn overlapping(&self, tree: Tree, keys: &Keys) -> Vec<Vec<Table>> {
        let (range, version) = (key_range(keys), self.tree(tree).tree.current_version());
        let runs = version.iter_levels().flat_map(|level| level.iter());
        runs.map(|run| run.get_overlapping(&range).to_vec()).collect()
    }

    /// The rows of the runs that are written from now on have at least this sequence number.
    pub(in super::super) fn next_seqno(&self) -> SeqNo {
        self.db.supervisor.seqno.get()
    }

    /// Counts up to `max` rows with these sequence numbers that may hide rows of a table. It reads only the newer runs.
    pub(in super::super) fn rows_above(
        &self,
        tree: Tree,
        table: &Listed,
        seqnos: Range<SeqNo>,
        max: u64,
    ) -> Result<u64, StoreError> {
        let tables = self.overlapping(tree, &table.keys).into_iter().flatten();
        let above = tables.take_while(|other| other.id() != table.id);
        let mut count = 0;
        for other in above.filter(|other| other.get_highest_seqno() >= seqnos.start) {
            let keys = Slice::from(table.keys.start().clone())..=Slice::from(table.keys.end().clone());
            for row in other.range(keys) {
                let row = row.map_err(|error| self.read_error(tree, &error.into()))?;
                count += u64::from(seqnos.contains(&row.key.seqno));
                if count >= max {
                    return Ok(count);
                }
            }
        }
        Ok(count)
    }

    /// Bytes of the older tables that a table overlaps. Its tombstones can only die with a change of them.
    pub(in super::super) fn bytes_below(&self, tree: Tree, table: &Listed) -> u64 {
        let tables = self.overlapping(tree, &table.keys).into_iter().flatten();
        let below = tables.skip_while(|other| other.id() != table.id).skip(1);
        below.map(|other| other.metadata.file_size).sum()
    }

    /// The rows of tables within a range of keys. None: one of them was replaced.
    pub(super) fn rows(
        &self,
        tree: Tree,
        keys: &Keys,
        tables: &[Listed],
    ) -> Result<Option<Rows>, StoreError> {
        let own = tables.iter().map(|table| table.id).collect();
        Rows::new(self.overlapping(tree, keys), &own).map_err(|error| self.read_error(tree, &error.into()))
    }

    /// Reads tables within a range of keys. The sorted tombstones of the WAL count too. None: one of the tables was replaced.
    pub(in super::super) fn census(
        &self,
        tree: Tree,
        (keys, tables): (&Keys, &[Listed]),
        unflushed: &[Tombstone],
        pace: &mut Pace<'_>,
    ) -> Result<Option<Census>, StoreError> {
        let Some(mut rows) = self.rows(tree, keys, tables)? else { return Ok(None) };
        let life_of_tombstone = |row: &InternalValue| {
            let key = Key::new(&row.key.user_key).filter(|_| !row.is_tombstone())?;
            Some(unflushed[unflushed.binary_search_by_key(&key, |tombstone| tombstone.key).ok()?].life)
        };
        let mut census = Census::default();
        while let Some(row) = rows.next().map_err(|error| self.read_error(tree, &error.into()))? {
            let (Row::Live(read) | Row::Dead(read)) = &row;
            let bytes = ROW_BYTES + (read.key.user_key.len() + read.value.len()) as u64;
            pace.read(bytes as usize);
            match row {
                Row::Dead(row) => {
                    census.dead += bytes;
                    let seqno = (!row.is_tombstone()).then_some(row.key.seqno);
                    census.oldest_dead = census.oldest_dead.into_iter().chain(seqno).min();
                }
                Row::Live(row) if row.is_tombstone() => {
                    census.live += bytes;
                    census.live_tombstones += bytes;
                }
                Row::Live(row) => match life_of_tombstone(&row) {
                    Some(life) => {
                        census.dead += bytes;
                        census.awaited_life = census.awaited_life.max(Some(life));
                    }
                    None => (census.live, census.largest) = (census.live + bytes, census.largest.max(bytes)),
                },
            }
        }
        Ok(Some(census.scaled_to(tables.iter().map(|table| table.bytes).sum())))
    }
}

impl Census {
    /// Files store keys without their common prefix, so small rows take less than was counted.
    fn scaled_to(self, file_bytes: u64) -> Self {
        let counted = (self.dead + self.live).max(1);
        let dead = (u128::from(self.dead) * u128::from(file_bytes) / u128::from(counted)) as u64;
        Self {
            dead,
            live: self.live.min(file_bytes),
            live_tombstones: self.live_tombstones.min(file_bytes),
            ..self
        }
    }
}

fn key_range(keys: &Keys) -> KeyRange {
    KeyRange::new((keys.start().clone().into(), keys.end().clone().into()))
}
