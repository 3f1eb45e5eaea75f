//! Who may call: the access keys of a broker, and what a signed call must be.

mod file;
#[cfg(feature = "fuzzing")]
#[doc(hidden)]
pub mod fuzzing;
mod known_forms;
mod reload;
mod replay;

use std::collections::HashMap;
use std::fmt;
use std::sync::{Arc, Mutex, PoisonError, RwLock};

use hmac::{Hmac, Mac};
use sha1::Sha1;
use sha2::Sha256;
use xxhash_rust::xxh3::xxh3_64;

pub use file::{Error, read};
pub use known_forms::{FORMS_MAX, KnownForms, TRIAL_BYTES_MAX};
pub use reload::follow;
pub use replay::{GuardFigures, Repeated, SIGNATURES_MAX, Signed};

use cmq_service::Scope;

use replay::ReplayGuard;

/// Key ids at most that one broker knows.
pub use cmq_admin::ACCESS_KEYS_MAX as KEYS_MAX;
pub use cmq_admin::KEY_NAMESPACES_MAX;
/// Seconds of `--clock-skew` at most.
pub const CLOCK_SKEW_SECONDS_MAX: u64 = 3_600;

/// What signed calls must be, beside signed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Policy {
    /// What a signature must cover.
    pub at_values: AtValues,
    /// Seconds that a call's time stamp may differ from the broker's clock; None: any.
    pub clock_skew_seconds: Option<u64>,
    /// Whether a signature counts once inside the window of the clock difference. Without such a window it cannot be
    /// known for how long to remember one, and nothing is.
    pub replay_guard: bool,
}

/// What a CMQ signature over POST parameters must cover.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AtValues {
    /// Everything.
    Covered,
    /// Everything, or everything but the values that begin with `@`: several public clients sign so, and nothing then
    /// protects such a value.
    MayBeLeftOut,
}

/// Whether calls must be signed, and with which keys; cheap to clone. Clones see the same keys.
#[derive(Clone, Debug, Default)]
pub struct Access {
    guarded: Option<Arc<Guarded>>,
}

#[derive(Debug)]
struct Guarded {
    keys: RwLock<Arc<Keys>>,
    policy: Policy,
    replay: Option<Mutex<ReplayGuard>>,
}

impl Access {
    /// Everybody may call; signatures are not looked at.
    pub fn open() -> Self {
        Self { guarded: None }
    }

    /// Only calls signed with one of these keys.
    pub fn signed(keys: Keys, policy: Policy) -> Self {
        let window = policy.clock_skew_seconds.filter(|_| policy.replay_guard);
        let replay = window.map(|window| Mutex::new(ReplayGuard::new(window)));
        Self { guarded: Some(Arc::new(Guarded { keys: RwLock::new(Arc::new(keys)), policy, replay })) }
    }

    /// Whether everybody may call.
    pub fn is_open(&self) -> bool {
        self.guarded.is_none()
    }

    /// The keys of this moment and what calls must be; None: calls need no signature.
    pub fn keys(&self) -> Option<(Arc<Keys>, &Policy)> {
        let guarded = self.guarded.as_ref()?;
        Some((guarded.keys.read().unwrap_or_else(PoisonError::into_inner).clone(), &guarded.policy))
    }

    /// Puts other keys in the place of the present ones. Calls that are being checked end with the old ones.
    pub fn replace(&self, mut keys: Keys) {
        let Some(guarded) = &self.guarded else { return };
        let mut place = guarded.keys.write().unwrap_or_else(PoisonError::into_inner);
        keys.succeed(&place);
        *place = Arc::new(keys);
    }

    /// Takes note of a call that must not be made twice. `now_s` is the Unix time in seconds.
    ///
    /// # Errors
    /// It was made before, or so many were that nobody can tell.
    pub fn first_time(&self, call: &Signed, now_s: u64) -> Result<(), Repeated> {
        let Some(replay) = self.guarded.as_ref().and_then(|guarded| guarded.replay.as_ref()) else {
            return Ok(());
        };
        replay.lock().unwrap_or_else(PoisonError::into_inner).admit(call, now_s)
    }

    /// What the replay guard holds; None where there is none.
    pub fn guard_figures(&self) -> Option<GuardFigures> {
        let replay = self.guarded.as_ref()?.replay.as_ref()?;
        Some(replay.lock().unwrap_or_else(PoisonError::into_inner).figures())
    }
}

/// The keys of a broker, by id.
#[derive(Debug)]
pub struct Keys {
    by_id: HashMap<String, Key>,
    /// Of the text that they were read from.
    fingerprint: u128,
}

impl Keys {
    /// How many there are.
    pub fn count(&self) -> usize {
        self.by_id.len()
    }

    /// The key of an id.
    pub fn find(&self, id: &str) -> Option<&Key> {
        self.by_id.get(id)
    }

    /// A key that stays goes on with what was learned of its clients. Its scope lasts as long as nothing of the key changes.
    fn succeed(&mut self, before: &Self) {
        for (id, old) in &before.by_id {
            let mut key = self.by_id.get_mut(id);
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
}

impl Key {
    fn new(id: &str, secret: &str, namespaces: Option<Vec<String>>) -> Self {
        let scope = namespaces.map(|namespaces| Arc::new(Scope::new(namespaces)));
        Self { secret: Secret::new(secret), known_forms: Arc::default(), tag: xxh3_64(id.as_bytes()), scope }
    }

    /// Whether both have the same secret and the same namespaces.
    fn is_like(&self, other: &Self) -> bool {
        self.scope.as_deref().map(Scope::namespaces) == other.scope.as_deref().map(Scope::namespaces)
            && self.secret.hmac_sha256().finalize() == other.secret.hmac_sha256().finalize()
    }
}

/// A secret key, made ready for signing.
pub struct Secret {
    sha1: Hmac<Sha1>,
    sha256: Hmac<Sha256>,
    aws4: Hmac<Sha256>,
}

impl Secret {
    fn new(key: &str) -> Self {
        const ANY: &str = "HMAC takes keys of any length";
        Self {
            sha1: Hmac::new_from_slice(key.as_bytes()).expect(ANY),
            sha256: Hmac::new_from_slice(key.as_bytes()).expect(ANY),
            aws4: Hmac::new_from_slice(["AWS4", key].concat().as_bytes()).expect(ANY),
        }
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
}

impl fmt::Debug for Secret {
    /// Never shows the key.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Secret(…)")
    }
}

/// Takes every signature whenever it was made, as often as it comes.
#[cfg(any(test, feature = "test-support"))]
#[doc(hidden)]
pub const LENIENT: Policy =
    Policy { at_values: AtValues::MayBeLeftOut, clock_skew_seconds: None, replay_guard: false };

#[cfg(any(test, feature = "test-support"))]
#[doc(hidden)]
pub fn keys_in(text: &str) -> Keys {
    file::parse("keys.yaml".as_ref(), text).unwrap()
}

#[cfg(any(test, feature = "test-support"))]
#[doc(hidden)]
pub fn keys_of<const N: usize>(keys: [(&str, &str); N]) -> Keys {
    let by_id = keys.into_iter().map(|(id, secret)| (id.to_owned(), Key::new(id, secret, None))).collect();
    Keys { by_id, fingerprint: 0 }
}
