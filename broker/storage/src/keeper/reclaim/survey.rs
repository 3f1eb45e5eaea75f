//! The dead bytes of each table of a tree, with few reads.
//!
//! A tombstone does not tell the size of its row, so only a read of a table tells how much of it is dead. Between reads, the newer rows in
//! its range of keys give an upper bound. It is read again only when that bound would change the verdict on it.

use std::collections::{HashMap, HashSet};

use fjall::SeqNo;

use super::pass::Pass;
use super::unflushed::Unflushed;
use crate::tables::census::{Census, Listed};
use crate::{StoreError, Tree};

/// What is known of the tables of a tree, by their numbers.
pub(super) struct Survey {
    tree: Tree,
    entries: HashMap<u64, Entry>,
    /// They are not tried again: what a failed rewrite has written stays until the next open.
    damaged: HashSet<u64>,
    /// Whether the last pass has found a table for whose rewrite there was no room.
    pub(super) lacks_room: bool,
}

struct Entry {
    census: Census,
    /// Rows that were written above the table since the census, with a sequence number below `counted_to`.
    rows_above: u64,
    counted_to: SeqNo,
    /// Tombstones of the WAL that the census knew. Their flush counts in `rows_above`, and deletes nothing more.
    known_tombstones: u64,
    /// Of the older tables that it overlapped at the census.
    bytes_below: Option<u64>,
}

impl Entry {
    /// Any row of a table that was never read may be as large as the table.
    fn unread(table: &Listed) -> Self {
        let census = Census {
            live: table.bytes,
            live_tombstones: table.tombstone_bytes,
            largest: table.bytes - table.tombstone_bytes,
            ..Census::default()
        };
        Self { census, rows_above: 0, counted_to: 0, known_tombstones: 0, bytes_below: None }
    }
}

impl Survey {
    pub(super) fn new(tree: Tree) -> Self {
        Self { tree, entries: HashMap::new(), damaged: HashSet::new(), lacks_room: false }
    }

    pub(super) fn tree(&self) -> Tree {
        self.tree
    }

    /// Forgets all other tables.
    pub(super) fn retain(&mut self, tables: &[Listed]) {
        let ids: HashSet<u64> = tables.iter().map(|table| table.id).collect();
        self.entries.retain(|id, _| ids.contains(id));
        self.damaged.retain(|id| ids.contains(id));
    }

    pub(super) fn note_damage(&mut self, table: u64) {
        self.damaged.insert(table);
    }

    pub(super) fn is_damaged(&self, table: u64) -> bool {
        self.damaged.contains(&table)
    }

    /// Figures of a table that get the same verdict as its true ones. None: it was replaced.
    pub(super) fn census<Verdict: PartialEq>(
        &mut self,
        pass: &Pass<'_>,
        table: &Listed,
        unflushed: &Unflushed,
        judge: impl Fn(u64, &Census) -> Verdict,
    ) -> Result<Option<Census>, StoreError> {
        let (tree, tables) = (self.tree, pass.store.tables());
        let entry = self.entries.entry(table.id).or_insert_with(|| Entry::unread(table));
        let (census, tombstones) = (entry.census, unflushed.within(&table.keys));
        // So many more may hide all of it.
        let enough = census.live / census.largest.max(1) + 1 + entry.known_tombstones;
        if entry.rows_above < enough {
            entry.rows_above += tables.rows_above(tree, table, entry.counted_to..unflushed.seqno, enough)?;
        }
        entry.counted_to = unflushed.seqno;
        let new_rows = (entry.rows_above + tombstones.len() as u64).saturating_sub(entry.known_tombstones);
        let bytes_below = tables.bytes_below(tree, table);
        let idle_tombstones = if entry.bytes_below == Some(bytes_below) { 0 } else { census.live_tombstones };
        let died = census.live.min(new_rows.saturating_mul(census.largest).saturating_add(idle_tombstones));
        let at_best = Census { dead: census.dead + died, live: census.live - died, ..census };
        if judge(table.bytes, &at_best) == judge(table.bytes, &census) {
            return Ok(Some(census));
        }
        let alone = (&table.keys, std::slice::from_ref(table));
        let Some(census) = tables.census(tree, alone, tombstones, &mut pass.pace())? else { return Ok(None) };
        let (known_tombstones, bytes_below) = (tombstones.len() as u64, Some(bytes_below));
        *entry = Entry { census, rows_above: 0, counted_to: unflushed.seqno, known_tombstones, bytes_below };
        Ok(Some(census))
    }
}
