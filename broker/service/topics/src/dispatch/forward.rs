//! From an outbox to the target queue: all copies of a FIFO topic, and those that the queue could not take when they were published.

use tokio::task::JoinSet;

use super::{PAUSE_MAX, PAUSE_MIN, drain_to};
use crate::{Outbox, TRANSFER_MESSAGES_MAX};

/// Forwards until the outbox is closed. While the target refuses, one copy probes it, and the backlog stays on disk.
pub(super) async fn run(outbox: Outbox) {
    let (mut batch, mut pause) = (TRANSFER_MESSAGES_MAX, PAUSE_MIN);
    let mut holds = JoinSet::new();
    while let Some(is_taken) = outbox.forward(batch, &mut holds).await {
        drain_to(&mut holds, usize::MAX).await;
        (batch, pause) = if is_taken {
            (TRANSFER_MESSAGES_MAX.min(2 * batch), PAUSE_MIN)
        } else if outbox.back_off(pause).await.is_some() {
            (1, PAUSE_MAX.min(2 * pause))
        } else {
            break;
        };
    }
    drain_to(&mut holds, 0).await;
}
