//! Dispatchers for tests.

use tokio::sync::watch;

use crate::Service;

/// Runs dispatchers that push nothing, until the result is dropped.
pub(crate) fn start(service: &Service) -> watch::Sender<bool> {
    let (stop, stopped) = watch::channel(false);
    tokio::spawn(service.clone().run(|_, _| async {}, stopped));
    stop
}
