//! Stores the messages of a move or a load, and waits while the queue cannot take them.

use anyhow::{Result, ensure};
use cmq_admin::{Attribute, Body, MessageList, NewMessage, SendRequest, SendResponse, SendResult};

use crate::aws::sqs;
use crate::client::{ApiError, Client, Path, classify_repeatable};
use crate::retry::{Failure, Retry};

/// Bytes of messages in one send. JSON escapes can double them, and a request has at most 16 MiB.
const SEND_BYTES_MAX: usize = 6 << 20;

/// A message from elsewhere.
pub(crate) trait Storable {
    /// The bytes of its body and attributes, or more.
    fn size(&self) -> usize;

    /// Returns the same each time, so that a FIFO queue deduplicates a repeated send.
    fn to_message(&self, is_fifo: bool) -> NewMessage;
}

pub(crate) struct Destination<'a> {
    client: Client,
    queue: &'a str,
    is_fifo: bool,
    retry: Retry,
}

impl<'a> Destination<'a> {
    pub(crate) fn new(client: Client, queue: &'a str, is_fifo: bool, retry: Retry) -> Self {
        Self { client, queue, is_fifo, retry }
    }

    pub(crate) fn queue(&self) -> &str {
        self.queue
    }

    pub(crate) fn retry(&self) -> &Retry {
        &self.retry
    }

    /// URLs cannot tell whether both ends are one queue, but the id of a received message can.
    pub(crate) async fn refuse_loop(&self, message: &sqs::Message) -> Result<()> {
        let path = Path::new(["queues", self.queue, "messages"])
            .with("state", "in_flight")
            .with("id", &message.message_id);
        // The broker may refuse the id of a foreign server as malformed. Other errors recur at the send.
        let Ok(page) = self.client.get::<MessageList>(&path).await else { return Ok(()) };
        let is_here = page.messages.iter().any(|found| found.message.sqs_id == message.message_id);
        ensure!(!is_here, "source and destination are the same queue");
        Ok(())
    }

    /// Stores the messages in order, and takes them out of `pending`.
    pub(crate) async fn store(&self, pending: &mut Vec<&impl Storable>) -> Result<()> {
        self.retry.run(async || self.send(pending).await).await
    }

    async fn send(&self, pending: &mut Vec<&impl Storable>) -> Result<(), Failure> {
        while !pending.is_empty() {
            let outcomes = self.send_once(pending).await?;
            let mut stored = outcomes.iter().map(Result::is_ok);
            pending.retain(|_| stored.next() != Some(true));
            outcomes.into_iter().collect::<Result<(), _>>()?;
        }
        Ok(())
    }

    /// Sends the first messages in one call, and returns their outcomes. The broker stores no message of a FIFO group behind one that
    /// it refuses, so sending the rest again keeps the order.
    pub(crate) async fn send_once(
        &self,
        messages: &[&impl Storable],
    ) -> Result<Vec<Result<(), Failure>>, Failure> {
        let path = Path::new(["queues", self.queue, "messages"]);
        let largest = messages.iter().map(|message| message.size()).fold(1, usize::max);
        let part = messages.iter().take((SEND_BYTES_MAX / largest).max(1));
        let request =
            SendRequest { messages: part.map(|message| message.to_message(self.is_fifo)).collect() };
        let SendResponse { results } =
            self.client.post_once(&path, &request).await.map_err(classify_repeatable)?;
        let outcomes = results.into_iter().map(|result| match result {
            SendResult::Sent(_) => Ok(()),
            SendResult::Error(error) => Err(classify_repeatable(ApiError(error).into())),
        });
        Ok(outcomes.collect())
    }
}

impl Storable for sqs::Message {
    fn size(&self) -> usize {
        self.bytes()
    }

    fn to_message(&self, is_fifo: bool) -> NewMessage {
        let attributes = self.message_attributes.iter().map(|(name, attribute)| Attribute {
            name: name.clone(),
            data_type: attribute.data_type.clone(),
            value: attribute.value().to_owned(),
        });
        NewMessage {
            body: Body::Text(self.body.clone()),
            attributes: attributes.collect(),
            group: self.group().map(String::from),
            // Producers may reuse a deduplication id after five minutes. A move brings such messages close together, and
            // the later one would be dropped. The message id is unique, and stays the same when a batch is redelivered.
            deduplication_id: is_fifo.then(|| self.message_id.clone()),
            // The message has already waited at the source. FIFO messages cannot override the delay of their queue.
            delay_seconds: (!is_fifo).then_some(0),
            trace_header: self.trace_header().map(String::from),
            ..NewMessage::default()
        }
    }
}
