//! The claims of an ID token whose signature is verified: for whom it is, and which roles its groups have.

use std::collections::BTreeMap;

use cmq_admin::people::{People, Role, RoleScope};
use serde::Deserialize;
use serde_json::{Map, Value};

use crate::exchange::TOKEN_BYTES_MAX;
use crate::jwt::{self, Strings};

const NAME_BYTES_MAX: usize = 254;

/// Why an ID token is refused. Times are Unix seconds.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[expect(missing_docs, reason = "the messages describe the variants")]
pub enum SignInError {
    #[error(
        "the token is not an ID token of at most {TOKEN_BYTES_MAX} bytes, with a kid and the algorithm RS256, ES256 or ES384; this \
         address takes no console key"
    )]
    Malformed,
    #[error(
        "the token's key is not one of the issuer of --people, or its algorithm is not RS256, ES256 or ES384; use an ID token of that issuer"
    )]
    UnknownKey,
    #[error(
        "the token's signature is wrong, or its algorithm is not that of its key; send the ID token, not the access token"
    )]
    Signature,
    #[error("the token's claims are invalid: {0}")]
    Claims(String),
    #[error("the token's issuer is {found:?}; use a token of {expected:?}")]
    Issuer { found: String, expected: String },
    #[error("the token's audience is {found:?}; use an ID token for the client {expected:?}")]
    Audience { found: Vec<String>, expected: String },
    #[error("the token is valid only in {} seconds by the broker's clock; check the clocks", from_s - now_s)]
    Early { from_s: u64, now_s: u64 },
    #[error("the token expired {} seconds ago by the broker's clock; sign in again", now_s - expired_s)]
    Expired { expired_s: u64, now_s: u64 },
    #[error(
        "the broker cannot fetch the key of this token from the issuer: {0}; retry, or use the console key on its own port"
    )]
    IssuerUnavailable(String),
}

/// The holder of a valid ID token.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SignedIn {
    /// What the claim of `nameClaim` says. It has no control characters.
    pub name: String,
    /// Where the person has a role: first the whole broker, then namespaces by name. It is never empty; an error says why there is none.
    pub scopes: Result<Vec<RoleScope>, String>,
}

#[derive(Deserialize)]
struct Claims {
    iss: String,
    aud: Strings,
    /// The client to which the token was issued.
    azp: Option<String>,
    iat: u64,
    exp: u64,
    #[serde(default)]
    nbf: u64,
    #[serde(flatten)]
    others: Map<String, Value>,
}

pub(super) fn check(json: &[u8], people: &People, now_s: u64) -> Result<SignedIn, SignInError> {
    let claims: Claims =
        serde_json::from_slice(json).map_err(|error| SignInError::Claims(error.to_string()))?;
    let (audiences, from_s) = (claims.aud.as_slice(), claims.iat.max(claims.nbf));
    if claims.iss != people.issuer {
        Err(SignInError::Issuer { found: claims.iss, expected: people.issuer.clone() })
    } else if !audiences.contains(&people.client_id) {
        Err(SignInError::Audience { found: audiences.to_vec(), expected: people.client_id.clone() })
    } else if let Some(other) = claims.azp.as_ref().filter(|azp| **azp != people.client_id) {
        // Keycloak lists every client at which a user has roles as an audience of the access tokens of other applications.
        Err(SignInError::Audience { found: vec![other.clone()], expected: people.client_id.clone() })
    } else if jwt::is_early(from_s, now_s) {
        Err(SignInError::Early { from_s, now_s })
    } else if jwt::has_expired(claims.exp, now_s) {
        Err(SignInError::Expired { expired_s: claims.exp, now_s })
    } else {
        let name = name(&claims.others, &people.name_claim).map_err(SignInError::Claims)?;
        Ok(SignedIn { name, scopes: scopes(&claims.others, people) })
    }
}

fn name(claims: &Map<String, Value>, claim: &str) -> Result<String, String> {
    // Whoever may enter any address at the issuer could have the audit log blame a colleague.
    if claim == "email" && claims.get("email_verified").is_some_and(|it| it == false || it == "false") {
        return Err(
            "the issuer has not verified the email address; verify it, or choose another nameClaim".into()
        );
    }
    let is_name =
        |name: &&str| (1..=NAME_BYTES_MAX).contains(&name.len()) && !name.contains(char::is_control);
    let name = claims.get(claim).and_then(Value::as_str).filter(is_name);
    name.map(String::from).ok_or_else(|| {
        format!("{claim:?} does not hold a name; add the scope that brings it, or choose another nameClaim")
    })
}

fn scopes(claims: &Map<String, Value>, people: &People) -> Result<Vec<RoleScope>, String> {
    let claim = &people.groups_claim;
    let groups = claims.get(claim).and_then(|groups| Strings::deserialize(groups).ok()).ok_or_else(|| {
        format!("the token lists no groups in the claim {claim:?}; have the issuer add it to ID tokens, or set groupsClaim")
    })?;
    let mut roles = BTreeMap::<Option<&String>, Role>::new();
    for binding in people.roles.iter().filter(|binding| groups.as_slice().contains(&binding.group)) {
        let highest = roles.entry(binding.namespace.as_ref()).or_insert(binding.role);
        *highest = binding.role.max(*highest);
    }
    if roles.is_empty() {
        return Err(format!(
            "no group in the claim {claim:?} has one; ask the owner of the broker to add yours to its roles"
        ));
    }
    let everywhere = roles.get(&None).copied().unwrap_or(Role::View);
    Ok(roles
        .into_iter()
        .map(|(namespace, role)| RoleScope { namespace: namespace.cloned(), role: role.max(everywhere) })
        .collect())
}
