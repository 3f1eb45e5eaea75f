//! The raw form of a copy whose envelope no queue could store.

use std::cmp::Reverse;

use bytes::Bytes;
use cmq_engine::attributes::MAX_MESSAGE_BYTES;
use cmq_engine::head::{ATTRIBUTES_MAX, Attribute, AttributeValue};

use super::{MessageCopy, MessageKind};
use crate::envelope::attributes_json;

/// The attribute that holds those for which a head has no place. It has the name and the JSON of that member of an SNS envelope.
const SURPLUS: &str = "MessageAttributes";

const WHOLE: &str = "the envelope would exceed 1 MiB; a redrive delivers the message without it";
const MERGED: &str = "the envelope would exceed 1 MiB; a redrive delivers the message without it, with nine attributes and the others \
    as JSON in the attribute MessageAttributes";

impl MessageCopy {
    pub(crate) fn is_storable(&self) -> bool {
        self.size() <= *MAX_MESSAGE_BYTES.end() as usize
    }

    /// Bytes that count against the limit of a queue. No message is published larger than the highest limit, so any excess is the JSON of
    /// [`packed`] or of an envelope.
    pub(super) fn counted_size(&self) -> usize {
        self.size().min(*MAX_MESSAGE_BYTES.end() as usize)
    }

    /// The same copy with the body and the attributes that were published.
    pub(crate) fn without_envelope(mut self, body: &Bytes, attributes: &[Attribute]) -> Self {
        (self.message.kind, self.message.body) = (MessageKind::Raw, body.clone());
        self.head.attributes = packed(attributes);
        self.oversize = Some(if attributes.len() <= ATTRIBUTES_MAX { WHOLE } else { MERGED });
        self
    }
}

/// All of these attributes, in as many as a queue's message can have. The text that SNS allows at most doubles in JSON.
fn packed(attributes: &[Attribute]) -> Vec<Attribute> {
    let mut attributes = attributes.to_vec();
    if attributes.len() > ATTRIBUTES_MAX {
        // JSON adds least to the smallest. A publisher's own attribute of the reserved name goes with them.
        attributes.sort_by_key(|attribute| (*attribute.name == *SURPLUS, Reverse(attribute.size())));
        let value = AttributeValue::Text(attributes_json(&attributes.split_off(ATTRIBUTES_MAX - 1)).into());
        attributes.push(Attribute { name: SURPLUS.into(), data_type: "String".into(), value });
    }
    // The MD5 of SQS is taken over attributes in the order of their names.
    attributes.sort_by(|one, other| one.name.cmp(&other.name));
    attributes
}
