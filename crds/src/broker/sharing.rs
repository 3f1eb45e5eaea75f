//! What a Broker offers to the teams that share it.

pub use cmq_admin::names::Naming;
use kube::core::Rule;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::people::People;
use crate::rule::{once_declared, rule};

/// The fields of a Broker that the `spec.broker` of a Queue does not have.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq, Eq)]
#[serde(rename_all = "camelCase", default)]
pub struct Sharing {
    /// Where the name of a queue or topic is unique. `Shared`, the default: on the whole Broker. `PerNamespace`: in its namespace,
    /// and others call it `NAMESPACE__NAME`. Setting it restarts the pods, renames nothing, and cannot be undone. Not in the
    /// `spec.broker` of a Queue.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Naming")]
    pub naming: Option<Naming>,
    /// AWS region in all ARNs, also those of SNS envelopes and statuses, and in binding Secrets. Default: that of the caller, or else
    /// `us-east-1`. A change restarts the pods. Not in the `spec.broker` of a Queue.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 64), regex(pattern = "^[-0-9A-Z_a-z]+$"))]
    pub region: Option<String>,
    /// Lets those who may edit a namespace use `kubectl cmq` and the console for its queues and topics. Needs
    /// `access.serviceAccounts`, and the chart's value `rbac.selfService`. Switching it on or off restarts the pods. Not in the
    /// `spec.broker` of a Queue.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub self_service: bool,
    /// Lets people sign in with OpenID Connect, and gives them roles. The Service `BROKER-cmq-console` then serves the console on
    /// port 9328, in plain HTTP for an Ingress; `networkPolicy` lets every pod reach that port. Adding or removing it restarts the
    /// pods; other changes take effect in about a minute. Needs an image of 0.5.0 or later. Not in the `spec.broker` of a Queue.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub people: Option<People>,
}

pub(super) fn naming_kept() -> Rule {
    once_declared(
        "clusterId",
        "!has(oldSelf.spec.naming) || oldSelf.spec.naming == 'Shared' || \
         (has(self.spec.naming) && self.spec.naming == oldSelf.spec.naming)",
        "naming stays PerNamespace, because queues and topics keep their qualified names",
    )
    .field_path(".spec.naming")
}

pub(super) fn self_service_has_tokens() -> Rule {
    rule(
        "!has(self.spec.selfService) || !self.spec.selfService || \
         (has(self.spec.access) && has(self.spec.access.serviceAccounts))",
        "selfService needs access.serviceAccounts",
    )
    .field_path(".spec.selfService")
}
