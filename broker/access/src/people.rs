//! Verifies the OpenID Connect ID tokens of people, and finds their roles. It keeps no session and no secret.
//!
//! These keys are apart from those of [`crate::exchange`], so neither kind of token passes for the other. Start at [`SignIn`].

mod discovery;
#[cfg(feature = "fuzzing")]
pub(crate) mod fuzzing;
mod id_token;
#[cfg(test)]
mod tests;

use std::convert::Infallible;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use cmq_admin::people::{People, secure_origin};
use cmq_base::wall_clock;
use tokio::sync::{Notify, Semaphore, watch};
use tokio::time::{Instant, sleep, timeout};

use crate::jwt::{self, PublicKey, Unverified};
use discovery::Discovered;
pub use id_token::{SignInError, SignedIn};

/// How often the keys are fetched, and so for how long a key still counts that the issuer has withdrawn.
const FETCH_EVERY: Duration = Duration::from_mins(5);
const RETRY_EVERY: Duration = Duration::from_secs(10);
/// The pause after each fetch. Anybody can cause the next one, by a token with an unknown key.
const FETCH_PAUSE: Duration = Duration::from_secs(1);
/// How long a call with an unknown key waits for the issuer's keys.
const KEYS_WITHIN: Duration = Duration::from_secs(5);
/// Calls that wait for the keys of the issuer of `--people`. They are not authenticated, and must leave room for those that are.
///
/// Beyond it: the caller gets status 503.
const WAITING_CALLS_MAX: usize = 16;

/// One valid revision of the file of `--people`.
pub struct Settings {
    people: People,
    /// Those of `jwks`. None: the issuer has to be asked.
    keys: Option<Arc<[PublicKey]>>,
}

impl Settings {
    pub(crate) fn new(people: People) -> Result<Self, String> {
        people.check()?;
        people.ca_bundle.as_deref().map(discovery::parse_roots).transpose()?;
        let keys = people.jwks.as_ref().map(|jwks| discovery::parse_keys(jwks.as_bytes()));
        Ok(Self { keys: keys.transpose().map_err(|problem| format!("jwks {problem}"))?, people })
    }

    /// What the file says.
    pub fn people(&self) -> &People {
        &self.people
    }
}

impl fmt::Debug for Settings {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Settings").field("issuer", &self.people.issuer).finish_non_exhaustive()
    }
}

/// The settings in force, and the keys of their issuer; cheap to clone.
#[derive(Clone)]
pub struct SignIn(Arc<Shared>);

struct Shared {
    state: watch::Sender<State>,
    fetch_wanted: Notify,
    waiting_calls: Semaphore,
}

#[derive(Clone)]
struct State {
    settings: Arc<Settings>,
    /// The last good response of the issuer. It stays while the issuer is down.
    discovered: Option<Discovered>,
    last_fetch: Option<Fetch>,
}

#[derive(Clone)]
struct Fetch {
    begun: Instant,
    failure: Option<String>,
}

impl State {
    fn verify(&self, token: &str) -> Result<SignedIn, SignInError> {
        let keys = self.settings.keys.as_deref().or(self.discovered.as_ref().map(|it| &*it.keys));
        let (claims, _) = jwt::verify(token, keys.unwrap_or_default())?;
        id_token::check(&claims, &self.settings.people, wall_clock::now().as_secs())
    }
}

impl SignIn {
    /// Unless the settings have keys, it takes no token until [`Self::fetch_keys`] runs.
    pub fn new(settings: Settings) -> Self {
        let state = State { settings: settings.into(), discovered: None, last_fetch: None };
        Self(Arc::new(Shared {
            state: watch::Sender::new(state),
            fetch_wanted: Notify::new(),
            waiting_calls: Semaphore::new(WAITING_CALLS_MAX),
        }))
    }

    /// Puts new settings into force for the next call. The keys stay if the issuer does.
    pub fn set(&self, settings: Settings) {
        self.0.state.send_modify(|state| {
            if settings.people.issuer != state.settings.people.issuer || settings.keys.is_some() {
                (state.discovered, state.last_fetch) = (None, None);
            }
            state.settings = settings.into();
        });
        self.0.fetch_wanted.notify_one();
    }

