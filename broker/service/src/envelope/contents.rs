//! What an envelope wraps. The limits of a queue apply to that, because escaping can make the envelope several times as large.

use std::collections::BTreeMap;

use serde::Deserialize;

/// The published message in an envelope of SNS or CMQ.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(crate) struct Contents {
    #[serde(alias = "msgBody")]
    message: String,
    #[serde(default)]
    message_attributes: BTreeMap<String, TypedValue>,
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "PascalCase")]
struct TypedValue {
    r#type: String,
    value: String,
}

impl Contents {
    pub(crate) fn of(envelope: &[u8]) -> Option<Self> {
        serde_json::from_slice(envelope).ok()
    }

    pub(crate) fn attributes(&self) -> usize {
        self.message_attributes.len()
    }

    /// Bytes of the body and the attributes, as they were published.
    pub(crate) fn size(&self) -> usize {
        let size = |(name, TypedValue { r#type, value }): (&String, &TypedValue)| {
            let is_base64 = r#type.starts_with("Binary");
            name.len()
                + r#type.len()
                + if is_base64 { value.trim_end_matches('=').len() * 3 / 4 } else { value.len() }
        };
        self.message.len() + self.message_attributes.iter().map(size).sum::<usize>()
    }
}
