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
const TRUNCATED: &str = "the message would exceed 1 MiB in any form with all its attributes; a redrive delivers it without an envelope, \
    and with only the ten largest";

impl MessageCopy {
    pub(in crate::topics) fn is_storable(&self) -> bool {
        self.size() <= *MAX_MESSAGE_BYTES.end() as usize
    }

    /// The same copy with the body and the attributes that were published.
    pub(in crate::topics) fn without_envelope(mut self, body: &Bytes, attributes: &[Attribute]) -> Self {
        (self.message.kind, self.message.body) = (MessageKind::Raw, body.clone());
        let mut attributes = attributes.to_vec();
        if attributes.len() <= ATTRIBUTES_MAX {
            return self.with_attributes(attributes, WHOLE);
        }
        // JSON adds least to the smallest. A publisher's own attribute of the reserved name goes with them.
        attributes.sort_by_key(|attribute| (*attribute.name == *SURPLUS, Reverse(attribute.size())));
        let (kept, surplus) = attributes.split_at(ATTRIBUTES_MAX - 1);
        let value = AttributeValue::Text(attributes_json(surplus).into());
        let surplus = Attribute { name: SURPLUS.into(), data_type: "String".into(), value };
        let merged = self.with_attributes([kept, &[surplus]].concat(), MERGED);
        if merged.is_storable() {
            return merged;
        }
        attributes.truncate(ATTRIBUTES_MAX);
        merged.with_attributes(attributes, TRUNCATED)
    }

    fn with_attributes(mut self, mut attributes: Vec<Attribute>, error: &'static str) -> Self {
        // The MD5 of SQS is taken over attributes in the order of their names.
        attributes.sort_by(|one, other| one.name.cmp(&other.name));
        (self.head.attributes, self.oversize) = (attributes, Some(error));
        self
    }
}
