//! Messages as they are listed, without being received.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::topics::CopyOrigin;
use crate::triage::Decoded;

/// A page of messages. It may be short or empty, and still have a cursor.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct MessageList {
    /// The messages that match.
    pub messages: Vec<ListedMessage>,
    /// Where the next page begins; null on the last.
    pub cursor: Option<String>,
    /// How many messages the call scanned.
    pub looked_at: usize,
    /// With `order=newest`: the queue is too long to sort whole, so the pages leave messages out.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub partial: bool,
    /// How many messages the call read. The sum over all pages is the progress of a search.
    #[serde(default)]
    pub searched: usize,
    /// Messages in which `search` found nothing before it reached a limit of decoding. The rest of them may have the text.
    #[serde(default)]
    pub partly_searched: usize,
    /// In a search: the messages of the queue that are in the requested states.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub total: Option<u64>,
}

/// A message in a list.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ListedMessage {
    /// What every message has.
    #[serde(flatten)]
    pub message: Message,
    /// Its priority, unless that is 0.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub priority: Option<u8>,
    /// Of a copy that a subscription gave up. Shown together with the body or its prefix.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub origin: Option<CopyOrigin>,
    /// Of a message in an archive. Shown together with the body or its prefix.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub publish: Option<Publish>,
    /// As much of the decoded body as was requested, if it has an encoding.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub decoded: Option<Decoded>,
    /// The decoded values of the attributes that have an encoding, by name.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub decoded_attributes: BTreeMap<String, String>,
    /// Where `search` found its text: `body`, `decoded body`, `attribute NAME` or `metadata`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub found_in: Option<String>,
}

/// What an archive keeps of a publish, beside its body, attributes and tags.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Publish {
    /// The id that the publisher got, and that envelopes have.
    pub id: String,
    /// When it was published, in Unix milliseconds.
    pub timestamp_ms: u64,
    /// Its subject in SNS.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub subject: Option<String>,
    /// Its routing key in CMQ.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub routing_key: Option<String>,
}

/// A message in a queue.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Message {
    /// The id that CMQ clients see. It is too large for a JSON number.
    pub id: String,
    /// The id that SQS clients see.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub sqs_id: String,
    /// Names the message in other calls. It may change when a delay or a visibility timeout ends.
    #[serde(rename = "ref")]
    pub reference: String,
    /// The shard that has it.
    pub shard: u16,
    /// Its state.
    pub state: MessageState,
    /// When it was sent.
    pub sent_ms: u64,
    /// Its stored size.
    pub bytes: u32,
    /// How often it was received.
    pub receive_count: u32,
    /// When it was first received.
    pub first_received_ms: Option<u64>,
    /// In flight: when its visibility timeout ends.
    pub visible_again_ms: Option<u64>,
    /// Delayed: when its delay ends.
    pub due_ms: Option<u64>,
    /// Expired or discarded: when it went to the trash.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub removed_ms: Option<u64>,
    /// Its message group.
    pub group: Option<String>,
    /// The origin of a dead letter.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub given_up: Option<GivenUp>,
    /// As much of the body as was requested.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub body: Option<Body>,
    /// Shown together with the whole body.
    #[serde(flatten)]
    pub metadata: Metadata,
}

/// The state of a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum MessageState {
    /// A receive may get it.
    Ready,
    /// A consumer has it, or it waits for its retry.
    InFlight,
    /// Its delay has not ended.
    Delayed,
    /// A rewind can bring it back.
    Deleted,
    /// It is in the trash, because its retention has ended.
    Expired,
    /// It is in the trash, because a person has deleted it.
    Discarded,
}

/// How a message came into a dead-letter queue.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct GivenUp {
    /// The queue that it came from; null if that is deleted.
    pub by: Option<String>,
    /// `receive_count` or `time_to_live`.
    pub reason: String,
    /// When it moved.
    pub at_ms: u64,
}

/// The body of a message.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub enum Body {
    /// A body that is UTF-8.
    Text(String),
    /// A body in Base64. That of a new message must decode to UTF-8.
    Base64(String),
    /// In responses: why the body cannot be read.
    Damaged(String),
}

impl Default for Body {
    fn default() -> Self {
        Self::Text(String::new())
    }
}

/// What a message carries beside its body and its group.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Metadata {
    /// The attributes that its sender set.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub attributes: Vec<Attribute>,
    /// Its deduplication id in a FIFO queue.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub deduplication_id: Option<String>,
    /// Its `AWSTraceHeader`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub trace_header: Option<String>,
    /// The identity that sent it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sender: Option<String>,
    /// Its tags, if a CMQ topic published it.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub tags: Vec<String>,
}

/// A message attribute, with the rules of SQS.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Attribute {
    /// Its name.
    pub name: String,
    /// `String`, `Number` or `Binary`, and optionally a dot and a label.
    #[serde(rename = "type")]
    pub data_type: String,
    /// Its value; in Base64 if the type is `Binary`.
    pub value: String,
}
