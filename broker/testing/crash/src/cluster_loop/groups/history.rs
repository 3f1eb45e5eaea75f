//! Calls of the FIFO queue, as the history has them.

use cmq_harness::history::{Call, Deletion, Delivered, digest};
use cmq_harness::sqs::Refusal;
use serde_json::Value;

use super::VISIBILITY;

/// What is written down of one call and its answer, if it had one.
pub(super) fn calls(action: &str, asked: &Value, answer: Option<&Result<Value, Refusal>>) -> Vec<Call> {
    let done = answer.and_then(|answer| answer.as_ref().ok());
    match action {
        "SendMessageBatch" => list(&asked["Entries"]).map(|entry| sent(entry, done)).collect(),
        "ReceiveMessage" => {
            vec![Call::Receive(done.map(|done| list(&done["Messages"]).map(delivered).collect()))]
        }
        "DeleteMessage" => {
            let deletion = answer.and_then(|answer| match answer {
                Ok(_) => Some(Deletion::DoneOrGone),
                Err(refusal) => (refusal.status < 500).then_some(Deletion::Refused),
            });
            vec![Call::Delete(digest(text(&asked["ReceiptHandle"])), deletion)]
        }
        _ => Vec::new(),
    }
}

fn sent(entry: &Value, done: Option<&Value>) -> Call {
    let stored = done.and_then(|done| list(&done["Successful"]).find(|stored| stored["Id"] == entry["Id"]));
    Call::Send {
        body: digest(text(&entry["MessageBody"])),
        group: Some(number(&entry["MessageGroupId"]) as usize),
        delay_s: 0,
        id: stored.map(|stored| number(&stored["SequenceNumber"])),
    }
}

fn delivered(message: &Value) -> Delivered {
    let attribute = |name: &str| number(&message["Attributes"][name]);
    let receive_count = attribute("ApproximateReceiveCount");
    let first_received_ms = attribute("ApproximateFirstReceiveTimestamp");
    let first_end_ms = first_received_ms + VISIBILITY.as_millis() as u64;
    Delivered {
        id: attribute("SequenceNumber"),
        body: digest(text(&message["Body"])),
        handle: digest(text(&message["ReceiptHandle"])),
        receive_count,
        sent_ms: attribute("SentTimestamp"),
        first_received_ms,
        visible_again_ms: (receive_count == 1).then_some((first_end_ms, first_end_ms)),
    }
}

fn list(value: &Value) -> impl Iterator<Item = &Value> {
    value.as_array().into_iter().flatten()
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

fn number(value: &Value) -> u64 {
    text(value).parse().unwrap_or_default()
}
