//! Moves what outlives the log to the tables, so that its oldest lives can end.
//!
//! ```text
//! choose the oldest lives ─▶ write their rows as sorted runs, synced ─▶ the log starts behind them ─▶ forget the rows ─▶ free files
//! ```
//! A crash before the start moves on leaves rows in both places; the log is read again, and hides them. Nothing is moved before
//! half of the log is full, for most messages are gone by then. The other half gives the time to do it slowly (see `pace`): the less of it
//! is free, the shorter are the pauses. They end long before a commit has to wait for room.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::{JoinHandle, Thread};

use bytes::Bytes;

use super::committer::Queue;
use super::disk::DiskStore;
use super::key::Key;
use super::options::{KEEPER_INTERVAL, NEARLY_FULL_BYTES};
use super::pace::{Pace, Step};
use super::recent::{Newest, Place};
use super::tables::ALL_TREES;
use super::{PREFIX_BYTES, Room, StoreError, Tree};

/// Lives that are moved together at most.
const LIVES_PER_MOVE: usize = 2;
/// Parts of all rows of the index that are moved together at most, unless one life has more.
const ROWS_PER_MOVE_PART: usize = 4;
/// Rows that are read at once.
const ROWS_PER_READ: usize = 64;
/// The pause after a piece of a file while half of the log is free, in times of what the piece took.
const PAUSE_FACTOR_MAX: f64 = 8.0;
/// With no more than this part of the log free, the mover hurries. The rest must last until a whole move is done.
const HURRY_FROM_FREE: f64 = 0.25;
/// The pause after a commit when nothing of the log is free, in times of what the commit took.
const COMMIT_PAUSE_FACTOR_MAX: f64 = 2.0;

impl DiskStore {
    /// Whether the oldest lives should go.
    pub(super) fn wants_move(&self) -> bool {
        let recent = self.recent();
        recent.lives() > self.files().max() / 2 || recent.rows() > self.rows_max() / 2
    }

    /// Whether so many bytes should wait for lives to be moved. Never when there is none to move.
    pub(super) fn is_log_full(&self, bytes: u64) -> bool {
        let recent = self.recent();
        // More than the mover makes free is not waited for: the log grows for it.
        let wanted = (1 + (bytes / self.files().segment_bytes()) as usize).min(self.files().max() / 2);
        recent.oldest_life() < recent.written_life()
            && (self.files().available() < wanted || recent.rows() > self.rows_max())
    }

    /// The part of the log that is free, by its files or by its index.
    pub(super) fn free_part(&self) -> f64 {
        let free_files = self.files().available() as f64 / self.files().max() as f64;
        let free_rows = 1.0 - self.recent().rows() as f64 / self.rows_max() as f64;
        free_files.min(free_rows)
    }

    /// Whether the log is so full that the mover hurries. Commits will soon wait for it.
    pub(super) fn is_mover_behind(&self) -> bool {
        self.free_part() <= HURRY_FROM_FREE
    }

    /// Makes a file ahead once the log is in use.
    pub(super) fn prepare_segment(&self, pace: &mut Pace<'_>) {
        if self.counters().committed_bytes() > self.files().segment_bytes() / 4 && !self.is_nearly_full() {
            self.files().prepare(pace);
        }
    }

    /// Whether the log may hold more than is free. Each move then gets the room of the file that the one before has emptied.
    pub(super) fn is_nearly_full(&self) -> bool {
        self.free_bytes() < NEARLY_FULL_BYTES
    }

    /// The pace of all work beside the commits. Whoever holds up the mover must hurry when it would.
    pub(super) fn pace<'a>(&'a self, is_stopping: impl Fn() -> bool + 'a) -> Pace<'a> {
        let mut seen = self.durable_batch();
        Pace::new(move || {
            let has_commits = std::mem::replace(&mut seen, self.durable_batch()) < seen;
            let activity = match has_commits {
                _ if is_stopping() => Activity::Stopping,
                true => Activity::Committing,
                false => Activity::Idle,
            };
            next_step(self.free_part(), self.room(), activity)
        })
    }

