//! What an SQS trigger gives to a function.

use jiff::Timestamp;
use serde_json::{Map, Value, json};

use crate::aws::sqs::{Message, MessageAttribute};

pub(super) fn encode(batch: &[Message], queue_arn: &str) -> String {
    let record = |message: &Message| {
        let attributes = message.message_attributes.iter().map(|(name, it)| (name.clone(), attribute(it)));
        let mut record = json!({
            "messageId": message.message_id,
            "receiptHandle": message.receipt_handle,
            "body": message.body,
            "attributes": message.attributes,
            "messageAttributes": Map::from_iter(attributes),
            "md5OfBody": message.md5_of_body,
            "eventSource": "aws:sqs",
            "eventSourceARN": queue_arn,
            "awsRegion": queue_arn.split(':').nth(3),
        });
        if let Some(digest) = &message.md5_of_message_attributes {
            record["md5OfMessageAttributes"] = digest.as_str().into();
        }
        record
    };
    Value::from_iter([("Records", Value::from_iter(batch.iter().map(record)))]).to_string()
}

fn attribute(attribute: &MessageAttribute) -> Value {
    let key = if attribute.is_binary() { "binaryValue" } else { "stringValue" };
    json!({ key: attribute.value(), "stringListValues": [], "binaryListValues": [], "dataType": attribute.data_type })
}

/// The header of a new X-Ray trace that is not sampled, as for a function without active tracing.
pub(super) fn trace_header(now: Timestamp) -> String {
    let (root, parent) = (fastrand::u128(..1 << 96), fastrand::u64(1..));
    format!("Root=1-{:08x}-{root:024x};Parent={parent:016x};Sampled=0", now.as_second())
}
