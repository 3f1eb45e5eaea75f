//! The calls of a consumer: receive, extend the lease, and delete.

use std::cell::Cell;
use std::time::Duration;

use anyhow::{Context, Error, Result, anyhow};
use http::Uri;
use tokio::time::{Instant, sleep_until, timeout_at};

use crate::aws::sqs::{Message, Sqs, StaleHandle};
use crate::aws::{self, Attributes};
use crate::terminal::note;

const VISIBILITY_TIMEOUT: &str = "VisibilityTimeout";
/// A stop waits for the open poll, because a cancelled one may have received messages.
const WAIT_SECONDS: u32 = 5;
/// Leaves time to extend the lease in a queue whose visibility timeout is shorter.
const LEASE_SECONDS_MIN: u32 = 3;
/// The server refuses to hide a message for more than 12 hours after its receive.
const HIDDEN_SECONDS_MAX: u32 = 12 * 3_600 - 60;
/// How long the queue's visibility timeout is used before it is read again.
const ATTRIBUTES_AGE_MAX: Duration = Duration::from_secs(4);

pub(super) struct Queue {
    sqs: Sqs,
    url: String,
    is_fifo: Cell<bool>,
    lease_seconds: Cell<u32>,
    read_at: Cell<Instant>,
}

/// The messages of one receive.
pub(super) struct Batch {
    pub(super) messages: Vec<Message>,
    lease_seconds: u32,
}

impl Queue {
    /// Makes no call. [`Self::open`] must come before a receive.
    pub(super) fn new(url: &Uri, options: &aws::Options) -> Result<Self> {
        Ok(Self {
            sqs: Sqs::of_queue(url, options)?,
            url: url.to_string(),
            is_fifo: false.into(),
            lease_seconds: LEASE_SECONDS_MIN.into(),
            read_at: Instant::now().into(),
        })
    }

    /// Waits for the broker, and returns the queue's ARN.
    pub(super) async fn open(&self) -> Result<String> {
        let attributes = self.sqs.attributes(&self.url).await?;
        self.is_fifo.set(attributes.is_true("FifoQueue"));
        self.adopt_visibility_timeout(&attributes)?;
        Ok(attributes.get("QueueArn").context("the queue has no QueueArn")?.to_owned())
    }

    fn adopt_visibility_timeout(&self, attributes: &Attributes) -> Result<()> {
        let seconds = attributes.number(VISIBILITY_TIMEOUT)?.unwrap_or_default();
        self.lease_seconds.set(u32::try_from(seconds)?.max(LEASE_SECONDS_MIN));
        Ok(())
    }

    pub(super) fn url(&self) -> &str {
        &self.url
    }

    pub(super) fn name(&self) -> &str {
        aws::resource_name(&self.url)
    }

    pub(super) fn is_fifo(&self) -> bool {
        self.is_fifo.get()
    }

    /// Lets an outage delay a stop only briefly.
    pub(super) fn shorten_retries(&self) {
        self.sqs.retry().shorten();
    }

    pub(super) async fn receive(&self, max: u16) -> Result<Batch> {
        if self.read_at.get().elapsed() > ATTRIBUTES_AGE_MAX {
            // The time is set before the call, so that only one worker makes it.
            self.read_at.set(Instant::now());
            self.adopt_visibility_timeout(
                &self.sqs.named_attributes(&self.url, &[VISIBILITY_TIMEOUT]).await?,
            )?;
        }
        let lease_seconds = self.lease_seconds.get();
        let messages = self.sqs.receive(&self.url, max, WAIT_SECONDS, lease_seconds).await?;
        Ok(Batch { messages, lease_seconds })
    }

    /// Extends the lease of a batch that has just been received, each time that a third of it has passed. Returns only once it is lost.
    pub(super) async fn extend_lease(&self, batch: &Batch) -> Error {
        let (messages, received) = (Vec::from_iter(&batch.messages), Instant::now());
        let (mut since, mut seconds) = (received, batch.lease_seconds);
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
