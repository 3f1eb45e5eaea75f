//! Signed requests to one endpoint.

use std::cell::Cell;
use std::time::Instant;

use anyhow::{Context, Result};
use bytes::Bytes;
use cmq_base::sigv4::Signer;
use http::{Request, StatusCode, Uri};
use time::OffsetDateTime;

use super::Refusal;
use super::credentials::{Key, Options};
use crate::retry::{self, Failure, Retry};
use crate::transport::{Transport, read_to_end};

pub(super) struct Service {
    url: Uri,
    key: Key,
    transport: Transport,
    retry: Retry,
    /// Until a call has succeeded, an outage is more likely a wrong URL, unless the command awaits its server.
    trusts_url: Cell<bool>,
}

impl Service {
    pub(super) fn new(name: &'static str, url: Uri, options: &Options) -> Result<Self> {
        let key = options.key(url.host().unwrap_or_default(), name)?;
        Ok(Self {
            transport: Transport::new(&url, &options.tls())?,
            key,
            url,
            retry: options.retry(),
            trusts_url: options.awaits_server.into(),
        })
    }

    pub(super) fn retry(&self) -> &Retry {
        &self.retry
    }

    /// Posts `body` and decodes the response. Retries after network errors, server errors and throttling.
    pub(super) async fn call<T>(
        &self,
        action: &str,
        headers: &[(&str, &str)],
        body: Bytes,
        decode: impl FnOnce(&str) -> Result<T>,
    ) -> Result<T> {
        let start = Instant::now();
        let response = self.retry.run(async || self.attempt(headers, body.clone(), start).await).await;
        let result = response.and_then(|text| decode(&text).context("unexpected response"));
        result.with_context(|| format!("{action} at {}", self.url))
    }

    /// Posts `body` once, for a call that began at `start`.
    pub(super) async fn attempt(
        &self,
        headers: &[(&str, &str)],
        body: Bytes,
        start: Instant,
    ) -> Result<String, Failure> {
        let outlasts_outage = || self.trusts_url.get() || start.elapsed() < retry::BRIEF;
        let signer = self.key.signer().await.map_err(|failure| match failure {
            Failure::Transient(error) => Failure::transient_if(outlasts_outage(), error),
            permanent => permanent,
        })?;
        let response = self.send(self.request(&signer, headers, body)?).await;
        let outlasts_outage = outlasts_outage();
        let (status, text) = response.map_err(|error| Failure::transient_if(outlasts_outage, error))?;
        if status.is_success() {
            self.trusts_url.set(true);
            return Ok(text);
        }
        let refusal = Refusal::of_response(status, &text);
        if refusal.is_expired_key() {
            return Err(self.key.expire(refusal).await);
        }
        let is_throttled = status == StatusCode::TOO_MANY_REQUESTS || refusal.is_throttling();
        let is_outage = status.is_server_error() && status != StatusCode::NOT_IMPLEMENTED;
        Err(Failure::transient_if(is_throttled || (is_outage && outlasts_outage), refusal))
    }

    fn request(&self, signer: &Signer, headers: &[(&str, &str)], body: Bytes) -> Result<Request<Bytes>> {
        let host = self.url.authority().context("the URL has no host")?.as_str();
        let request = Request::post(&self.url).header("host", host);
        let mut request = headers
            .iter()
            .fold(request, |request, (name, value)| request.header(*name, *value))
            .body(body)?;
        signer
            .sign(&mut request, OffsetDateTime::now_utc())
            .context("the key or region has invalid characters")?;
        Ok(request)
    }

    async fn send(&self, request: Request<Bytes>) -> Result<(StatusCode, String)> {
        let (head, body) = self.transport.send(request).await?.into_parts();
        Ok((head.status, String::from_utf8(read_to_end(body).await?)?))
    }
}
