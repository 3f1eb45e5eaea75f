//! `--trace-log`: a JSON line for each record. A thread writes them, so a slow reader loses lines, which are counted, and delays no call.

use std::io::{self, Write};
use std::time::Duration;

use cmq_admin::trace::Event;
use cmq_cluster::recording::record::records;
use serde::Serialize;
use serde_json::json;
use tokio::sync::{mpsc, oneshot};
use tokio::time::timeout;

use super::describe;
use super::view::View;
use crate::Monitor;

/// How long a reader that has stalled can delay the end of the process.
const CLOSE_WITHIN: Duration = Duration::from_secs(1);
/// Tells these lines from those of the audit log.
const API: &str = "trace";

pub(super) struct Log {
    wake: mpsc::Sender<()>,
    ended: oneshot::Receiver<()>,
}

#[derive(Serialize)]
struct Line {
    api: &'static str,
    #[serde(flatten)]
    event: Event,
    /// Joins the line of a call to that of its event, which another broker may write.
    #[serde(skip_serializing_if = "Option::is_none")]
    delivery: Option<String>,
}

impl Log {
    pub(super) fn start(monitor: Monitor<'_>, mut output: Box<dyn Write + Send>) -> io::Result<Self> {
        let ((wake, mut woken), (end, ended)) = (mpsc::channel(1), oneshot::channel());
        let (core, caller) = (monitor.core.clone(), monitor.caller.clone());
        core.cluster.recorder.take_for_log();
        std::thread::Builder::new().name("trace-log".into()).spawn(move || {
            let mut lost = 0;
            while woken.blocking_recv().is_some() {
                write(Monitor::new(&core, &caller), &mut output, &mut lost);
            }
            drop((core, caller));
            _ = end.send(());
        })?;
        Ok(Self { wake, ended })
    }

    pub(super) fn flush(&self) {
        _ = self.wake.try_send(());
    }

    pub(super) async fn close(self) {
        self.flush();
        drop(self.wake);
        _ = timeout(CLOSE_WITHIN, self.ended).await;
    }
}

fn write(monitor: Monitor<'_>, output: &mut impl Write, lost: &mut u64) {
    let spool = monitor.core.cluster.recorder.take_for_log();
    if spool.chunk.bytes().is_empty() {
        return;
    }
    let names = monitor.core.cluster.recorder.store().without_records();
    let Ok(view) = View::new(monitor, names, monitor.queues().all(), true) else { return };
    for record in records(spool.chunk.bytes()) {
        let delivery = (record.delivery != 0).then(|| format!("{:016x}", record.delivery));
        let line = Line { api: API, event: describe::event(&view, &record, ""), delivery };
        *lost += u64::from(write_line(output, &line).is_err());
    }
    *lost += spool.lost;
    let line =
        json!({ "api": API, "atMs": monitor.cluster().clock().0, "kind": "lines_lost", "count": *lost });
    if *lost > 0 && write_line(output, &line).is_ok() {
        *lost = 0;
    }
}

/// One write keeps the line whole where other logs go to the same pipe.
fn write_line(output: &mut impl Write, line: &impl Serialize) -> io::Result<()> {
    output.write_all((serde_json::to_string(line)? + "\n").as_bytes())
}
