//! TC3-HMAC-SHA256. A call with an unknown key or from another time is not hashed at all.

use std::sync::Arc;

use cmq_access::{Key, Keys, Policy};
use hmac::Mac;
use hyper::http::request::Parts;
use sha2::{Digest, Sha256};
use subtle::ConstantTimeEq;
use time::OffsetDateTime;

use super::{Code, Error, header};
use crate::cmq::signature::without_port;

const ALGORITHM: &str = "TC3-HMAC-SHA256";
const TIMESTAMP: &str = "x-tc-timestamp";
/// Any service is taken: some SDKs use the endpoint up to its first dot.
const SERVICE_BYTES_MAX: usize = 128;
/// Bounds what a caller without a secret can have hashed.
const SIGNED_HEADERS_MAX: usize = 16;

/// Checks that a static key signed the request, and when.
pub(super) fn verify(
    keys: &Keys,
    policy: &Policy,
    head: &Parts,
    now_s: u64,
    body: &[u8],
) -> Result<Arc<Key>, Error> {
    let claim = Claim::read(header(head, "authorization")).ok_or_else(|| {
        Code::InvalidAuthorization.error(format!(
            "this broker takes only signed calls; Authorization must be {ALGORITHM} Credential=ID/DATE/SERVICE/tc3_request, \
             SignedHeaders=content-type;host, Signature=HEX"
        ))
    })?;
    if header(head, "x-tc-content-sha256") == "UNSIGNED-PAYLOAD" {
        return Err(
            Code::InvalidAuthorization.error("the body must be signed; turn the SDK's unsigned payload off")
        );
    }
    let key = keys.shared(claim.key_id).ok_or_else(|| {
        Code::SecretIdNotFound
            .error("this broker does not know the SecretId; check it, or add the key to --access-keys")
    })?;
    claim.check_time(header(head, TIMESTAMP), policy, now_s)?;
    if !claim.is_by(key, head, body) {
        return Err(Code::SignatureFailure.error(
            "the signature is not right; check the SecretKey, and that no proxy changes the host or the Content-Type",
        ));
    }
    Ok(key.clone())
}

/// What `Authorization` says, unchecked.
struct Claim<'a> {
    key_id: &'a str,
    date: &'a str,
    /// `DATE/SERVICE/tc3_request`.
    scope: &'a str,
    signed_headers: &'a str,
    signature: &'a str,
}

impl<'a> Claim<'a> {
    fn read(authorization: &'a str) -> Option<Self> {
        let members = authorization.strip_prefix(ALGORITHM)?.strip_prefix(' ')?;
        let member = |name: &str| members.split(',').find_map(|member| member.trim().strip_prefix(name));
        let credential = member("Credential=")?;
        let (rest, service) = credential.strip_suffix("/tc3_request")?.rsplit_once('/')?;
        let (key_id, date) = rest.rsplit_once('/')?;
        let (signed_headers, signature) = (member("SignedHeaders=")?, member("Signature=")?);
        let claim = Self { key_id, date, scope: &credential[key_id.len() + 1..], signed_headers, signature };
        let is_bounded =
            service.len() <= SERVICE_BYTES_MAX && signed_headers.split(';').count() <= SIGNED_HEADERS_MAX;
        (is_bounded && claim.covers("content-type") && claim.covers("host")).then_some(claim)
    }

    fn covers(&self, header: &str) -> bool {
        self.signed_headers.split(';').any(|name| name == header)
    }

    fn check_time(&self, timestamp: &str, policy: &Policy, now_s: u64) -> Result<(), Error> {
        let malformed = || {
            Code::InvalidAuthorization
                .error("X-TC-Timestamp must be Unix seconds, and Credential must have its date in UTC")
        };
        let signed_s: u32 = timestamp.parse().map_err(|_| malformed())?;
        if let Some(allowed_s) = policy.clock_skew_seconds
            && now_s.abs_diff(signed_s.into()) > allowed_s
        {
            return Err(Error::clock(signed_s.into(), now_s, allowed_s).in_api3(Code::SignatureExpire));
        }
        match OffsetDateTime::from_unix_timestamp(signed_s.into()) {
            Ok(time) if time.date().to_string() == self.date => Ok(()),
            _ => Err(malformed()),
        }
    }

    fn is_by(&self, key: &Key, head: &Parts, body: &[u8]) -> bool {
        let Self { scope, signed_headers, .. } = self;
        let mac = key.secret.hmac_of_tc3_scope(scope);
        let mac = mac.chain_update(format!("{ALGORITHM}\n{}\n{scope}\n", header(head, TIMESTAMP)));
        let (method, path, query) = (&head.method, head.uri.path(), head.uri.query().unwrap_or_default());
        let (host, body_hash) = (header(head, "host"), hash(body));
        let fits = |headers: &str| {
            let request = format!("{method}\n{path}\n{query}\n{headers}\n{signed_headers}\n{body_hash}");
            let due = mac.clone().chain_update(hash(request.as_bytes())).finalize().into_bytes();
            bool::from(base16ct::lower::encode_string(&due).as_bytes().ct_eq(self.signature.as_bytes()))
        };
        // The SDK for Node.js signs the host without its port.
        [host, without_port(host)].into_iter().any(|host| {
            let line = |name| format!("{name}:{}\n", if name == "host" { host } else { header(head, name) });
            let headers: String = signed_headers.split(';').map(line).collect();
            // The manual asks for lower case, but SDKs sign an endpoint as it was typed.
            fits(&headers.to_ascii_lowercase()) || fits(&headers)
        })
    }
}

fn hash(bytes: &[u8]) -> String {
    base16ct::lower::encode_string(&Sha256::digest(bytes))
}
