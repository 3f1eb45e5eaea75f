//! The maps of text in which SQS and SNS describe an object.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::Error;

/// Attributes of a queue, topic, subscription or message. An empty value counts as absent.
#[derive(Clone, Default, Deserialize, Serialize)]
pub struct Attributes(BTreeMap<String, Option<String>>);

impl Attributes {
    /// The text of an attribute.
    pub fn get(&self, name: &str) -> Option<&str> {
        self.0.get(name)?.as_deref().filter(|value| !value.is_empty())
    }

    /// Those that have a value.
    pub fn iter(&self) -> impl Iterator<Item = (&str, &str)> {
        self.0.keys().filter_map(|name| Some((name.as_str(), self.get(name)?)))
    }

    /// False if the attribute is absent.
    pub fn is_true(&self, name: &str) -> bool {
        self.get(name).is_some_and(|value| value.eq_ignore_ascii_case("true"))
    }

    /// Fails if the attribute is present, but is no natural number.
    pub fn number(&self, name: &str) -> Result<Option<u64>, Error> {
        let number = self.get(name).map(str::parse::<u64>).transpose();
        number.map_err(|_| Error::Unexpected(format!("{name} is not a number")))
    }

    /// Null if the attribute is absent.
    pub fn json(&self, name: &str) -> Result<Value, Error> {
        self.get(name)
            .map_or(Ok(Value::Null), serde_json::from_str)
            .map_err(|error| Error::Unexpected(format!("{name} is not JSON: {error}")))
    }
}

impl FromIterator<(String, String)> for Attributes {
    fn from_iter<I: IntoIterator<Item = (String, String)>>(pairs: I) -> Self {
        Self(pairs.into_iter().map(|(name, value)| (name, Some(value))).collect())
    }
}
