//! The calls of a consumer: receive, extend the lease, and delete.

use std::time::Duration;

use anyhow::{Context, Error, Result, anyhow};
use http::Uri;
use tokio::time::{Instant, sleep_until, timeout_at};

use crate::aws;
use crate::aws::sqs::{Message, Sqs, StaleHandle};
use crate::terminal::note;

/// A stop waits for the open poll, because a cancelled one may have received messages.
const WAIT_SECONDS: u32 = 5;
/// Leaves time to extend the lease in a queue whose visibility timeout is shorter.
const LEASE_SECONDS_MIN: u32 = 3;
/// The server refuses to hide a message for more than 12 hours after its receive.
const HIDDEN_SECONDS_MAX: u32 = 12 * 3_600 - 60;

pub(super) struct Queue {
    sqs: Sqs,
    url: String,
    arn: String,
    is_fifo: bool,
    lease_seconds: u32,
}

impl Queue {
    pub(super) async fn open(url: &Uri, options: &aws::Options) -> Result<Self> {
        let (sqs, url) = (Sqs::of_queue(url, options)?, url.to_string());
        let attributes = sqs.attributes(&url).await?;
        let visibility_timeout = attributes.number("VisibilityTimeout")?.unwrap_or_default();
        Ok(Self {
            arn: attributes.get("QueueArn").context("the queue has no QueueArn")?.to_owned(),
            is_fifo: attributes.is_true("FifoQueue"),
            lease_seconds: u32::try_from(visibility_timeout)?.max(LEASE_SECONDS_MIN),
            sqs,
            url,
        })
    }

    pub(super) fn arn(&self) -> &str {
        &self.arn
    }

    pub(super) fn name(&self) -> &str {
        aws::resource_name(&self.url)
    }

    pub(super) fn is_fifo(&self) -> bool {
        self.is_fifo
    }

    /// Lets an outage delay a stop only briefly.
    pub(super) fn shorten_retries(&self) {
        self.sqs.retry().shorten();
    }

    pub(super) async fn receive(&self, max: u16) -> Result<Vec<Message>> {
        self.sqs.receive(&self.url, max, WAIT_SECONDS, self.lease_seconds).await
    }

    /// Extends the lease of a batch that has just been received, each time that a third of it has passed. Returns only once it is lost.
    pub(super) async fn extend_lease(&self, batch: &[Message]) -> Error {
        let (messages, received) = (Vec::from_iter(batch), Instant::now());
        let (mut since, mut seconds) = (received, self.lease_seconds);
        loop {
            let lease = Duration::from_secs(seconds.into());
            let end = since + lease;
            sleep_until(since + lease / 3).await;
            since = Instant::now();
            let elapsed = u32::try_from((since - received).as_secs()).unwrap_or(u32::MAX);
            seconds = seconds.min(HIDDEN_SECONDS_MAX.saturating_sub(elapsed));
            match timeout_at(end, self.sqs.change_visibility(&self.url, &messages, seconds)).await {
                Ok(Ok(())) => {}
                // Within the lease, no other worker has such a message: it is gone, perhaps by the handler's own delete.
                Ok(Err(error)) if error.is::<StaleHandle>() && Instant::now() < end => {}
                Ok(Err(error)) => return error,
                Err(_) => return anyhow!("the broker did not extend it in time"),
            }
        }
    }

    pub(super) async fn delete(&self, messages: &[&Message]) -> Result<()> {
        match self.sqs.delete(&self.url, messages).await {
            Err(error) if error.is::<StaleHandle>() => {
                note(format_args!("warning: a message that was handled may be delivered again: {error:#}"));
                Ok(())
            }
            result => result.context("messages were handled, but cannot be deleted"),
        }
    }

    /// Gives a batch to other workers at once. If that fails, they get it when the lease ends.
    pub(super) async fn release(&self, batch: &[Message]) {
        _ = self.sqs.change_visibility(&self.url, &Vec::from_iter(batch), 0).await;
    }
}
