//! The push loop with a scripted endpoint, for the simulator.

use std::sync::Arc;
use std::time::Duration;

use cmq_topics::{Outbox, PushMessage, PushSettings};
use hyper::StatusCode;

use crate::client::PushError;
use crate::delivery::{self, Endpoint};

struct Scripted<R> {
    settings: PushSettings,
    respond: R,
}

/// Delivers until the outbox is closed. `respond` gives the status of each push; None: there is no response.
pub async fn deliver<F: Future<Output = Option<u16>> + Send>(
    outbox: Outbox,
    settings: PushSettings,
    respond: impl Fn(PushMessage) -> F + Send + Sync + 'static,
) {
    delivery::run(outbox, Arc::new(Scripted { settings, respond })).await;
}

impl<F: Future<Output = Option<u16>> + Send, R: Fn(PushMessage) -> F + Send + Sync + 'static> Endpoint
    for Scripted<R>
{
    fn settings(&self) -> &PushSettings {
        &self.settings
    }

    async fn post(&self, message: &PushMessage) -> Result<(), PushError> {
        match (self.respond)(message.clone()).await.and_then(|status| StatusCode::from_u16(status).ok()) {
            Some(status) if status.is_success() => Ok(()),
            Some(status) => Err(PushError::Status { status, retry_after: Duration::ZERO }),
            None => Err(PushError::Transport("no response".into())),
        }
    }
}
