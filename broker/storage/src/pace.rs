//! Large files, written and read without holding up commits.
//!
//! A disk does what it is given in order: a commit that comes behind a whole table waits for all of it. So such files go to the disk
//! in small pieces. That alone is not enough, for then every commit waits for a piece, and calls pile up until the file is whole.
//! Pauses between the pieces let them catch up.

use std::fs::File;
use std::io;
use std::time::{Duration, Instant};

use super::options::COMMIT_BYTES_MAX;
use super::page_cache::{Advice, advise};

/// Bytes that are synced together: about a millisecond of a disk.
pub(super) const PIECE_BYTES: usize = 256 << 10;
/// The same in a hurry: a commit waits for no more than another commit may write.
const HURRIED_PIECE_BYTES: usize = COMMIT_BYTES_MAX;
/// The longest pause: a piece that took long says little about the next.
const PAUSE_MAX: Duration = Duration::from_millis(50);

/// What is done at the end of a piece.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Step {
    /// Sync it, and pause for so many times as long as it took.
    Pause(f64),
    /// Go on, and sync only [`HURRIED_PIECE_BYTES`] together: the file is needed soon, and on some disks more syncs would take most of its time.
    Hurry,
}

/// How fast files are written.
pub(super) struct Pace<'a> {
    step: Box<dyn FnMut() -> Step + 'a>,
    /// When the piece began, and its bytes so far.
    piece: Option<(Instant, usize)>,
    /// Bytes of whole pieces since the last sync.
    unsynced: usize,
}

impl<'a> Pace<'a> {
    /// Asks `step` at the end of each piece.
    pub(super) fn new(step: impl FnMut() -> Step + 'a) -> Self {
        Self { step: Box::new(step), piece: None, unsynced: 0 }
    }

    /// Without pauses.
    pub(super) fn at_once() -> Self {
        Self::new(|| Step::Hurry)
    }

    /// Counts bytes that were appended to a file. Where they end a piece, it may sync the file and pause.
    pub(super) fn wrote(&mut self, file: &File, bytes: usize) -> io::Result<()> {
        let Some((began, bytes)) = self.ended_piece(bytes) else { return Ok(()) };
        self.unsynced += bytes;
        let step = (self.step)();
        if step != Step::Hurry || self.unsynced >= HURRIED_PIECE_BYTES {
            file.sync_data()?;
            self.unsynced = 0;
        } else {
            start_writing(file, bytes);
        }
        pause(step, began);
        Ok(())
    }

    /// Counts bytes that were read. Where they end a piece, it may pause.
    pub(super) fn read(&mut self, bytes: usize) {
        if let Some((began, _)) = self.ended_piece(bytes) {
            pause((self.step)(), began);
        }
    }

    /// When the piece began that these bytes end, and all its bytes. None: it goes on.
    fn ended_piece(&mut self, bytes: usize) -> Option<(Instant, usize)> {
        self.piece.get_or_insert_with(|| (Instant::now(), 0)).1 += bytes;
        self.piece.take_if(|(_, bytes)| *bytes >= PIECE_BYTES)
    }
}

fn pause(step: Step, piece_began: Instant) {
    if let Step::Pause(factor) = step {
        std::thread::sleep(piece_began.elapsed().mul_f64(factor).min(PAUSE_MAX));
    }
}

/// Lets the disk begin with the last `bytes` of a file, so that it works while the next piece is made.
///
/// Linux starts to write the pages of which it is told that they are not needed. It drops only clean ones, so these stay in its cache. It is
/// only advice: the next sync reports a write that failed.
fn start_writing(file: &File, bytes: usize) {
    if let Ok(metadata) = file.metadata() {
        let _ = advise(file, metadata.len().saturating_sub(bytes as u64), Advice::DontNeed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn also_in_a_hurry_no_commit_gets_behind_a_whole_table() {
        // It cannot be synced, so each attempt shows.
        let file = File::open("/dev/null").unwrap();
        let mut pace = Pace::at_once();
        let unsynced = (0..100).take_while(|_| pace.wrote(&file, PIECE_BYTES).is_ok()).count();
        assert_eq!(unsynced + 1, HURRIED_PIECE_BYTES / PIECE_BYTES);
    }

    #[test]
    fn after_a_sync_in_a_hurry_a_whole_piece_goes_without_one() {
        let mut pace = Pace::at_once();
        pace.wrote(&tempfile::tempfile().unwrap(), HURRIED_PIECE_BYTES).unwrap();
        pace.wrote(&File::open("/dev/null").unwrap(), HURRIED_PIECE_BYTES - 1).unwrap();
    }
}
