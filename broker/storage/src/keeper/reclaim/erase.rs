//! Bounds the time for which a deleted body stays in a file, however few dead bytes lie beside it.
//!
//! ```text
//! flush the WAL into new files ─▶ rewrite each table that has a deleted row ─▶ note when this began, in `db/erased`
//! ```
//! A table cannot be rewritten while much that is live lies within its range of keys. That ends when the backlog is consumed, so the next
//! day's erasure tries again. Only a full compaction can get at such a table before, and that is the last resort: it cannot be paced or
//! stopped, and no runs are merged meanwhile. So it begins only where it will end long before they hold up commits.

use std::collections::HashSet;
use std::fs::File;
use std::path::PathBuf;
use std::time::{Duration, Instant, SystemTime};

use fjall::SeqNo;

use super::pass::{Pass, unless_damaged};
use crate::disk::DiskStore;
use crate::files::{io_error, sync_name};
use crate::options::{RESERVE_BYTES, is_small_store};
use crate::tables::census::Listed;
use crate::tables::rewrite::KEPT_BYTES_MAX;
use crate::tables::{FullCompaction, PILED_RUNS_MAX};
use crate::{StoreError, Tree};

/// How often the WAL's files are replaced, and all tables that have a deleted body are rewritten.
///
/// Beyond it: the next erasure begins, under any load.
const ERASE_INTERVAL: Duration = Duration::from_secs(24 * 3600);
/// For how long erasures may leave out tables that cannot be rewritten alone.
///
/// Beyond it: all tables of the bodies are compacted, if the volume has room for two copies of them, and the broker writes little enough.
const ERASE_DEADLINE: Duration = Duration::from_secs(6 * 24 * 3600);
/// The least time between a start, or an erasure, and the next one. A broker that has just started has other work.
const ERASE_PAUSE_MIN: Duration = Duration::from_secs(600);
/// Bytes of the tables that an erasure reads in one pass, about. The passes for space go on in between.
const BYTES_PER_PASS: u64 = 256 << 20;
/// Passes in which a merge may replace a table before an erasure has seen it. After them, it counts as left out.
const OVERTAKEN_PASSES_MAX: u32 = 32;
/// What a full compaction writes in a second on a slow volume.
const COMPACTED_BYTES_PER_SECOND: f64 = 25e6;
/// Files of the WAL that may be expected to fill during a full compaction. Each adds up to two runs, and traffic has peaks.
const FILES_DURING_COMPACTION_MAX: usize = PILED_RUNS_MAX / 6;

/// When erasures are due.
#[derive(Clone, Copy, Debug)]
pub(super) struct Schedule {
    pub(super) interval: Duration,
    pub(super) deadline: Duration,
    pub(super) pause_min: Duration,
}

pub(super) const SCHEDULE: Schedule =
    Schedule { interval: ERASE_INTERVAL, deadline: ERASE_DEADLINE, pause_min: ERASE_PAUSE_MIN };
/// Lets a crash test meet erasures.
const SMALL_SCHEDULE: Schedule =
    Schedule { interval: Duration::from_secs(2), deadline: Duration::ZERO, pause_min: Duration::ZERO };

/// Begins erasures, and takes them a step further in each pass.
pub(super) struct Eraser {
    schedule: Schedule,
    /// An empty file. Its modification time is a time before which nothing was deleted that is still there, so that restarts delay nothing.
    mark: PathBuf,
    next: Instant,
    deadline: Instant,
    /// The start of the last erasure, or of this process.
    previous: Start,
    running: Option<Erasure>,
}

#[derive(Clone, Copy)]
struct Start {
    at: Instant,
    time: SystemTime,
    /// The life of the WAL that was written then.
    life: u32,
    /// Rows with a lower sequence number were in the tables after the flush of that erasure. The others were deleted later, if at all.
    /// None: no erasure began then.
    seqno: Option<SeqNo>,
}

struct Erasure {
    start: Start,
    /// Tables that need no further look. A merge of tables without deleted rows cannot bring any back.
    seen: HashSet<u64>,
    /// The oldest deleted row that it has left out.
    left_out: Option<SeqNo>,
    overtaken_passes: u32,
}

/// What became of a table.
enum Outcome {
    Clean,
    /// With its oldest deleted row.
    LeftOut(SeqNo),
    Replaced,
}

