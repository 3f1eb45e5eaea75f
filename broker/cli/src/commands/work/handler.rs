//! What a worker needs from the code that handles messages.

use std::time::Duration;

use anyhow::Result;

use crate::aws::sqs::Message;

/// One runtime, or one request in flight. A worker cancels either wait by dropping its future.
pub(super) trait Handler {
    /// Waits until the handler can take a batch. An error ends the command.
    async fn ready(&mut self) -> Result<()>;

    /// Hands a batch over, and waits for the result. The worker gives up after `time_left`.
    async fn handle(&mut self, request_id: &str, batch: &[Message], time_left: Duration) -> Verdict;

    /// Ends the work on a batch whose [`Self::handle`] was cancelled.
    fn abort(&mut self) {}

    /// Stops a handler that has no batch.
    async fn stop(&mut self) {}
}

/// What became of a batch. Only [`Self::Handled`] deletes messages.
pub(super) enum Verdict {
    /// The handler has finished all messages except those with these ids.
    Handled { failed_ids: Vec<String> },
    /// The handler has worked, and says that the whole batch has failed.
    Failed(String),
    /// The whole batch has failed in the way of a broken handler, such as by a crash.
    Unhealthy(String),
    /// The whole batch has failed, because the handler took longer than `--timeout`.
    TimedOut,
    /// The handler has surely not seen the batch, which can wait for it without another receive.
    NotDelivered,
}

/// A random UUID, which is the form of all ids in Lambda's APIs.
pub(super) fn new_id() -> String {
    uuid::Builder::from_random_bytes(fastrand::u128(..).to_le_bytes()).into_uuid().to_string()
}
