//! The key that signs requests, and its renewal.

use std::rc::Rc;
use std::time::{Duration, SystemTime};

use aws_credential_types::Credentials;
use cmq_base::sigv4::Signer;
use tokio::sync::Mutex;

use super::credentials::Sources;
use super::{Options, Refusal};
use crate::retry::Failure;

/// A source may return the same key until its very end.
const RENEWAL_INTERVAL_MIN: Duration = Duration::from_secs(1);

pub(super) struct Key {
    sources: Sources,
    service: &'static str,
    /// Locked while a key is fetched, so that concurrent calls share it.
    current: Mutex<Option<Current>>,
}

struct Current {
    signer: Rc<Signer>,
    /// None if the source has named no end.
    lifetime: Option<Lifetime>,
}

/// By the wall clock, which goes on while a laptop sleeps.
#[derive(Clone, Copy)]
struct Lifetime {
    renew_at: SystemTime,
    end: SystemTime,
}

impl Lifetime {
    /// The renewal is in the middle of the time that is left.
    fn until(end: SystemTime) -> Self {
        let now = SystemTime::now();
        let left = end.duration_since(now).unwrap_or_default();
        Self { renew_at: now + RENEWAL_INTERVAL_MIN.max(left / 2), end }
    }
}

impl Key {
    /// Fetches nothing yet.
    pub(super) fn new(options: &Options, host: &str, service: &'static str) -> Self {
        Self { sources: Sources::new(options, host), service, current: Mutex::default() }
    }

    pub(super) async fn signer(&self) -> Result<Rc<Signer>, Failure> {
        let mut current = self.current.lock().await;
        let Some(old) = current.as_mut() else {
            let first = self.adopt(&self.sources.load(false).await?);
            return Ok(current.insert(first).signer.clone());
        };
        if let Some(lifetime) = old.lifetime.filter(|lifetime| lifetime.renew_at <= SystemTime::now()) {
            match self.sources.load(true).await {
                Ok(credentials) => *old = self.adopt(&credentials),
                Err(_) if SystemTime::now() < lifetime.end => {
                    old.lifetime = Some(Lifetime::until(lifetime.end));
                }
                Err(failure) => return Err(failure),
            }
        }
        Ok(old.signer.clone())
    }

    /// Takes note that the server calls the key expired. The call may be repeated only if there will be another key.
    pub(super) async fn expire(&self, refusal: Refusal) -> Failure {
        let mut current = self.current.lock().await;
        let Some(lifetime) = current.as_mut().and_then(|key| key.lifetime.as_mut()) else {
            let remedy = "the temporary key has expired, so start the command again with a new one";
            return Failure::Permanent(anyhow::Error::new(refusal).context(remedy));
        };
        *lifetime = Lifetime { renew_at: SystemTime::UNIX_EPOCH, end: SystemTime::UNIX_EPOCH };
        Failure::Transient(refusal.into())
    }

    fn adopt(&self, credentials: &Credentials) -> Current {
        let signer = Signer {
            id: credentials.access_key_id().into(),
            secret: credentials.secret_access_key().into(),
            token: credentials.session_token().map(String::from),
            region: self.sources.region.clone(),
            service: self.service,
        };
        Current { signer: Rc::new(signer), lifetime: credentials.expiry().map(Lifetime::until) }
    }
}
