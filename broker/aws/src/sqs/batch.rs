//! The calls with up to [`BATCH_MAX`](super::BATCH_MAX) entries, of which each succeeds or fails by itself.

use serde::Deserialize;
use serde_json::value::RawValue;
use serde_json::{Value, json};

use super::{call, decode, or_default};
use crate::{Call, Refusal};

/// One for each entry, in their order.
pub type Outcomes = Vec<Result<(), Refusal>>;

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Response {
    #[serde(default, deserialize_with = "or_default")]
    successful: Vec<Entry>,
    #[serde(default, deserialize_with = "or_default")]
    failed: Vec<Entry>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Entry {
    id: String,
    code: Option<String>,
    message: Option<String>,
    /// Not every server sends a Boolean.
    sender_fault: Option<Box<RawValue>>,
}

/// Deletes the messages of these receipt handles.
pub fn delete(url: &str, handles: &[&str]) -> Call<Outcomes> {
    let entries = handles.iter().map(|handle| json!({ "ReceiptHandle": handle }));
    batch("DeleteMessageBatch", url, entries.collect(), Ok(()))
}

/// Hides messages for so many seconds from now; 0 releases them.
pub fn change_visibility(url: &str, handles: &[&str], seconds: u32) -> Call<Outcomes> {
    let entries =
        handles.iter().map(|handle| json!({ "ReceiptHandle": handle, "VisibilityTimeout": seconds }));
    batch("ChangeMessageVisibilityBatch", url, entries.collect(), Ok(()))
}

/// Sends entries, which are JSON objects without `Id`. Only one that the server lists as stored succeeds.
pub fn send(url: &str, entries: Vec<Value>) -> Call<Outcomes> {
    let reason = "the response to SendMessageBatch does not confirm it";
    batch("SendMessageBatch", url, entries, Err(Refusal::of_entry("Unconfirmed", reason, false)))
}

/// `unlisted` is the outcome of an entry that the response does not name.
fn batch(
    action: &'static str,
    url: &str,
    mut entries: Vec<Value>,
    unlisted: Result<(), Refusal>,
) -> Call<Outcomes> {
    let ids = Vec::from_iter((0..entries.len()).map(|index| index.to_string()));
    for (entry, id) in entries.iter_mut().zip(&ids) {
        entry["Id"] = json!(id);
    }
    call(action, &json!({ "QueueUrl": url, "Entries": entries }), move |text| {
        let Response { successful, failed } = decode(text)?;
        let outcomes = ids.iter().map(|id| match failed.iter().find(|entry| entry.id == *id) {
            Some(entry) => Err(entry.refusal()),
            None if successful.iter().any(|entry| entry.id == *id) => Ok(()),
            None => unlisted.clone(),
        });
        Ok(outcomes.collect())
    })
}

impl Entry {
    fn refusal(&self) -> Refusal {
        let [code, message] = [&self.code, &self.message].map(|text| text.as_deref().unwrap_or_default());
        let is_outage = self.sender_fault.as_ref().is_some_and(|fault| fault.get() == "false");
        Refusal::of_entry(code, message, is_outage)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::endpoint::tests::exchange;

    const RESPONSE: &str = r#"{"Successful": [{"Id": "1"}], "Failed": [
        {"Id": "2", "Code": "InternalError", "SenderFault": false},
        {"Id": "0", "Code": "ReceiptHandleIsInvalid", "SenderFault": true}]}"#;

    #[test]
    fn outcomes_have_the_order_of_the_entries() {
        let (request, outcomes) = exchange(&delete("url", &["a", "b", "c"]), RESPONSE);
        assert_eq!(request["Entries"][2], json!({ "Id": "2", "ReceiptHandle": "c" }));
        let outcomes = outcomes.unwrap();
        let [Err(stale), Ok(()), Err(outage)] = outcomes.as_slice() else { panic!("{outcomes:?}") };
        assert!(stale.is_stale_handle() && !stale.is_transient() && outage.is_transient());
    }

    #[test]
    fn a_send_that_the_response_omits_has_failed() {
        let outcomes = exchange(&send("url", vec![json!({}); 4]), RESPONSE).1.unwrap();
        assert_eq!(outcomes[3].as_ref().unwrap_err().code(), "Unconfirmed");
    }
}
