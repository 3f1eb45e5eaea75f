//! Responses to Query requests with `Accept: application/json`: the envelope of the XML response, written as JSON.

use serde_json::{Map, Value, json};

use super::error::Error;

/// The response to a call; `result` is null if the action has none.
pub(super) fn response(action: &str, request_id: &str, result: Value) -> Value {
    let mut envelope = json!({ "ResponseMetadata": { "RequestId": request_id } });
    if let Value::Object(mut members) = result {
        // The hosted service spells these lists in lower case, and writes null for an empty one.
        for (of, name, spelled) in
            [("ReceiveMessage", "Messages", "messages"), ("ListQueues", "QueueUrls", "queueUrls")]
        {
            if action == of {
                let list = members.remove(name).unwrap_or_default();
                members.insert(spelled.to_owned(), list);
            }
        }
        envelope[format!("{action}Result")] = with_pairs(Value::Object(members));
    }
    json!({ format!("{action}Response"): envelope })
}

/// The response to a call that was refused.
pub(super) fn refusal(request_id: &str, error: &Error) -> Value {
    let fault = if error.is_callers() { "Sender" } else { "Receiver" };
    json!({ "Error": { "Type": fault, "Code": error.row().code, "Message": error.text }, "RequestId": request_id })
}

/// Turns maps into lists of pairs, as XML has them.
fn with_pairs(value: Value) -> Value {
    let pairs = |key: &str, map: Map<String, Value>| {
        Value::from_iter(map.into_iter().map(|(name, value)| json!({ key: name, "Value": value })))
    };
    let member = |(name, value): (String, Value)| {
        let value = match (name.as_str(), value) {
            ("Attributes" | "MessageAttributes", Value::Object(map)) => pairs("Name", map),
            ("Tags", Value::Object(map)) => pairs("Key", map),
            (_, other) => with_pairs(other),
        };
        (name, value)
    };
    match value {
        Value::Array(elements) => elements.into_iter().map(with_pairs).collect(),
        Value::Object(members) => members.into_iter().map(member).collect(),
        scalar => scalar,
    }
}