    /// Moves everything that was written so far.
    pub(super) fn flush(&self, pace: &mut Pace<'_>) -> Result<(), StoreError> {
        if self.is_nearly_full() {
            // The new life then takes an emptied file, and not the room that the moves need.
            self.move_ended_lives(pace)?;
        }
        self.begin_new_life()?;
        self.move_ended_lives(pace)
    }

    fn move_ended_lives(&self, pace: &mut Pace<'_>) -> Result<(), StoreError> {
        let written = self.recent().written_life();
        while self.recent().oldest_life() < written {
            self.move_oldest(pace)?;
        }
        Ok(())
    }

    /// Moves the oldest lives, if there are others than the one that is written to. Says whether there were.
    pub(super) fn move_oldest(&self, pace: &mut Pace<'_>) -> Result<bool, StoreError> {
        let _moving = self.moving();
        let rows_max = self.rows_max() / ROWS_PER_MOVE_PART;
        self.space().refresh()?;
        let lives = if self.is_nearly_full() {
            self.files().delete_free(0)?;
            1
        } else {
            LIVES_PER_MOVE
        };
        let Some(last) = self.recent_mut().begin_move(lives, rows_max) else { return Ok(false) };
        let mut moved = Vec::new();
        for tree in ALL_TREES {
            let rows = self.rows_up_to(last, tree);
            self.counters().moved(rows.len());
            for run in runs(tree, &rows) {
                self.write_run(tree, &run, pace)?;
            }
            moved.push((tree, rows));
        }
        self.remember(|durable| durable.start = last + 1)?;
        for (tree, rows) in moved {
            // In parts, for the writer waits meanwhile.
            rows.chunks(ROWS_PER_READ).for_each(|rows| self.recent_mut().forget(tree, rows));
        }
        let ended = self.recent_mut().end_lives(last);
        self.files().end(ended)?;
        Ok(true)
    }

    fn rows_up_to(&self, last: u32, tree: Tree) -> Vec<(Key, Newest)> {
        let (mut rows, mut after) = (Vec::new(), None);
        loop {
            let (found, next) = self.recent().older(tree, last, after);
            rows.extend(found);
            if next.is_none() {
                return rows;
            }
            after = next;
        }
    }

    fn write_run(&self, tree: Tree, run: &[(Key, Newest)], pace: &mut Pace<'_>) -> Result<(), StoreError> {
        self.merge_first(tree)?;
        let (mut rest, mut read) = (run, Vec::new().into_iter());
        self.tables().ingest(tree, pace, || {
            if let Some(row) = read.next() {
                return Ok(Some(row));
            }
            let (part, later) = rest.split_at(rest.len().min(ROWS_PER_READ));
            rest = later;
            read = self.read_rows(part)?.into_iter();
            Ok(read.next())
        })
    }

    fn read_rows(&self, rows: &[(Key, Newest)]) -> Result<Vec<(Bytes, Option<Bytes>)>, StoreError> {
        let places: Vec<Place> = {
            let recent = self.recent();
            rows.iter().filter_map(|(_, newest)| recent.place(newest)).collect()
        };
        let mut values = super::disk::read_all(&places)?.into_iter();
        let row = |(key, newest): &(Key, Newest)| {
            let value = newest.value.and_then(|_| values.next());
            (Bytes::copy_from_slice(key.as_slice()), value)
        };
        Ok(rows.iter().map(row).collect())
    }
}

/// Rows of the log come in order within their prefix: as a run for each they lie behind all that is there, and are never merged with
/// it. Marks of deletes lie anywhere, so they go apart.
fn runs(tree: Tree, rows: &[(Key, Newest)]) -> Vec<Vec<(Key, Newest)>> {
    if tree != Tree::Log {
        return if rows.is_empty() { Vec::new() } else { vec![rows.to_vec()] };
    }
    let (puts, deletes): (Vec<_>, Vec<_>) = rows.iter().partition(|(_, newest)| newest.value.is_some());
    let prefix = |key: &Key| key.as_slice().get(..PREFIX_BYTES).map(<[u8]>::to_vec);
    let mut runs: Vec<Vec<_>> =
        puts.chunk_by(|(left, _), (right, _)| prefix(left) == prefix(right)).map(<[_]>::to_vec).collect();
    runs.extend(Some(deletes).filter(|deletes| !deletes.is_empty()));
    runs
}

