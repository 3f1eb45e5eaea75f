//! The thread that reads log and tables again, slowly, to find damage before the rows are needed.
//!
//! A backlog may lie unread for days. It is read at the worst time: when it is the last copy, and has to fill another broker.
//!
//! The scrub only reports. The damaged rows may never be needed, and other brokers may have damage of their own: to give up a whole
//! copy for it is a decision for a person.

use std::sync::mpsc::{self, Receiver, RecvTimeoutError, Sender};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use super::StoreError;
use super::disk::DiskStore;
use super::options::{SCRUB_BYTES_PER_SECOND, SCRUB_FIRST_AFTER, SCRUB_TIME_PART};

/// Bytes that are read at once.
pub(super) const PIECE_BYTES: usize = 256 << 10;
/// The pause before a file is read a second time. A disk may be away for a moment.
const AGAIN_AFTER: Duration = Duration::from_secs(10);

/// Hears of each piece that was read, by its bytes, and may take its time. False: the check ends, without a finding.
pub(super) type OnPiece<'a> = &'a mut dyn FnMut(usize) -> bool;

/// Handle of the thread.
pub(super) struct Scrubber {
    thread: JoinHandle<()>,
    stop: Sender<()>,
}

impl Scrubber {
    /// Begins a pass every `interval`, or when the one before is over.
    pub(super) fn start(store: DiskStore, interval: Duration) -> Result<Self, StoreError> {
        let (stop, stopped) = mpsc::channel();
        let worker = Worker { store, interval, stopped };
        let thread = std::thread::Builder::new()
            .name("scrubber".to_owned())
            .spawn(move || worker.run())
            .map_err(|error| StoreError::Io("start the scrubber", error.to_string()))?;
        Ok(Self { thread, stop })
    }

    pub(super) fn stop(self) {
        drop(self.stop);
        let _ = self.thread.join();
    }
}

struct Worker {
    store: DiskStore,
    interval: Duration,
    stopped: Receiver<()>,
}

impl Worker {
    fn run(&self) {
        let soon = self.interval.min(SCRUB_FIRST_AFTER);
        let mut pause = soon;
        while self.sleep(pause) {
            let began = Instant::now();
            // The disk may only have been away, and then the report should not stand for long.
            pause =
                if self.pass() == Some(true) { self.interval.saturating_sub(began.elapsed()) } else { soon };
        }
    }

    /// False: the store closes.
    fn sleep(&self, time: Duration) -> bool {
        self.stopped.recv_timeout(time) == Err(RecvTimeoutError::Timeout)
    }

    /// Checks the files that there are now. Those that come meanwhile were just written. Says whether all are sound; None: the
    /// store closes.
    fn pass(&self) -> Option<bool> {
        let (mut is_sound, tables) = (true, self.store.tables());
        for life in self.store.written_lives() {
            is_sound &= self.is_sound(|on_piece| life.check(on_piece))?;
        }
        for table in tables.files() {
            is_sound &= self.is_sound(|on_piece| tables.check(&table, on_piece))?;
        }
        self.store.damage().scrubbed(is_sound);
        self.store.counters().scrub_ended();
        Some(is_sound)
    }

    /// Checks one file, and reports it if that fails twice. None: the store closes.
    fn is_sound(&self, check: impl Fn(OnPiece<'_>) -> Result<(), StoreError>) -> Option<bool> {
        let mut checked = self.slowly(&check);
        if checked.is_err() && self.sleep(self.interval.min(AGAIN_AFTER)) {
            checked = self.slowly(&check);
        }
        if !self.sleep(Duration::ZERO) {
            return None;
        }
        let Err(error) = checked else { return Some(true) };
        tracing::error!(
            "{error}: the scrub found this, and the broker goes on; see docs/recover.md#the-scrub"
        );
        self.store.damage().scrubbed(false);
        Some(false)
    }

    fn slowly(&self, check: impl Fn(OnPiece<'_>) -> Result<(), StoreError>) -> Result<(), StoreError> {
        let mut began = Instant::now();
        check(&mut |bytes| {
            self.store.counters().scrubbed(bytes);
            let goes_on = self.sleep(pause_after(bytes, began.elapsed()));
            began = Instant::now();
            goes_on
        })
    }
}

/// Keeps both the rate and the part of the time: on a slow or busy disk, even a low rate would hold up commits.
fn pause_after(bytes: usize, took: Duration) -> Duration {
    let by_rate = Duration::from_secs_f64(bytes as f64 / SCRUB_BYTES_PER_SECOND as f64);
    by_rate.max(took * SCRUB_TIME_PART) - took
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_slow_disk_gets_longer_pauses() {
        let pauses = [0, 25, 200].map(|took| pause_after(1 << 20, Duration::from_millis(took)).as_millis());
        assert_eq!(pauses, [125, 475, 3_800]);
    }
}
