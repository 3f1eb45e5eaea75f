//! The JSON of an SQS trigger: the event, a handler's response, and its errors.

use anyhow::{Context, Result, ensure};
use serde::Deserialize;
use serde_json::{Map, Value, json};

use crate::aws::sqs::{Message, MessageAttribute};
use crate::commands::work::handler::Verdict;

/// An error is printed for each message of its batch. The runtime prints the whole one.
const ERROR_CHARS_MAX: usize = 500;

/// The aliases are what .NET writes by default. Ignoring them would delete failed messages.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct BatchResponse {
    #[serde(alias = "BatchItemFailures")]
    batch_item_failures: Option<Vec<ItemFailure>>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct ItemFailure {
    #[serde(alias = "ItemIdentifier")]
    item_identifier: String,
}

pub(super) fn encode(batch: &[Message], queue_arn: &str) -> String {
    let record = |message: &Message| {
        let attributes = message.message_attributes.iter().map(|(name, it)| (name.clone(), attribute(it)));
        json!({
            "messageId": message.message_id,
            "receiptHandle": message.receipt_handle,
            "body": message.body,
            "attributes": message.attributes,
            "messageAttributes": Map::from_iter(attributes),
            "md5OfBody": message.md5_of_body,
            "md5OfMessageAttributes": message.md5_of_message_attributes,
            "eventSource": "aws:sqs",
            "eventSourceARN": queue_arn,
            "awsRegion": queue_arn.split(':').nth(3),
        })
    };
    Value::from_iter([("Records", Value::from_iter(batch.iter().map(record)))]).to_string()
}

fn attribute(attribute: &MessageAttribute) -> Value {
    let key = if attribute.is_binary() { "binaryValue" } else { "stringValue" };
    json!({ key: attribute.value(), "stringListValues": [], "binaryListValues": [], "dataType": attribute.data_type })
}

/// The ARN of a function that is named after the queue. Handlers read their region and account from it.
pub(super) fn function_arn(queue_arn: &str) -> String {
    let (account, name) = queue_arn.rsplit_once(':').unwrap_or_default();
    format!("{}:function:{name}", account.replacen(":sqs:", ":lambda:", 1))
}

pub(super) fn verdict(response: &[u8], batch: &[Message]) -> Verdict {
    match failed_ids(response, batch) {
        Ok(failed_ids) => Verdict::Handled { failed_ids },
        Err(error) => Verdict::Failed(shorten(&format!("{error:#}"))),
    }
}

/// A handler that reports no failures may return anything else, or nothing.
fn failed_ids(response: &[u8], batch: &[Message]) -> Result<Vec<String>> {
    let list = if response.trim_ascii_start().starts_with(b"{") {
        let response: BatchResponse =
            serde_json::from_slice(response).context("the handler's response is malformed")?;
        response.batch_item_failures
    } else {
        None
    };
    ensure!(
        list.is_some() || !resembles_report(&String::from_utf8_lossy(response), batch),
        "the handler's response names failures, but is no object with batchItemFailures"
    );
    let ids = Vec::from_iter(list.into_iter().flatten().map(|item| item.item_identifier));
    for id in &ids {
        let is_known = batch.iter().any(|message| message.message_id == *id);
        ensure!(is_known, "batchItemFailures lists {id:?}, which is no messageId of its batch");
    }
    Ok(ids)
}

/// Whether a response has a key of a failure report in any spelling, and an id of its batch. Such a report may be encoded twice, be a bare
/// list, or lie in the `body` of an HTTP response.
fn resembles_report(response: &str, batch: &[Message]) -> bool {
    let letters = response.to_lowercase().replace(['_', '-'], "");
    ["itemfailures", "itemidentifier"].iter().any(|key| letters.contains(key))
        && batch.iter().any(|message| response.contains(&message.message_id))
}

pub(super) fn error_text(body: &[u8]) -> String {
    let error: Value = serde_json::from_slice(body).unwrap_or_default();
    shorten(&match (error["errorType"].as_str(), error["errorMessage"].as_str()) {
        (Some(kind), Some(message)) => format!("{kind}: {message}"),
        _ => String::from_utf8_lossy(body).into_owned(),
    })
}

fn shorten(text: &str) -> String {
    text.chars().take(ERROR_CHARS_MAX).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_clear_response_deletes_messages() {
        let message = |id| json!({ "MessageId": id, "Body": "", "ReceiptHandle": "" });
        let batch: Vec<Message> = serde_json::from_value(json!([message("id-a"), message("id-b")])).unwrap();
        let failed = |response: &str| failed_ids(response.as_bytes(), &batch).ok();
        for success in [
            "",
            "null",
            "\"done\"",
            "[1]",
            "{}",
            r#"{"batchItemFailures":null}"#,
            r#"{"batchItemFailures":[]}"#,
        ] {
            assert_eq!(failed(success), Some(vec![]), "{success}");
        }
        for partial in [
            r#"{"batchItemFailures":[{"itemIdentifier":"id-b"}]}"#,
            r#"{"BatchItemFailures":[{"ItemIdentifier":"id-b"}]}"#,
        ] {
            assert_eq!(failed(partial), Some(vec!["id-b".into()]), "{partial}");
        }
        for list in [
            r#"["id-a"]"#,
            "{}",
            "[{}]",
            r#"[{"itemIdentifier":null}]"#,
            r#"[{"itemIdentifier":""}]"#,
            r#"[{"itemIdentifier":"c"}]"#,
            "[",
        ] {
            assert_eq!(failed(&format!(r#"{{"batchItemFailures":{list}}}"#)), None, "{list}");
        }
    }

    #[test]
    fn a_report_in_the_wrong_form_deletes_nothing() {
        let message = json!([{ "MessageId": "0-1", "Body": "", "ReceiptHandle": "" }]);
        let batch: Vec<Message> = serde_json::from_value(message).unwrap();
        let failed = |response: &Value| failed_ids(response.to_string().as_bytes(), &batch).ok();
        let list = json!([{ "itemIdentifier": "0-1" }]);
        let report = json!({ "batchItemFailures": list });
        for response in [
            json!(report.to_string()),
            json!({ "statusCode": 200, "body": report.to_string() }),
            json!({ "result": report }),
            json!({ "batch_item_failures": [{ "item_identifier": "0-1" }] }),
            json!({ "batch-item-failures": ["0-1"] }),
            list,
        ] {
            assert_eq!(failed(&response), None, "{response}");
        }
        for response in [
            json!({ "statusCode": 200, "handled": ["0-1"] }),
            json!({ "batch_item_failures": [] }),
            json!({ "item_identifier": "sku-7" }),
        ] {
            assert_eq!(failed(&response), Some(vec![]), "{response}");
        }
    }

    #[test]
    fn the_function_has_the_region_and_account_of_its_queue() {
        assert_eq!(
            function_arn("arn:aws:sqs:eu-west-3:123:jobs"),
            "arn:aws:lambda:eu-west-3:123:function:jobs"
        );
    }
}
