//! AWS Signature Version 4 of SQS calls, in a header or in the parameters of a presigned URL.
//!
//! As with CMQ, a call with an unknown key id or from another time is not hashed at all.
//!
//! These signatures have a time in seconds and no nonce. A client that signs nothing else, such as boto3, sends the
//! same signature when it sends the same message twice in a second, or tries again that soon, and both calls count. So
//! who records such a call can repeat it until its time is over, and only TLS protects against that. The SDKs for Go,
//! Java and JavaScript also sign an id of the call and the number of the attempt: theirs can be guarded, see
//! [`Signer::signed`].
//!
//! A session token (`X-Amz-Security-Token`) describes a temporary key, and is ignored with a static one. It need not be signed: the
//! secret is derived from it.

mod canonical;
mod claim;
#[cfg(feature = "fuzzing")]
pub(crate) mod fuzzing;
#[cfg(any(test, feature = "fuzzing"))]
mod vectors;

use std::borrow::Cow;
use std::sync::Arc;

use cmq_access::exchange::TEMPORARY_KEY_PREFIX;
use cmq_access::{Key, Keys, Policy, Secret, Signed};
use hyper::HeaderMap;
use hyper::header::{AUTHORIZATION, HOST, HeaderValue};
use hyper::http::request::Parts;
use percent_encoding::percent_decode_str;
use subtle::ConstantTimeEq;

use super::as_text;
use super::names::forwarded_prefix;
use canonical::hex;
use claim::{ALGORITHM, Claim, Credential, SERVICE};

/// Seconds that a presigned URL may be good for at most.
pub(crate) const EXPIRES_SECONDS_MAX: u64 = 604_800;

/// What of a request's head is signed.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Head<'a> {
    pub(crate) method: &'a str,
    /// As it came, with its escapes.
    pub(crate) path: &'a str,
    /// What follows the question mark, as it came; empty for none.
    pub(crate) query: &'a str,
    /// With `host`: see [`name_host`].
    pub(crate) headers: &'a HeaderMap,
    /// When it came, in Unix seconds.
    pub(crate) now_s: u64,
}

/// Who signed a call.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Signer {
    /// The id of the access key.
    pub(crate) key_id: String,
    /// The region that the call was signed for: letters, digits, `-` and `_`.
    pub(crate) region: String,
    /// The call for [`Access::first_time`](cmq_access::Access::first_time). None where an equal call has the same
    /// signature, and must count too.
    pub(crate) signed: Option<Signed>,
}

/// Why a call is not taken for that of a known key.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Refused {
    /// There is no signature of this kind.
    #[error(
        "the request is not signed; sign it with AWS Signature Version 4 and an access key of this broker"
    )]
    MissingAuthenticationToken,
    /// A part of the signature is lacking or malformed, or it leaves out what it must cover.
    #[error("{part} is missing or wrong; it must be {due}")]
    IncompleteSignature {
        /// Its name.
        part: &'static str,
        /// What is allowed.
        due: &'static str,
    },
    /// No key has this id.
    #[error(
        "this broker does not know the access key id; check the id, or add the key to the broker's access keys"
    )]
    InvalidClientTokenId,
    /// A temporary key is not valid, or not any more. SDKs renew their key at this code.
    #[error(
        "the temporary key has expired, or is not of this broker; get a new one, with AWS_ENDPOINT_URL_STS set to this broker"
    )]
    ExpiredToken,
    /// It was signed at another time. All in Unix seconds.
    #[error(
        "the signature is good from {from_s} to {to_s}, and the broker's clock says {now_s} (Unix seconds); sign the \
         request again, and check the clock of the client"
    )]
    RequestExpired {
        /// The first second in which it counts.
        from_s: u64,
        /// The last one.
        to_s: u64,
        /// The broker's clock.
        now_s: u64,
    },
    /// Another secret signed it, or it was changed on its way.
    #[error(
        "the signature is not right; check the secret key, and that no proxy changes the method, the host, the path or a \
         signed header"
    )]
    SignatureDoesNotMatch,
}

/// Checks that a known key signed the request, and when. `body` is the whole body.
///
/// # Errors
/// See [`Refused`].
pub(crate) fn verify(
    keys: &Keys,
    policy: &Policy,
    head: &Head<'_>,
    body: &[u8],
) -> Result<(Arc<Key>, Signer), Refused> {
    verify_for(SERVICE, keys, policy, head, body)
}

/// As [`verify`], for a request to another AWS service, such as `sts`.
pub(crate) fn verify_for(
    service: &str,
    keys: &Keys,
    policy: &Policy,
    head: &Head<'_>,
    body: &[u8],
) -> Result<(Arc<Key>, Signer), Refused> {
    let claim = Claim::read(head)?;
    let credential = claim.credential(service)?;
    let key = find_key(keys, credential.key_id, head)?;
    claim.check_time(policy.clock_skew_seconds, head.now_s)?;
    let due = matching_signature(&key.secret, &claim, &credential, head, body)?;
    let signer = Signer {
        key_id: credential.key_id.to_owned(),
        region: credential.region.to_owned(),
        signed: claim.is_of_one_attempt.then(|| Signed {
            key: key.tag,
            signature: due.first_chunk().map_or(0, |first| u64::from_le_bytes(*first)),
            timestamp_s: claim.signed_at_s,
        }),
    };
    Ok((key, signer))
}

