//! Authenticates callers. It owns the access keys, the [`exchange`] of tokens for temporary keys, the sign-in of [`people`], the replay
//! guard and the [`audit`] log.
//!
//! It never parses a request or checks a grant: the protocols and the service do that. Start at [`Access`].

pub mod audit;
mod credentials;
mod drain;
pub mod exchange;
mod file;
#[cfg(feature = "fuzzing")]
#[doc(hidden)]
pub mod fuzzing;
mod jwt;
mod keys;
mod known_forms;
mod known_keys;
mod limited_keys;
pub mod people;
mod reload;
mod replay;
pub mod settings;
#[cfg(any(test, feature = "test-support"))]
#[doc(hidden)]
pub mod testing;

use std::sync::Arc;

use arc_swap::ArcSwap;
use parking_lot::Mutex;

pub use file::{Error, read};
pub use keys::{Key, Keys, Secret};
pub use known_forms::{FORMS_MAX, KnownForms, TRIAL_BYTES_MAX};
pub use limited_keys::read_for_start;
pub use reload::watch_keys;
pub use replay::{GuardFigures, Repeated, SIGNATURES_MAX, Signed};

use audit::Audit;
use exchange::Exchange;
use replay::ReplayGuard;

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
    audit: Audit,
    allows_plain_api3: bool,
}

#[derive(Debug)]
struct Guarded {
    keys: ArcSwap<Keys>,
    /// Held while new keys are made of the present ones. Calls never wait for it.
    changing: Mutex<()>,
    policy: Policy,
    replay: Option<ReplayGuard>,
}

impl Guarded {
    fn change_keys(&self, change: impl FnOnce(&Keys) -> Keys) {
        let _changing = self.changing.lock();
        self.keys.store(Arc::new(change(&self.keys.load())));
    }
}

impl Access {
    /// Everybody may call; signatures are not looked at.
    pub fn open() -> Self {
        Self::default()
    }

    /// Only calls signed with one of these keys.
    pub fn signed(keys: Keys, policy: Policy) -> Self {
        let window = policy.clock_skew_seconds.filter(|_| policy.replay_guard);
        let replay = window.map(ReplayGuard::new);
        let guarded =
            Guarded { keys: ArcSwap::from_pointee(keys), changing: Mutex::default(), policy, replay };
        Self { guarded: Some(Arc::new(guarded)), ..Self::default() }
    }

    /// The same, with an audit log.
    #[must_use]
    pub fn with_audit(self, audit: Audit) -> Self {
        Self { audit, ..self }
    }

    /// The same, with another [`Access::allows_plain_api3`].
    #[must_use]
    pub fn with_plain_api3(self, allows_plain_api3: bool) -> Self {
        Self { allows_plain_api3, ..self }
    }

    /// Whether Tencent Cloud API 3.0 is served without TLS, although its signed calls can be replayed.
    pub fn allows_plain_api3(&self) -> bool {
        self.allows_plain_api3
    }

    /// Where calls are recorded.
    pub fn audit(&self) -> &Audit {
        &self.audit
    }

    /// Whether everybody may call.
    pub fn is_open(&self) -> bool {
        self.guarded.is_none()
    }

    /// The keys of this moment and what calls must be; None: calls need no signature.
    pub fn keys(&self) -> Option<(Arc<Keys>, &Policy)> {
        let guarded = self.guarded.as_ref()?;
        Some((guarded.keys.load_full(), &guarded.policy))
    }

    /// Puts other keys in the place of the present ones. Calls that are being checked end with the old ones.
    pub fn replace(&self, mut keys: Keys) {
        let Some(guarded) = &self.guarded else { return };
        guarded.change_keys(|before| {
            keys.succeed(before);
            keys
        });
    }

    /// Sets whose tokens are exchanged, and so which temporary keys are valid. An open broker exchanges none.
    pub fn set_exchange(&self, exchange: Exchange) {
        let Some(guarded) = &self.guarded else { return };
        guarded.change_keys(|before| before.with_exchange(exchange));
    }

    /// Takes note of a call that must not be made twice. `now_s` is the Unix time in seconds.
    ///
    /// # Errors
    /// It was made before, or so many were that nobody can tell.
    pub fn first_time(&self, call: &Signed, now_s: u64) -> Result<(), Repeated> {
        let Some(replay) = self.guarded.as_ref().and_then(|guarded| guarded.replay.as_ref()) else {
            return Ok(());
        };
        replay.admit(call, now_s)
    }

    /// What the replay guard holds; None where there is none.
    pub fn guard_figures(&self) -> Option<GuardFigures> {
        let replay = self.guarded.as_ref()?.replay.as_ref()?;
        Some(replay.figures())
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
    file::parse("keys.yaml".as_ref(), text).expect("the keys of a test are well formed")
}

#[cfg(any(test, feature = "test-support"))]
#[doc(hidden)]
pub fn keys_of<const N: usize>(keys: [(&str, &str); N]) -> Keys {
    Keys::new(keys.into_iter().map(|(id, secret)| Key::new(id, secret, None)), 0)
}
