//! The response to a receive. Its JSON form is most of what a busy broker writes, and so does not go through serde.

use std::borrow::Cow;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use cmq_engine::head::{Attribute, AttributeValue};
use serde::{Serialize, Serializer};

use crate::sqs::json::Writer;
use crate::sqs::{Asked, Form, Outcome, message};

/// Room for what a message has beside its body. More is seldom needed.
const BESIDE_BODY_BYTES: usize = 1 << 10;

#[derive(Debug)]
pub(in crate::sqs) struct Received(pub(super) Vec<Message>);

/// Ids, handles and digests have no character that JSON escapes.
#[derive(Debug, Serialize)]
#[serde(rename_all = "PascalCase")]
pub(super) struct Message {
    pub(super) message_id: String,
    pub(super) receipt_handle: String,
    #[serde(rename = "MD5OfBody")]
    pub(super) md5_of_body: String,
    #[serde(serialize_with = "as_text")]
    pub(super) body: Bytes,
    #[serde(skip_serializing_if = "Vec::is_empty", serialize_with = "as_map")]
    pub(super) attributes: Vec<SystemAttribute>,
    #[serde(rename = "MD5OfMessageAttributes", skip_serializing_if = "Option::is_none")]
    pub(super) md5_of_message_attributes: Option<String>,
    /// In the order of their names.
    #[serde(skip_serializing_if = "Vec::is_empty", serialize_with = "as_values")]
    pub(super) message_attributes: Vec<Attribute>,
}

/// A name and a value.
pub(super) type SystemAttribute = (&'static str, String);

#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
struct Tree<'a> {
    #[serde(skip_serializing_if = "<[_]>::is_empty")]
    messages: &'a [Message],
}

impl Outcome for Received {
    fn write(&self, asked: Asked, action: &str) -> Bytes {
        let Self(messages) = self;
        if asked.form != Form::Json || messages.is_empty() {
            return Tree { messages }.write(asked, action);
        }
        let room = |message: &Message| message.body.len() + message.body.len() / 4 + BESIDE_BODY_BYTES;
        let mut out = Writer::with_capacity(messages.iter().map(room).sum());
        out.raw(r#"{"Messages":["#).each(messages, write_message).raw("]}");
        out.into_bytes().into()
    }
}

fn write_message(out: &mut Writer, message: &Message) {
    out.raw(r#"{"MessageId":""#).raw(&message.message_id);
    out.raw(r#"","ReceiptHandle":""#).raw(&message.receipt_handle);
    out.raw(r#"","MD5OfBody":""#).raw(&message.md5_of_body);
    out.raw(r#"","Body":"#).long_text(&text(&message.body));
    if !message.attributes.is_empty() {
        let write = |out: &mut Writer, (name, value): &SystemAttribute| {
            out.raw("\"").raw(name).raw("\":").value(value);
        };
        out.raw(r#","Attributes":{"#).each(&message.attributes, write).raw("}");
    }
    if let Some(digest) = &message.md5_of_message_attributes {
        out.raw(r#","MD5OfMessageAttributes":""#).raw(digest).raw("\"");
    }
    if !message.message_attributes.is_empty() {
        out.raw(r#","MessageAttributes":{"#).each(&message.message_attributes, write_attribute).raw("}");
    }
    out.raw("}");
}

fn write_attribute(out: &mut Writer, Attribute { name, data_type, value }: &Attribute) {
    match value {
        AttributeValue::Text(text) => out.value(name).raw(r#":{"StringValue":"#).value(text),
        AttributeValue::Binary(bytes) => {
            out.value(name).raw(r#":{"BinaryValue":"#).value(&STANDARD.encode(bytes))
        }
    };
    out.raw(r#","DataType":"#).value(data_type).raw("}");
}

/// Another protocol may have stored a body that is no UTF-8.
fn text(body: &[u8]) -> Cow<'_, str> {
    simdutf8::basic::from_utf8(body).map_or_else(|_| String::from_utf8_lossy(body), Cow::Borrowed)
}

fn as_text<S: Serializer>(body: &[u8], to: S) -> Result<S::Ok, S::Error> {
    to.serialize_str(&text(body))
}

fn as_map<S: Serializer>(attributes: &[SystemAttribute], to: S) -> Result<S::Ok, S::Error> {
    to.collect_map(attributes.iter().map(|(name, value)| (name, value)))
}

fn as_values<S: Serializer>(attributes: &[Attribute], to: S) -> Result<S::Ok, S::Error> {
    message::shown(attributes.to_vec()).serialize(to)
}

#[cfg(test)]
mod tests {
    use proptest::collection::vec;
    use proptest::prelude::*;

    use super::*;

    const TEXT: &str = "[a\"\\\\\n\\x01茶]{0,9}";

    fn any_message() -> impl Strategy<Value = Message> {
        let attribute = |(at, (text, is_binary)): (usize, (String, bool))| Attribute {
            name: format!("{at}{text}").into(),
            data_type: text.as_str().into(),
            value: match is_binary {
                true => AttributeValue::Binary(text.as_bytes().into()),
                false => AttributeValue::Text(text.into()),
            },
        };
        let parts = (vec(any::<u8>(), 0..200), vec(TEXT, 0..3), vec((TEXT, any::<bool>()), 0..3));
        parts.prop_map(move |(body, system, own)| Message {
            message_id: "id".into(),
            receipt_handle: "handle".into(),
            md5_of_body: "digest".into(),
            body: body.into(),
            attributes: ["SenderId", "MessageGroupId"].into_iter().zip(system).collect(),
            md5_of_message_attributes: (!own.is_empty()).then(|| "other".into()),
            message_attributes: own.into_iter().enumerate().map(attribute).collect(),
        })
    }

    proptest! {
        #[test]
        fn the_json_form_is_what_serde_json_writes(messages in vec(any_message(), 0..3)) {
            let due = serde_json::to_string(&Tree { messages: &messages }).unwrap();
            let written = Received(messages).write(Asked { form: Form::Json, id: 0 }, "ReceiveMessage");
            prop_assert_eq!(str::from_utf8(&written).unwrap(), due);
        }
    }
}
