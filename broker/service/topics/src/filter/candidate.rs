//! A published message as filters see it.

use std::sync::OnceLock;

use cmq_engine::head::{Attribute, AttributeValue};
use serde_json::Value;

use super::PolicyScope;

/// A message to match against the filters of a topic. Body and attributes are parsed at most once, when a policy needs them.
#[derive(Debug)]
pub struct Candidate<'a> {
    body: &'a [u8],
    attributes: &'a [Attribute],
    tags: &'a [Box<str>],
    routing_key: &'a str,
    body_json: OnceLock<Value>,
    attributes_json: OnceLock<Value>,
}

impl<'a> Candidate<'a> {
    /// A CMQ message has no attributes. An SNS message has no tags, and an empty routing key.
    pub fn new(
        body: &'a [u8],
        attributes: &'a [Attribute],
        tags: &'a [Box<str>],
        routing_key: &'a str,
    ) -> Self {
        Self {
            body,
            attributes,
            tags,
            routing_key,
            body_json: OnceLock::new(),
            attributes_json: OnceLock::new(),
        }
    }

    pub(super) fn tags(&self) -> &[Box<str>] {
        self.tags
    }

    pub(super) fn routing_key(&self) -> &str {
        self.routing_key
    }

    /// The JSON object that policies of this scope apply to. In SNS a message without attributes matches no policy on them, not even
    /// `exists: false`.
    pub(super) fn document(&self, scope: PolicyScope) -> Option<&Value> {
        let document = match scope {
            PolicyScope::Body => {
                self.body_json.get_or_init(|| serde_json::from_slice(self.body).unwrap_or_default())
            }
            PolicyScope::Attributes => self
                .attributes_json
                .get_or_init(|| Value::Object(self.attributes.iter().filter_map(member).collect())),
        };
        document
            .as_object()
            .is_some_and(|members| scope == PolicyScope::Body || !members.is_empty())
            .then_some(document)
    }
}

/// An attribute as a JSON member. Policies ignore binary attributes.
fn member(attribute: &Attribute) -> Option<(String, Value)> {
    let AttributeValue::Text(text) = &attribute.value else { return None };
    let typed = if &*attribute.data_type == "String.Array" {
        serde_json::from_str(text).map(Value::Array).ok()
    } else if attribute.data_type.starts_with("Number") {
        // The parser of the policy goes first, so that the same digits make the same double. SNS also allows forms such as `+1` and `.5`.
        let lenient =
            || text.parse::<i64>().map(Value::from).or_else(|_| text.parse::<f64>().map(Value::from)).ok();
        text.parse().map(Value::Number).ok().or_else(lenient)
    } else {
        None
    };
    Some((attribute.name.to_string(), typed.unwrap_or_else(|| Value::from(&**text))))
}
