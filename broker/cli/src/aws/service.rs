//! Signed requests to one endpoint. Every call that is made through it can safely be repeated.

use std::time::Duration;

use anyhow::{Context, Result, anyhow};
use bytes::Bytes;
use cmq_base::sigv4::Signer;
use http::{Request, StatusCode, Uri};
use serde_json::Value;
use time::OffsetDateTime;

use super::credentials::{Options, variable};
use crate::transport::{Tls, Transport, read_to_end};

const RETRY_DELAYS_MS: [u64; 5] = [100, 300, 1_000, 2_000, 4_000];

pub(super) struct Service {
    url: Uri,
    signer: Signer,
    transport: Transport,
}

impl Service {
    pub(super) fn new(name: &'static str, url: Uri, options: &Options) -> Result<Self> {
        let tls = variable("AWS_CA_BUNDLE").map_or(Tls::System, |file| Tls::CaFile(file.into()));
        let signer = options.signer(url.host().unwrap_or_default(), name)?;
        Ok(Self { transport: Transport::new(&url, &tls)?, signer, url })
    }

    /// Posts `body` and decodes the response. Retries after network errors, server errors and throttling.
    pub(super) async fn call<T>(
        &self,
        action: &str,
        headers: &[(&str, &str)],
        body: Bytes,
        decode: impl FnOnce(&str) -> Result<T>,
    ) -> Result<T> {
        let mut delays = RETRY_DELAYS_MS.into_iter();
        let result = loop {
            let (error, is_transient) = match self.send(self.request(headers, body.clone())?).await {
                Ok((status, text)) if status.is_success() => {
                    break decode(&text).context("unexpected response");
                }
                Ok((status, text)) => {
                    let reason = error_in(&text).unwrap_or_else(|| status.to_string());
                    let is_throttled = status == StatusCode::TOO_MANY_REQUESTS || reason.contains("Throttl");
                    (anyhow!(reason), is_throttled || status.is_server_error())
                }
                Err(error) => (error, true),
            };
            match delays.next() {
                Some(delay) if is_transient => tokio::time::sleep(Duration::from_millis(delay)).await,
                _ => break Err(error),
            }
        };
        result.with_context(|| format!("{action} at {}", self.url))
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

/// Code and message of an error response in JSON or XML.
fn error_in(text: &str) -> Option<String> {
    if let Ok(error) = serde_json::from_str::<Value>(text) {
        let code = error["__type"].as_str()?.rsplit('#').next()?;
        return Some(format!(
            "{code}: {}",
            error["message"].as_str().or(error["Message"].as_str()).unwrap_or_default()
        ));
    }
    let document = roxmltree::Document::parse(text).ok()?;
    let field = |name| document.descendants().find(|node| node.has_tag_name(name))?.text();
    Some(format!("{}: {}", field("Code")?, field("Message").unwrap_or_default()))
}
