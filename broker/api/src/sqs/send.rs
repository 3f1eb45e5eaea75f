//! `SendMessage` and `SendMessageBatch`.

use std::time::Duration;

use cmq_cluster::types::{MessageId, Outgoing, ServiceError};
use cmq_cluster::uuid::Uuids;
use cmq_engine::attributes::QueueKind;
use cmq_engine::catalogue::QueueEntry;
use cmq_engine::head::{Attribute, AttributeValue, MessageHead};
use cmq_queues::send::content_id;
use serde::{Deserialize, Serialize};

use super::batch::{self, BatchAnswer, Entries};
use super::error::{Error, Kind};
use super::extra::Extra;
use super::message::{self, GivenValues};
use super::value::{Integer, is_allowed, unchecked_text};
use super::{Client, Context, TRACE_BYTES_MAX, completion, digest};

const DELAY_SECONDS_MAX: u64 = 900;
/// Bytes of a batch's bodies and attributes at most, whatever a queue allows for one message.
const BATCH_BYTES_MAX: usize = 1 << 20;
const ID_CHARS_MAX: usize = 128;
const TRACE_NAME: &str = "AWSTraceHeader";
const NOT_FOR_THIS_KIND: &str = "The request includes a parameter that is not valid for this queue type.";

/// A message to send, alone or as the entry of a batch.
#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct SendMessage {
    queue_url: Option<String>,
    id: Option<String>,
    #[serde(deserialize_with = "unchecked_text")]
    message_body: Option<String>,
    delay_seconds: Option<Integer>,
    message_attributes: Option<GivenValues>,
    message_system_attributes: Option<GivenValues>,
    message_deduplication_id: Option<String>,
    message_group_id: Option<String>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct SendMessageBatch {
    queue_url: Option<String>,
    entries: Option<Entries<SendMessage>>,
}

/// A message that was stored.
#[derive(Debug, Serialize)]
#[serde(rename_all = "PascalCase")]
pub(super) struct Sent {
    #[serde(rename = "MD5OfMessageBody")]
    body_digest: String,
    #[serde(flatten)]
    digests: Digests,
    message_id: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    sequence_number: Option<String>,
}

/// By which the sender sees that the attributes arrived as they were sent.
#[derive(Debug, Serialize)]
struct Digests {
    #[serde(rename = "MD5OfMessageAttributes", skip_serializing_if = "Option::is_none")]
    attributes: Option<String>,
    #[serde(rename = "MD5OfMessageSystemAttributes", skip_serializing_if = "Option::is_none")]
    system_attributes: Option<String>,
}

impl SendMessage {
    pub(super) async fn serve(mut self, context: &mut Context<'_>) -> Result<Sent, Error> {
        let queue = context.queue(self.queue_url.take().as_deref()).await?;
        self.check_fifo(&queue)?;
        let (message, finished, digests) = self.read(&queue, &context.client)?;
        let body_digest = digest::of_body(&message.body);
        // Nothing may fail after the message is stored.
        let uuids = context.service.cluster().uuids()?;
        if let Some(handle) = finished {
            let id = context.service.queues().complete_and_send(&queue.name, &handle, message).await?;
            return Ok(Sent::new(body_digest, digests, id, &uuids, &queue));
        }
        let sent = context.service.queues().send(&queue.name, vec![message]).await?;
        let id = sent.into_iter().next().ok_or(ServiceError::Unknown)?;
        Ok(Sent::new(body_digest, digests, id, &uuids, &queue))
    }

    /// Checks what every message of a FIFO queue needs.
    fn check_fifo(&self, queue: &QueueEntry) -> Result<(), Error> {
        if queue.attributes.kind == QueueKind::Standard {
            return Ok(());
        }
        if self.message_group_id.is_none() {
            return Err(Error::lacking("MessageGroupId"));
        }
        if self.message_deduplication_id.is_none() && !queue.attributes.content_based_deduplication {
            let text = "The queue should either have ContentBasedDeduplication enabled or MessageDeduplicationId provided \
                        explicitly";
            return Err(Error::invalid_parameter(text));
        }
        Ok(())
    }

