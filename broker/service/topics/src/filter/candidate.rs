//! A published message as filters see it.

use std::cell::OnceCell;

use cmq_base::filter_policy::{self, Document};
use cmq_engine::head::{Attribute, AttributeValue};
use serde_json::Value;

use super::PolicyScope;

/// A message to match against the filters of a topic. Body and attributes are parsed and indexed at most once, when a policy
/// needs them.
#[derive(Debug)]
pub struct Candidate<'a> {
    body: &'a [u8],
    attributes: &'a [Attribute],
    tags: &'a [Box<str>],
    routing_key: &'a str,
    body_json: OnceCell<Option<Document>>,
    attributes_json: OnceCell<Option<Document>>,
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
            body_json: OnceCell::new(),
            attributes_json: OnceCell::new(),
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
    pub(super) fn document(&self, scope: PolicyScope) -> Option<&Document> {
        let document = match scope {
            PolicyScope::Body => self.body_json.get_or_init(|| Document::of_body(self.body)),
            PolicyScope::Attributes => self
                .attributes_json
                .get_or_init(|| Document::of_attributes(self.attributes.iter().filter_map(member))),
        };
        document.as_ref()
    }

    /// The [`Document::steps`] of the policies so far.
    pub(crate) fn steps(&self) -> usize {
        [&self.body_json, &self.attributes_json]
            .iter()
            .filter_map(|it| Some(it.get()?.as_ref()?.steps()))
            .sum()
    }
}

/// An attribute as a JSON member. Policies ignore binary attributes.
fn member(attribute: &Attribute) -> Option<(&str, filter_policy::AttributeValue<'_>)> {
    use filter_policy::AttributeValue::{Array, Scalar, Text};
    let AttributeValue::Text(text) = &attribute.value else { return None };
    let value = if &*attribute.data_type == "String.Array" {
        Array(text)
    } else if attribute.data_type.starts_with("Number") {
        // The parser of the policy goes first, so that the same digits make the same double. SNS also allows forms such as `+1` and `.5`.
        let lenient =
            || text.parse::<i64>().map(Value::from).or_else(|_| text.parse::<f64>().map(Value::from)).ok();
        text.parse().map(Value::Number).ok().or_else(lenient).map_or(Text(text), Scalar)
    } else {
        Text(text)
    };
    Some((&attribute.name, value))
}
