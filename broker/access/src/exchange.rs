//! Exchanges ServiceAccount tokens for temporary keys, and recognizes those keys. Neither needs the issuer, or any stored state.

#[cfg(feature = "fuzzing")]
pub(crate) mod fuzzing;
mod session;
#[cfg(test)]
mod tests;
mod token;

use std::collections::HashMap;
use std::fmt;
use std::ops::RangeInclusive;
use std::sync::Arc;

use cmq_admin::access::{FORMER_ISSUERS_MAX, ISSUER_KEYS_MAX, Identity, Issuer, Subject, TokenPolicy};
use parking_lot::RwLock;
use subtle::ConstantTimeEq;

use crate::Key;
use crate::jwt::PublicKey;
use session::{Session, SessionSigner};

pub use session::{TEMPORARY_KEY_PREFIX, TemporaryKey};
pub use token::{TOKEN_BYTES_MAX, TokenError};

/// The lifetimes of temporary keys.
pub const KEY_SECONDS: RangeInclusive<u64> = 900..=3_600;
/// Verified temporary keys in memory, about 1.5 KB each. Others cost two more HMACs.
const CACHED_KEYS_MAX: usize = 4_096;

/// The holder of a valid token.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Holder {
    /// The ServiceAccount.
    pub identity: Identity,
    /// The pod to which the token is bound.
    pub pod: Option<String>,
    /// The fingerprint of the public key that verified the token.
    verified_by: u64,
    /// The claim `iss`, if it is not the current name.
    former_issuer: Option<String>,
    token_id: Option<String>,
}

impl Holder {
    /// The claim `jti`. The audit log of Kubernetes has it beside the user who requested the token.
    pub fn token_id(&self) -> Option<&str> {
        self.token_id.as_deref()
    }
}

/// One revision of the files of `--identity`.
pub struct Exchange {
    issuer: String,
    audience: String,
    public_keys: Vec<PublicKey>,
    unusable_key_ids: Vec<String>,
    policy: TokenPolicy,
    creators: Vec<Subject>,
    signing_key: Vec<u8>,
    /// By key id. It goes with this revision, so it cannot outlast a public key or the signing key.
    cache: RwLock<HashMap<Box<str>, CachedKey>>,
}

struct CachedKey {
    session_token: Box<str>,
    expires_s: u64,
    key: Arc<Key>,
}

impl Exchange {
    /// Skips public keys of unsupported kinds, since an issuer may publish them beside others.
    pub(crate) fn new(issuer: Issuer, signing_key: &[u8]) -> Result<Self, String> {
        let Issuer { issuer, audience, keys } = issuer;
        if issuer.is_empty() || audience.is_empty() {
            return Err("issuer and audience must not be empty".into());
        }
        if keys.len() > ISSUER_KEYS_MAX {
            return Err(format!("has more than {ISSUER_KEYS_MAX} keys"));
        }
        let public_keys = Vec::from_iter(keys.iter().filter_map(PublicKey::from_jwk));
        if public_keys.is_empty() {
            return Err("has no usable key; a key needs a kid, and must be for RS256 (2048 to 8192 bits), ES256 or ES384".into());
        }
        let unusable_key_ids =
            keys.into_iter().filter(|key| PublicKey::from_jwk(key).is_none()).map(|key| key.kid).collect();
        Ok(Self {
            issuer,
            audience,
            public_keys,
            unusable_key_ids,
            policy: TokenPolicy::default(),
            creators: Vec::new(),
            signing_key: signing_key.into(),
            cache: RwLock::default(),
        })
    }

    pub(crate) fn with_policy(self, policy: TokenPolicy) -> Result<Self, String> {
        if policy.former_issuers.len() > FORMER_ISSUERS_MAX {
            return Err(format!("has more than {FORMER_ISSUERS_MAX} former issuers"));
        }
        Ok(Self { policy, ..self })
    }

    pub(crate) fn with_creators(self, creators: Vec<Subject>) -> Self {
        Self { creators, ..self }
    }

    /// The ServiceAccounts whose temporary keys may create queues and topics.
    pub fn creators(&self) -> &[Subject] {
        &self.creators
    }

    /// The issuer's former names, and whether tokens open the console.
    pub fn policy(&self) -> &TokenPolicy {
        &self.policy
    }

    /// The ids of the public keys whose tokens cannot be verified.
    pub fn unusable_key_ids(&self) -> &[String] {
        &self.unusable_key_ids
    }

    /// What the claim `iss` must be.
    pub fn issuer(&self) -> &str {
        &self.issuer
    }

    /// What the claim `aud` must contain.
    pub fn audience(&self) -> &str {
        &self.audience
    }

    /// The ids of the usable public keys.
    pub fn key_ids(&self) -> impl Iterator<Item = &str> {
        self.public_keys.iter().map(PublicKey::id)
    }

    /// Issues a key that is valid before the Unix second `expires_s`. Its id is made of `random`.
    pub fn issue(&self, holder: Holder, expires_s: u64, random: [u8; 12]) -> TemporaryKey {
        // Under the token's own issuer, the key also works at brokers that have yet to learn of a new name.
        let signer = self.signer(holder.former_issuer.as_ref().unwrap_or(&self.issuer));
        signer.issue(&Session { holder, expires_s }, random)
    }

    /// The key that a request names. None: it was not issued under these files, has expired, or its public key is gone.
    pub fn temporary_key(&self, id: &str, session_token: &str, now_s: u64) -> Option<Arc<Key>> {
        if let Some(cached) = self.cache.read().get(id) {
            let is_same = bool::from(cached.session_token.as_bytes().ct_eq(session_token.as_bytes()));
            return (is_same && now_s < cached.expires_s).then(|| cached.key.clone());
        }
        let ((Session { holder, expires_s }, secret), until_s) = self
            .issuer_names(now_s)
            .find_map(|(name, until_s)| Some((self.signer(name).verify(id, session_token)?, until_s)))?;
        let expires_s = expires_s.min(until_s);
        if now_s >= expires_s || !self.public_keys.iter().any(|key| key.fingerprint() == holder.verified_by) {
            return None;
        }
        let may_create = self.creators.iter().any(|subject| holder.identity.matches(subject.as_str()));
        let key = Arc::new(Key::temporary(id, &secret, holder, may_create));
        let mut cache = self.cache.write();
        if cache.len() >= CACHED_KEYS_MAX {
            cache.clear();
        }
        cache.insert(
            id.into(),
            CachedKey { session_token: session_token.into(), expires_s, key: key.clone() },
        );
        Some(key)
    }

    /// The names that count now, each with the Unix second of its end.
    fn issuer_names(&self, now_s: u64) -> impl Iterator<Item = (&str, u64)> {
        let former = self.policy.former_issuers.iter().map(|former| (former.issuer.as_str(), former.until));
        [(self.issuer(), u64::MAX)].into_iter().chain(former).filter(move |(_, until_s)| now_s < *until_s)
    }

    fn signer(&self, issuer: &str) -> SessionSigner {
        SessionSigner::new(&self.signing_key, issuer, &self.audience)
    }
}

impl fmt::Debug for Exchange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Exchange").field("issuer", &self.issuer).finish_non_exhaustive()
    }
}
