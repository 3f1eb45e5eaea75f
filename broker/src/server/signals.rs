//! Who asks the process to end: SIGTERM or SIGINT. SIGHUP does not, because service managers send it to ask for a reload.

use std::time::Duration;

use tokio::signal::unix::{Signal, SignalKind, signal};

use super::failure::Failure;

/// How long a stop may take in all. Its steps need less, unless the disk hangs; and a pod is killed after 55 s.
///
/// Beyond it: the broker exits with code 1. What it acknowledged is on disk.
pub const EXIT_WITHIN: Duration = Duration::from_secs(45);
/// Time for the line that says why it exits.
const LAST_LINE_WITHIN: Duration = Duration::from_millis(200);

/// Hears the signals.
pub(super) struct Signals {
    terminate: Signal,
    interrupt: Signal,
    hangup: Signal,
    was_heard: bool,
}

impl Signals {
    /// Hears them from now on.
    pub(super) fn listen() -> Result<Self, Failure> {
        let listen = |kind| signal(kind).map_err(|error| Failure::System("listen for signals", error));
        let (terminate, interrupt) = (listen(SignalKind::terminate())?, listen(SignalKind::interrupt())?);
        Ok(Self { terminate, interrupt, hangup: listen(SignalKind::hangup())?, was_heard: false })
    }

    /// Returns when the process was asked to end, now or before. From then on it has [`EXIT_WITHIN`] left.
    pub(super) async fn heard(&mut self) {
        while !self.was_heard {
            tokio::select! {
                _ = self.terminate.recv() => {}
                _ = self.interrupt.recv() => {}
                Some(()) = self.hangup.recv() => {
                    tracing::info!("SIGHUP: changed manifests, keys and certificates are reloaded within two seconds");
                    continue;
                }
            }
            self.was_heard = true;
            // Not a task: the runtime may be what hangs. Without a thread, the stop only lacks its bound.
            _ = std::thread::Builder::new().name("exit".into()).spawn(exit_when_late);
        }
    }
}

/// Is as safe as a crash.
fn exit_when_late() {
    std::thread::sleep(EXIT_WITHIN);
    // The log may be on that disk too.
    _ = std::thread::Builder::new().spawn(|| {
        tracing::error!("the broker cannot finish stopping, most likely because the disk does not answer; what was acknowledged \
            is on disk");
    });
    std::thread::sleep(LAST_LINE_WITHIN);
    std::process::exit(1);
}
