//! The envelopes of SNS and Celery, whose own fields would fill a preview.

use std::collections::BTreeMap;

use serde::Deserialize;
use serde_json::value::RawValue;

#[derive(Deserialize)]
struct Envelope<'a> {
    #[serde(borrow, rename = "TopicArn")]
    topic: Option<&'a RawValue>,
    #[serde(borrow, rename = "Message")]
    message: Option<&'a RawValue>,
    #[serde(borrow, rename = "MessageAttributes")]
    attributes: Option<&'a RawValue>,
    #[serde(borrow, rename = "content-encoding")]
    content_encoding: Option<&'a RawValue>,
    #[serde(borrow)]
    properties: Option<&'a RawValue>,
    #[serde(borrow)]
    body: Option<&'a RawValue>,
}

#[derive(Deserialize)]
struct SnsAttribute {
    #[serde(rename = "Value")]
    value: String,
}

fn read(json: &[u8]) -> Option<Envelope<'_>> {
    // serde would take a list for the fields in their order.
    json.trim_ascii_start().starts_with(b"{").then(|| serde_json::from_slice(json).ok())?
}

/// The name of the envelope that `text` is, and what it carries.
pub(super) fn open(text: &str) -> Option<(&'static str, String)> {
    let (name, payload) = match read(text.as_bytes())? {
        Envelope { topic: Some(_), message: Some(message), .. } => ("sns", message.get()),
        Envelope { content_encoding: Some(_), properties: Some(_), body: Some(body), .. } => {
            ("celery", body.get())
        }
        _ => return None,
    };
    Some((name, serde_json::from_str(payload).unwrap_or_else(|_| payload.into())))
}

/// The value of an attribute that was published, if `body` is an SNS envelope.
pub(crate) fn sns_attribute(body: &[u8], name: &str) -> Option<String> {
    let attributes = read(body).filter(|envelope| envelope.topic.is_some())?.attributes?;
    let mut attributes: BTreeMap<String, SnsAttribute> = serde_json::from_str(attributes.get()).ok()?;
    Some(attributes.remove(name)?.value)
}