    /// Reads a message for a queue, and the handle of the one that it follows.
    ///
    /// # Errors
    /// Something of it is lacking, malformed, or not for queues of this kind.
    fn read(
        self,
        queue: &QueueEntry,
        client: &Client,
    ) -> Result<(Outgoing, Option<Box<str>>, Digests), Error> {
        let body =
            self.message_body.filter(|body| !body.is_empty()).ok_or_else(|| Error::lacking("MessageBody"))?;
        if !is_allowed(&body) {
            let text = "Invalid characters found. Valid unicode characters are \
                        #x9 | #xA | #xD | #x20 to #xD7FF | #xE000 to #xFFFD | #x10000 to #x10FFFF";
            return Err(Error::new(Kind::InvalidMessageContents, text));
        }
        let is_fifo = queue.attributes.kind != QueueKind::Standard;
        let mut attributes = message::read(self.message_attributes)?;
        let system_attributes = system_attributes(self.message_system_attributes)?;
        let digests = Digests {
            attributes: digest::of_attributes(&attributes),
            system_attributes: digest::of_attributes(&system_attributes),
        };
        let extra = Extra::take(&mut attributes, queue.attributes.kind, self.message_group_id.as_deref())?;
        let finished = completion::take_handle(&mut attributes)?;
        let trace = system_attributes.into_iter().find_map(|attribute| match attribute.value {
            AttributeValue::Text(text) => Some(text),
            AttributeValue::Binary(_) => None,
        });
        let deduplication_id = match self.message_deduplication_id {
            Some(id) if !is_fifo => {
                return Err(Error::invalid(id, "MessageDeduplicationId", NOT_FOR_THIS_KIND));
            }
            Some(id) => Some(checked_id("MessageDeduplicationId", id)?),
            None => queue.attributes.content_based_deduplication.then(|| content_id(body.as_bytes()).into()),
        };
        let group = self.message_group_id.map(|id| checked_id("MessageGroupId", id)).transpose()?;
        let head = MessageHead {
            attributes,
            group,
            deduplication_id: deduplication_id.filter(|_| is_fifo),
            sender: client.key.as_ref().map(|key| key.sender().into()),
            trace: trace.or_else(|| client.trace.clone()),
            ..MessageHead::default()
        };
        let delay = extra.delay.or(delay(self.delay_seconds, is_fifo)?);
        let head = (head != MessageHead::default()).then(|| Box::new(head));
        Ok((Outgoing { body: body.into(), delay, priority: extra.priority, head }, finished, digests))
    }

    /// Bytes that count against the limit of a batch.
    fn size(&self) -> usize {
        self.message_body.as_ref().map_or(0, String::len)
            + self.message_attributes.as_ref().map_or(0, message::size)
    }
}

impl SendMessageBatch {
    pub(super) async fn serve(self, context: &mut Context<'_>) -> Result<BatchAnswer<Sent>, Error> {
        let queue = context.queue(self.queue_url.as_deref()).await?;
        let entries = batch::check(self.entries, "SendMessage", |entry| entry.id.take())?;
        let size: usize = entries.iter().map(|(_, entry)| entry.size()).sum();
        if size > BATCH_BYTES_MAX {
            let text = format!(
                "Batch requests cannot be longer than {BATCH_BYTES_MAX} bytes. You have sent {size} bytes."
            );
            return Err(Error::new(Kind::BatchRequestTooLong, text));
        }
        for (_, entry) in &entries {
            let check = entry.check_fifo(&queue);
            check.map_err(|error| Error { kind: Kind::InvalidParameterValue, ..error })?;
        }
        let (read, messages) = batch::read(entries, |entry| {
            let (message, finished, digests) = entry.read(&queue, &context.client)?;
            completion::refuse_in_batch(finished.as_deref())?;
            Ok((message, digests))
        });
        let (messages, digests): (Vec<_>, Vec<_>) = messages.into_iter().unzip();
        if messages.is_empty() {
            return read.answer([]);
        }
        let uuids = context.service.cluster().uuids()?;
        let body_digests = digest::of_bodies(messages.iter().map(|message| &message.body[..]));
        let stored = context.service.queues().send_each(&queue.name, messages).await?;
        let sent =
            stored.into_iter().zip(body_digests).zip(digests).map(|((stored, body_digest), digests)| {
                let message = stored.map_err(of_entry)?;
                Ok(Sent::new(body_digest, digests, message, &uuids, &queue))
            });
        read.answer(sent).map(|answer| answer.audited(context.service))
    }
}

