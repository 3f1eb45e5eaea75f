//! `status.deadlines` of a Broker: when its certificates and keys end.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use schemars::JsonSchema;
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::Value;

/// The time at which a certificate or key ends.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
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
    /// Whether a person has to act.
    pub fn is_near(&self, now: &Time) -> bool {
        self.warning_time.as_ref().is_some_and(|warning| warning <= now)
    }
}

/// What a [`Deadline`] is of.
#[derive(Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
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

/// Leaves out the subjects that only a later operator knows, so that a Broker can still be read after a rollback.
pub(crate) fn known<'de, D: Deserializer<'de>>(from: D) -> Result<Vec<Deadline>, D::Error> {
    let all = Vec::<Value>::deserialize(from)?;
    Ok(all.into_iter().filter_map(|deadline| Deadline::deserialize(deadline).ok()).collect())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use crate::broker::BrokerStatus;

    #[test]
    fn a_subject_of_a_later_operator_is_left_out() {
        let [later, known] =
            ["Later", "FormerIssuer"].map(|name| json!({ "name": name, "time": "2030-01-01T00:00:00Z" }));
        let status: BrokerStatus = serde_json::from_value(json!({ "deadlines": [later, known] })).unwrap();
        assert_eq!(json!(status), json!({ "deadlines": [known] }));
    }
}
