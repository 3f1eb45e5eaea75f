//! Times syncs of its own on the disk that all brokers share. When that disk stalls, sends stop whatever the brokers do.

use std::io;
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread;
use std::time::{Duration, Instant};

/// Between two syncs.
const PAUSE: Duration = Duration::from_millis(20);

#[derive(Debug, Default)]
struct Syncs {
    /// When the one began that is under way.
    began: Option<Instant>,
    slowest: Duration,
}

/// A thread that syncs a small file again and again, until this is dropped.
#[derive(Debug)]
pub(super) struct DiskTimer(Arc<Mutex<Syncs>>);

impl DiskTimer {
    pub(super) fn start(dir: &Path) -> io::Result<DiskTimer> {
        let file = tempfile::tempfile_in(dir)?;
        Ok(Self::of(move || file.write_all_at(&[1; 4096], 0).and_then(|()| file.sync_data())))
    }

    fn of(sync: impl Fn() -> io::Result<()> + Send + 'static) -> DiskTimer {
        let timer = DiskTimer(Arc::default());
        let shared = Arc::downgrade(&timer.0);
        thread::spawn(move || {
            while let Some(timer) = shared.upgrade().map(DiskTimer) {
                let began = *timer.syncs().began.insert(Instant::now());
                // One that fails never ends, and so shows in the report.
                let Ok(()) = sync() else { return };
                let mut syncs = timer.syncs();
                *syncs = Syncs { began: None, slowest: syncs.slowest.max(began.elapsed()) };
                drop(syncs);
                thread::sleep(PAUSE);
            }
        });
        timer
    }

    /// The slowest sync since the last call of this. One that is under way counts with its time up to now.
    pub(super) fn take_slowest(&self) -> Duration {
        let mut syncs = self.syncs();
        let waiting = syncs.began.map_or(Duration::ZERO, |began| began.elapsed());
        std::mem::take(&mut syncs.slowest).max(waiting)
    }

    fn syncs(&self) -> MutexGuard<'_, Syncs> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc::sync_channel;

    use super::*;

    #[test]
    fn a_stall_shows_while_it_lasts_and_after_its_end() {
        const STALL: Duration = Duration::from_millis(100);
        let ((begins, began), (ends, ended)) = (sync_channel(0), sync_channel(0));
        let timer = DiskTimer::of(move || {
            begins.send(()).map_err(io::Error::other)?;
            ended.recv().map_err(io::Error::other)
        });
        began.recv().unwrap();
        thread::sleep(STALL);
        assert!(timer.take_slowest() >= STALL);
        ends.send(()).unwrap();
        began.recv().unwrap();
        assert!(timer.take_slowest() >= STALL);
    }
}
