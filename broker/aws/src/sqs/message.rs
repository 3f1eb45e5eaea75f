//! A message as SQS delivers it.

use std::collections::BTreeMap;

use serde::Deserialize;

use super::or_default;
use crate::Attributes;

/// One delivery of a message.
#[derive(Clone, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct Message {
    /// The same in each delivery.
    pub message_id: String,
    /// The text that was sent.
    pub body: String,
    /// What the server adds, such as `SentTimestamp`.
    #[serde(default, deserialize_with = "or_default")]
    pub attributes: Attributes,
    /// What the producer has added.
    #[serde(default, deserialize_with = "or_default")]
    pub message_attributes: BTreeMap<String, MessageAttribute>,
    /// Deletes or hides the message, while this delivery lasts.
    pub receipt_handle: String,
    /// In hexadecimal, and not verified.
    #[serde(rename = "MD5OfBody")]
    pub md5_of_body: Option<String>,
    /// In hexadecimal, and not verified.
    #[serde(rename = "MD5OfMessageAttributes")]
    pub md5_of_message_attributes: Option<String>,
}

/// An attribute that a producer has set.
#[derive(Clone, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct MessageAttribute {
    /// `String`, `Number` or `Binary`, perhaps with a suffix.
    pub data_type: String,
    string_value: Option<String>,
    binary_value: Option<String>,
}

impl Message {
    /// The id of its message group.
    pub fn group(&self) -> Option<&str> {
        self.attributes.get("MessageGroupId")
    }

    /// The X-Ray header of its send.
    pub fn trace_header(&self) -> Option<&str> {
        self.attributes.get("AWSTraceHeader")
    }

    /// How often the message was received, including this time.
    pub fn receive_count(&self) -> u64 {
        self.attributes.number("ApproximateReceiveCount").ok().flatten().unwrap_or(1)
    }

    /// Length of the body and the attribute values.
    pub fn bytes(&self) -> usize {
        self.body.len()
            + self.message_attributes.values().map(|attribute| attribute.value().len()).sum::<usize>()
    }
}

impl MessageAttribute {
    /// Whether the value is bytes.
    pub fn is_binary(&self) -> bool {
        self.data_type.starts_with("Binary")
    }

    /// The text, or base64 for a binary type.
    pub fn value(&self) -> &str {
        let value = if self.is_binary() { &self.binary_value } else { &self.string_value };
        value.as_deref().unwrap_or_default()
    }
}