    /// The settings in force.
    pub fn settings(&self) -> Arc<Settings> {
        self.0.state.borrow().settings.clone()
    }

    /// The origins that a browser calls to sign in: those of the issuer and of its token endpoint. Without a discovery document,
    /// the second is `https:`, which means any to a Content Security Policy.
    pub fn origins(&self) -> Vec<String> {
        let state = self.0.state.borrow();
        let token_endpoint = state.discovered.as_ref().and_then(|it| it.token_endpoint.as_deref());
        let urls = [state.settings.people.issuer.as_str()].into_iter().chain(token_endpoint);
        let mut origins = Vec::from_iter(urls.filter_map(secure_origin).map(String::from));
        origins.dedup();
        origins.extend(state.discovered.is_none().then(|| "https:".into()));
        origins
    }

    /// Verifies an ID token. If its key is unknown, the issuer may have a new one, so the call waits for a fetch.
    ///
    /// # Errors
    /// The token is not a current one of the issuer for this client, or the issuer's keys are out of reach.
    pub async fn verify(&self, token: &str) -> Result<SignedIn, SignInError> {
        let state = self.0.state.borrow().clone();
        match state.verify(token) {
            Err(SignInError::UnknownKey) if state.settings.keys.is_none() => {}
            verdict => return verdict,
        }
        let state = self.next_fetch().await.ok_or_else(|| {
            let failure = state.last_fetch.and_then(|fetch| fetch.failure);
            SignInError::IssuerUnavailable(failure.unwrap_or_else(|| "it has not responded yet".into()))
        })?;
        match (state.verify(token), state.last_fetch.and_then(|fetch| fetch.failure)) {
            (Err(SignInError::UnknownKey), Some(failure)) => Err(SignInError::IssuerUnavailable(failure)),
            (verdict, _) => verdict,
        }
    }

    /// The state after a fetch that begins now or later. None: it takes too long, or too many calls wait.
    async fn next_fetch(&self) -> Option<State> {
        let _permit = self.0.waiting_calls.try_acquire().ok()?;
        let (asked, mut states) = (Instant::now(), self.0.state.subscribe());
        self.0.fetch_wanted.notify_one();
        let fetched = states.wait_for(|state| state.last_fetch.as_ref().is_some_and(|it| it.begun >= asked));
        Some(timeout(KEYS_WITHIN, fetched).await.ok()?.ok()?.clone())
    }

    /// Keeps the issuer's keys current, and tells `report` after each try whether it has them.
    pub async fn fetch_keys(&self, report: impl Fn(bool)) -> Infallible {
        loop {
            let settings = self.settings();
            let is_up = settings.keys.is_some() || self.fetch(&settings).await;
            report(is_up);
            sleep(FETCH_PAUSE).await;
            _ = timeout(if is_up { FETCH_EVERY } else { RETRY_EVERY }, self.0.fetch_wanted.notified()).await;
        }
    }

    /// Returns whether the issuer has responded with keys.
    async fn fetch(&self, settings: &Arc<Settings>) -> bool {
        let begun = Instant::now();
        let fetched = discovery::fetch(&settings.people).await;
        let (issuer, failure) = (&settings.people.issuer, fetched.as_ref().err().cloned());
        let is_up = failure.is_none();
        self.0.state.send_modify(|state| {
            // Other settings may name another issuer, and have asked for a fetch of their own.
            if !Arc::ptr_eq(&state.settings, settings) {
                return;
            }
            if state.last_fetch.as_ref().is_none_or(|last| last.failure != failure) {
                match &failure {
                    None => tracing::info!(issuer, "fetched the keys of the issuer of --people"),
                    Some(error) => {
                        tracing::warn!(issuer, error, "cannot fetch the keys of the issuer of --people")
                    }
                }
            }
            state.discovered = fetched.ok().or(state.discovered.take());
            state.last_fetch = Some(Fetch { begun, failure });
        });
        is_up
    }
}

impl fmt::Debug for SignIn {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("SignIn").field(&self.settings()).finish()
    }
}

impl From<Unverified> for SignInError {
    fn from(unverified: Unverified) -> Self {
        match unverified {
            Unverified::Malformed => Self::Malformed,
            Unverified::UnknownKey => Self::UnknownKey,
            Unverified::Signature => Self::Signature,
        }
    }
}
