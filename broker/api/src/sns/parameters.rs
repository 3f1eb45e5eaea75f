//! Request parameters. Unlike SQS, SNS does not flatten lists and maps: `Tags.member.1.Key`, `Attributes.entry.1.key`.

use std::collections::BTreeMap;

use cmq_engine::limits::LABELS_BYTES_MAX;
use cmq_topics::TopicError;
use serde::de::DeserializeOwned;
use serde_json::{Map, Value};

use super::Error;
use crate::sqs::query::{self, Node};

/// The attributes of a topic or a subscription, by name.
pub(super) type Attributes = BTreeMap<String, String>;

/// The parameters of a request, or those under a common prefix. Reading one removes it, so that a message is not copied.
#[derive(Debug)]
pub(super) struct Parameters(Node);

impl Parameters {
    pub(super) fn parse(query: &str, body: &[u8]) -> Result<Self, Error> {
        Ok(Self(query::tree(query, body)?))
    }

    pub(super) fn has(&self, name: &str) -> bool {
        self.0.has(name)
    }

    /// A parameter, even if its value is empty.
    pub(super) fn take(&mut self, name: &str) -> Option<String> {
        self.0.remove(name).map(Node::into_text)
    }

    /// A parameter, unless its value is empty.
    pub(super) fn optional(&mut self, name: &str) -> Option<String> {
        self.take(name).filter(|value| !value.is_empty())
    }

    pub(super) fn required(&mut self, name: &str) -> Result<String, Error> {
        self.optional(name).ok_or_else(|| missing(name))
    }

    /// The parameters that begin with `name` and a dot.
    pub(super) fn nested(&mut self, name: &str) -> Self {
        Self(self.0.remove(name).unwrap_or_default())
    }

    /// The members of a list of structures.
    pub(super) fn list(&mut self, name: &str) -> Vec<Self> {
        self.nested(name).numbered("member")
    }

    /// The members of a list of strings.
    pub(super) fn strings(&mut self, name: &str) -> Vec<String> {
        self.list(name).into_iter().map(|member| member.0.into_text()).collect()
    }

    /// The entries of a map.
    pub(super) fn entries(&mut self, name: &str) -> Vec<Self> {
        self.nested(name).numbered("entry")
    }

    pub(super) fn attributes(&mut self) -> Result<Attributes, Error> {
        let pair = |mut entry: Self| Ok((entry.required("key")?, entry.attribute_value("value")?));
        self.entries("Attributes").into_iter().map(pair).collect()
    }

    /// The value of an attribute. One that is too long to be stored is refused here, because its tree of JSON could take 90 times as much.
    pub(super) fn attribute_value(&mut self, name: &str) -> Result<String, Error> {
        let value = self.take(name).unwrap_or_default();
        if value.len() > LABELS_BYTES_MAX { Err(TopicError::TextsTooLong.into()) } else { Ok(value) }
    }

    fn numbered(mut self, name: &str) -> Vec<Self> {
        self.0.remove(name).into_iter().flat_map(Node::into_list).map(Self).collect()
    }
}

pub(super) fn missing(name: &str) -> Error {
    Error::invalid(format_args!("{name} Reason: no value for required parameter"))
}

pub(super) fn boolean(name: &str, value: &str) -> Result<bool, Error> {
    value
        .to_ascii_lowercase()
        .parse()
        .map_err(|_| Error::invalid_value(name, value, "Must be true or false."))
}

/// Parses an attribute whose value is JSON. An empty value, which removes the attribute, gives the default.
pub(super) fn json<T: DeserializeOwned + Default>(name: &str, value: &str) -> Result<T, Error> {
    if value.is_empty() {
        return Ok(T::default());
    }
    serde_json::from_str(value)
        .map_err(|error| Error::invalid(format_args!("{name}: failed to parse JSON. {error}")))
}

/// Parses a policy that `{}` or an empty value turns off. Any other value must be whole, so that a slip turns nothing off.
pub(super) fn policy<T: DeserializeOwned>(name: &str, value: &str) -> Result<Option<T>, Error> {
    let members: Map<String, Value> = json(name, value)?;
    let policy = (!members.is_empty()).then(|| serde_json::from_value(members.into())).transpose();
    policy.map_err(|error| Error::invalid(format_args!("{name}: {error}")))
}

/// Whether two attribute values are equal, as text or as JSON.
pub(super) fn is_equivalent(one: &str, other: &str) -> bool {
    one == other || matches!([one, other].map(serde_json::from_str::<Value>), [Ok(a), Ok(b)] if a == b)
}
