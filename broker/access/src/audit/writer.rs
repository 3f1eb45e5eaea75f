//! The thread that writes the audit log.

use std::io::{self, Write};
use std::sync::Arc;
use std::sync::mpsc::{self, Receiver, RecvTimeoutError, Sender};
use std::thread;
use std::time::{Duration, Instant};

use serde::Serialize;
use time::OffsetDateTime;
use time::macros::format_description;

use super::Event;
use super::buffer::{Buffer, Details, Occurrence};

const WRITE_EVERY: Duration = Duration::from_millis(50);
const SUM_FAILURES_FOR: Duration = Duration::from_secs(1);
/// How long a reader that has stalled can delay the end of the process.
const FLUSH_WITHIN: Duration = Duration::from_secs(1);

/// Keeps the thread running. Dropping it writes the remaining lines.
#[derive(Debug)]
pub struct AuditWriter {
    stop: Sender<()>,
    stopped: Receiver<()>,
}

#[derive(Serialize)]
struct Line {
    time: String,
    #[serde(flatten)]
    details: Details,
    #[serde(flatten)]
    event: Event,
    count: u64,
}

impl AuditWriter {
    pub(super) fn start(buffer: Arc<Buffer>, output: impl Write + Send + 'static) -> io::Result<Self> {
        let ((stop, stopping), (done, stopped)) = (mpsc::channel(), mpsc::channel());
        thread::Builder::new().name("audit".into()).spawn(move || {
            run(&buffer, output, &stopping);
            _ = done.send(());
        })?;
        Ok(Self { stop, stopped })
    }
}

impl Drop for AuditWriter {
    fn drop(&mut self) {
        _ = self.stop.send(());
        _ = self.stopped.recv_timeout(FLUSH_WITHIN);
    }
}

fn run(buffer: &Buffer, mut output: impl Write, stop: &Receiver<()>) {
    let (mut summed_since, mut is_stopping) = (Instant::now(), false);
    while !is_stopping {
        is_stopping = stop.recv_timeout(WRITE_EVERY) != Err(RecvTimeoutError::Timeout);
        let mut lines = buffer.take_lines();
        if is_stopping || summed_since.elapsed() >= SUM_FAILURES_FOR {
            lines.extend(buffer.take_sums());
            summed_since = Instant::now();
        }
        for (event, Occurrence { unix_time, details, count }) in lines {
            let line = Line { time: timestamp(unix_time), details, event, count };
            let json = serde_json::to_string(&line).expect("a line has only text keys") + "\n";
            // One write for each line keeps it whole where standard error goes to the same pipe.
            if output.write_all(json.as_bytes()).is_err() {
                buffer.count_lost();
            }
        }
    }
}

/// RFC 3339 with a fixed width, so that lines sort by their text.
fn timestamp(unix_time: Duration) -> String {
    let format = format_description!("[year]-[month]-[day]T[hour]:[minute]:[second].[subsecond digits:3]Z");
    (OffsetDateTime::UNIX_EPOCH + unix_time).format(format).unwrap_or_default()
}
