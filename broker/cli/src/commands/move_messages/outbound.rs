//! `cmq move --to`: from this broker, by its admin API, to an SQS queue.

use std::cell::Cell;
use std::collections::BTreeSet;

use anyhow::{Context, Error, Result, anyhow, bail};
use cmq_admin::{
    AcknowledgeRequest, AcknowledgeResponse, Body, QueueDetails, QueueKind, ReceiveRequest, ReceiveResponse,
    ReceivedMessage, VisibilityRequest,
};
use serde::Serialize;
use serde_json::{Value, json};

use super::Move;
use super::batch::Outcomes;
use super::workers::Direction;
use crate::aws::Attributes;
use crate::aws::sqs::{Sqs, StaleHandle};
use crate::client::{ApiError, Client, Path, classify_repeatable};
use crate::retry::{Failure, Retry};

/// Bytes of a batch with several messages. SQS takes 1 MiB, but compatible servers may have its former limit.
const BATCH_BYTES_MAX: usize = 256 << 10;

pub(super) struct Outbound {
    source: Client,
    queue: String,
    source_retry: Retry,
    visibility_timeout: u32,
    destination: Sqs,
    url: String,
    is_fifo: bool,
    /// Whether both ends may still turn out to be one queue.
    may_loop: Cell<bool>,
}

impl Outbound {
    pub(super) fn new(
        command: &Move,
        source: Client,
        queue: &QueueDetails,
        destination: Sqs,
        url: String,
        attributes: &Attributes,
    ) -> Self {
        let created = (queue.created_ms / 1_000).to_string();
        Self {
            source,
            queue: command.queue.clone(),
            source_retry: command.aws.retry(),
            visibility_timeout: command.visibility_timeout,
            destination,
            url,
            is_fifo: queue.kind == QueueKind::Fifo,
            may_loop: Cell::new(attributes.get("CreatedTimestamp") == Some(created.as_str())),
        }
    }

    /// Calls the source with receipt handles. Such calls are idempotent, so a retry repeats all handles.
    async fn call_with_handles(&self, action: &str, request: &impl Serialize) -> Result<()> {
        let path = Path::new(["queues", self.queue.as_str(), action]);
        let attempt = async || {
            let response: AcknowledgeResponse =
                self.source.post_once(&path, request).await.map_err(classify_repeatable)?;
            match response.errors.into_iter().flatten().next() {
                None => Ok(()),
                Some(error) if error.code == "refused" => {
                    Err(Failure::Permanent(Error::new(ApiError(error)).context(StaleHandle)))
                }
                Some(error) => Err(classify_repeatable(ApiError(error).into())),
            }
        };
        self.source_retry.run(attempt).await
    }
}

impl Direction for Outbound {
    type Message = ReceivedMessage;

    const VISIBILITY_REMEDY: &'static str = "check that the broker is up";

    fn id(message: &ReceivedMessage) -> &str {
        &message.id
    }

    fn group(message: &ReceivedMessage) -> Option<&str> {
        message.group.as_deref()
    }

    fn source_retry(&self) -> &Retry {
        &self.source_retry
    }

    fn destination_retry(&self) -> &Retry {
        self.destination.retry()
    }

    fn destination(&self) -> &str {
        &self.url
    }

    async fn backlog(&self) -> Result<u64> {
        let path = Path::new(["queues", self.queue.as_str()]);
        let attempt = async || self.source.get::<QueueDetails>(&path).await.map_err(classify_repeatable);
        let queue = self.source_retry.run(attempt).await?;
        Ok(backlog(&queue))
    }

    async fn receive(
        &self,
        max: u16,
        wait_seconds: u32,
        visibility_timeout: u32,
    ) -> Result<Vec<ReceivedMessage>> {
        let path = Path::new(["queues", self.queue.as_str(), "receive"]);
        let request = ReceiveRequest {
            max: Some(max),
            wait_seconds: Some(wait_seconds),
            visibility_seconds: Some(visibility_timeout),
        };
        let attempt = async || {
            self.source.post_once::<ReceiveResponse>(&path, &request).await.map_err(classify_repeatable)
        };
        let response = self.source_retry.run(attempt).await?;
        Ok(response.messages)
    }

    async fn change_visibility(&self, messages: &[&ReceivedMessage], seconds: u32) -> Result<()> {
        let request = VisibilityRequest { receipt_handles: handles(messages), visibility_seconds: seconds };
        self.call_with_handles("visibility", &request).await
    }