impl Eraser {
    pub(super) fn new(store: &DiskStore) -> Self {
        let schedule = if is_small_store() { SMALL_SCHEDULE } else { SCHEDULE };
        let (mark, now) = (store.database().join("erased"), Instant::now());
        let modified = mark.metadata().and_then(|file| file.modified()).ok();
        // A time in the future tells nothing: the clock has jumped.
        let age = modified.map_or(Duration::ZERO, |time| time.elapsed().unwrap_or(schedule.interval));
        let next = now + schedule.interval.saturating_sub(age).max(schedule.pause_min);
        let eraser = Self {
            schedule,
            mark,
            next,
            deadline: now + schedule.deadline.saturating_sub(age),
            previous: Start::at(store, now),
            running: None,
        };
        if modified.is_none() {
            eraser.set_mark(SystemTime::now());
        }
        eraser
    }

    /// Does the next step, if an erasure is due or under way.
    pub(super) fn go_on(&mut self, pass: &Pass<'_>, now: Instant) -> Result<(), StoreError> {
        let mut erasure = match self.running.take() {
            Some(erasure) => erasure,
            None if now < self.next || pass.is_over() || !pass.has_room_to_flush() => return Ok(()),
            None => Erasure::begin(pass, now)?,
        };
        if !erasure.step(pass)? {
            self.running = Some(erasure);
            return Ok(());
        }
        let (start, began) = (erasure.start, erasure.start.at);
        let previous = std::mem::replace(&mut self.previous, start);
        // Under load, another table is left out each day.
        if previous.seqno.is_some_and(|seqno| erasure.left_out >= Some(seqno)) {
            self.note_erased(previous);
        }
        let (is_overdue, files_per_second) = (now >= self.deadline, start.files_per_second_since(previous));
        if erasure.left_out.is_none() || is_overdue && compact(pass, files_per_second)? {
            tracing::info!(seconds = began.elapsed().as_secs_f64(), "erased deleted bodies");
            self.note_erased(start);
        } else if is_overdue {
            tracing::warn!(
                free_bytes = pass.store.free_bytes(),
                "deleted bodies stay on the volume, because it lacks room, is too busy or has corrupt tables; see docs/production.md#deleted-messages"
            );
        }
        let next = began + self.schedule.interval;
        let next = if now < self.deadline { next.min(self.deadline) } else { next };
        self.next = next.max(now + self.schedule.pause_min);
        Ok(())
    }

    /// Nothing is left that was deleted before this start.
    fn note_erased(&mut self, start: Start) {
        self.set_mark(start.time);
        self.deadline = start.at + self.schedule.deadline;
    }

    /// A failure must not end the broker: at worst, the next start has a wrong time for its first erasure.
    fn set_mark(&self, time: SystemTime) {
        let set =
            File::create(&self.mark).and_then(|file| file.set_modified(time).and_then(|()| file.sync_all()));
        let set = set.map_err(|error| io_error("change a file", &self.mark, &error));
        if let Err(error) = set.and_then(|()| sync_name(&self.mark)) {
            tracing::warn!(%error, "could not note when deleted bodies were erased");
        }
    }
}

impl Start {
    fn at(store: &DiskStore, at: Instant) -> Self {
        Self { at, time: SystemTime::now(), life: store.recent().written_life(), seqno: None }
    }

    fn files_per_second_since(self, earlier: Self) -> f64 {
        f64::from(self.life.saturating_sub(earlier.life)) / (self.at - earlier.at).as_secs_f64().max(1.0)
    }
}

impl Erasure {
    fn begin(pass: &Pass<'_>, now: Instant) -> Result<Self, StoreError> {
        let (store, start) = (pass.store, Start::at(pass.store, now));
        store.files().retire_all()?;
        store.prepare_segment(&mut pass.pace());
        store.flush(&mut pass.pace())?;
        let start = Start { seqno: Some(store.tables().next_seqno()), ..start };
        Ok(Self { start, seen: HashSet::new(), left_out: None, overtaken_passes: 0 })
    }

    fn leave_out(&mut self, seqno: SeqNo) {
        self.left_out = self.left_out.into_iter().chain([seqno]).min();
    }

