//! A status line on standard error while a command works for long.

use std::io::{IsTerminal, Write, stderr};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::mpsc::{RecvTimeoutError, Sender, channel};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

const REDRAW_EVERY: Duration = Duration::from_millis(500);
const ERASE_LINE: &str = "\r\x1b[K";

/// Shows a task with its time and bytes until it is dropped. Print nothing else meanwhile.
pub struct Progress {
    bytes: Arc<AtomicU64>,
    /// A thread of its own keeps the time running while the work waits for a disk or the network.
    painter: Option<(Sender<()>, JoinHandle<()>)>,
}

impl Progress {
    /// Stays silent unless standard error is a terminal.
    pub fn start(task: &'static str) -> Self {
        if stderr().is_terminal() {
            Self::on(stderr(), task)
        } else {
            Self { bytes: Arc::default(), painter: None }
        }
    }

    fn on(mut terminal: impl Write + Send + 'static, task: &'static str) -> Self {
        let bytes = Arc::<AtomicU64>::default();
        let (stop, stopped) = channel();
        let (done, started) = (bytes.clone(), Instant::now());
        let paint = move || {
            while stopped.recv_timeout(REDRAW_EVERY) == Err(RecvTimeoutError::Timeout) {
                let amount = match done.load(Relaxed) >> 20 {
                    0 => String::new(),
                    mebibytes => format!("{mebibytes} MiB, "),
                };
                _ = write!(terminal, "{ERASE_LINE}{task}: {amount}{} s", started.elapsed().as_secs());
            }
            _ = write!(terminal, "{ERASE_LINE}");
        };
        let thread = std::thread::Builder::new().name("progress".into()).spawn(paint);
        Self { bytes, painter: thread.ok().map(|thread| (stop, thread)) }
    }

    /// Counts bytes as done.
    pub fn add(&self, bytes: usize) {
        self.bytes.fetch_add(bytes as u64, Relaxed);
    }
}

impl Drop for Progress {
    fn drop(&mut self) {
        if let Some((stop, thread)) = self.painter.take() {
            drop(stop);
            _ = thread.join();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::until;

    #[tokio::test]
    async fn the_line_shows_the_bytes_and_is_erased_at_the_end() {
        let terminal = tempfile::NamedTempFile::new().unwrap();
        let shown = || std::fs::read_to_string(terminal.path()).unwrap();
        let progress = Progress::on(terminal.reopen().unwrap(), "copying");
        progress.add(3 << 20);
        until("the status line", || shown().contains("copying: 3 MiB, ")).await;
        drop(progress);
        assert!(shown().ends_with(ERASE_LINE));
    }
}
