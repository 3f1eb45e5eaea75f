//! Child processes, each in a process group of its own, so that Ctrl-C does not reach it and a kill includes its descendants.

use std::collections::HashMap;
use std::fs::read_to_string;
use std::io;
use std::os::unix::process::CommandExt;
use std::process::{Command, Stdio};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use rustix::process::{Pid, Signal, WaitOptions, WaitStatus, kill_process_group, wait};
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::watch;
use tokio::time::timeout;

use super::output::Relay;

/// The time between SIGTERM and SIGKILL for a child that has no batch.
const TERMINATION_GRACE: Duration = Duration::from_secs(2);
/// The wait for the last output of a child. A descendant that has left its process group may keep the pipes open.
const OUTPUT_WAIT: Duration = Duration::from_secs(1);

/// Reaps every process that ends. As PID 1 of a container, the command also inherits orphans.
pub(in crate::commands::work) struct Reaper {
    children: Arc<Mutex<HashMap<Pid, watch::Sender<Option<WaitStatus>>>>>,
}

/// Dropping it kills its process group.
pub(super) struct Child {
    pid: Pid,
    status: watch::Receiver<Option<WaitStatus>>,
    output: Relay,
}

impl Reaper {
    pub(in crate::commands::work) fn start() -> io::Result<Self> {
        let mut exits = signal(SignalKind::child())?;
        let reaper = Self { children: Arc::default() };
        let children = reaper.children.clone();
        tokio::spawn(async move {
            while exits.recv().await.is_some() {
                let _turn = crate::aws::CHILD_PROCESSES.lock().await;
                let mut children = children.lock();
                while let Ok(Some((pid, status))) = wait(WaitOptions::NOHANG) {
                    if let Some(child) = children.remove(&pid) {
                        child.send_replace(Some(status));
                    }
                }
            }
        });
        Ok(reaper)
    }

    pub(super) fn spawn(&self, mut command: Command) -> io::Result<Child> {
        let output = Relay::start(&mut command)?;
        // The lock keeps a child that ends at once from being reaped before it is listed.
        let mut children = self.children.lock();
        let pid = Pid::from_child(&command.stdin(Stdio::null()).process_group(0).spawn()?);
        let (sender, status) = watch::channel(None);
        children.insert(pid, sender);
        Ok(Child { pid, status, output })
    }
}

impl Child {
    /// Waits for its end, and describes it as the predicate of a sentence.
    pub(super) async fn wait(&mut self) -> String {
        let status = self.status.wait_for(Option::is_some).await.ok().and_then(|status| *status);
        match status.map(|status| (status.exit_status(), status.terminating_signal())) {
            Some((Some(code), _)) => format!("exited with code {code}"),
            Some((_, Some(signal))) => format!("was killed by signal {signal}"),
            _ => "has ended".into(),
        }
    }

    /// Lets its process group end, and then kills it.
    pub(super) async fn terminate(&mut self) {
        _ = kill_process_group(self.pid, Signal::TERM);
        // A shell ends before the runtime that it has started, but the output ends with the last of them.
        let end = async {
            self.wait().await;
            self.output.ended().await;
        };
        _ = timeout(TERMINATION_GRACE, end).await;
        self.kill().await;
    }

    /// Kills its process group, and passes on what that has printed.
    pub(super) async fn kill(&mut self) {
        _ = kill_process_group(self.pid, Signal::KILL);
        _ = timeout(OUTPUT_WAIT, self.output.ended()).await;
    }

    /// The resident memory that it and its descendants have allocated, in KiB. It is 0 without Linux's `/proc`.
    pub(super) fn memory_kib(&self) -> u64 {
        let (mut pids, mut total) = (vec![self.pid.as_raw_nonzero().to_string()], 0);
        while let Some(pid) = pids.pop() {
            let read = |file: &str| read_to_string(format!("/proc/{pid}/{file}")).unwrap_or_default();
            let status = read("status");
            let size = status.lines().find_map(|line| line.strip_prefix("RssAnon:")?.strip_suffix("kB"));
            total += size.and_then(|size| size.trim().parse().ok()).unwrap_or(0);
            pids.extend(read(&format!("task/{pid}/children")).split_whitespace().map(String::from));
        }
        total
    }
}

impl Drop for Child {
    fn drop(&mut self) {
        _ = kill_process_group(self.pid, Signal::KILL);
    }
}
