//! Signed requests to one endpoint.

use std::cell::Cell;
use std::time::Instant;

use anyhow::{Context, Result};
use bytes::Bytes;
use cmq_base::sigv4::Signer;
use http::{Request, StatusCode, Uri};
use serde_json::Value;
use time::OffsetDateTime;

use super::credentials::Options;
use crate::input::variable;
use crate::retry::{self, Failure, Retry};
use crate::transport::{Tls, Transport, read_to_end};

pub(super) struct Service {
    url: Uri,
    signer: Signer,
    transport: Transport,
    retry: Retry,
    /// Until a call has succeeded, an outage is more likely a wrong URL.
    has_served: Cell<bool>,
}

impl Service {
    pub(super) fn new(name: &'static str, url: Uri, options: &Options) -> Result<Self> {
        let tls = variable("AWS_CA_BUNDLE").map_or(Tls::System, |file| Tls::CaFile(file.into()));
        let signer = options.signer(url.host().unwrap_or_default(), name)?;
        Ok(Self {
            transport: Transport::new(&url, &tls)?,
            signer,
            url,
            retry: options.retry(),
            has_served: false.into(),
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
        let response = self.send(self.request(headers, body)?).await;
        let outlasts_outage = self.has_served.get() || start.elapsed() < retry::BRIEF;
        let (status, text) = response.map_err(|error| Failure::transient_if(outlasts_outage, error))?;
        if status.is_success() {
            self.has_served.set(true);
            return Ok(text);
        }
        let refusal = Refusal::parse(&text).unwrap_or_else(|| Refusal::new("HTTP", &status.to_string()));
        if refusal.is_any(&["ExpiredToken"]) {
            let remedy = "the temporary key has expired, so start the command again with a new one";
            return Err(Failure::Permanent(anyhow::Error::new(refusal).context(remedy)));
        }
        let is_throttled = status == StatusCode::TOO_MANY_REQUESTS || refusal.is_throttling();
        let is_outage = status.is_server_error() && status != StatusCode::NOT_IMPLEMENTED;
        Err(Failure::transient_if(is_throttled || (is_outage && outlasts_outage), refusal))
    }

    fn request(&self, headers: &[(&str, &str)], body: Bytes) -> Result<Request<Bytes>> {
        let host = self.url.authority().context("the URL has no host")?.as_str();
        let request = Request::post(&self.url).header("host", host);
        let mut request = headers
            .iter()
            .fold(request, |request, (name, value)| request.header(*name, *value))
            .body(body)?;
        self.signer
            .sign(&mut request, OffsetDateTime::now_utc())
            .context("the key or region has invalid characters")?;
        Ok(request)
    }

    async fn send(&self, request: Request<Bytes>) -> Result<(StatusCode, String)> {
        let (head, body) = self.transport.send(request).await?.into_parts();
        Ok((head.status, String::from_utf8(read_to_end(body).await?)?))
    }
}

/// A server's refusal of a call, or of one entry in it.
#[derive(Debug, thiserror::Error)]
#[error("{code}: {message}")]
pub(crate) struct Refusal {
    code: String,
    message: String,
}

impl Refusal {
    pub(super) fn new(code: &str, message: &str) -> Self {
        Self { code: code.into(), message: message.into() }
    }

    /// Reads an error response in JSON or XML.
    fn parse(text: &str) -> Option<Self> {
        if let Ok(error) = serde_json::from_str::<Value>(text) {
            let message = error["message"].as_str().or(error["Message"].as_str());
            return Some(Self::new(
                error["__type"].as_str()?.rsplit('#').next()?,
                message.unwrap_or_default(),
            ));
        }
        let document = roxmltree::Document::parse(text).ok()?;
        let field = |name| document.descendants().find(|node| node.has_tag_name(name))?.text();
        Some(Self::new(field("Code")?, field("Message").unwrap_or_default()))
    }

    pub(super) fn is_throttling(&self) -> bool {
        self.is_any(&["Throttl", "OverLimit", "RequestLimitExceeded", "TooManyRequests"])
    }

    pub(crate) fn is_not_found(&self) -> bool {
        self.is_any(&["NotFound", "QueueDoesNotExist", "NonExistentQueue"])
    }

    /// For an entry with a receipt handle: whether that delivery has ended.
    pub(super) fn is_stale_handle(&self) -> bool {
        self.is_any(&["ReceiptHandleIsInvalid", "MessageNotInflight", "InvalidParameterValue"])
    }

    /// Whether the key is valid, but lacks the right.
    pub(crate) fn is_denial(&self) -> bool {
        self.is_any(&["AccessDenied", "AuthorizationError"])
    }

    /// Servers and protocols add their own prefixes and suffixes to a code.
    fn is_any(&self, codes: &[&str]) -> bool {
        codes.iter().any(|code| self.code.contains(code))
    }
}
