//! Access keys, static and temporary.

use std::collections::HashMap;
use std::fmt;
use std::sync::Arc;

use arc_swap::ArcSwap;
use cmq_admin::access::Identity;
use cmq_cluster::Scope;
use hmac::{Hmac, KeyInit, Mac};
use ring::hmac::{HMAC_SHA256, Key as SigningKey};
use sha1::Sha1;
use sha2::Sha256;
use xxhash_rust::xxh3::xxh3_64;

use crate::KnownForms;
use crate::exchange::{Exchange, Holder};

/// Credential scopes of one access key whose signing keys are kept. Its clients may name several regions and services, and around
/// midnight two days.
const SCOPES_MAX: usize = 8;

/// The keys of a broker, by id.
#[derive(Debug, Default)]
pub struct Keys {
    by_id: HashMap<String, Arc<Key>>,
    /// Of the text that they were read from.
    fingerprint: u128,
    exchange: Option<Arc<Exchange>>,
}

impl Keys {
    pub(crate) fn new(keys: impl Iterator<Item = Key>, fingerprint: u128) -> Self {
        Self { by_id: keys.map(|key| (key.id.clone(), Arc::new(key))).collect(), fingerprint, exchange: None }
    }

    pub(crate) fn with_exchange(&self, exchange: Exchange) -> Self {
        Self { by_id: self.by_id.clone(), fingerprint: self.fingerprint, exchange: Some(Arc::new(exchange)) }
    }

    pub(crate) fn fingerprint(&self) -> u128 {
        self.fingerprint
    }

    /// What issues and recognizes temporary keys; None without `--identity`.
    pub fn exchange(&self) -> Option<&Exchange> {
        self.exchange.as_deref()
    }

    /// How many static keys there are.
    pub fn count(&self) -> usize {
        self.by_id.len()
    }

    /// All static keys, also those for the inbox.
    pub(crate) fn all(&self) -> impl Iterator<Item = &Arc<Key>> {
        self.by_id.values()
    }

    /// The static key of an id, if it may sign calls.
    pub fn find(&self, id: &str) -> Option<&Key> {
        self.shared(id).map(Arc::as_ref)
    }

    /// As [`Keys::find`], for a call that keeps its key.
    pub fn shared(&self, id: &str) -> Option<&Arc<Key>> {
        self.by_id.get(id).filter(|key| !key.is_for_inbox)
    }

    /// The key with `inbox` that has this id and this secret.
    pub fn of_password(&self, id: &str, secret: &str) -> Option<&Arc<Key>> {
        let given = Secret::new(secret);
        self.by_id.get(id).filter(|key| key.is_for_inbox && key.secret.equals(&given))
    }

    /// A key that stays goes on with what was learned of its clients. Its scope lasts as long as nothing of the key changes.
    pub(crate) fn succeed(&mut self, before: &Self) {
        self.exchange.clone_from(&before.exchange);
        for (id, old) in &before.by_id {
            let mut key = self.by_id.get_mut(id).and_then(Arc::get_mut);
            if let Some(key) = &mut key {
                key.known_forms = old.known_forms.clone();
            }
            let Some(scope) = &old.scope else { continue };
            match key.filter(|key| key.is_like(old)) {
                Some(key) => key.scope = Some(scope.clone()),
                None => scope.revoke(),
            }
        }
    }
}

/// One access key.
#[derive(Debug)]
pub struct Key {
    /// What its calls are signed with.
    pub secret: Secret,
    /// How its clients sign.
    pub known_forms: Arc<KnownForms>,
    /// Stands for the id where a number is enough.
    pub tag: u64,
    /// The queues that it reaches; None: all.
    pub scope: Option<Arc<Scope>>,
    id: String,
    pod: Option<String>,
    is_for_inbox: bool,
}

impl Key {
    pub(crate) fn new(id: &str, secret: &str, scope: Option<Scope>) -> Self {
        Self {
            secret: Secret::new(secret),
            known_forms: Arc::default(),
            tag: xxh3_64(id.as_bytes()),
            scope: scope.map(Arc::new),
            id: id.into(),
            pod: None,
            is_for_inbox: false,
        }
    }

    pub(crate) fn for_inbox(self, is_for_inbox: bool) -> Self {
        Self { is_for_inbox, ..self }
    }

    pub(crate) fn is_for_inbox(&self) -> bool {
        self.is_for_inbox
    }

    /// Its tag is that of the identity: the replay guard keeps state for each tag, and a pod can get any number of keys.
    pub(crate) fn temporary(id: &str, secret: &str, holder: Holder, may_create: bool) -> Self {
        let tag = xxh3_64(holder.identity.as_str().as_bytes());
        let scope = Scope::of_identity(holder.identity).with_creation(may_create);
        Self { tag, pod: holder.pod, ..Self::new(id, secret, Some(scope)) }
    }

    /// The access key id.
    pub fn id(&self) -> &str {
        &self.id
    }

    /// The ServiceAccount that it stands for.
    pub fn identity(&self) -> Option<&Identity> {
        self.scope.as_ref()?.identity()
    }

    /// The pod that got this temporary key.
    pub fn pod(&self) -> Option<&str> {
        self.pod.as_deref()
    }

    /// The `SenderId` of its messages: the identity, or else the id.
    pub fn sender(&self) -> &str {
        self.identity().map_or(self.id(), Identity::as_str)
    }

