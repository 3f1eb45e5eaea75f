//! Queues and topics with the namespace whose program has created them.

use std::ops::Deref;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::QueueSummary;
use crate::topics::TopicRow;

/// Who created a queue or topic for a namespace.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct CreatedBy {
    /// The namespace to which it belongs.
    pub namespace: String,
    /// The ServiceAccount of that namespace. Nothing for a key with `namespaces`.
    pub service_account: Option<String>,
}

impl CreatedBy {
    /// A creator with these parts.
    pub fn new(namespace: &str, service_account: Option<&str>) -> Self {
        Self { namespace: namespace.into(), service_account: service_account.map(Into::into) }
    }
}

/// A queue or topic, who created it, and whether it is closed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[schemars(rename = "{T}WithCreator")]
#[non_exhaustive]
pub struct WithCreator<T> {
    /// The queue or topic.
    #[serde(flatten)]
    pub base: T,
    /// Left out unless a caller with `mayCreate` has created it, and no object has adopted it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub created_by: Option<CreatedBy>,
    /// Whether it refuses new messages, and will be deleted once it is empty. Left out if false.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub closed: bool,
}

impl<T> WithCreator<T> {
    /// `base` with its creator.
    pub fn new(base: T, created_by: Option<CreatedBy>) -> Self {
        Self { base, created_by, closed: false }
    }

    /// Sets whether it is closed.
    #[must_use]
    pub fn with_closed(self, closed: bool) -> Self {
        Self { closed, ..self }
    }
}

impl<T> Deref for WithCreator<T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.base
    }
}

/// A page of queues.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[schemars(rename = "QueueList")]
#[non_exhaustive]
pub struct Queues {
    /// The queues.
    pub queues: Vec<WithCreator<QueueSummary>>,
    /// Where the next page begins; nothing on the last.
    pub cursor: Option<String>,
    /// When the counters were read, by the wall clock.
    pub at_ms: u64,
}

/// A page of topics in the order of names.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "TopicPage")]
#[non_exhaustive]
pub struct Topics {
    /// The topics.
    pub topics: Vec<WithCreator<TopicRow>>,
    /// Where the next page begins; nothing on the last.
    pub cursor: Option<String>,
}
