//! Which tables are worth a rewrite for their space, and when that is worth a flush of the WAL.
//!
//! A table is rewritten when half of its bytes are dead. So tables take about twice their live bytes at most, and a rewrite writes no more
//! than it frees. Most backlogs are consumed in order, and a table that dies as a whole costs no write.

use super::pass::{Group, Pass, TURN_BYTES, unless_damaged};
use super::survey::Survey;
use super::unflushed::Unflushed;
use super::{is_near_reserve, is_tight};
use crate::disk::DiskStore;
use crate::tables::census::{Census, Listed};
use crate::tables::rewrite::KEPT_BYTES_MAX;
use crate::{Room, StoreError};

/// While sends are refused, a table is rewritten when this percentage of its bytes is dead.
const DEAD_PERCENT_MIN_SHORT: u64 = 20;
/// From this percentage on, waiting for the rest of a table to die saves too little.
const DEAD_PERCENT_CHEAP: u64 = 90;
/// The WAL is flushed early only if that frees so many times what it writes: most of its rows would otherwise never reach the tables.
const FLUSH_GAIN_FACTOR: u64 = 2;

/// What a rewrite of some tables is worth.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Verdict {
    Keep,
    /// It frees enough, and may get cheaper.
    Worthwhile,
    /// It writes next to nothing.
    Cheap,
}

/// The policy as the free space has it apply now.
#[derive(Clone, Copy, Debug)]
pub(super) struct Rules {
    dead_percent_min: u64,
    freed_bytes_min: u64,
    /// Dead bytes that are not worth extra writes.
    spared_bytes: u64,
}

impl Rules {
    pub(super) fn now(store: &DiskStore) -> Self {
        let policy = store.reclaim_policy();
        // What stays becomes a part of the next merge. If that lacks room, it must not grow by more than is freed.
        let is_in_need = store.room() == Room::BelowReserve && !store.space().holds_up_a_merge();
        Self {
            dead_percent_min: policy.dead_percent_min.min(if is_in_need {
                DEAD_PERCENT_MIN_SHORT
            } else {
                100
            }),
            freed_bytes_min: policy.freed_bytes_min,
            spared_bytes: if is_tight(store) { 0 } else { policy.tree_bytes_min },
        }
    }

    /// For tables of so many bytes.
    pub(super) fn judge(&self, bytes: u64, census: &Census) -> Verdict {
        let is_dead = |percent: u64| census.dead >= self.freed_bytes_min.max(bytes * percent / 100);
        if census.live == 0 || is_dead(DEAD_PERCENT_CHEAP.max(self.dead_percent_min)) {
            Verdict::Cheap
        } else if is_dead(self.dead_percent_min) {
            Verdict::Worthwhile
        } else {
            Verdict::Keep
        }
    }
}

/// A group that is worth its rewrite.
struct Due {
    table: Listed,
    group: Group,
    census: Census,
}

/// Rewrites the tables of a tree that are worth it.
pub(super) fn win_back(pass: &Pass<'_>, survey: &mut Survey) -> Result<(), StoreError> {
    let (store, tree, rules) = (pass.store, survey.tree(), Rules::now(pass.store));
    let tables = store.tables().list(tree);
    survey.retain(&tables);
    if tables.is_empty() || store.tree_figures(tree).bytes < rules.spared_bytes {
        return Ok(());
    }
    let unflushed = Unflushed::of(store, tree);
    let mut sweep = Sweep { pass, survey, rules, unflushed, spared_bytes: 0, lacks_room: false };
    let (mut ready, mut waiting) = (Vec::new(), Vec::<Due>::new());
    // The oldest first: tombstones can go only after the rows that they hide.
    for table in tables.into_iter().rev().take_while(|_| !pass.is_over()) {
        if ready.iter().chain(&waiting).any(|due: &Due| due.group.has(&table)) {
            continue;
        }
        let (id, due) = (table.id, sweep.due(table));
        let is_corrupt = matches!(due, Err(StoreError::Damaged { .. }));
        match unless_damaged(due)? {
            // A read that has failed may work in the next pass.
            None if is_corrupt => sweep.survey.note_damage(id),
            None => {}
            Some(due) => waiting.extend(due),
        }
        let oldest_life = store.recent().oldest_life();
        ready.extend(waiting.extract_if(.., |due| due.census.awaited_life < Some(oldest_life)));
        if sweep.is_worth_a_flush(&waiting) {
            store.flush(&mut pass.pace())?;
            ready.append(&mut waiting);
        }
        if ready.iter().map(|due| due.group.bytes()).sum::<u64>() >= TURN_BYTES {
            sweep.rewrite(&mut ready)?;
        }
    }
    sweep.rewrite(&mut ready)?;
    let lacks_room = sweep.lacks_room;
    if !std::mem::replace(&mut survey.lacks_room, lacks_room) && lacks_room {
        tracing::warn!(?tree, free_bytes = store.free_bytes(), "no room to win space back");
    }
    Ok(())
}

