//! `status.deadlines` of a Broker. The released type of that status cannot grow, so the list is read and written beside it.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The name of the field in a status.
pub const FIELD: &str = "deadlines";

/// The time at which a certificate or key ends.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct Deadline {
    /// What ends: `InternalCertificate`, `InternalAuthority`, `ClientCertificate`, `ClientAuthority` or `SnsSigningCertificate`
    /// expires. At `ClientAuthorityChange`, a new CA begins to sign for the client port. At `FormerIssuer`, ServiceAccount tokens
    /// with the issuer's former name are refused.
    // With an enum in the schema, an older CRD would refuse the whole status for a new name.
    #[schemars(with = "String", length(max = 63))]
    pub name: Subject,
    /// When it ends.
    pub time: Time,
    /// From when a person has to act, unless it was renewed by then. Left out if nobody has to.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Time")]
    pub warning_time: Option<Time>,
}

impl Deadline {
    /// A deadline that needs a person from `warning_time` on, or never.
    pub fn new(name: Subject, time: Time, warning_time: Option<Time>) -> Self {
        Self { name, time, warning_time }
    }

    /// Whether a person has to act.
    pub fn is_near(&self, now: &Time) -> bool {
        self.warning_time.as_ref().is_some_and(|warning| warning <= now)
    }
}

/// What a [`Deadline`] is of.
#[derive(Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum Subject {
    /// The first to expire of the certificates of pods, operator and backups.
    InternalCertificate,
    /// The CA that signed it.
    InternalAuthority,
    /// The certificate of the client port.
    ClientCertificate,
    /// The CA that signed it.
    ClientAuthority,
    /// The end of the notice in which clients must load the next CA.
    ClientAuthorityChange,
    /// The certificate of `spec.push.snsSigningSecretRef`.
    SnsSigningCertificate,
    /// A former name of the issuer of ServiceAccount tokens.
    FormerIssuer,
}
