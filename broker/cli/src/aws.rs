//! The few SQS and SNS calls that `import`, `move` and `work` need.
//!
//! Requests go only to the endpoint that the user named: never to a host in a response, and never to a metadata service.

mod credentials;
mod refusal;
mod service;
pub(crate) mod sns;
pub(crate) mod sqs;
mod web_identity;

use std::collections::BTreeMap;

use anyhow::{Context, Result};
use serde::{Deserialize, Serialize};
use serde_json::Value;

pub(crate) use credentials::{HELP, Options};
pub(crate) use refusal::Refusal;

/// Attributes of a queue, topic, subscription or message. An empty value counts as absent.
#[derive(Clone, Default, Deserialize, Serialize)]
pub(crate) struct Attributes(BTreeMap<String, Option<String>>);

impl Attributes {
    pub(crate) fn get(&self, name: &str) -> Option<&str> {
        self.0.get(name)?.as_deref().filter(|value| !value.is_empty())
    }

    /// Those that have a value.
    pub(crate) fn iter(&self) -> impl Iterator<Item = (&str, &str)> {
        self.0.keys().filter_map(|name| Some((name.as_str(), self.get(name)?)))
    }

    pub(crate) fn is_true(&self, name: &str) -> bool {
        self.get(name).is_some_and(|value| value.eq_ignore_ascii_case("true"))
    }

    pub(crate) fn number(&self, name: &str) -> Result<Option<u64>> {
        self.get(name).map(str::parse).transpose().with_context(|| format!("{name} is not a number"))
    }

    /// Null if the attribute is absent.
    pub(crate) fn json(&self, name: &str) -> Result<Value> {
        self.get(name)
            .map_or(Ok(Value::Null), serde_json::from_str)
            .with_context(|| format!("{name} is not JSON"))
    }
}

/// The name at the end of a queue URL or an ARN.
pub(crate) fn resource_name(id: &str) -> &str {
    id.rsplit(['/', ':']).next().unwrap_or(id)
}
