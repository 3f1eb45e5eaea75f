//! Who asks the process to end: SIGTERM, SIGINT, or the parent of an ephemeral broker. SIGHUP does not, because service managers send it to ask for a reload.

use std::sync::Arc;
use std::time::Duration;

use tokio::signal::unix::{Signal, SignalKind, signal};
use tokio::sync::Notify;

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
    input_closed: Arc<Notify>,
    was_heard: bool,
}

impl Signals {
    /// Hears them from now on.
    pub(super) fn listen() -> Result<Self, Failure> {
        let listen = |kind| signal(kind).map_err(|error| Failure::System("listen for signals", error));
        let (terminate, interrupt) = (listen(SignalKind::terminate())?, listen(SignalKind::interrupt())?);
        let hangup = listen(SignalKind::hangup())?;
        Ok(Self { terminate, interrupt, hangup, input_closed: Arc::default(), was_heard: false })
    }

    /// Takes the end of the standard input for a signal too. The system closes it however the parent dies.
    pub(super) fn listen_to_input(&self) -> Result<(), Failure> {
        let closed = self.input_closed.clone();
        // Not a task: the runtime would wait for the blocked read when it shuts down.
        let reader = std::thread::Builder::new().name("input".into()).spawn(move || {
            _ = std::io::copy(&mut std::io::stdin(), &mut std::io::sink());
            closed.notify_one();
        });
        reader.map(drop).map_err(|error| Failure::System("read the standard input", error))
    }

    /// Returns when the process was asked to end, now or before. From then on it has [`EXIT_WITHIN`] left.
    pub(super) async fn heard(&mut self) {
        while !self.was_heard {
            tokio::select! {
                _ = self.terminate.recv() => {}
                _ = self.interrupt.recv() => {}
                () = self.input_closed.notified() => tracing::info!("standard input is closed, which ends an ephemeral broker"),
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
