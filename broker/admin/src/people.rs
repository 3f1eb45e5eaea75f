//! People who sign in by OpenID Connect: the file of `--people`, and what the admin API says of its caller.

use std::fmt;
use std::net::IpAddr;

use cmq_model::names::is_namespace;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The header that confines the call of a person to one namespace.
pub const NAMESPACE_HEADER: &str = "x-cmq-namespace";
/// Entries of `roles` in the file of `--people`.
///
/// Beyond it: the broker refuses the file.
pub const ROLES_MAX: usize = 256;

/// What a person may do. Each role includes those before it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum Role {
    /// See names, counts, charts and problems, but no body and no attribute.
    View,
    /// Also read, search and trace messages.
    Read,
    /// Also send, receive, redrive, purge and undo.
    Operate,
    /// Also erase the trash, and manage what no manifest declares.
    Admin,
}

impl Role {
    /// The role as it is written.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::View => "view",
            Self::Read => "read",
            Self::Operate => "operate",
            Self::Admin => "admin",
        }
    }
}

impl fmt::Display for Role {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

/// Whose ID tokens a broker takes, and the roles that their groups have.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct People {
    /// What the claim `iss` must be. The issuer's discovery document is below this URL.
    pub issuer: String,
    /// What the claim `aud` must contain.
    pub client_id: String,
    /// The claim that names the person.
    #[serde(default = "default_name_claim")]
    pub name_claim: String,
    /// The claim that lists the person's groups.
    #[serde(default = "default_groups_claim")]
    pub groups_claim: String,
    /// What the console asks the issuer for.
    #[serde(default = "default_scopes")]
    pub scopes: Vec<String>,
    /// The CAs of the issuer's certificate, as PEM. None: those of the system.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ca_bundle: Option<String>,
    /// The issuer's public keys, as JSON. With them, the broker never calls the issuer.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub jwks: Option<String>,
    /// Who may do what.
    pub roles: Vec<RoleBinding>,
}

fn default_name_claim() -> String {
    "email".into()
}

fn default_groups_claim() -> String {
    "groups".into()
}

fn default_scopes() -> Vec<String> {
    ["openid", "email", "profile"].map(String::from).into()
}

impl People {
    /// Settings with the default claims and scopes.
    pub fn new(issuer: String, client_id: String, roles: Vec<RoleBinding>) -> Self {
        Self {
            issuer,
            client_id,
            name_claim: default_name_claim(),
            groups_claim: default_groups_claim(),
            scopes: default_scopes(),
            ca_bundle: None,
            jwks: None,
            roles,
        }
    }

    /// Checks all but the contents of `ca_bundle` and `jwks`.
    ///
    /// # Errors
    /// A sentence that names the field, and what is allowed.
    pub fn check(&self) -> Result<(), String> {
        if secure_origin(&self.issuer).is_none() || self.issuer.contains(['?', '#']) {
            return Err("issuer must be an https URL without a query; http is only for loopback".into());
        }
        let names = [
            ("clientId", &self.client_id),
            ("nameClaim", &self.name_claim),
            ("groupsClaim", &self.groups_claim),
        ];
        if let Some((field, _)) = names.iter().find(|(_, name)| name.is_empty()) {
            return Err(format!("{field} must not be empty"));
        }
        if !self.scopes.iter().any(|scope| scope == "openid") {
            return Err("scopes must be a list that includes openid".into());
        }
        if !(1..=ROLES_MAX).contains(&self.roles.len()) {
            return Err(format!("roles must have 1 to {ROLES_MAX} entries"));
        }
        for (index, binding) in self.roles.iter().enumerate() {
            if binding.group.is_empty() {
                return Err(format!("roles[{index}].group must not be empty"));
            }
            if !binding.namespace.as_deref().is_none_or(is_namespace) {
                return Err(format!(
                    "roles[{index}].namespace must be the name of a namespace; leave it out for the whole broker"
                ));
            }
        }
        Ok(())
    }
}

/// The scheme, host and port of a URL that may carry keys and tokens: one of HTTPS, or of HTTP on loopback. It is safe to put into a header.
pub fn secure_origin(url: &str) -> Option<&str> {
    let (scheme, rest) = url.split_once("://")?;
    let authority = rest.split(['/', '?', '#']).next()?;
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-._:[]".contains(&byte);
    let host = match authority.strip_prefix('[') {
        Some(bracketed) => bracketed.split(']').next()?,
        None => authority.split(':').next()?,
    };
    let is_loopback = host == "localhost" || host.parse().is_ok_and(|address: IpAddr| address.is_loopback());
    let is_secure = scheme == "https" || scheme == "http" && is_loopback;
    (is_secure && !host.is_empty() && authority.bytes().all(is_plain))
        .then(|| &url[..url.len() - rest.len() + authority.len()])
}

/// The role of one group.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RoleBinding {
    /// A value of the claim of groups.
    pub group: String,
    /// What its members may do.
    pub role: Role,
    /// Where they may. None: on the whole broker.
    #[serde(default, skip_serializing_if = "Option::is_none", deserialize_with = "not_null")]
    pub namespace: Option<String>,
}

/// A template that lacks a value leaves `namespace:` empty, which must not mean the whole broker.
fn not_null<'de, D: serde::Deserializer<'de>>(deserializer: D) -> Result<Option<String>, D::Error> {
    Ok(Some(Option::deserialize(deserializer)?.unwrap_or_default()))
}

/// A caller who has signed in.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Person {
    /// The claim that `nameClaim` chooses.
    pub name: String,
    /// The role with which this call was made.
    pub role: Role,
    /// Where the person has a role: first the whole broker, then namespaces by name.
    pub scopes: Vec<RoleScope>,
}

/// The highest role that a person has in one scope.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct RoleScope {
    /// The value for the header `X-Cmq-Namespace`. Null: the whole broker.
    pub namespace: Option<String>,
    /// The role there.
    pub role: Role,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_https_and_loopback_have_a_secure_origin() {
        for (url, origin) in [
            ("https://login.example.com", "https://login.example.com"),
            ("https://login.example.com:8443/realms/a?b", "https://login.example.com:8443"),
            ("http://127.0.0.1:3000/", "http://127.0.0.1:3000"),
            ("http://[::1]:3000/a", "http://[::1]:3000"),
            ("http://localhost", "http://localhost"),
        ] {
            assert_eq!(secure_origin(url), Some(origin));
        }
        for url in [
            "login.example.com",
            "https://",
            "http://login.example.com",
            "http://localhost.example.com",
            "http://localhost:1@example.com",
            "https://example.com; script-src *",
        ] {
            assert_eq!(secure_origin(url), None, "{url}");
        }
    }
}