impl Sent {
    fn new(
        body_digest: String,
        digests: Digests,
        message: MessageId,
        uuids: &Uuids,
        queue: &QueueEntry,
    ) -> Self {
        let is_fifo = queue.attributes.kind != QueueKind::Standard;
        let sequence_number = is_fifo.then(|| sequence_number(message));
        Self { body_digest, digests, message_id: uuids.of(message), sequence_number }
    }
}

/// Reads system attributes; there is one.
fn system_attributes(values: Option<GivenValues>) -> Result<Vec<Attribute>, Error> {
    let attributes = message::read(values)?;
    if attributes.iter().any(|attribute| attribute.value.bytes().len() > TRACE_BYTES_MAX) {
        return Err(Error::invalid_parameter(format!("{TRACE_NAME} can have {TRACE_BYTES_MAX} bytes.")));
    }
    match attributes
        .iter()
        .find(|attribute| &*attribute.name != TRACE_NAME || &*attribute.data_type != "String")
    {
        None => Ok(attributes),
        Some(other) => {
            let reason = format!("only {TRACE_NAME} of type String is allowed.");
            Err(Error::invalid(&other.name, "MessageSystemAttributes", reason))
        }
    }
}

/// An id of a message, a group or an attempt.
pub(crate) fn checked_id(name: &str, id: String) -> Result<Box<str>, Error> {
    if (1..=ID_CHARS_MAX).contains(&id.len()) && id.bytes().all(|character| character.is_ascii_graphic()) {
        return Ok(id.into());
    }
    let reason = format!(
        "{name} can only include alphanumeric and punctuation characters. 1 to {ID_CHARS_MAX} in length."
    );
    Err(Error::invalid(id, name, reason))
}

fn delay(seconds: Option<Integer>, is_fifo: bool) -> Result<Option<Duration>, Error> {
    const NAME: &str = "DelaySeconds";
    match seconds {
        None => Ok(None),
        // The delay of a FIFO queue is one for all its messages.
        Some(Integer(0)) if is_fifo => Ok(None),
        Some(Integer(seconds)) if is_fifo => {
            let reason = "The request include parameter that is not valid for this queue type.";
            Err(Error::invalid(seconds, NAME, reason))
        }
        Some(Integer(seconds)) => match u64::try_from(seconds) {
            Ok(seconds) if seconds <= DELAY_SECONDS_MAX => Ok(Some(Duration::from_secs(seconds))),
            _ => Err(Error::invalid(
                seconds,
                NAME,
                format!("DelaySeconds must be >= 0 and <= {DELAY_SECONDS_MAX}."),
            )),
        },
    }
}

/// The hosted service has other words for an entry that is too large than for a message.
fn of_entry(error: ServiceError) -> Error {
    let is_too_large = matches!(error, ServiceError::MessageTooLarge { .. });
    let error = Error::from(error);
    if !is_too_large {
        return error;
    }
    Error { text: error.text.replace("are invalid", "cannot be validated").into(), ..error }
}

/// The place of a message among those of its group, which all lie on one shard.
pub(super) fn sequence_number(message: MessageId) -> String {
    format!("{:020}", message.0)
}
