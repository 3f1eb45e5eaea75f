//! Which rows are newer in the log than in the tables: the index of the log.
//!
//! A row is looked for here first, and in the tables if it is not here. A row that was put and deleted before it was moved to
//! the tables leaves nothing behind; that is what becomes of most messages.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::ops::Bound;
use std::sync::Arc;

use bytes::Bytes;

use super::key::Key;
use super::log::frame::{Row, Value};
use super::log::segment::Segment;
use super::{PREFIX_BYTES, Tree};

/// About the memory that a row takes in the index of the log, in bytes.
pub const ROW_BYTES: u64 = 100;
/// Rows that are looked at in one go, for the writer waits meanwhile.
const ROWS_PER_LOOK: usize = 2_048;

/// The newest version of a row.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Newest {
    /// The life that has it.
    life: u32,
    /// None: the row was deleted.
    pub(super) value: Option<Value>,
    /// Whether the tables may have an older version.
    is_below: bool,
}

/// The delete of a row that the tables may have.
#[derive(Clone, Copy, Debug)]
pub(super) struct Tombstone {
    pub(super) key: Key,
    pub(super) life: u32,
}

impl Newest {
    /// This version as a tombstone, if it is one.
    pub(super) fn tombstone(&self, key: Key) -> Option<Tombstone> {
        self.value.is_none().then_some(Tombstone { key, life: self.life })
    }
}

/// A life, and how many of the rows here are in it.
#[derive(Debug)]
struct Life {
    segment: Arc<Segment>,
    rows: usize,
}

/// The index.
#[derive(Debug, Default)]
pub(super) struct Recent {
    /// By [`Tree`].
    trees: [BTreeMap<Key, Newest>; 3],
    lives: BTreeMap<u32, Life>,
    /// Rows of lives up to this one may be in the tables already.
    moved: u32,
    /// While the log is read back: the last key of each prefix of [`Tree::Log`] in the tables, which have nothing behind it.
    last_keys: Vec<Key>,
    /// Lives from this one on are still written to.
    written: u32,
}

/// A value, and the segment that has it.
pub(super) type Place = (Arc<Segment>, Value);
/// A row that was found in a scan; None: it was deleted.
pub(super) type Found = (Key, Option<Place>);

impl Recent {
    /// An index for a log that is read back, given the last key of each prefix of [`Tree::Log`] in the tables.
    pub(super) fn behind(last_keys: &[Bytes]) -> Self {
        Self { last_keys: last_keys.iter().filter_map(|key| Key::new(key)).collect(), ..Self::default() }
    }

    /// An index that only tells what is there, and moves nothing: the tables may have an older version of any row.
    pub(super) fn for_looking() -> Self {
        Self { moved: u32::MAX, ..Self::default() }
    }

    /// Whether the tables may have an older version of a row that is not here.
    fn may_be_below(&self, tree: Tree, key: &Key) -> bool {
        let is_same_prefix =
            |last: &&Key| last.as_slice().get(..PREFIX_BYTES) == key.as_slice().get(..PREFIX_BYTES);
        tree != Tree::Log || self.last_keys.iter().find(is_same_prefix).is_some_and(|last| key <= last)
    }

    /// Takes a life in which rows may be from now on.
    pub(super) fn begin_life(&mut self, segment: Arc<Segment>) {
        self.lives.insert(segment.life(), Life { segment, rows: 0 });
    }

    /// Lives before this one get no more rows.
    pub(super) fn written_to(&mut self, life: u32) {
        self.written = life;
        // The log was read back.
        self.last_keys.clear();
    }

    /// Rows in all.
    pub(super) fn rows(&self) -> usize {
        self.trees.iter().map(BTreeMap::len).sum()
    }

    /// Rows in a life.
    pub(super) fn rows_of(&self, life: u32) -> usize {
        self.lives.get(&life).map_or(0, |life| life.rows)
    }

    /// Lives that are not moved.
    pub(super) fn lives(&self) -> usize {
        self.lives.len()
    }

    /// Their segments, oldest first.
    pub(super) fn segments(&self) -> Vec<Arc<Segment>> {
        self.lives.values().map(|life| life.segment.clone()).collect()
    }

    /// The oldest life; lives before [`Recent::written_life`] get no more rows.
    pub(super) fn oldest_life(&self) -> u32 {
        self.lives.keys().next().copied().unwrap_or(self.written)
    }

    /// The oldest life that is still written to.
    pub(super) fn written_life(&self) -> u32 {
        self.written
    }