/// What the store has done since the last piece of a file.
#[derive(Clone, Copy, Debug)]
pub(super) enum Activity {
    Idle,
    Committing,
    Stopping,
}

/// How to go on after a piece of a file.
pub(super) fn next_step(free_part: f64, room: Room, activity: Activity) -> Step {
    let share = (free_part - HURRY_FROM_FREE) / (0.5 - HURRY_FROM_FREE);
    match activity {
        // The reserves of a full volume count on a log that is half empty.
        _ if share <= 0.0 || room == Room::BelowReserve => Step::Hurry,
        Activity::Stopping => Step::Hurry,
        Activity::Committing => Step::Pause(PAUSE_FACTOR_MAX * share.min(1.0)),
        Activity::Idle => Step::Pause(0.0),
    }
}

/// The pause after a commit, in times of what it took. Each sync of the mover waits for a commit, and a move has many small ones. On a
/// slow disk it would fall behind, and then a single commit would wait for a whole move.
pub(super) fn commit_pause_factor(free_part: f64) -> f64 {
    COMMIT_PAUSE_FACTOR_MAX * (1.0 - free_part / HURRY_FROM_FREE).clamp(0.0, 1.0)
}

/// Handle of the thread.
pub(super) struct Mover {
    thread: JoinHandle<()>,
    stop: Arc<AtomicBool>,
}

impl Mover {
    pub(super) fn start(store: DiskStore, queue: Arc<Queue>) -> Result<Self, StoreError> {
        let stop = Arc::new(AtomicBool::new(false));
        let is_over = stop.clone();
        let run = move || -> Result<(), StoreError> {
            let pace = || store.pace(|| is_over.load(Ordering::Acquire));
            while !is_over.load(Ordering::Acquire) {
                if !store.wants_move() || !store.move_oldest(&mut pace())? {
                    store.prepare_segment(&mut pace());
                    std::thread::park_timeout(KEEPER_INTERVAL);
                }
            }
            Ok(())
        };
        // Whatever ends it early is reported, or the committer would wait for it for ever.
        let run = move || {
            let ended = catch_unwind(AssertUnwindSafe(run));
            let panicked = || Err(StoreError::Io("move rows", "the mover panicked".to_owned()));
            if let Err(error) = ended.unwrap_or_else(|_| panicked()) {
                queue.fail(error);
            }
        };
        let thread = std::thread::Builder::new()
            .name("mover".to_owned())
            .spawn(run)
            .map_err(|error| StoreError::Io("start the mover", error.to_string()))?;
        Ok(Self { thread, stop })
    }

    /// Wakes the thread before it looks again by itself.
    pub(super) fn waker(&self) -> Thread {
        self.thread.thread().clone()
    }

    /// Lets it end the move that it is at.
    pub(super) fn stop(self) {
        self.stop.store(true, Ordering::Release);
        self.thread.thread().unpark();
        // A panic was reported when it happened.
        let _ = self.thread.join();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pauses_get_shorter_as_the_log_fills() {
        let steps = [1.0, 0.5, 0.375, 0.25, -0.1]
            .map(|free| next_step(free, Room::AboveReserve, Activity::Committing));
        assert_eq!(steps, [Step::Pause(8.0), Step::Pause(8.0), Step::Pause(4.0), Step::Hurry, Step::Hurry]);
    }

    #[test]
    fn commits_pause_only_once_the_mover_hurries() {
        assert_eq!([0.5, 0.25, 0.125, 0.0, -0.1].map(commit_pause_factor), [0.0, 0.0, 1.0, 2.0, 2.0]);
    }

    #[test]
    fn without_commits_pieces_are_synced_without_a_pause() {
        let steps = [0.5, 0.25].map(|free| next_step(free, Room::AboveReserve, Activity::Idle));
        assert_eq!(steps, [Step::Pause(0.0), Step::Hurry]);
    }

    #[test]
    fn a_stop_does_not_wait_for_pauses() {
        assert_eq!(next_step(0.5, Room::AboveReserve, Activity::Stopping), Step::Hurry);
    }

    #[test]
    fn it_hurries_below_the_reserve_of_the_volume() {
        for activity in [Activity::Committing, Activity::Idle] {
            assert_eq!(next_step(0.5, Room::BelowReserve, activity), Step::Hurry);
        }
    }
}