    /// Whether both have the same secret and the same rights.
    fn is_like(&self, other: &Self) -> bool {
        self.scope.as_deref().map(Scope::namespaces) == other.scope.as_deref().map(Scope::namespaces)
            && self.identity() == other.identity()
            && self.scope.as_deref().map(Scope::may_create) == other.scope.as_deref().map(Scope::may_create)
            && self.is_for_inbox == other.is_for_inbox
            && self.secret.equals(&other.secret)
    }
}

/// A secret key, made ready for signing.
pub struct Secret {
    text: Box<str>,
    sha1: Hmac<Sha1>,
    sha256: Hmac<Sha256>,
    aws4: Hmac<Sha256>,
    tc3: Hmac<Sha256>,
    /// Credential scopes of SigV4 with their signing keys, the newest first.
    derived: ArcSwap<Vec<(String, SigningKey)>>,
}

impl Secret {
    pub(crate) fn new(key: &str) -> Self {
        const ANY: &str = "HMAC takes keys of any length";
        Self {
            text: key.into(),
            sha1: Hmac::new_from_slice(key.as_bytes()).expect(ANY),
            sha256: Hmac::new_from_slice(key.as_bytes()).expect(ANY),
            aws4: Hmac::new_from_slice(["AWS4", key].concat().as_bytes()).expect(ANY),
            tc3: Hmac::new_from_slice(["TC3", key].concat().as_bytes()).expect(ANY),
            derived: ArcSwap::default(),
        }
    }

    /// For comparing two files of keys. What a caller sends goes to [`Secret::equals`].
    pub(crate) fn text(&self) -> &str {
        &self.text
    }

    /// Takes the same time wherever they differ.
    fn equals(&self, other: &Self) -> bool {
        self.hmac_sha256().finalize() == other.hmac_sha256().finalize()
    }

    /// A fresh HMAC-SHA1 under this key.
    pub fn hmac_sha1(&self) -> Hmac<Sha1> {
        self.sha1.clone()
    }

    /// A fresh HMAC-SHA256 under this key.
    pub fn hmac_sha256(&self) -> Hmac<Sha256> {
        self.sha256.clone()
    }

    /// A fresh HMAC-SHA256 from which the keys of AWS Signature Version 4 are derived.
    pub fn hmac_aws4(&self) -> Hmac<Sha256> {
        self.aws4.clone()
    }

    /// A fresh HMAC-SHA256 under the SigV4 signing key of `scope`, which is `DATE/REGION/SERVICE/aws4_request`.
    pub fn hmac_of_scope(&self, scope: &str) -> Hmac<Sha256> {
        scope.split('/').fold(self.hmac_aws4(), derive)
    }

    /// The MAC of `text` under the key of [`Secret::hmac_of_scope`], which is derived only once for each scope.
    pub fn sign_in_scope(&self, scope: &str, text: &[u8]) -> [u8; 32] {
        // By `ring`, which unlike `sha2` has SIMD code for processors without SHA instructions.
        let sign = |key| ring::hmac::sign(key, text).as_ref().try_into().expect("SHA-256 has 32 bytes");
        let known = self.derived.load();
        if let Some((_, key)) = known.iter().find(|(known, _)| known == scope) {
            return sign(key);
        }
        let (before, last) =
            scope.rsplit_once('/').map_or((None, scope), |(before, last)| (Some(before), last));
        let mac = before.map_or_else(|| self.hmac_aws4(), |before| self.hmac_of_scope(before));
        let key = SigningKey::new(HMAC_SHA256, &mac.chain_update(last).finalize().into_bytes());
        // Of two scopes that are added at once, one may be lost. It is derived again.
        let scopes = [(scope.to_owned(), key.clone())].into_iter().chain(known.iter().cloned());
        self.derived.store(Arc::new(scopes.take(SCOPES_MAX).collect()));
        sign(&key)
    }

    /// A fresh HMAC-SHA256 under the TC3 signing key of `scope`, which is `DATE/SERVICE/tc3_request`.
    pub fn hmac_of_tc3_scope(&self, scope: &str) -> Hmac<Sha256> {
        scope.split('/').fold(self.tc3.clone(), derive)
    }
}

/// The next key in a chain of HMACs.
fn derive(mac: Hmac<Sha256>, part: &str) -> Hmac<Sha256> {
    let key = mac.chain_update(part).finalize().into_bytes();
    Hmac::new_from_slice(&key).expect("HMAC takes keys of any length")
}

impl fmt::Debug for Secret {
    /// Never shows the key.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Secret(…)")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_cached_signing_key_serves_only_its_scope() {
        let secret = Secret::new("secret");
        let days = (0..2 * SCOPES_MAX).map(|day| format!("202701{day:02}/eu/sqs"));
        let others = ["20270101/eu/sqs", "20270101/eu/sns", "20270101/eu/sqs", "sqs", ""].map(String::from);
        for scope in others.into_iter().chain(days) {
            let due = secret.hmac_of_scope(&scope).chain_update("text").finalize().into_bytes();
            for _ in 0..2 {
                assert_eq!(secret.sign_in_scope(&scope, b"text"), due[..], "{scope}");
            }
        }
        assert_eq!(secret.derived.load().len(), SCOPES_MAX);
    }
}
