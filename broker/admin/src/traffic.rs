//! Sending, receiving and publishing, for people and tools that have no access key.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::{Attribute, Body, ErrorDetail, Metadata};

/// Messages to send. If one is invalid, none is stored.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct SendRequest {
    /// 1 to 16. Those of one FIFO group are stored in this order, up to the first that fails.
    pub messages: Vec<NewMessage>,
}

/// A message to send.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct NewMessage {
    /// Not empty.
    pub body: Body,
    /// At most 10.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub attributes: Vec<Attribute>,
    /// Its message group. A FIFO queue needs one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub group: Option<String>,
    /// For a FIFO queue. Without it, only content-based deduplication applies.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub deduplication_id: Option<String>,
    /// For a standard queue. Default: the delay of the queue.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub delay_seconds: Option<u32>,
    /// Its `AWSTraceHeader`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub trace_header: Option<String>,
    /// 0 to 9, for a message without a group. Higher ones are received first. Default: 0.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub priority: Option<u8>,
    /// Its CMQ tags; at most 5.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub tags: Vec<String>,
}

/// The outcome of a send.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct SendResponse {
    /// One for each message, in order.
    pub results: Vec<SendResult>,
}

/// The outcome for one message.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub enum SendResult {
    /// It is durable.
    Sent(Sent),
    /// It was refused. With the code `unknown`, it may be stored.
    Error(ErrorDetail),
}

/// A message that was stored.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Sent {
    /// The id that CMQ clients see.
    pub id: String,
    /// The id that SQS clients see.
    pub sqs_id: String,
}

/// A receive, which counts like that of any consumer.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct ReceiveRequest {
    /// 1 to 16 messages. Default: 1.
    pub max: Option<u16>,
    /// How long to wait for the first one, at most 20. Default: 0.
    pub wait_seconds: Option<u32>,
    /// How long they are hidden. Default: the visibility timeout of the queue.
    pub visibility_seconds: Option<u32>,
}

/// The outcome of a receive.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ReceiveResponse {
    /// Empty if none was ready.
    pub messages: Vec<ReceivedMessage>,
}

/// A message that is now in flight.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ReceivedMessage {
    /// The id that CMQ clients see.
    pub id: String,
    /// The id that SQS clients see.
    pub sqs_id: String,
    /// Acknowledges this delivery.
    pub receipt_handle: String,
    /// The whole body.
    pub body: Body,
    /// Its message group.
    pub group: Option<String>,
    /// When it was sent.
    pub sent_ms: u64,
    /// How often it was received, this time included.
    pub receive_count: u32,
    /// When its visibility timeout ends.
    pub visible_again_ms: u64,
    /// What else it carries.
    #[serde(flatten)]
    pub metadata: Metadata,
}

/// Received messages to delete.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct AcknowledgeRequest {
    /// 1 to 16.
    pub receipt_handles: Vec<String>,
}

/// A new visibility timeout for received messages.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct VisibilityRequest {
    /// 1 to 16.
    pub receipt_handles: Vec<String>,
    /// How long they are hidden from now, up to 12 hours after the receive. 0 ends the timeout.
    pub visibility_seconds: u32,
}

/// The outcome of an acknowledgement, or of a change of visibility.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct AcknowledgeResponse {
    /// One for each handle, in order; null if it is done, or the message was already deleted.
    pub errors: Vec<Option<ErrorDetail>>,
}

/// A message to publish.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct PublishRequest {
    /// Not empty.
    pub body: Body,
    /// Shown in SNS envelopes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub subject: Option<String>,
    /// At most 10.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub attributes: Vec<Attribute>,
    /// Its message group. A FIFO topic needs one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub group: Option<String>,
    /// For a FIFO topic. Without it, only content-based deduplication applies.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub deduplication_id: Option<String>,
    /// For subscriptions that filter by tags; at most 5.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub tags: Vec<String>,
    /// For subscriptions that filter by binding keys.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub routing_key: Option<String>,
}

/// A message that was published.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct PublishResponse {
    /// The id that subscribers see.
    pub id: String,
    /// How many subscriptions get it.
    pub matched: usize,
}
