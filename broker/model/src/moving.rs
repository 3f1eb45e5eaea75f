//! Where a queue takes messages from, and which queue may take its own.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::names::{NAMESPACE_LENGTH_MAX, NAMESPACE_PATTERN, OBJECT_NAME_LENGTH_MAX, OBJECT_NAME_PATTERN};
use crate::secret::{SecretKeyRef, SecretRef};

/// The entry of a source's Secret that has the id of the access key.
pub const KEY_ID: &str = "AWS_ACCESS_KEY_ID";
/// The entry that has its secret.
pub const SECRET_KEY: &str = "AWS_SECRET_ACCESS_KEY";
/// The entry that only a temporary key has.
pub const SESSION_TOKEN: &str = "AWS_SESSION_TOKEN";

const URL_LENGTH_MAX: u32 = 2_048;
/// Without a user and a query, so that a URL holds no secret and can be shown.
const URL_PATTERN: &str = r"^https?://[^\s/?#@]+/[^\s?#]+$";
const REGION_LENGTH_MAX: u32 = 64;
const REGION_PATTERN: &str = "^[a-z0-9-]+$";

/// A queue that the broker drains.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
pub struct QueueSource {
    /// The URL of an SQS queue. Its host is a Service of this namespace (`NAME.NAMESPACE.svc`), has a public address, or is in the
    /// Broker's `push.allowedNetworks`. Set either this or `queueRef`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = URL_LENGTH_MAX), regex(pattern = URL_PATTERN))]
    pub url: Option<String>,
    /// For `url`: a Secret with `AWS_ACCESS_KEY_ID` and `AWS_SECRET_ACCESS_KEY`, and for a temporary key `AWS_SESSION_TOKEN`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub secret_ref: Option<SecretRef>,
    /// For `url`: the region that calls are signed for. Default: the one in the host's name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = REGION_LENGTH_MAX), regex(pattern = REGION_PATTERN))]
    pub region: Option<String>,
    /// For `url`: a key of a Secret with the PEM certificates of a private CA. Default: public CAs are trusted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ca_ref: Option<SecretKeyRef>,
    /// A Queue on any Broker, which names this one in `drainTo`. Needs the operator. Set either this or `url`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub queue_ref: Option<QueueLink>,
}

/// Names the Queue at the other end of a move.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
pub struct QueueLink {
    /// `metadata.name` of the Queue, not its `queueName`.
    #[schemars(length(min = 1, max = OBJECT_NAME_LENGTH_MAX), regex(pattern = OBJECT_NAME_PATTERN))]
    pub name: String,
    /// Namespace of the Queue, if it is another one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = NAMESPACE_LENGTH_MAX), regex(pattern = NAMESPACE_PATTERN))]
    pub namespace: Option<String>,
}

impl QueueLink {
    /// Namespace and name of the Queue, for a link in an object of `namespace`.
    pub fn within<'a>(&'a self, namespace: &'a str) -> (&'a str, &'a str) {
        (self.namespace.as_deref().unwrap_or(namespace), &self.name)
    }
}
