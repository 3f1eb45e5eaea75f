//! How a consumer stops: the first signal lets it finish its batches, and the second aborts it.

use anyhow::Result;
use tokio::signal::ctrl_c;

use crate::terminal::note;

/// Runs `work`, and calls `stop` at the first signal. Returns nothing if a second signal has cancelled the work.
pub(crate) async fn run_until_aborted<T>(
    work: impl Future<Output = T>,
    stop: impl FnOnce(),
) -> Result<Option<T>> {
    let signals = async {
        stop_signal().await?;
        stop();
        note("Finishing the current batches. Press Ctrl-C again to abort.");
        stop_signal().await
    };
    tokio::select! {
        biased;
        aborted = signals => Ok(aborted.map(|()| None)?),
        result = work => Ok(Some(result)),
    }
}

/// Waits for Ctrl-C, or for the SIGTERM of a supervisor.
#[cfg(unix)]
async fn stop_signal() -> std::io::Result<()> {
    use tokio::signal::unix::{SignalKind, signal};

    let mut terminate = signal(SignalKind::terminate())?;
    tokio::select! {
        interrupt = ctrl_c() => interrupt,
        _ = terminate.recv() => Ok(()),
    }
}

#[cfg(not(unix))]
async fn stop_signal() -> std::io::Result<()> {
    ctrl_c().await
}
