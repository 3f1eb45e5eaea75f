//! What a function returns to an SQS trigger: a response, which may list failed messages, or an error.

use std::fmt;

use anyhow::{Context, Result, ensure};
use encoding_rs::UTF_8;
use serde::Deserialize;
use serde_json::Value;

use crate::aws::sqs::Message;
use crate::commands::work::handler::Verdict;

/// An error is printed for each message of its batch. The runtime prints the whole one.
const ERROR_CHARS_MAX: usize = 500;
/// How the error types of Python, Ruby, Java, .NET and Lambda itself are called when memory has run out.
const OUT_OF_MEMORY: [&str; 2] = ["MemoryError", "OutOfMemory"];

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

/// An error of a function or of its runtime.
pub(super) struct FunctionError {
    kind: String,
    message: String,
}

pub(super) fn verdict(response: &[u8], batch: &[Message]) -> Verdict {
    match failed_ids(UTF_8.decode(response).0.trim(), batch) {
        Ok(failed_ids) => Verdict::Handled { failed_ids },
        Err(error) => Verdict::Failed(shorten(&format!("{error:#}"))),
    }
}

/// Only an object with the key `batchItemFailures` reports failures. Another response is a success, unless it is a report that went wrong.
fn failed_ids(response: &str, batch: &[Message]) -> Result<Vec<String>> {
    let has_key = ["\"batchItemFailures\"", "\"BatchItemFailures\""].iter().any(|key| response.contains(key));
    // Python writes these numbers, which JSON lacks. No message id contains them.
    let json =
        (has_key && response.starts_with('{')).then(|| response.replace("NaN", "0").replace("Infinity", "0"));
    let report = json.as_deref().map(serde_json::from_str::<BatchResponse>).transpose();
    let report = report.context("the handler's response with batchItemFailures is malformed")?;
    let Some(failures) = report.and_then(|report| report.batch_item_failures) else {
        ensure!(
            !is_misshapen_report(response, batch),
            "the handler's response names failures, but is no JSON object with batchItemFailures"
        );
        return Ok(Vec::new());
    };
    let ids = Vec::from_iter(failures.into_iter().map(|item| item.item_identifier));
    for id in &ids {
        let is_known = batch.iter().any(|message| message.message_id == *id);
        ensure!(is_known, "batchItemFailures lists {id:?}, which is no messageId of its batch");
    }
    Ok(ids)
}

/// Whether a response names a message of its batch as failed, in another spelling, encoded twice or nested. Deleting it would lose it.
/// An echo of the event may have the same words in a body, but has the receipt handles too.
fn is_misshapen_report(response: &str, batch: &[Message]) -> bool {
    let letters = response.to_lowercase().replace(['_', '-'], "");
    ["itemfailures", "itemidentifier"].iter().any(|key| letters.contains(key))
        && batch.iter().any(|message| response.contains(&message.message_id))
        && !letters.contains("receipthandle")
}

impl FunctionError {
    pub(super) fn new(kind: &str, message: &str) -> Self {
        Self { kind: shorten(kind), message: shorten(message) }
    }

    /// Reads the body of an error. `kind` is the type in its header, which counts only if the body names none.
    pub(super) fn parse(kind: &str, body: &[u8]) -> Self {
        let text = String::from_utf8_lossy(body);
        let error: Value = serde_json::from_str(&text).unwrap_or_default();
        Self::new(
            error["errorType"].as_str().unwrap_or(kind),
            error["errorMessage"].as_str().unwrap_or(&text),
        )
    }

    pub(super) fn is_out_of_memory(&self) -> bool {
        OUT_OF_MEMORY.iter().any(|name| self.kind.contains(name))
    }
}

impl fmt::Display for FunctionError {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (self.kind.as_str(), self.message.as_str()) {
            ("", "") => write!(formatter, "an error without a text"),
            (text, "") | ("", text) => write!(formatter, "{text}"),
            (kind, message) => write!(formatter, "{kind}: {message}"),
        }
    }
}

fn shorten(text: &str) -> String {
    text.chars().take(ERROR_CHARS_MAX).collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn failed(response: &str) -> Option<Vec<String>> {
        let message = |id| json!({ "MessageId": id, "Body": "", "ReceiptHandle": "" });
        let batch: Vec<Message> = serde_json::from_value(json!([message("id-a"), message("id-b")])).unwrap();
        match verdict(response.as_bytes(), &batch) {
            Verdict::Handled { failed_ids } => Some(failed_ids),
            _ => None,
        }
    }

    #[test]
    fn a_response_that_lists_no_failure_is_a_success() {
        for response in [
            "",
            "null",
            "SUCCESS",
            "\"done\"",
            "[1]",
            "{}",
            "{no JSON",
            r#"{"batchItemFailures":null}"#,
            r#"{"batchItemFailures":[]}"#,
            r#"{"mean":NaN}"#,
            r#"{"mean":NaN,"batchItemFailures":[],"least":-Infinity}"#,
            r#"{"Records":[{"messageId":"id-a","receiptHandle":"h","body":"{\"item_identifier\":7,\"batchItemFailures\":1}"}]}"#,
        ] {
            assert_eq!(failed(response), Some(vec![]), "{response}");
        }
    }

    #[test]
    fn only_the_listed_messages_fail() {
        for response in [
            r#"{"batchItemFailures":[{"itemIdentifier":"id-b"}]}"#,
            r#"{"BatchItemFailures":[{"ItemIdentifier":"id-b"}]}"#,
            r#"{"mean":NaN,"batchItemFailures":[{"itemIdentifier":"id-b"}]}"#,
            "\u{feff}\r\n{ \"batchItemFailures\" : [{\"itemIdentifier\": \"id-b\"}] }\r\n",
        ] {
            assert_eq!(failed(response), Some(vec!["id-b".into()]), "{response}");
        }
    }

    #[test]
    fn a_malformed_list_fails_the_batch() {
        for list in [
            r#"["id-a"]"#,
            "{}",
            "[{}]",
            r#"[{"itemIdentifier":null}]"#,
            r#"[{"itemIdentifier":""}]"#,
            r#"[{"itemIdentifier":"c"}]"#,
            r#"[{"messageId":"id-a"}]"#,
            "[",
        ] {
            assert_eq!(failed(&format!(r#"{{"batchItemFailures":{list}}}"#)), None, "{list}");
        }
    }

    #[test]
    fn a_report_in_another_form_deletes_nothing() {
        let report = r#"{"batchItemFailures":[{"itemIdentifier":"id-b"}]}"#;
        for response in [
            json!(report).to_string(),
            json!({ "statusCode": 200, "body": report }).to_string(),
            format!(r#"{{"result":{report}}}"#),
            report.replace('"', "'"),
            report.replace("batchItemFailures", "batch_item_failures"),
        ] {
            assert_eq!(failed(&response), None, "{response}");
        }
    }

    #[test]
    fn the_type_of_an_error_tells_that_memory_has_run_out() {
        for (kind, is_out_of_memory) in [
            ("MemoryError", true),
            ("Function<NoMemoryError>", true),
            ("java.lang.OutOfMemoryError", true),
            ("OutOfMemoryException", true),
            ("Runtime.OutOfMemory", true),
            ("ValueError", false),
        ] {
            let body = json!({ "errorType": kind, "errorMessage": "MemoryError" }).to_string();
            assert_eq!(
                FunctionError::parse("Unhandled", body.as_bytes()).is_out_of_memory(),
                is_out_of_memory
            );
            assert_eq!(FunctionError::parse(kind, b"").is_out_of_memory(), is_out_of_memory);
        }
    }
}
