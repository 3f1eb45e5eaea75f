//! Answers of the protocol: one JSON object, written in one go into one buffer.

pub(super) mod fields;
mod message;

use bytes::Bytes;
use cmq_cluster::types::{MessageId, QueueDescription, QueuePage, ReceivedMessage};
use cmq_engine::attributes::{AttributesPatch, QueueId};
use serde::Serialize;

use super::error::Error;

/// Bytes of an answer besides bodies and lists; rarely more, so that the buffer rarely grows.
const FIELDS_BYTES: usize = 256;
/// Bytes that one entry of a list needs besides its body.
const ENTRY_BYTES: usize = 384;
/// Bytes of an entry that is only the id of a message.
const ID_BYTES: usize = 33;

/// What a call came to.
#[derive(Debug)]
pub(super) enum Outcome {
    Done,
    /// The fields of a response about topics, as a JSON object.
    Fields(serde_json::Value),
    QueueCreated(QueueId),
    QueueChanged(QueueId, Box<AttributesPatch>),
    Queues(QueuePage),
    Queue(Box<QueueDescription>),
    Sent(MessageId),
    SentBatch(Vec<MessageId>),
    Received(ReceivedMessage),
    ReceivedBatch(Vec<ReceivedMessage>),
    /// Not all messages of a batch were deleted.
    NotDeleted {
        /// What the answer says as a whole.
        error: Error,
        /// The handles that were refused.
        failures: Vec<(String, Error)>,
    },
}

impl Outcome {
    /// What the answer says as a whole; None: all is well.
    pub(super) fn error(&self) -> Option<&Error> {
        match self {
            Self::NotDeleted { error, .. } => Some(error),
            _ => None,
        }
    }
}

/// Numbers that tie an answer to its request.
#[derive(Clone, Copy, Debug)]
pub(super) struct Ids {
    /// Made here, for logs and support.
    pub(super) request: u64,
    /// What the caller sent to find its call again; 0 for none.
    pub(super) client_request: u64,
}

/// Writes the answer to a call that came to something.
pub(super) fn outcome(ids: Ids, outcome: &Outcome) -> Bytes {
    match outcome {
        Outcome::Done => ended(begun(ids, 0)),
        Outcome::Fields(fields) => object(ids, None, ENTRY_BYTES, fields),
        Outcome::QueueCreated(id) => object(ids, None, 0, fields::QueueCreated::from(*id)),
        Outcome::QueueChanged(id, changes) => {
            object(ids, None, ENTRY_BYTES, fields::QueueChanged::from((*id, changes.as_ref())))
        }
        Outcome::Queues(page) => {
            object(ids, None, page.queues.len() * ENTRY_BYTES, fields::Queues::from(page))
        }
        Outcome::Queue(queue) => object(ids, None, 2 * ENTRY_BYTES, fields::Queue::from(queue.as_ref())),
        Outcome::Sent(id) => {
            let mut answer = begun(ids, 0);
            answer.push(b',');
            write_id(id, &mut answer);
            ended(answer)
        }
        Outcome::SentBatch(list) => {
            let mut answer = begun(ids, list.len() * ID_BYTES);
            write_list("msgList", list, write_id, &mut answer);
            ended(answer)
        }
        Outcome::Received(received) => {
            let mut answer = begun(ids, ENTRY_BYTES + received.body.len());
            answer.push(b',');
            message::write(received, &mut answer);
            ended(answer)
        }
        Outcome::ReceivedBatch(list) => {
            let bytes = list.iter().map(|message| ENTRY_BYTES + message.body.len()).sum();
            let mut answer = begun(ids, bytes);
            write_list("msgInfoList", list, message::write, &mut answer);
            ended(answer)
        }
        Outcome::NotDeleted { error, failures } => {
            let entries =
                fields::NotDeleted { error_list: failures.iter().map(fields::Failure::from).collect() };
            object(ids, Some(error), failures.len() * ENTRY_BYTES, entries)
        }
    }
}

/// Writes the answer to a call that was refused.
pub(super) fn refusal(ids: Ids, error: &Error) -> Bytes {
    object(ids, Some(error), 0, fields::Nothing {})
}

/// An answer of success up to where its fields begin, with room for so many bytes more. The answers to most calls go this
/// way, which takes a fraction of the time: it is what [`fields::Answer`] writes.
fn begun(ids: Ids, extra_bytes: usize) -> Vec<u8> {
    let mut answer = Vec::with_capacity(FIELDS_BYTES + extra_bytes);
    answer.extend_from_slice(br#"{"code":0,"message":"","requestId":""#);
    digits(ids.request, &mut answer);
    answer.extend_from_slice(br#"","clientRequestId":"#);
    digits(ids.client_request, &mut answer);
    answer
}

fn ended(mut answer: Vec<u8>) -> Bytes {
    answer.push(b'}');
    Bytes::from(answer)
}

/// Appends a field that is a list of objects, whose fields `write` appends.
fn write_list<T>(name: &str, list: &[T], write: impl Fn(&T, &mut Vec<u8>), out: &mut Vec<u8>) {
    out.extend_from_slice(b",\"");
    out.extend_from_slice(name.as_bytes());
    out.extend_from_slice(b"\":[");
    for (at, entry) in list.iter().enumerate() {
        out.extend_from_slice(if at == 0 { b"{" } else { b",{" });
        write(entry, out);
        out.push(b'}');
    }
    out.push(b']');
}

fn write_id(id: &MessageId, out: &mut Vec<u8>) {
    out.extend_from_slice(br#""msgId":""#);
    digits(id.0, out);
    out.push(b'"');
}

fn digits(number: u64, out: &mut Vec<u8>) {
    out.extend_from_slice(itoa::Buffer::new().format(number).as_bytes());
}

fn object(ids: Ids, error: Option<&Error>, extra_bytes: usize, fields: impl Serialize) -> Bytes {
    let answer = fields::Answer {
        code: error.map_or(0, |error| error.code),
        message: fields::Text(error),
        request_id: ids.request,
        client_request_id: ids.client_request,
        fields,
    };
    let mut buffer = Vec::with_capacity(FIELDS_BYTES + extra_bytes);
    serde_json::to_writer(&mut buffer, &answer).expect("memory takes every write, and every key is text");
    Bytes::from(buffer)
}

#[cfg(test)]
mod tests;
