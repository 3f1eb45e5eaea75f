//! `cmq move --from`: from an SQS queue to this broker.

use std::cell::Cell;

use anyhow::Result;

use super::batch::Outcomes;
use super::workers::Direction;
use crate::aws::Attributes;
use crate::aws::sqs::{Counts, Message, Sqs};
use crate::destination::Destination;
use crate::retry::{Failure, Retry};

pub(super) struct Inbound<'a> {
    source: Sqs,
    url: String,
    destination: Destination<'a>,
    /// Whether both ends may still turn out to be one queue.
    may_loop: Cell<bool>,
}

impl<'a> Inbound<'a> {
    pub(super) fn new(source: Sqs, url: String, destination: Destination<'a>) -> Self {
        Self { source, url, destination, may_loop: Cell::new(true) }
    }
}

impl Direction for Inbound<'_> {
    type Message = Message;

    const VISIBILITY_REMEDY: &'static str = "allow sqs:ChangeMessageVisibility";

    fn id(message: &Message) -> &str {
        &message.message_id
    }

    fn group(message: &Message) -> Option<&str> {
        message.group()
    }

    fn source_retry(&self) -> &Retry {
        self.source.retry()
    }

    fn destination_retry(&self) -> &Retry {
        self.destination.retry()
    }

    fn destination(&self) -> &str {
        self.destination.queue()
    }

    async fn backlog(&self) -> Result<u64> {
        backlog(&self.source.attributes(&self.url).await?)
    }

    async fn receive(&self, max: u16, wait_seconds: u32, visibility_timeout: u32) -> Result<Vec<Message>> {
        self.source.receive(&self.url, max, wait_seconds, visibility_timeout).await
    }

    async fn change_visibility(&self, messages: &[&Message], seconds: u32) -> Result<()> {
        self.source.change_visibility(&self.url, messages, seconds).await
    }

    async fn refuse_loop(&self, message: &Message) -> Result<(), Failure> {
        if self.may_loop.get() {
            self.destination.refuse_loop(message).await?;
        }
        Ok(())
    }

    async fn send_once<'a>(&self, messages: &[&'a Message]) -> Result<Outcomes<'a, Message>, Failure> {
        let outcomes = self.destination.send_once(messages).await?;
        if outcomes.iter().any(Result::is_ok) {
            self.may_loop.set(false);
        }
        Ok(messages.iter().copied().zip(outcomes).collect())
    }

    async fn delete(&self, messages: &[&Message]) -> Result<()> {
        self.source.delete(&self.url, messages).await
    }
}

/// Messages of an SQS queue in all states.
pub(super) fn backlog(attributes: &Attributes) -> Result<u64> {
    Ok(Counts::of(attributes)?.total())
}
