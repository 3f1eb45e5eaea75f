//! The HTTP client of one subscription. It follows no redirect, uses no proxy, and always verifies TLS.

#[cfg(test)]
mod tests;

use std::error::Error;
use std::sync::{Arc, LazyLock};
use std::time::Duration;

use bytes::Bytes;
use cmq_base::{text, wall_clock};
use cmq_topics::{PushMessage, PushSettings};
use http_body_util::{BodyExt, Full, Limited};
use hyper::header::{CONTENT_LENGTH, RETRY_AFTER};
use hyper::http::response::Parts;
use hyper::{Method, Request, StatusCode, Uri};
use hyper_rustls::HttpsConnector;
use hyper_util::client::legacy;
use hyper_util::rt::{TokioExecutor, TokioTimer};
use parking_lot::Mutex;
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;
use rustls::{ClientConfig, RootCertStore};
use tokio::sync::Semaphore;
use tokio::time::{Instant, timeout};

use super::connector::Connector;
use super::guard::Blocked;
use super::headers::{self, Credentials};
use super::{retry, url};

/// Time from the start of a push to its status line. Shorter than the lease of the message.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(15);
/// A response's body is read only so that the connection can be reused, within these bounds.
const BODY_TIMEOUT: Duration = Duration::from_secs(1);
const BODY_BYTES_MAX: usize = 4 << 10;
const HEAD_BYTES_MAX: usize = 32 << 10;
/// Below the five seconds after which many servers close an idle connection.
const IDLE_TIMEOUT: Duration = Duration::from_secs(4);
/// A Kubernetes Service balances connections, so new pods get traffic only from new ones.
const POOL_AGE_MAX: Duration = Duration::from_secs(60);

static SYSTEM_TRUST: LazyLock<Arc<ClientConfig>> = LazyLock::new(|| {
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
    tls_config(roots)
});

pub(super) type Pool = legacy::Client<HttpsConnector<Connector>, Full<Bytes>>;

/// Why a push failed. The text has nothing of the response but its status.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum PushError {
    #[error(transparent)]
    Blocked(Blocked),
    #[error("{0}")]
    Transport(String),
    #[error("the endpoint responded with {status}")]
    Status { status: StatusCode, retry_after: Duration },
}

pub(super) struct Client {
    settings: PushSettings,
    url: Uri,
    credentials: Credentials,
    connector: HttpsConnector<Connector>,
    /// The connections, and when their pool was made. None before the first push, which keeps idle subscriptions small.
    pool: Mutex<Option<(Arc<Pool>, Instant)>>,
    requests: Arc<Semaphore>,
}

impl Client {
    pub(super) fn new(
        settings: PushSettings,
        connector: Connector,
        requests: Arc<Semaphore>,
    ) -> Result<Self, String> {
        if settings.target.lacks_credentials() {
            return Err(
                "it was restored from a backup without its credentials; declare or subscribe it again".into(),
            );
        }
        let tls = tls_for(settings.target.ca.as_deref())?;
        Ok(Self {
            url: url::parse(&settings.target.url)?,
            credentials: Credentials::new(&settings.target)?,
            connector: (connector, tls).into(),
            pool: Mutex::default(),
            requests,
            settings,
        })
    }

    pub(super) fn settings(&self) -> &PushSettings {
        &self.settings
    }

    /// Makes one attempt. Any 2xx status is a success.
    pub(super) async fn post(&self, message: &PushMessage) -> Result<(), PushError> {
        let _permit = self.requests.acquire().await;
        let response = timeout(RESPONSE_TIMEOUT, self.pool().request(self.request(message)))
            .await
            .map_err(|_| {
                PushError::Transport(format!("no response within {} s", RESPONSE_TIMEOUT.as_secs()))
            })?
            .map_err(|error| root_cause(&error))?;
        let (head, body) = response.into_parts();
        _ = timeout(BODY_TIMEOUT, Limited::new(body, BODY_BYTES_MAX).collect()).await;
        if head.status.is_success() {
            return Ok(());
        }
        Err(PushError::Status { status: head.status, retry_after: retry_after(&head).unwrap_or_default() })
    }

    fn request(&self, message: &PushMessage) -> Request<Full<Bytes>> {
        let mut request = Request::new(Full::new(message.body.clone()));
        *request.method_mut() = Method::POST;
        *request.uri_mut() = self.url.clone();
        *request.headers_mut() = headers::of_protocol(&self.settings, message);
        // hyper leaves out the length of an empty body, and some servers refuse a POST without one.
        request.headers_mut().insert(CONTENT_LENGTH, message.body.len().into());
        self.credentials.add_to(
            request.headers_mut(),
            &message.id.to_string(),
            &message.body,
            wall_clock::now().as_secs(),
        );
        request
    }

    fn pool(&self) -> Arc<Pool> {
        let mut current = self.pool.lock();
        current.take_if(|(_, created)| created.elapsed() > POOL_AGE_MAX);
        current.get_or_insert_with(|| (Arc::new(pool(self.connector.clone())), Instant::now())).0.clone()
    }
}

pub(super) fn pool(connector: HttpsConnector<Connector>) -> Pool {
    legacy::Client::builder(TokioExecutor::new())
        .pool_timer(TokioTimer::new())
        .pool_idle_timeout(IDLE_TIMEOUT)
        .http1_max_buf_size(HEAD_BYTES_MAX)
        .build(connector)
}

fn root_cause(mut error: &(dyn Error + 'static)) -> PushError {
    while let Some(source) = error.source() {
        error = source;
    }
    match error.downcast_ref::<Blocked>() {
        Some(blocked) => PushError::Blocked(blocked.clone()),
        None => PushError::Transport(error.to_string()),
    }
}

fn retry_after(head: &Parts) -> Option<Duration> {
    let header = head.headers.get(RETRY_AFTER).filter(|_| matches!(head.status.as_u16(), 429 | 503))?;
    retry::parse_retry_after(header.to_str().ok()?, wall_clock::now())
}

/// TLS that trusts the CA certificates in `pem`, or those of the system without it.
pub(super) fn tls_for(pem: Option<&str>) -> Result<Arc<ClientConfig>, String> {
    pem.map_or_else(|| Ok(SYSTEM_TRUST.clone()), trusting)
}

/// TLS that trusts only the CA certificates in `pem`.
pub(super) fn trusting(pem: &str) -> Result<Arc<ClientConfig>, String> {
    let mut roots = RootCertStore::empty();
    let pem = text::normalize_pem(pem.as_bytes());
    roots.add_parsable_certificates(CertificateDer::pem_slice_iter(&pem).map_while(Result::ok));
    if roots.is_empty() {
        return Err("the endpoint's CA must be PEM text that begins with -----BEGIN CERTIFICATE-----".into());
    }
    Ok(tls_config(roots))
}

fn tls_config(roots: RootCertStore) -> Arc<ClientConfig> {
    Arc::new(cmq_base::tls::client_config().with_root_certificates(roots).with_no_client_auth())
}
