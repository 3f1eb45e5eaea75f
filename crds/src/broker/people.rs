//! Sign-in for people. The JSON of [`People`] is the file of the broker's `--people`.

use cmq_admin::people::ROLES_MAX;
pub use cmq_admin::people::Role;
use kube::core::Rule;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::bounds::{
    ISSUER_PATTERN, NAMESPACE_LENGTH_MAX, NAMESPACE_PATTERN, PEOPLE_DOCUMENT_LENGTH_MAX,
    PEOPLE_NAME_LENGTH_MAX,
};
use crate::rule::rule;

/// An issuer of OpenID Connect, and the roles of its groups.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq, Eq)]
#[schemars(extend("x-kubernetes-validations" = [some_role()]))]
#[serde(rename_all = "camelCase")]
pub struct People {
    /// The issuer's URL, exactly as the claim `iss` of its tokens has it.
    #[schemars(regex(pattern = ISSUER_PATTERN))]
    pub issuer: String,
    /// The client that you registered for the console. Tokens must have it as their audience.
    #[schemars(length(min = 1, max = PEOPLE_NAME_LENGTH_MAX))]
    pub client_id: String,
    /// The claim that names a person in the audit log. Default: `email`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = PEOPLE_NAME_LENGTH_MAX))]
    pub name_claim: Option<String>,
    /// The claim that lists a person's groups. Default: `groups`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = PEOPLE_NAME_LENGTH_MAX))]
    pub groups_claim: Option<String>,
    /// The scopes that the console asks for, with `openid` among them. Default: `openid`, `email` and `profile`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(inner(length(min = 1, max = PEOPLE_NAME_LENGTH_MAX)))]
    pub scopes: Vec<String>,
    /// CA certificates in PEM, by which the pods trust the issuer. Default: public CAs.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = PEOPLE_DOCUMENT_LENGTH_MAX))]
    pub ca_bundle: Option<String>,
    /// The issuer's JSON Web Key Set, for pods that cannot reach it. Update it when the issuer rotates its keys. Default: the pods
    /// fetch the keys.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = PEOPLE_DOCUMENT_LENGTH_MAX))]
    pub jwks: Option<String>,
    /// The roles of groups. A person has the highest role of their groups, and without one is refused.
    #[schemars(length(max = ROLES_MAX))]
    pub roles: Vec<GroupRole>,
}

/// The role of one group.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq, Eq)]
pub struct GroupRole {
    /// A value of the claim `groupsClaim`.
    #[schemars(length(min = 1, max = PEOPLE_NAME_LENGTH_MAX))]
    pub group: String,
    /// `view` sees all but the content of messages. `read` also sees that. `operate` also sends, receives, purges, redrives and
    /// undoes. `admin` also erases the trash, and changes queues and topics.
    pub role: Role,
    /// The namespace whose queues and topics the role is for. Default: the whole Broker. Kubernetes drops a null, so quote
    /// the value in a template.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = NAMESPACE_LENGTH_MAX), regex(pattern = NAMESPACE_PATTERN))]
    pub namespace: Option<String>,
}

fn some_role() -> Rule {
    rule("self.roles.size() > 0", "people needs at least one role").field_path(".roles")
}
