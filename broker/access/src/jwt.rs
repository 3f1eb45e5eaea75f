//! What the tokens of ServiceAccounts and of people share: they are signed JWTs in compact form.
//!
//! Claims are parsed only after the signature is verified, so errors quote nothing that a stranger wrote. Keys and URLs in a header are
//! never used. `jsonwebtoken` has no backend for ring any more, and would bring a second crypto library.

mod public_key;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde::Deserialize;
use serde::de::IgnoredAny;

use crate::exchange::TOKEN_BYTES_MAX;
pub(crate) use public_key::PublicKey;

/// By how much the clocks of issuer and broker may differ.
const LEEWAY_SECONDS: u64 = 60;

/// Why the claims of a token cannot be trusted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Unverified {
    Malformed,
    UnknownKey,
    Signature,
}

#[derive(Deserialize)]
struct Header {
    alg: String,
    kid: String,
    /// Extensions that a verifier must understand. This one knows none.
    crit: Option<IgnoredAny>,
}

/// Returns the claims of a token as JSON, and the key that has signed them.
pub(crate) fn verify<'k>(token: &str, keys: &'k [PublicKey]) -> Result<(Vec<u8>, &'k PublicKey), Unverified> {
    // SDKs send the file as it is, also with a final newline.
    let token = Some(token.trim()).filter(|token| token.len() <= TOKEN_BYTES_MAX);
    let (signed, signature) = token.and_then(|token| token.rsplit_once('.')).ok_or(Unverified::Malformed)?;
    let (header, claims) = signed.split_once('.').ok_or(Unverified::Malformed)?;
    let header = serde_json::from_slice::<Header>(&decode(header)?).ok();
    let header = header.filter(|header| header.crit.is_none()).ok_or(Unverified::Malformed)?;
    let key = keys.iter().find(|key| key.id() == header.kid).ok_or(Unverified::UnknownKey)?;
    if !key.verifies(&header.alg, signed.as_bytes(), &decode(signature)?) {
        return Err(Unverified::Signature);
    }
    Ok((decode(claims)?, key))
}

fn decode(part: &str) -> Result<Vec<u8>, Unverified> {
    URL_SAFE_NO_PAD.decode(part).map_err(|_| Unverified::Malformed)
}

/// Whether a token that is valid from the Unix second `from_s` comes too early.
pub(crate) fn is_early(from_s: u64, now_s: u64) -> bool {
    from_s > now_s + LEEWAY_SECONDS
}

pub(crate) fn has_expired(expires_s: u64, now_s: u64) -> bool {
    expires_s.saturating_add(LEEWAY_SECONDS) <= now_s
}

/// A claim that is a string or a list of them.
#[derive(Deserialize)]
#[serde(untagged, expecting = "aud must be a string or a list of strings")]
pub(crate) enum Strings {
    One(String),
    Many(Vec<String>),
}

impl Strings {
    pub(crate) fn as_slice(&self) -> &[String] {
        match self {
            Self::One(one) => std::slice::from_ref(one),
            Self::Many(many) => many,
        }
    }
}