    /// A restored queue has the name and age of its original, but refuses its receipt handles.
    async fn refuse_loop(&self, message: &ReceivedMessage) -> Result<(), Failure> {
        if !self.may_loop.get() {
            return Ok(());
        }
        let probe =
            self.destination.accepts_handle(&self.url, &message.receipt_handle, self.visibility_timeout);
        let is_source = probe.await.map_err(|failure| match failure {
            Failure::Permanent(error) => {
                Failure::Permanent(error.context("cannot check whether the destination is the source"))
            }
            transient @ Failure::Transient(_) => transient,
        })?;
        if is_source {
            return Err(anyhow!("source and destination are the same queue").into());
        }
        self.may_loop.set(false);
        Ok(())
    }

    async fn send_once<'a>(
        &self,
        messages: &[&'a ReceivedMessage],
    ) -> Result<Outcomes<'a, ReceivedMessage>, Failure> {
        let (batch, entries) = next_batch(messages, self.is_fifo)?;
        let outcomes = self.destination.send_once(&self.url, entries).await?;
        Ok(batch.into_iter().zip(outcomes).collect())
    }

    async fn delete(&self, messages: &[&ReceivedMessage]) -> Result<()> {
        self.call_with_handles("acknowledge", &AcknowledgeRequest { receipt_handles: handles(messages) })
            .await
    }
}

/// Messages of a queue in all states.
pub(super) fn backlog(queue: &QueueDetails) -> u64 {
    queue.counts.ready + queue.counts.in_flight + queue.counts.delayed
}

fn handles(messages: &[&ReceivedMessage]) -> Vec<String> {
    messages.iter().map(|message| message.receipt_handle.clone()).collect()
}

/// The messages of the next `SendMessageBatch`, and their entries. Fails if SQS can never take the first of `pending`.
///
/// SQS may refuse one entry and store the next, so a batch has only the first pending message of each FIFO group.
fn next_batch<'a>(
    pending: &[&'a ReceivedMessage],
    is_fifo: bool,
) -> Result<(Vec<&'a ReceivedMessage>, Vec<Value>)> {
    let (mut batch, mut entries, mut groups, mut bytes) = (Vec::new(), Vec::new(), BTreeSet::new(), 0);
    for &message in pending {
        if is_fifo && !groups.insert(&message.group) {
            continue;
        }
        let entry = entry(message, is_fifo);
        // The JSON of an entry is longer than what SQS counts of it.
        bytes += entry.as_ref().map_or(0, |entry| entry.to_string().len());
        if !batch.is_empty() && (entry.is_err() || bytes > BATCH_BYTES_MAX) {
            break;
        }
        entries.push(entry.context("it needs `cmq edit` or `cmq delete`")?);
        batch.push(message);
    }
    Ok((batch, entries))
}

fn entry(message: &ReceivedMessage, is_fifo: bool) -> Result<Value> {
    let Body::Text(body) = &message.body else { bail!("its body is not text") };
    // A server might replace such a character, or refuse the whole batch without naming the message.
    if let Some(character) = body.chars().find(|&character| !is_allowed_by_sqs(character)) {
        bail!("SQS does not allow the character U+{:04X} in its body", u32::from(character));
    }
    let mut entry = json!({ "MessageBody": body });
    for attribute in &message.metadata.attributes {
        let field = if attribute.data_type.starts_with("Binary") { "BinaryValue" } else { "StringValue" };
        entry["MessageAttributes"][attribute.name.as_str()] =
            json!({ "DataType": attribute.data_type, field: attribute.value });
    }
    if let Some(header) = &message.metadata.trace_header {
        entry["MessageSystemAttributes"]["AWSTraceHeader"] =
            json!({ "DataType": "String", "StringValue": header });
    }
    if let Some(group) = &message.group {
        entry["MessageGroupId"] = json!(group);
    }
    if is_fifo {
        // Unlike the producer's deduplication id, the message id is never reused. It stays the same in a redelivery.
        entry["MessageDeduplicationId"] = json!(message.sqs_id);
    } else {
        // The message has already waited at the source.
        entry["DelaySeconds"] = json!(0);
    }
    Ok(entry)
}

fn is_allowed_by_sqs(character: char) -> bool {
    matches!(character, '\t' | '\n' | '\r' | ' '..='\u{fffd}' | '\u{10000}'..)
}