    /// Says whether it has seen all tables that the tree had at one moment.
    fn step(&mut self, pass: &Pass<'_>) -> Result<bool, StoreError> {
        let mut tables = pass.store.tables().list(Tree::Log);
        self.seen = tables.iter().map(|table| table.id).filter(|id| self.seen.contains(id)).collect();
        // The oldest first: a table can be rewritten once the dead ones within its range are gone.
        tables.reverse();
        let (mut read_bytes, mut is_overtaken) = (0, false);
        for table in tables {
            if self.seen.contains(&table.id) {
                continue;
            }
            if read_bytes >= BYTES_PER_PASS || pass.is_over() {
                return Ok(false);
            }
            match unless_damaged(self.erase(pass, &table, &mut read_bytes))?.unwrap_or(Outcome::LeftOut(0)) {
                Outcome::Clean => {}
                Outcome::LeftOut(seqno) => self.leave_out(seqno),
                Outcome::Replaced => is_overtaken = true,
            }
        }
        self.overtaken_passes += u32::from(is_overtaken);
        let gives_up = self.overtaken_passes >= OVERTAKEN_PASSES_MAX;
        if gives_up {
            self.leave_out(0);
        }
        Ok(!is_overtaken || gives_up)
    }

    fn erase(
        &mut self,
        pass: &Pass<'_>,
        table: &Listed,
        read_bytes: &mut u64,
    ) -> Result<Outcome, StoreError> {
        let (store, tables) = (pass.store, pass.store.tables());
        self.seen.insert(table.id);
        // Only a table that is still there afterwards was judged by the right runs.
        if tables.rows_above(Tree::Log, table, 0..SeqNo::MAX, 1)? == 0
            && pass.group(Tree::Log, table).has(table)
        {
            return Ok(Outcome::Clean);
        }
        *read_bytes += table.bytes;
        let alone = (&table.keys, std::slice::from_ref(table));
        let Some(census) = tables.census(Tree::Log, alone, &[], &mut pass.pace())? else {
            return Ok(Outcome::Replaced);
        };
        let Some(oldest_dead) = census.oldest_dead.filter(|seqno| Some(*seqno) < self.start.seqno) else {
            return Ok(Outcome::Clean);
        };
        let group = pass.group(Tree::Log, table);
        if !pass.is_small(&group) || store.space().holds_up_a_merge() {
            return Ok(Outcome::LeftOut(oldest_dead));
        }
        // This also meets any damage before a rewrite does, which would leave a file behind each day.
        *read_bytes += group.bytes();
        let census = tables.census(Tree::Log, group.parts(), &[], &mut pass.pace())?;
        let Some(census) = census.filter(|_| group.has(table)) else { return Ok(Outcome::Replaced) };
        if census.live > KEPT_BYTES_MAX || !pass.has_room_for(census.live) {
            return Ok(Outcome::LeftOut(oldest_dead));
        }
        let mut turn = pass.turn();
        if !turn.rewrite(Tree::Log, &group, census.live)? {
            self.seen.remove(&table.id);
            return Ok(Outcome::Replaced);
        }
        self.seen.extend(group.tables.iter().map(|table| table.id));
        turn.merge(Tree::Log)?;
        Ok(Outcome::Clean)
    }
}

/// Whether a full compaction of so many bytes ends before the runs that pile up meanwhile hold up commits.
pub(super) fn ends_in_time(bytes: u64, files_per_second: f64) -> bool {
    bytes as f64 / COMPACTED_BYTES_PER_SECOND * files_per_second <= FILES_DURING_COMPACTION_MAX as f64
}

/// Compacts all tables of the bodies. False: there is no room or no time for it, or it has met damage.
fn compact(pass: &Pass<'_>, files_per_second: f64) -> Result<bool, StoreError> {
    let (store, bytes) = (pass.store, pass.store.tree_figures(Tree::Log).bytes);
    // Twice: what it has written must not make sends wait for what it might write.
    if store.free_bytes() < 2 * bytes + RESERVE_BYTES
        || !ends_in_time(bytes, files_per_second)
        || store.tables().full_compaction(Tree::Log) == FullCompaction::Failed
        || pass.is_over()
    {
        return Ok(false);
    }
    tracing::info!(bytes, "compacts all tables, to erase deleted bodies");
    let compacted =
        unless_damaged(store.space().while_compacting(bytes, || store.tables().compact(Tree::Log)))?;
    Ok(compacted.inspect(|()| store.counters().forced_compaction()).is_some())
}