/// One look at each table of a tree.
struct Sweep<'a> {
    pass: &'a Pass<'a>,
    survey: &'a mut Survey,
    rules: Rules,
    unflushed: Unflushed,
    /// Dead bytes that were left alone so far, although their tables are worth a rewrite.
    spared_bytes: u64,
    lacks_room: bool,
}

impl Sweep<'_> {
    fn due(&mut self, table: Listed) -> Result<Option<Due>, StoreError> {
        let (pass, rules, group) = (self.pass, self.rules, self.pass.group(self.survey.tree(), &table));
        let is_damaged = group.tables.iter().any(|table| self.survey.is_damaged(table.id));
        if !group.has(&table) || !pass.is_small(&group) || is_damaged {
            return Ok(None);
        }
        let (mut census, mut is_dead) = (Census::default(), false);
        for member in &group.tables {
            // A table that is due and lacks room must be read again when less of it stays.
            let judge = |bytes, census: &Census| {
                let verdict = rules.judge(bytes, census);
                (verdict, verdict == Verdict::Keep || pass.has_room_for(census.live))
            };
            let Some(own) = self.survey.census(pass, member, &self.unflushed, judge)? else {
                return Ok(None);
            };
            is_dead |= member.id == table.id && own.live == 0;
            census.dead += own.dead;
            census.live += own.live;
            census.live_tombstones += own.live_tombstones;
            census.awaited_life = census.awaited_life.max(own.awaited_life);
        }
        // The tombstones within a dead table most likely go with it.
        let is_all_dead = is_dead && census.live == census.live_tombstones;
        match if is_all_dead { Verdict::Cheap } else { rules.judge(group.bytes(), &census) } {
            Verdict::Keep => return Ok(None),
            _ if census.live > KEPT_BYTES_MAX => return Ok(None),
            Verdict::Worthwhile if self.spared_bytes + census.dead <= rules.spared_bytes => {
                self.spared_bytes += census.dead;
                return Ok(None);
            }
            Verdict::Worthwhile | Verdict::Cheap => {}
        }
        // Tombstones may go together with their rows, which only a census of the whole group shows.
        if !pass.has_room_for(census.live) && pass.has_room_for(census.live - census.live_tombstones) {
            let (tree, tombstones) = (self.survey.tree(), self.unflushed.within(&group.keys));
            let together = pass.store.tables().census(tree, group.parts(), tombstones, &mut pass.pace())?;
            census = together.unwrap_or(census);
        }
        let has_room = pass.has_room_for(census.live);
        self.lacks_room |= !has_room;
        Ok(has_room.then_some(Due { table, group, census }))
    }

    /// `waiting` are the groups that are due only with the tombstones in the WAL.
    fn is_worth_a_flush(&self, waiting: &[Due]) -> bool {
        let store = self.pass.store;
        let gain_min = if !is_near_reserve(store) {
            store.reclaim_policy().tree_bytes_min.max(FLUSH_GAIN_FACTOR * self.unflushed.live_bytes)
        } else if self.pass.has_room_to_flush() {
            self.rules.freed_bytes_min
        } else {
            store.files().segment_bytes()
        };
        !waiting.is_empty() && waiting.iter().map(|due| due.census.dead).sum::<u64>() >= gain_min
    }

    fn rewrite(&mut self, ready: &mut Vec<Due>) -> Result<(), StoreError> {
        let (pass, tree, mut held) = (self.pass, self.survey.tree(), None);
        for Due { table, group: planned, census } in ready.drain(..).take_while(|_| !pass.is_over()) {
            let turn = held.get_or_insert_with(|| pass.turn());
            // A flush may have added tables of tombstones. At worst, all that they have stays.
            let group = pass.group(tree, &table);
            let added = group.tables.iter().filter(|table| !planned.has(table));
            let live = census.live + added.map(|table| table.bytes).sum::<u64>();
            if !group.has(&table)
                || !pass.is_small(&group)
                || live > KEPT_BYTES_MAX
                || !pass.has_room_for(live)
            {
                continue;
            }
            if unless_damaged(turn.rewrite(tree, &group, live))?.is_none() {
                self.survey.note_damage(table.id);
            }
            turn.merge(tree)?;
            if turn.is_used_up() {
                held = None;
            }
        }
        Ok(())
    }
}
