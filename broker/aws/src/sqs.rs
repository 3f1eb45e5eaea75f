//! The calls of SQS, in its JSON protocol. `url` is always that of a queue.

mod batch;
mod message;

use std::collections::BTreeMap;

use http::Uri;
use http::uri::PathAndQuery;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Deserializer};
use serde_json::{Value, json};

use crate::{Attributes, Call, Error};
pub use batch::{Outcomes, change_visibility, delete, send};
pub use message::{Message, MessageAttribute};

/// Messages in one receive or batch.
pub const BATCH_MAX: u16 = 10;
const READY: &str = "ApproximateNumberOfMessages";
const IN_FLIGHT: &str = "ApproximateNumberOfMessagesNotVisible";
const DELAYED: &str = "ApproximateNumberOfMessagesDelayed";

/// What a receive asks for.
#[derive(Clone, Copy, Default)]
pub struct Receive<'a> {
    /// From 1 to [`BATCH_MAX`] messages.
    pub max: u16,
    /// How long the server may wait for a message, up to 20.
    pub wait_seconds: u32,
    /// In seconds.
    pub visibility_timeout: u32,
    /// Only for a FIFO queue: a repeated receive with the same id gets the same messages.
    pub attempt_id: Option<&'a str>,
}

/// The messages of a queue by their state. Hosted SQS only estimates them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Counts {
    /// Visible.
    pub ready: u64,
    /// Received, and still hidden.
    pub in_flight: u64,
    /// Not due yet.
    pub delayed: u64,
}

impl Counts {
    /// An absent count is zero.
    pub fn of(attributes: &Attributes) -> Result<Self, Error> {
        let count = |name: &str| attributes.number(name).map(Option::unwrap_or_default);
        Ok(Self { ready: count(READY)?, in_flight: count(IN_FLIGHT)?, delayed: count(DELAYED)? })
    }

    /// Messages in all states.
    pub fn total(self) -> u64 {
        self.ready.saturating_add(self.in_flight).saturating_add(self.delayed)
    }
}

/// The members of any response, except that to a batch.
#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Response {
    attributes: Option<Attributes>,
    tags: Option<BTreeMap<String, String>>,
    messages: Option<Vec<Message>>,
    queue_urls: Option<Vec<String>>,
    next_token: Option<String>,
}

/// The endpoint of the server that has this queue. None if the URL names no queue.
pub fn server_of(queue_url: &Uri) -> Option<Uri> {
    let mut parts = queue_url.clone().into_parts();
    parts.path_and_query = Some(PathAndQuery::from_static("/"));
    Uri::from_parts(parts).ok().filter(|_| queue_url.path() != "/")
}

/// Receives messages with all their attributes.
pub fn receive(url: &str, receive: Receive<'_>) -> Call<Vec<Message>> {
    let mut request = json!({
        "QueueUrl": url,
        "MaxNumberOfMessages": receive.max,
        "VisibilityTimeout": receive.visibility_timeout,
        "WaitTimeSeconds": receive.wait_seconds,
        "AttributeNames": ["All"],
        "MessageSystemAttributeNames": ["All"],
        "MessageAttributeNames": ["All"],
    });
    if let Some(id) = receive.attempt_id {
        request["ReceiveRequestAttemptId"] = json!(id);
    }
    call("ReceiveMessage", &request, |text| {
        let messages = decode::<Response>(text)?.messages.unwrap_or_default();
        if messages.len() > usize::from(BATCH_MAX) {
            return Err(Error::Unexpected(format!("it has more than {BATCH_MAX} messages")));
        }
        Ok(messages)
    })
}

/// As [`change_visibility`] for one message, whose refusal is that of the call.
pub fn change_visibility_of_one(url: &str, handle: &str, seconds: u32) -> Call<()> {
    let request = json!({ "QueueUrl": url, "ReceiptHandle": handle, "VisibilityTimeout": seconds });
    call("ChangeMessageVisibility", &request, |_| Ok(()))
}

/// Reads these attributes of a queue, or `All`.
pub fn attributes(url: &str, names: &[&str]) -> Call<Attributes> {
    call("GetQueueAttributes", &json!({ "QueueUrl": url, "AttributeNames": names }), decode_attributes)
}

