//! A message as the tools of SQS write it. Lambda has the same names in camel case.

use std::collections::BTreeMap;
use std::str::FromStr;

use anyhow::{Context, Result, ensure};
use base64::prelude::{BASE64_STANDARD, Engine};
use cmq_admin::{Attribute, Body, NewMessage};
use serde::Deserialize;
use serde::de::IgnoredAny;

use super::entry::{Entry, unknown};
use super::objects::Fields;

/// What a queue and Lambda add to a message. The loaded one gets its own.
const STAMPS: &[&str] = &[
    "MessageId",
    "ReceiptHandle",
    "MD5OfBody",
    "MD5OfMessageAttributes",
    "eventSource",
    "eventSourceARN",
    "awsRegion",
    "ApproximateFirstReceiveTimestamp",
    "ApproximateReceiveCount",
    "DeadLetterQueueSourceArn",
    "MessageDeduplicationId",
    "SenderId",
    "SentTimestamp",
    "SequenceNumber",
];

type MessageAttributes = BTreeMap<String, MessageAttribute>;

/// A message of `receive-message`, or a record of a Lambda event.
#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(super) struct Received {
    #[serde(alias = "body")]
    body: String,
    #[serde(alias = "attributes")]
    attributes: Option<SystemAttributes>,
    #[serde(alias = "messageAttributes")]
    message_attributes: Option<MessageAttributes>,
    #[serde(flatten)]
    others: Fields,
}

#[derive(Default, Deserialize)]
#[serde(expecting = "the attributes of SQS in an object")]
struct SystemAttributes {
    #[serde(rename = "MessageGroupId")]
    group: Option<String>,
    #[serde(rename = "AWSTraceHeader")]
    trace_header: Option<String>,
    #[serde(flatten)]
    others: Fields,
}

impl Received {
    pub(super) fn into_entry(self) -> Result<Entry> {
        let SystemAttributes { group, trace_header, others } = self.attributes.unwrap_or_default();
        let message = NewMessage {
            body: Body::Text(self.body),
            attributes: convert(self.message_attributes.unwrap_or_default())?,
            group,
            // The message has already waited at its source.
            delay_seconds: Some(0),
            trace_header,
            ..NewMessage::default()
        };
        Ok(Entry { message, left_out: unknown(self.others, STAMPS).chain(unknown(others, STAMPS)).collect() })
    }
}

/// An entry of `send-message-batch`, or the input of `send-message`.
#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(super) struct Unsent {
    message_body: String,
    message_attributes: Option<MessageAttributes>,
    message_system_attributes: Option<MessageAttributes>,
    message_group_id: Option<String>,
    delay_seconds: Option<u32>,
    #[serde(flatten)]
    others: Fields,
}

impl Unsent {
    pub(super) fn into_entry(self) -> Result<Entry> {
        let mut attributes = self.message_attributes.unwrap_or_default();
        let mut system = self.message_system_attributes.unwrap_or_default();
        let message = NewMessage {
            body: Body::Text(self.message_body),
            group: self.message_group_id,
            // The SQS port takes these two out of the attributes. The admin API has fields for them.
            delay_seconds: take(&mut attributes, "cmq.delaySeconds")?.or(self.delay_seconds),
            priority: take(&mut attributes, "cmq.priority")?,
            trace_header: take(&mut system, "AWSTraceHeader")?,
            attributes: convert(attributes)?,
            ..NewMessage::default()
        };
        Ok(Entry { message, left_out: unknown(self.others, &["Id"]).chain(system.into_keys()).collect() })
    }
}

#[derive(Deserialize)]
#[serde(
    rename_all = "PascalCase",
    deny_unknown_fields,
    expecting = "an attribute with a DataType and a value"
)]
struct MessageAttribute {
    #[serde(alias = "dataType")]
    data_type: String,
    #[serde(alias = "stringValue")]
    string_value: Option<String>,
    #[serde(alias = "binaryValue")]
    binary_value: Option<String>,
    #[serde(alias = "stringListValues")]
    string_list_values: Option<Vec<IgnoredAny>>,
    #[serde(alias = "binaryListValues")]
    binary_list_values: Option<Vec<IgnoredAny>>,
}

impl MessageAttribute {
    fn into_attribute(self, name: String) -> Result<Attribute> {
        let mut lists = self.string_list_values.iter().chain(&self.binary_list_values);
        ensure!(
            lists.all(Vec::is_empty),
            "attribute {name} has a list of values, which SQS does not take either"
        );
        let is_binary = self.data_type.starts_with("Binary");
        let (field, value, other) = if is_binary {
            ("BinaryValue", self.binary_value, self.string_value)
        } else {
            ("StringValue", self.string_value, self.binary_value)
        };
        let value = value
            .filter(|_| other.is_none_or(|other| other.is_empty()))
            .with_context(|| format!("attribute {name} must have a {field}, and no other value"))?;
        ensure!(!is_binary || BASE64_STANDARD.decode(&value).is_ok(), "attribute {name} must be in base64");
        Ok(Attribute { name, data_type: self.data_type, value })
    }
}

fn convert(attributes: MessageAttributes) -> Result<Vec<Attribute>> {
    attributes.into_iter().map(|(name, attribute)| attribute.into_attribute(name)).collect()
}

fn take<T: FromStr>(attributes: &mut MessageAttributes, name: &str) -> Result<Option<T>> {
    let Some(attribute) = attributes.remove(name) else { return Ok(None) };
    let value = attribute.into_attribute(name.into())?.value;
    value
        .parse()
        .ok()
        .map(Some)
        .with_context(|| format!("attribute {name} must be a whole number in its range"))
}