    /// Takes rows that were written into a life, in order.
    pub(super) fn apply(&mut self, life: u32, rows: &[Row]) {
        for Row { tree, key, value } in rows {
            let may_be_below = self.may_be_below(*tree, key);
            match self.trees[*tree as usize].entry(*key) {
                // Rows of the log are put once, so there is no older version of a new one. A mark is for one in the tables.
                Entry::Vacant(entry) => {
                    entry.insert(Newest { life, value: *value, is_below: value.is_none() || may_be_below });
                    self.count_in(life);
                }
                Entry::Occupied(mut entry) => {
                    let old = *entry.get();
                    let is_below = old.is_below || old.life <= self.moved;
                    if value.is_some() || is_below {
                        entry.insert(Newest { life, value: *value, is_below });
                        self.count_in(life);
                    } else {
                        entry.remove();
                    }
                    self.count_out(old.life);
                }
            }
        }
    }

    fn count_in(&mut self, life: u32) {
        self.lives.entry(life).and_modify(|life| life.rows += 1);
    }

    fn count_out(&mut self, life: u32) {
        self.lives.entry(life).and_modify(|life| life.rows -= 1);
    }

    /// The newest version of a row; None: ask the tables.
    pub(super) fn get(&self, tree: Tree, key: &Key) -> Option<Option<Place>> {
        self.trees[tree as usize].get(key).map(|newest| self.place(newest))
    }

    /// Where the value of a version lies that was found here; None: it was deleted, or moved since.
    pub(super) fn place(&self, newest: &Newest) -> Option<Place> {
        Some((self.lives.get(&newest.life)?.segment.clone(), newest.value?))
    }

    /// Rows with `from <= key < to` in order, and the key up to which these are all; None: up to `to`.
    pub(super) fn scan(
        &self,
        tree: Tree,
        from: Bound<&Key>,
        to: Bound<&Key>,
        max: usize,
    ) -> (Vec<Found>, Option<Key>) {
        let mut found = Vec::new();
        for (key, newest) in self.trees[tree as usize].range((from, to)) {
            found.push((*key, self.place(newest)));
            if found.len() >= max.min(ROWS_PER_LOOK) {
                return (found, Some(*key));
            }
        }
        (found, None)
    }

    /// Chooses the oldest lives that get no more rows, at most `lives_max` and of at most `rows_max` rows, but at least one if there
    /// is one; answers the last of them. From now on their rows may be in the tables.
    pub(super) fn begin_move(&mut self, lives_max: usize, rows_max: usize) -> Option<u32> {
        let mut rows = 0;
        let closed = self.lives.range(..self.written).take(lives_max);
        let fitting = closed.enumerate().take_while(|(at, (_, life))| {
            rows += life.rows;
            *at == 0 || rows <= rows_max
        });
        let last = fitting.last().map(|(_, (life, _))| *life)?;
        self.moved = self.moved.max(last);
        Some(last)
    }

    /// Rows of lives up to `last`, behind `after`: those found in one look, and the key to go on behind; None: these are all.
    pub(super) fn older(
        &self,
        tree: Tree,
        last: u32,
        after: Option<Key>,
    ) -> (Vec<(Key, Newest)>, Option<Key>) {
        let from = after.as_ref().map_or(Bound::Unbounded, Bound::Excluded);
        let mut found = Vec::new();
        for (looked, (key, newest)) in self.trees[tree as usize].range((from, Bound::Unbounded)).enumerate() {
            if newest.life <= last {
                found.push((*key, *newest));
            }
            if looked + 1 >= ROWS_PER_LOOK {
                return (found, Some(*key));
            }
        }
        (found, None)
    }

    /// Forgets rows that are in the tables now, unless there is a newer version.
    pub(super) fn forget(&mut self, tree: Tree, rows: &[(Key, Newest)]) {
        for (key, moved) in rows {
            if let Entry::Occupied(newest) = self.trees[tree as usize].entry(*key)
                && (newest.get().life, newest.get().value) == (moved.life, moved.value)
            {
                newest.remove();
                self.count_out(moved.life);
            }
        }
    }

    /// Gives the segments of lives up to `last` back.
    pub(super) fn end_lives(&mut self, last: u32) -> Vec<Arc<Segment>> {
        let later = self.lives.split_off(&(last + 1));
        let ended = std::mem::replace(&mut self.lives, later);
        debug_assert!(ended.values().all(|life| life.rows == 0), "all rows were moved");
        ended.into_values().map(|life| life.segment).collect()
    }
}
