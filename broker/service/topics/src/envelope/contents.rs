//! What an envelope wraps. The limits of a queue apply to that, because escaping can make the envelope several times as large.

use std::collections::BTreeMap;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use cmq_engine::head::{Attribute, AttributeValue};
use serde::Deserialize;
use time::OffsetDateTime;
use time::format_description::well_known::Rfc3339;

/// The published message in an envelope of SNS or CMQ.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(crate) struct Contents {
    #[serde(alias = "msgBody")]
    message: String,
    #[serde(default)]
    message_attributes: BTreeMap<String, TypedValue>,
    subject: Option<String>,
    topic_arn: Option<String>,
    timestamp: Option<String>,
    /// Unix seconds, in place of the `timestamp` of SNS.
    #[serde(rename = "publishTime")]
    publish_time: Option<u64>,
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "PascalCase")]
struct TypedValue {
    r#type: String,
    value: String,
}

impl TypedValue {
    fn is_binary(&self) -> bool {
        self.r#type.starts_with("Binary")
    }
}

impl Contents {
    pub(crate) fn of(envelope: &[u8]) -> Option<Self> {
        serde_json::from_slice(envelope).ok()
    }

    pub(crate) fn message(&self) -> &str {
        &self.message
    }

    pub(crate) fn subject(&self) -> Option<&str> {
        self.subject.as_deref()
    }

    /// None: the envelope is that of CMQ.
    pub(crate) fn topic_arn(&self) -> Option<&str> {
        self.topic_arn.as_deref()
    }

    /// Unix time of the publish.
    pub(crate) fn timestamp_ms(&self) -> Option<u64> {
        let Some(text) = &self.timestamp else { return self.publish_time?.checked_mul(1_000) };
        (OffsetDateTime::parse(text, &Rfc3339).ok()?.unix_timestamp_nanos() / 1_000_000).try_into().ok()
    }

    /// The attributes as they were published. None: a binary value is not Base64.
    pub(crate) fn to_attributes(&self) -> Option<Vec<Attribute>> {
        let attribute = |(name, typed): (&String, &TypedValue)| {
            let value = if typed.is_binary() {
                AttributeValue::Binary(STANDARD.decode(&typed.value).ok()?.into())
            } else {
                AttributeValue::Text(typed.value.as_str().into())
            };
            Some(Attribute { name: name.as_str().into(), data_type: typed.r#type.as_str().into(), value })
        };
        self.message_attributes.iter().map(attribute).collect()
    }

    pub(crate) fn attributes(&self) -> usize {
        self.message_attributes.len()
    }

    /// Bytes of the body and the attributes, as they were published.
    pub(crate) fn size(&self) -> usize {
        let size = |(name, typed @ TypedValue { r#type, value }): (&String, &TypedValue)| {
            name.len()
                + r#type.len()
                + if typed.is_binary() { value.trim_end_matches('=').len() * 3 / 4 } else { value.len() }
        };
        self.message.len() + self.message_attributes.iter().map(size).sum::<usize>()
    }
}
