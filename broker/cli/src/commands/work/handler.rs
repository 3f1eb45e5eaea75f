//! What a worker needs from the code that handles messages.

use std::time::Duration;

use crate::aws::sqs::Message;
use crate::retry::Failure;

/// One runtime, or one request in flight. A worker cancels either wait by dropping its future.
pub(super) trait Handler {
    /// Waits until the handler can take a batch. After a transient failure the worker pauses, and calls again.
    async fn ready(&mut self) -> Result<(), Failure>;

    /// Hands a batch over, and waits for the result. The worker gives up after `time_left`.
    async fn handle(&mut self, batch: &[Message], time_left: Duration) -> Verdict;

    /// Ends the work on a batch whose [`Self::handle`] was cancelled.
    fn abort(&mut self) {}

    /// Stops a handler that has no batch.
    async fn stop(&mut self) {}
}

/// What became of a batch. Only [`Self::Handled`] deletes messages.
pub(super) enum Verdict {
    /// The handler has finished all messages except those with these ids.
    Handled { failed_ids: Vec<String> },
    /// The whole batch has failed, for this reason.
    Failed(String),
    /// The whole batch has failed, and so would the next one. The worker pauses.
    Unhealthy(String),
    /// The handler has surely not seen the batch, which can wait for it without another receive.
    NotDelivered,
}
