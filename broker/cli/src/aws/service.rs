//! Signed requests to one endpoint, and which of their failures are worth a retry.

use std::cell::Cell;
use std::time::Instant;

use anyhow::{Context, Result};
use cmq_aws::{Call, Endpoint, Error};
use http::Uri;

use super::Options;
use super::key::Key;
use crate::retry::{self, Failure, Retry};
use crate::transport::{Connector, Transport};

pub(super) struct Service {
    endpoint: Endpoint<Connector>,
    key: Key,
    retry: Retry,
    /// Until a call has succeeded, an outage is more likely a wrong URL, unless the command awaits its server.
    trusts_url: Cell<bool>,
}

impl Service {
    pub(super) fn new(name: &'static str, url: Uri, options: &Options) -> Result<Self> {
        let key = Key::new(options, url.host().unwrap_or_default(), name);
        let transport = Transport::new(&url, &options.tls())?;
        Ok(Self {
            endpoint: transport.into_endpoint(url),
            key,
            retry: options.retry(),
            trusts_url: options.awaits_server.into(),
        })
    }

    pub(super) fn retry(&self) -> &Retry {
        &self.retry
    }

    /// Retries after network errors, server errors and throttling.
    pub(super) async fn call<T>(&self, call: &Call<T>) -> Result<T> {
        let start = Instant::now();
        let result = self.retry.run(async || self.attempt(call, start).await).await;
        result.with_context(|| format!("{} at {}", call.action(), self.endpoint.url()))
    }

    /// Makes one attempt at a call that began at `start`. The error of a refused one is a [`cmq_aws::Refusal`].
    pub(super) async fn attempt<T>(&self, call: &Call<T>, start: Instant) -> Result<T, Failure> {
        let outlasts_outage = || self.trusts_url.get() || start.elapsed() < retry::BRIEF;
        let signer = self.key.signer().await.map_err(|failure| match failure {
            Failure::Transient(error) => Failure::transient_if(outlasts_outage(), error),
            permanent => permanent,
        })?;
        match self.endpoint.call(&signer, call).await {
            Ok(response) => {
                self.trusts_url.set(true);
                Ok(response)
            }
            Err(Error::Refused(refusal)) if refusal.is_expired_key() => Err(self.key.expire(refusal).await),
            Err(Error::Refused(refusal)) => {
                let is_transient = refusal.is_throttling() || (refusal.is_outage() && outlasts_outage());
                Err(Failure::transient_if(is_transient, refusal))
            }
            Err(error @ (Error::Transport(_) | Error::TimedOut(_) | Error::TooLarge(_))) => {
                Err(Failure::transient_if(outlasts_outage(), error))
            }
            Err(error @ (Error::Unsignable | Error::Unexpected(_))) => Err(Failure::Permanent(error.into())),
        }
    }
}
