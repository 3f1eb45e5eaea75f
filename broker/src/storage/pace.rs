//! Large files, written without holding up commits.
//!
//! A disk does what it is given in order: a commit that comes behind a whole table waits for all of it. So such files go to the disk
//! in small pieces. That alone is not enough, for then every commit waits for a piece, and calls pile up until the file is whole.
//! Pauses between the pieces let them catch up.

use std::fs::File;
use std::io;
use std::time::{Duration, Instant};

/// Bytes that are synced together: about a millisecond of a disk.
pub(super) const PIECE_BYTES: usize = 256 << 10;
/// The longest pause: a piece that took long says little about the next.
const PAUSE_MAX: Duration = Duration::from_millis(50);

/// What is done at the end of a piece.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Step {
    /// Sync it, and pause for so many times as long as it took.
    Pause(f64),
    /// Go on without a sync: the file is needed soon, and on some disks the syncs would take most of its time.
    Hurry,
}

/// How fast files are written.
pub(super) struct Pace<'a> {
    step: Box<dyn FnMut() -> Step + 'a>,
    /// When the piece began, and its bytes so far.
    piece: Option<(Instant, usize)>,
}

impl<'a> Pace<'a> {
    /// Asks `step` at the end of each piece.
    pub(super) fn new(step: impl FnMut() -> Step + 'a) -> Self {
        Self { step: Box::new(step), piece: None }
    }

    /// As fast as it goes.
    pub(super) fn at_once() -> Self {
        Self::new(|| Step::Hurry)
    }

    /// Counts bytes that were written to a file. Where they end a piece, it may sync the file and pause.
    pub(super) fn wrote(&mut self, file: &File, bytes: usize) -> io::Result<()> {
        let (began, so_far) = self.piece.take().unwrap_or_else(|| (Instant::now(), 0));
        if so_far + bytes < PIECE_BYTES {
            self.piece = Some((began, so_far + bytes));
        } else if let Step::Pause(factor) = (self.step)() {
            file.sync_data()?;
            std::thread::sleep(began.elapsed().mul_f64(factor).min(PAUSE_MAX));
        }
        Ok(())
    }
}
