//! An object takes back the queue that an object of its name has left in the very same namespace.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::{DeclaredQueue, Withdrawal};

/// The first engine version whose brokers read [`DeclareCall::namespace_uids`].
pub const NAMESPACE_UIDS_SINCE: u32 = 5;

/// Queues to declare and to withdraw; `S` is the spec of a Queue object, as a type or as text.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "camelCase", bound(deserialize = "S: Deserialize<'de>"))]
#[schemars(rename = "DeclareRequest")]
#[non_exhaustive]
pub struct DeclareCall<S> {
    /// Queues that should be as their objects say.
    #[serde(default)]
    pub queues: Vec<DeclaredQueue<S>>,
    /// Objects whose queues should go.
    #[serde(default)]
    pub withdraw: Vec<Withdrawal>,
    /// The UID of each namespace of `queues`. Without it, an object needs `adopt` to take back what it has left.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub namespace_uids: BTreeMap<String, String>,
}

/// The object that declared a queue before it was retained or deleted.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct FormerDeclarer {
    /// The UID of its namespace.
    pub namespace_uid: String,
    /// Its name.
    pub name: String,
}

impl FormerDeclarer {
    /// A former declarer with these parts.
    pub fn new(namespace_uid: &str, name: &str) -> Self {
        Self { namespace_uid: namespace_uid.into(), name: name.into() }
    }
}
