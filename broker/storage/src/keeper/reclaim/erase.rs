//! Bounds the time for which a deleted body stays in a file, however few dead bytes lie beside it.
//!
//! ```text
//! flush the WAL into new files ─▶ rewrite each table that has a deleted row ─▶ note when this began, in `db/erased`
//! ```
//! A table cannot be rewritten while much that is live lies within its range of keys. That ends when the backlog is consumed, so the next
//! day's erasure tries again. Only a full compaction can get at such a table before, and that is the last resort: it cannot be paced.

use std::collections::HashSet;
use std::fs::File;
use std::path::PathBuf;
use std::time::{Duration, Instant, SystemTime};

use fjall::SeqNo;

use super::pass::{Pass, unless_damaged};
use crate::disk::DiskStore;
use crate::files::{io_error, sync_name};
use crate::options::{RESERVE_BYTES, is_small_store};
use crate::tables::FullCompaction;
use crate::tables::census::Listed;
use crate::tables::rewrite::KEPT_BYTES_MAX;
use crate::{StoreError, Tree};

const TARGET: &str = "cmq_storage::keeper::reclaim";

/// How often the WAL's files are replaced, and all tables that have a deleted body are rewritten.
///
/// Beyond it: the next erasure begins, under any load.
const ERASE_INTERVAL: Duration = Duration::from_secs(24 * 3600);
/// For how long erasures may leave out tables that cannot be rewritten alone.
///
/// Beyond it: all tables of the bodies are compacted, if the volume has room for two copies of them.
const ERASE_DEADLINE: Duration = Duration::from_secs(6 * 24 * 3600);
/// The least time between a start, or an erasure, and the next one. A broker that has just started has other work.
const ERASE_PAUSE_MIN: Duration = Duration::from_secs(600);
/// Bytes of the tables that an erasure reads in one pass, about. The passes for space go on in between.
const BYTES_PER_PASS: u64 = 256 << 20;
/// Passes in which a merge may replace a table before an erasure has seen it. After them, it counts as left out.
const OVERTAKEN_PASSES_MAX: u32 = 32;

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
    /// An empty file. Its modification time is the start of the last erasure that left nothing out, so that restarts delay nothing.
    mark: PathBuf,
    next: Instant,
    deadline: Instant,
    running: Option<Erasure>,
}

struct Erasure {
    began: (Instant, SystemTime),
    /// Rows with a lower sequence number were in the tables after its flush.
    seqno: SeqNo,
    /// Tables that need no further look. A merge of tables without deleted rows cannot bring any back.
    seen: HashSet<u64>,
    leaves_out: bool,
    overtaken_passes: u32,
}

/// What became of a table.
enum Outcome {
    Clean,
    LeftOut,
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
        let (began, is_overdue) = (erasure.began.0, now >= self.deadline);
        if !erasure.leaves_out || is_overdue && compact(pass)? {
            tracing::info!(target: TARGET, seconds = began.elapsed().as_secs_f64(), "erased deleted bodies");
            self.set_mark(erasure.began.1);
            self.deadline = began + self.schedule.deadline;
        } else if is_overdue {
            tracing::warn!(
                target: TARGET,
                free_bytes = pass.store.free_bytes(),
                "deleted bodies stay on the volume, because it lacks room or has corrupt tables; see docs/production.md#deleted-messages"
            );
        }
        let next = began + self.schedule.interval;
        let next = if now < self.deadline { next.min(self.deadline) } else { next };
        self.next = next.max(now + self.schedule.pause_min);
        Ok(())
    }

    /// A failure must not end the broker: at worst, the next start has a wrong time for its first erasure.
    fn set_mark(&self, time: SystemTime) {
        let set =
            File::create(&self.mark).and_then(|file| file.set_modified(time).and_then(|()| file.sync_all()));
        let set = set.map_err(|error| io_error("change a file", &self.mark, &error));
        if let Err(error) = set.and_then(|()| sync_name(&self.mark)) {
            tracing::warn!(target: TARGET, %error, "could not note when deleted bodies were erased");
        }
    }
}

impl Erasure {
    fn begin(pass: &Pass<'_>, now: Instant) -> Result<Self, StoreError> {
        let (store, began) = (pass.store, (now, SystemTime::now()));
        store.files().retire_all()?;
        store.prepare_segment(&mut pass.pace());
        store.flush(&mut pass.pace())?;
        let seqno = store.tables().next_seqno();
        Ok(Self { began, seqno, seen: HashSet::new(), leaves_out: false, overtaken_passes: 0 })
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
            match unless_damaged(self.erase(pass, &table, &mut read_bytes))?.unwrap_or(Outcome::LeftOut) {
                Outcome::Clean => {}
                Outcome::LeftOut => self.leaves_out = true,
                Outcome::Replaced => is_overtaken = true,
            }
        }
        self.overtaken_passes += u32::from(is_overtaken);
        let gives_up = self.overtaken_passes >= OVERTAKEN_PASSES_MAX;
        self.leaves_out |= gives_up;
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
        if census.oldest_dead.is_none_or(|seqno| seqno >= self.seqno) {
            return Ok(Outcome::Clean);
        }
        let group = pass.group(Tree::Log, table);
        if !pass.is_small(&group) || store.space().holds_up_a_merge() {
            return Ok(Outcome::LeftOut);
        }
        // This also meets any damage before a rewrite does, which would leave a file behind each day.
        *read_bytes += group.bytes();
        let census = tables.census(Tree::Log, group.parts(), &[], &mut pass.pace())?;
        let Some(census) = census.filter(|_| group.has(table)) else { return Ok(Outcome::Replaced) };
        if census.live > KEPT_BYTES_MAX || !pass.has_room_for(census.live) {
            return Ok(Outcome::LeftOut);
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

/// Compacts all tables of the bodies. False: there is no room for it, or it has met damage.
fn compact(pass: &Pass<'_>) -> Result<bool, StoreError> {
    let (store, bytes) = (pass.store, pass.store.tree_figures(Tree::Log).bytes);
    // Twice: what it has written must not make sends wait for what it might write.
    if store.free_bytes() < 2 * bytes + RESERVE_BYTES
        || store.tables().full_compaction(Tree::Log) == FullCompaction::Failed
        || pass.is_over()
    {
        return Ok(false);
    }
    tracing::info!(target: TARGET, bytes, "compacts all tables, to erase deleted bodies");
    let compacted =
        unless_damaged(store.space().while_compacting(bytes, || store.tables().compact(Tree::Log)))?;
    Ok(compacted.inspect(|()| store.counters().forced_compaction()).is_some())
}
