//! From an outbox to the target queue, for messages that the queue could not take when they were published.

use std::time::Duration;

use futures_util::future::join_all;
use tokio::task::JoinSet;

use super::drain_to;
use crate::topics::faults::Fault;
use crate::topics::{GiveUpReason, Leased, Outbox, Rejection};
use crate::types::BATCH_MESSAGES_MAX;

/// Receives of one outbox whose messages are on their way at once.
const BATCHES_AT_ONCE: usize = 4;
/// The longest wait for a retry. A try costs little, so a queue that is back gets its messages soon.
const RETRY_SECONDS_MAX: u64 = 32;

/// Forwards until the outbox is closed.
pub(super) async fn run(outbox: Outbox) {
    let mut batches = JoinSet::new();
    while let Some(batch) = outbox.receive(BATCH_MESSAGES_MAX).await {
        let outbox = outbox.clone();
        batches.spawn(async move {
            join_all(batch.into_iter().map(|leased| forward(&outbox, leased))).await;
        });
        drain_to(&mut batches, BATCHES_AT_ONCE - 1).await;
    }
    drain_to(&mut batches, 0).await;
}

async fn forward(outbox: &Outbox, leased: Leased) {
    if Fault::DeleteBeforeSend.is_active() {
        outbox.delete(&leased).await;
    }
    match outbox.send_to_target(&leased).await {
        Ok(()) => outbox.delete(&leased).await,
        Err(Rejection::Missing) if leased.is_expired() => {
            outbox.give_up(leased, GiveUpReason::QueueMissing).await
        }
        Err(Rejection::Full) if leased.is_expired() => outbox.give_up(leased, GiveUpReason::QueueFull).await,
        Err(_) => {
            let seconds = 2_u64.saturating_pow(leased.receive_count.saturating_sub(1)).min(RETRY_SECONDS_MAX);
            outbox.retry(leased, Duration::from_secs(seconds)).await;
        }
    }
}
