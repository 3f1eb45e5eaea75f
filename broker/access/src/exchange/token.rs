//! Verifies ServiceAccount tokens.

use serde::Deserialize;

use super::{Exchange, Holder};
use crate::jwt::{self, Strings, Unverified};

/// The largest token that is read.
pub const TOKEN_BYTES_MAX: usize = 16 << 10;
/// A token cannot be revoked, so its lifetime bounds the use of a stolen one.
const LIFETIME_SECONDS_MAX: u64 = 86_400;
const POD_NAME_BYTES_MAX: usize = 253;

/// Why a token is refused. Times are Unix seconds.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[expect(missing_docs, reason = "the messages describe the variants")]
pub enum TokenError {
    #[error(
        "the token is not a signed JWT with a kid, of at most {TOKEN_BYTES_MAX} bytes; AWS_WEB_IDENTITY_TOKEN_FILE must name a \
         projected ServiceAccount token"
    )]
    Malformed,
    #[error(
        "this broker does not know the key that signed the token; use a token of its own cluster, or retry in two minutes if the key is new. \
         It verifies only RS256, ES256 and ES384"
    )]
    UnknownKey,
    #[error("the token's signature or algorithm is wrong; send the token as it was issued")]
    Signature,
    #[error("the token's claims are invalid: {0}; use a projected ServiceAccount token")]
    Claims(String),
    #[error("the token's issuer is {found:?}; use a token of {expected:?}")]
    Issuer { found: String, expected: String },
    #[error("the token is for {found:?}; set the audience of the projected token to {expected:?}")]
    Audience { found: Vec<String>, expected: String },
    #[error("the token lasts {0} s; set expirationSeconds to at most {LIFETIME_SECONDS_MAX}")]
    Lifetime(u64),
    #[error("the token is valid from {from_s}, and the broker's clock says {now_s}; check the clocks")]
    Early { from_s: u64, now_s: u64 },
    #[error(
        "the token expired at {expired_s}, and the broker's clock says {now_s}; read its file again, and do not mount it by subPath"
    )]
    Expired { expired_s: u64, now_s: u64 },
}

impl From<Unverified> for TokenError {
    fn from(unverified: Unverified) -> Self {
        match unverified {
            Unverified::Malformed => Self::Malformed,
            Unverified::UnknownKey => Self::UnknownKey,
            Unverified::Signature => Self::Signature,
        }
    }
}

/// Serde refuses a claim that appears twice.
#[derive(Deserialize)]
struct Claims {
    iss: String,
    sub: String,
    /// Any type, because only the audit log reads it.
    #[serde(default)]
    jti: serde_json::Value,
    aud: Strings,
    iat: u64,
    exp: u64,
    #[serde(default)]
    nbf: u64,
    #[serde(rename = "kubernetes.io")]
    binding: Option<Binding>,
}

#[derive(Deserialize)]
struct Binding {
    pod: Option<Pod>,
}

#[derive(Deserialize)]
struct Pod {
    name: String,
}

impl Exchange {
    /// Verifies a token at the Unix second `now_s`.
    ///
    /// # Errors
    /// The token is not a current one of the issuer, for this broker and a ServiceAccount.
    pub fn verify(&self, token: &str, now_s: u64) -> Result<Holder, TokenError> {
        let (claims, key) = jwt::verify(token, &self.public_keys)?;
        self.check_claims(&claims, key.fingerprint(), now_s)
    }

    pub(super) fn check_claims(
        &self,
        json: &[u8],
        verified_by: u64,
        now_s: u64,
    ) -> Result<Holder, TokenError> {
        let claims: Claims =
            serde_json::from_slice(json).map_err(|error| TokenError::Claims(error.to_string()))?;
        if self.issuer_names(now_s).all(|(name, _)| name != claims.iss) {
            return Err(TokenError::Issuer { found: claims.iss, expected: self.issuer.clone() });
        }
        let audiences = claims.aud.as_slice();
        if !audiences.contains(&self.audience) {
            return Err(TokenError::Audience { found: audiences.to_vec(), expected: self.audience.clone() });
        }
        claims.check_times(now_s)?;
        let account =
            claims.sub.strip_prefix("system:serviceaccount:").and_then(|account| account.split_once(':'));
        let identity = account
            .and_then(|(namespace, name)| format!("{namespace}/{name}").parse().ok())
            .ok_or_else(|| TokenError::Claims("sub must be system:serviceaccount:NAMESPACE:NAME".into()))?;
        let pod = claims.binding.and_then(|binding| binding.pod).map(|pod| pod.name);
        Ok(Holder {
            identity,
            pod: pod.filter(|name| is_pod_name(name)),
            verified_by,
            former_issuer: Some(claims.iss).filter(|name| *name != self.issuer),
            token_id: claims.jti.as_str().map(str::to_owned),
        })
    }
}

impl Claims {
    fn check_times(&self, now_s: u64) -> Result<(), TokenError> {
        let (from_s, lifetime_s) = (self.iat.max(self.nbf), self.exp.saturating_sub(self.iat));
        if lifetime_s > LIFETIME_SECONDS_MAX {
            Err(TokenError::Lifetime(lifetime_s))
        } else if jwt::is_early(from_s, now_s) {
            Err(TokenError::Early { from_s, now_s })
        } else if jwt::has_expired(self.exp, now_s) {
            Err(TokenError::Expired { expired_s: self.exp, now_s })
        } else {
            Ok(())
        }
    }
}

/// The name becomes a field of the session token, which travels in an HTTP header.
fn is_pod_name(name: &str) -> bool {
    (1..=POD_NAME_BYTES_MAX).contains(&name.len())
        && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-.".contains(&byte))
}
