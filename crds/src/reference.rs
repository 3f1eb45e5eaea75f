//! How one object names another.

use kube::core::Rule;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::bounds::{
    BROKER_NAME_LENGTH_MAX, BROKER_NAME_PATTERN, NAMESPACE_LENGTH_MAX, NAMESPACE_PATTERN,
    OBJECT_NAME_LENGTH_MAX, OBJECT_NAME_PATTERN,
};
use crate::rule::rule;

pub use cmq_model::definition::QueueRef;
pub use cmq_model::secret::{SecretKeyRef, SecretRef};

/// Names a Broker.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[serde(rename_all = "camelCase")]
pub struct BrokerRef {
    /// Name of the Broker. For that of another Queue, see its `status.broker`. No counterpart in CMQ and SQS.
    #[schemars(length(min = 1, max = BROKER_NAME_LENGTH_MAX), regex(pattern = BROKER_NAME_PATTERN))]
    pub name: String,
    /// Namespace of the Broker, if it is another one. The Broker must allow it in `allowedNamespaces`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = NAMESPACE_LENGTH_MAX), regex(pattern = NAMESPACE_PATTERN))]
    pub namespace: Option<String>,
}

/// Names a Topic.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[serde(rename_all = "camelCase")]
pub struct TopicRef {
    /// `metadata.name` of the Topic, not its `topicName`.
    #[schemars(length(min = 1, max = OBJECT_NAME_LENGTH_MAX), regex(pattern = OBJECT_NAME_PATTERN))]
    pub name: String,
    /// Namespace of the Topic, if it is another one. The Topic must list this object's namespace in `subscribers`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = NAMESPACE_LENGTH_MAX), regex(pattern = NAMESPACE_PATTERN))]
    pub namespace: Option<String>,
}

/// Names an issuer of cert-manager.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[schemars(extend("x-kubernetes-validations" = [external_kind_has_group()]))]
pub struct IssuerRef {
    /// `metadata.name` of the issuer.
    #[schemars(length(min = 1, max = OBJECT_NAME_LENGTH_MAX), regex(pattern = OBJECT_NAME_PATTERN))]
    pub name: String,
    /// `Issuer`, `ClusterIssuer`, or the kind of an external issuer, such as `AWSPCAClusterIssuer`.
    #[serde(default = "default_issuer_kind")]
    #[schemars(length(min = 1, max = 63))]
    pub kind: String,
    /// API group of an external issuer, such as `awspca.cert-manager.io`. Default: `cert-manager.io`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = OBJECT_NAME_LENGTH_MAX), regex(pattern = OBJECT_NAME_PATTERN))]
    pub group: Option<String>,
}

fn default_issuer_kind() -> String {
    "Issuer".into()
}

fn external_kind_has_group() -> Rule {
    rule(
        "has(self.group) || self.kind in ['Issuer', 'ClusterIssuer']",
        "kind is Issuer or ClusterIssuer, unless group names the API group of an external issuer",
    )
    .field_path(".kind")
}
