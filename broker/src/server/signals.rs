//! Who asks the process to end: SIGTERM or SIGINT.

use tokio::signal::unix::{Signal, SignalKind, signal};

use super::failure::Failure;

/// Hears the signals.
pub(super) struct Signals {
    terminate: Signal,
    interrupt: Signal,
    was_heard: bool,
}

impl Signals {
    /// Hears them from now on.
    pub(super) fn listen() -> Result<Self, Failure> {
        let listen = |kind| signal(kind).map_err(|error| Failure::System("listen for signals", error));
        let (terminate, interrupt) = (listen(SignalKind::terminate())?, listen(SignalKind::interrupt())?);
        Ok(Self { terminate, interrupt, was_heard: false })
    }

    /// Returns when the process was asked to end, now or before.
    pub(super) async fn heard(&mut self) {
        if !self.was_heard {
            tokio::select! {
                _ = self.terminate.recv() => {}
                _ = self.interrupt.recv() => {}
            }
            self.was_heard = true;
        }
    }
}
