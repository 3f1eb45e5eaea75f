//! Which HTTP endpoints a Broker may push to, and how it signs SNS messages.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::bounds::{
    ADDRESS_RANGE_LENGTH_MAX, ADDRESS_RANGE_PATTERN, NAMESPACE_LENGTH_MAX, NAMESPACE_OR_ALL_PATTERN,
    OBJECT_NAME_LENGTH_MAX, OBJECT_NAME_PATTERN,
};
use crate::reference::SecretRef;

/// Settings for delivery to HTTP endpoints.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase", default)]
pub struct Push {
    /// Private address ranges that every subscription may reach, such as `10.20.0.0/16`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schemars(
        inner(length(max = ADDRESS_RANGE_LENGTH_MAX), regex(pattern = ADDRESS_RANGE_PATTERN)),
        extend("x-kubernetes-list-type" = "set")
    )]
    pub allowed_networks: Vec<String>,
    /// Other namespaces whose Services may be subscribed by an SDK call; `*` stands for all. A Subscription object
    /// always reaches the Services of its own namespace only.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schemars(
        inner(length(max = NAMESPACE_LENGTH_MAX), regex(pattern = NAMESPACE_OR_ALL_PATTERN)),
        extend("x-kubernetes-list-type" = "set")
    )]
    pub allowed_namespaces: Vec<String>,
    /// DNS domain of the cluster. Default: `cluster.local`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = OBJECT_NAME_LENGTH_MAX), regex(pattern = OBJECT_NAME_PATTERN))]
    pub cluster_domain: Option<String>,
    /// A Secret of type `kubernetes.io/tls` with the RSA key and certificate that sign SNS messages. Default: they
    /// have no signature.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub sns_signing_secret_ref: Option<SecretRef>,
    /// While this is true, the messages of all HTTP subscriptions wait. Set it together with `restore`, and to false to resume.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub paused: bool,
}