/// Fails if the server does not count, so that its queue is not taken for empty.
pub fn counts(url: &str) -> Call<Counts> {
    let request = json!({ "QueueUrl": url, "AttributeNames": [READY, IN_FLIGHT, DELAYED] });
    call("GetQueueAttributes", &request, |text| {
        let attributes = decode_attributes(text)?;
        if attributes.get(READY).is_none() {
            return Err(Error::Unexpected(format!("it has no {READY}")));
        }
        Counts::of(&attributes)
    })
}

/// Reads the tags of a queue.
pub fn tags(url: &str) -> Call<BTreeMap<String, String>> {
    call("ListQueueTags", &json!({ "QueueUrl": url }), |text| {
        Ok(decode::<Response>(text)?.tags.unwrap_or_default())
    })
}

/// Reads a page of queue URLs, and the token of the next page.
pub fn queue_urls(token: Option<&str>) -> Call<(Vec<String>, Option<String>)> {
    // Without `MaxResults`, SQS stops at 1,000 queues and returns no token.
    let mut request = json!({ "MaxResults": 1_000 });
    if let Some(token) = token {
        request["NextToken"] = json!(token);
    }
    call("ListQueues", &request, |text| {
        let page: Response = decode(text)?;
        Ok((page.queue_urls.unwrap_or_default(), page.next_token.filter(|token| !token.is_empty())))
    })
}

fn call<T>(
    action: &'static str,
    request: &Value,
    decoder: impl Fn(&str) -> Result<T, Error> + Send + Sync + 'static,
) -> Call<T> {
    let headers = vec![
        ("content-type", "application/x-amz-json-1.0".to_owned()),
        ("x-amz-target", format!("AmazonSQS.{action}")),
    ];
    Call::new(action, headers, request.to_string(), decoder)
}

fn decode_attributes(text: &str) -> Result<Attributes, Error> {
    Ok(decode::<Response>(text)?.attributes.unwrap_or_default())
}

/// The parser's own error would quote the response, which may be a message.
fn decode<T: DeserializeOwned>(text: &str) -> Result<T, Error> {
    serde_json::from_str(text).map_err(|error| {
        let (line, column) = (error.line(), error.column());
        Error::Unexpected(format!("it is not the JSON of SQS, at line {line}, column {column}"))
    })
}

/// Servers leave an empty collection out, or send null.
fn or_default<'de, T: Deserialize<'de> + Default, D: Deserializer<'de>>(value: D) -> Result<T, D::Error> {
    Option::deserialize(value).map(Option::unwrap_or_default)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::endpoint::tests::exchange;

    #[test]
    fn a_receive_has_an_attempt_id_only_if_asked() {
        let (request, messages) = exchange(&receive("url", Receive::default()), r#"{"Messages": null}"#);
        assert!(request.get("ReceiveRequestAttemptId").is_none() && messages.unwrap().is_empty());
        let repeatable = receive("url", Receive { attempt_id: Some("first"), ..Receive::default() });
        assert_eq!(exchange(&repeatable, "{}").0["ReceiveRequestAttemptId"], "first");
    }

    #[test]
    fn a_wrong_response_is_refused_and_not_quoted() {
        let message = json!({ "MessageId": "1", "Body": "private", "ReceiptHandle": "a" });
        for messages in [json!("private"), Value::Array(vec![message; 11])] {
            let response = json!({ "Messages": messages }).to_string();
            let error = exchange(&receive("url", Receive::default()), &response).1.err().unwrap();
            assert!(matches!(&error, Error::Unexpected(reason) if !reason.contains("private")), "{error}");
        }
    }

    #[test]
    fn a_server_that_does_not_count_is_not_empty() {
        assert!(exchange(&counts("url"), "{}").1.is_err());
        let response = json!({ "Attributes": { READY: "3", DELAYED: "1" } }).to_string();
        let expected = Counts { ready: 3, in_flight: 0, delayed: 1 };
        assert_eq!(exchange(&counts("url"), &response).1.unwrap(), expected);
    }
}