fn find_key(keys: &Keys, id: &str, head: &Head<'_>) -> Result<Arc<Key>, Refused> {
    if let Some(key) = keys.shared(id) {
        return Ok(key.clone());
    }
    let exchange = keys
        .exchange()
        .filter(|_| id.starts_with(TEMPORARY_KEY_PREFIX))
        .ok_or(Refused::InvalidClientTokenId)?;
    let session_token = match head.headers.get("x-amz-security-token") {
        Some(value) => value.to_str().ok().map(Cow::Borrowed),
        None => claim::parameter(head.query, "X-Amz-Security-Token")
            .map(|value| percent_decode_str(value).decode_utf8_lossy()),
    };
    let session_token = session_token
        .ok_or(claim::incomplete("X-Amz-Security-Token", "the session token of the temporary key"))?;
    exchange.temporary_key(id, &session_token, head.now_s).ok_or(Refused::ExpiredToken)
}

/// The claimed signature, if it is right for one of the ways in which the client may have seen the request.
fn matching_signature(
    secret: &Secret,
    claim: &Claim<'_>,
    credential: &Credential<'_>,
    head: &Head<'_>,
    body: &[u8],
) -> Result<[u8; 32], Refused> {
    let body_hash = canonical::body_hash(head, body)?;
    // Some presigners leave the body out. A GET has none that could be changed.
    let unsigned = (claim.is_presigned && head.method == "GET" && body.is_empty())
        .then_some(b"UNSIGNED-PAYLOAD".as_slice());
    // A proxy may have stripped its prefix from the path that was signed.
    let prefix = forwarded_prefix(head.headers);
    let prefixed = prefix.map(|prefix| format!("{prefix}{}", head.path));
    for path in
        [Some(head.path), prefixed.as_deref(), prefix.filter(|_| head.path == "/")].into_iter().flatten()
    {
        for payload in [body_hash.as_slice()].into_iter().chain(unsigned) {
            let request = canonical::hash(&Head { path, ..*head }, claim, payload)?;
            let due = sign(secret, credential, &claim.stamp, &request);
            if is_same(&hex(&due), &claim.signature) {
                return Ok(due);
            }
        }
    }
    Err(Refused::SignatureDoesNotMatch)
}

/// The region that a request says it is signed for, unchecked. None where it says none, or no name of a region.
pub(crate) fn region<'a>(headers: &'a HeaderMap, query: &'a str) -> Option<&'a str> {
    scope_part(headers, query, 2).filter(|region| claim::is_region(region))
}

/// The service that a request says it is signed for, unchecked.
pub(crate) fn service<'a>(headers: &'a HeaderMap, query: &'a str) -> Option<&'a str> {
    scope_part(headers, query, 1)
}

/// The id of the key that a request says it is signed with, unchecked.
pub(crate) fn key_id<'a>(headers: &'a HeaderMap, query: &'a str) -> Option<&'a str> {
    scope_part(headers, query, 4)
}

/// A part of the credential scope, counted from its end.
fn scope_part<'a>(headers: &'a HeaderMap, query: &'a str, from_end: usize) -> Option<&'a str> {
    let credential = match headers.get(AUTHORIZATION) {
        Some(value) => claim::members(as_text(value)?, ["Credential"])[0]?,
        None => claim::parameter(query, "X-Amz-Credential")?,
    };
    if credential.contains('/') {
        return claim::parts_from_end(credential).nth(from_end);
    }
    let slash = ["%2F", "%2f"].into_iter().find(|slash| credential.contains(slash))?;
    credential.rsplit(slash).nth(from_end)
}

/// Puts the host among the headers, where signatures have it. HTTP/2 names it in the address only.
pub(crate) fn name_host(head: &mut Parts) {
    if let Some(authority) = head.uri.authority()
        && !head.headers.contains_key(HOST)
        && let Ok(host) = HeaderValue::from_str(authority.as_str())
    {
        head.headers.insert(HOST, host);
    }
}

/// The signature of a request with this hash.
fn sign(secret: &Secret, credential: &Credential<'_>, stamp: &str, request: &[u8; 32]) -> [u8; 32] {
    let mut text = Vec::with_capacity(256);
    for line in [ALGORITHM, stamp, credential.scope] {
        text.extend_from_slice(line.as_bytes());
        text.push(b'\n');
    }
    text.extend_from_slice(&hex(request));
    secret.sign_in_scope(credential.scope, &text)
}

/// Compares in constant time, and by words, because `subtle` makes a call for each element.
fn is_same(due: &[u8; 64], claimed: &str) -> bool {
    let words = |digits: &[u8; 64]| -> [u64; 8] {
        std::array::from_fn(|at| u64::from_ne_bytes(digits.as_chunks().0[at]))
    };
    claimed.as_bytes().try_into().is_ok_and(|claimed| words(due).ct_eq(&words(claimed)).into())
}

#[cfg(test)]
mod tests;
