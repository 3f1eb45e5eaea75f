//! Child processes, each in a process group of its own, so that Ctrl-C does not reach it and a kill includes its descendants.

use std::collections::HashMap;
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

/// The time between SIGTERM and SIGKILL for a child that has no batch.
const TERMINATION_GRACE: Duration = Duration::from_secs(2);

/// Reaps every process that ends. As PID 1 of a container, the command also inherits orphans.
pub(in crate::commands::work) struct Reaper {
    children: Arc<Mutex<HashMap<Pid, watch::Sender<Option<WaitStatus>>>>>,
}

/// Dropping it kills its process group.
pub(super) struct Child {
    pid: Pid,
    status: watch::Receiver<Option<WaitStatus>>,
}

impl Reaper {
    pub(in crate::commands::work) fn start() -> io::Result<Self> {
        let mut exits = signal(SignalKind::child())?;
        let reaper = Self { children: Arc::default() };
        let children = reaper.children.clone();
        tokio::spawn(async move {
            while exits.recv().await.is_some() {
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
        // The lock keeps a child that ends at once from being reaped before it is listed.
        let mut children = self.children.lock();
        let pid = Pid::from_child(&command.stdin(Stdio::null()).process_group(0).spawn()?);
        let (sender, status) = watch::channel(None);
        children.insert(pid, sender);
        Ok(Child { pid, status })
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

    pub(super) async fn terminate(&mut self) {
        _ = kill_process_group(self.pid, Signal::TERM);
        _ = timeout(TERMINATION_GRACE, self.wait()).await;
    }
}

impl Drop for Child {
    fn drop(&mut self) {
        _ = kill_process_group(self.pid, Signal::KILL);
    }
}
