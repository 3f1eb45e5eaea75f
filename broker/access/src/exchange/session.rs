//! Temporary keys that every broker with the same signing key can verify.
//!
//! A session token is `1:EXPIRY:PUBLIC_KEY:NAMESPACE/NAME:POD:MAC`. The MAC also covers the key id, the issuer and the audience. The
//! secret is a second MAC of the same fields under another label, so the token, which every request shows, does not reveal it.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use hmac::{Hmac, KeyInit, Mac};
use sha2::Sha256;
use subtle::ConstantTimeEq;

use super::Holder;

/// What the ids of temporary keys begin with, as at AWS.
pub const TEMPORARY_KEY_PREFIX: &str = "ASIA";
const VERSION: &str = "1";
const TOKEN_LABEL: &str = "session token";
const SECRET_LABEL: &str = "secret key";

/// What the holder of a token gets. It has no `Debug`, so that it cannot be logged.
pub struct TemporaryKey {
    /// `AccessKeyId`.
    pub id: String,
    /// `SecretAccessKey`.
    pub secret: String,
    /// `SessionToken`.
    pub session_token: String,
}

#[derive(Debug, PartialEq, Eq)]
pub(super) struct Session {
    pub(super) holder: Holder,
    pub(super) expires_s: u64,
}

impl Session {
    pub(super) fn encode(&self) -> String {
        let Holder { identity, pod, verified_by, .. } = &self.holder;
        format!(
            "{VERSION}:{:x}:{verified_by:x}:{identity}:{}",
            self.expires_s,
            pod.as_deref().unwrap_or_default()
        )
    }

    pub(super) fn decode(fields: &str) -> Option<Self> {
        let [VERSION, expires_s, verified_by, identity, pod] = Vec::from_iter(fields.split(':'))[..] else {
            return None;
        };
        let holder = Holder {
            identity: identity.parse().ok()?,
            pod: (!pod.is_empty()).then(|| pod.to_owned()),
            verified_by: u64::from_str_radix(verified_by, 16).ok()?,
            former_issuer: None,
            token_id: None,
        };
        Some(Self { holder, expires_s: u64::from_str_radix(expires_s, 16).ok()? })
    }
}

/// An HMAC under the signing key that has absorbed issuer and audience.
pub(super) struct SessionSigner(Hmac<Sha256>);

impl SessionSigner {
    pub(super) fn new(signing_key: &[u8], issuer: &str, audience: &str) -> Self {
        let mac = Hmac::new_from_slice(signing_key).expect("HMAC takes keys of any length");
        Self([issuer, audience].into_iter().fold(mac, absorb))
    }

    pub(super) fn issue(&self, session: &Session, random: [u8; 12]) -> TemporaryKey {
        let id = format!("{TEMPORARY_KEY_PREFIX}{}", base16ct::upper::encode_string(&random));
        let fields = session.encode();
        let session_token = format!("{fields}:{}", self.mac(TOKEN_LABEL, &id, &fields));
        TemporaryKey { secret: self.mac(SECRET_LABEL, &id, &fields), id, session_token }
    }

    /// The session and the secret of a key that this signer has issued.
    pub(super) fn verify(&self, id: &str, session_token: &str) -> Option<(Session, String)> {
        let (fields, mac) = session_token.rsplit_once(':')?;
        if !bool::from(self.mac(TOKEN_LABEL, id, fields).as_bytes().ct_eq(mac.as_bytes())) {
            return None;
        }
        Some((Session::decode(fields)?, self.mac(SECRET_LABEL, id, fields)))
    }

    fn mac(&self, label: &str, id: &str, fields: &str) -> String {
        URL_SAFE_NO_PAD
            .encode([label, id, fields].into_iter().fold(self.0.clone(), absorb).finalize().into_bytes())
    }
}

/// The length keeps bytes from moving between neighbouring parts.
fn absorb(mac: Hmac<Sha256>, part: &str) -> Hmac<Sha256> {
    mac.chain_update((part.len() as u64).to_be_bytes()).chain_update(part)
}
