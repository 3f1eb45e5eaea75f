//! SNS requests by [`Client`], without signatures.

use crate::cmq::{Client, FORM};
use crate::error::Result;
use crate::http;

/// The ARN of a topic at a broker with the default account.
#[must_use]
pub fn topic_arn(topic: &str) -> String {
    format!("arn:aws:sns:us-east-1:000000000000:{topic}")
}

/// A whole request for an action with these parameters.
#[must_use]
pub fn request(action: &str, parameters: &[(&str, &str)]) -> Vec<u8> {
    let mut form = form_urlencoded::Serializer::new(format!("Action={action}&Version=2010-03-31"));
    http::post("/", FORM, form.extend_pairs(parameters).finish().as_bytes())
}

/// Calls an action that must succeed.
///
/// # Errors
/// There is no response in time, or it is an error.
pub async fn call(client: &mut Client, action: &str, parameters: &[(&str, &str)]) -> Result<()> {
    client.exchange(action, &request(action, parameters), |response| response.success().map(drop)).await
}

/// Creates a topic, which is a FIFO topic if its name says so.
///
/// # Errors
/// As [`call`].
pub async fn create_topic(client: &mut Client, name: &str) -> Result<()> {
    let mut parameters = vec![("Name", name)];
    if name.ends_with(".fifo") {
        parameters.extend([("Attributes.entry.1.key", "FifoTopic"), ("Attributes.entry.1.value", "true")]);
    }
    call(client, "CreateTopic", &parameters).await
}

/// Subscribes a queue with raw delivery. The filter policy `{}` matches every message.
///
/// # Errors
/// As [`call`].
pub async fn subscribe_queue(
    client: &mut Client,
    topic: &str,
    queue: &str,
    filter_policy: &str,
) -> Result<()> {
    let (topic, queue) = (topic_arn(topic), format!("arn:aws:sqs:us-east-1:000000000000:{queue}"));
    let parameters = [
        ("TopicArn", topic.as_str()),
        ("Protocol", "sqs"),
        ("Endpoint", &queue),
        ("Attributes.entry.1.key", "RawMessageDelivery"),
        ("Attributes.entry.1.value", "true"),
        ("Attributes.entry.2.key", "FilterPolicy"),
        ("Attributes.entry.2.value", filter_policy),
    ];
    call(client, "Subscribe", &parameters).await
}
