//! From an outbox to the target queue: all copies of a FIFO topic, and those that the queue could not take when they were published.

use super::{PAUSE_MAX, PAUSE_MIN};
use crate::{Outbox, TRANSFER_MESSAGES_MAX};

/// Forwards until the outbox is closed. While the target refuses, one copy probes it, and the backlog stays on disk.
pub(super) async fn run(outbox: Outbox) {
    let (mut batch, mut pause) = (TRANSFER_MESSAGES_MAX, PAUSE_MIN);
    while let Some(is_taken) = outbox.forward(batch).await {
        (batch, pause) = if is_taken {
            (TRANSFER_MESSAGES_MAX.min(2 * batch), PAUSE_MIN)
        } else if outbox.back_off(pause).await.is_some() {
            (1, PAUSE_MAX.min(2 * pause))
        } else {
            return;
        };
    }
}
