//! HTTP and HTTPS, with timeouts. Redirects are not followed, so a key goes only where the user sent it.

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, Result, anyhow, ensure};
use bytes::Bytes;
use cmq_aws::{Endpoint, Limits};
use cmq_base::text::normalize_pem;
use http::{Request, Response, Uri};
use http_body_util::{BodyExt, Full};
use hyper::body::Incoming;
use hyper_rustls::{FixedServerNameResolver, HttpsConnector, HttpsConnectorBuilder};
use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::client::legacy::{Client, ResponseFuture};
use hyper_util::rt::TokioExecutor;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::{ClientConfig, RootCertStore};
use tokio::time::timeout;

const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
/// How long a server may be silent. It lies above the longest poll, and the time to apply 10,000 manifests.
const READ_TIMEOUT: Duration = Duration::from_secs(120);
/// Fits 16 messages of 1 MiB in which JSON escapes every byte.
const RESPONSE_BYTES_MAX: usize = 128 << 20;

/// What an HTTPS connection trusts and presents.
pub(crate) enum Tls {
    /// The CAs of the system.
    System,
    /// The CAs in this file.
    CaFile(PathBuf),
    /// `ca.crt` of this directory, with `tls.crt` and `tls.key` as the client certificate.
    Mutual(PathBuf),
    /// The same three as PEM, through a port forward to the server with the DNS name `host`.
    Forwarded { host: String, ca: Vec<u8>, certificate: Vec<u8>, key: Vec<u8> },
}

pub(crate) type Connector = HttpsConnector<HttpConnector>;

/// A pool of connections.
#[derive(Clone, Debug)]
pub(crate) struct Transport(Client<Connector, Full<Bytes>>);

impl Transport {
    /// Reads the files of `tls` only if `url` is HTTPS.
    pub(crate) fn new(url: &Uri, tls: &Tls) -> Result<Self> {
        let config = match url.scheme_str() {
            Some("https") => tls.config()?,
            _ => cmq_base::tls::client_config()
                .with_root_certificates(RootCertStore::empty())
                .with_no_client_auth(),
        };
        Self::with_config(config, tls)
    }

    pub(crate) fn for_any_url(tls: &Tls) -> Result<Self> {
        Self::with_config(tls.config()?, tls)
    }

    fn with_config(config: ClientConfig, tls: &Tls) -> Result<Self> {
        let mut tcp = HttpConnector::new();
        tcp.enforce_http(false);
        tcp.set_nodelay(true);
        tcp.set_connect_timeout(Some(CONNECT_TIMEOUT));
        let mut connector = HttpsConnectorBuilder::new().with_tls_config(config).https_or_http();
        if let Tls::Forwarded { host, .. } = tls {
            connector =
                connector.with_server_name_resolver(FixedServerNameResolver::new(host.clone().try_into()?));
        }
        Ok(Self(Client::builder(TokioExecutor::new()).build(connector.enable_http1().wrap_connector(tcp))))
    }

    /// For the calls of SQS or SNS.
    pub(crate) fn into_endpoint(self, url: Uri) -> Endpoint<Connector> {
        Endpoint::new(self.0, url, Limits { response_bytes: RESPONSE_BYTES_MAX, time: READ_TIMEOUT })
    }

    pub(crate) async fn send(&self, request: Request<Bytes>) -> Result<Response<Incoming>> {
        in_time(self.send_without_timeout(request)).await
    }

    /// For a server that may work for hours. The error tells whether a connection was made.
    pub(crate) fn send_without_timeout(&self, request: Request<Bytes>) -> ResponseFuture {
        self.0.request(request.map(Full::new))
    }
}

/// Parses the URL of a server. The error does not repeat it, because it may hold a password.
pub(crate) fn parse_url(text: &str) -> Result<Uri> {
    let is_valid = |url: &Uri| {
        matches!(url.scheme_str(), Some("http" | "https")) && url.query().is_none() && !text.contains('@')
    };
    text.parse().ok().filter(is_valid).context("expected http://HOST[:PORT][/PATH], or the same with https")
}

/// The next piece of a response; nothing at its end. A response that breaks off is an error.
pub(crate) async fn next_chunk(body: &mut Incoming) -> Result<Option<Bytes>> {
    let frame = in_time(async { body.frame().await.transpose() }).await.context("the response broke off")?;
    Ok(frame.and_then(|frame| frame.into_data().ok()))
}

pub(crate) async fn read_to_end(mut body: Incoming) -> Result<Vec<u8>> {
    let mut bytes = Vec::new();
    while let Some(chunk) = next_chunk(&mut body).await? {
        bytes.extend_from_slice(&chunk);
        ensure!(bytes.len() <= RESPONSE_BYTES_MAX, "the response exceeds {RESPONSE_BYTES_MAX} bytes");
    }
    Ok(bytes)
}

/// Keeps only the root cause of an error: the layers above it tell a user nothing.
async fn in_time<T>(io: impl Future<Output = Result<T, impl Into<anyhow::Error>>>) -> Result<T> {
    let result = timeout(READ_TIMEOUT, io).await.map_err(|_| anyhow!("timed out after {READ_TIMEOUT:?}"))?;
    result.map_err(|error| anyhow!("{}", error.into().root_cause()))
}

impl Tls {
    fn config(&self) -> Result<ClientConfig> {
        let mut roots = RootCertStore::empty();
        roots.add_parsable_certificates(match self {
            Self::System => system_certificates(),
            Self::CaFile(file) => read_pem::<CertificateDer<'static>>(file)?,
            Self::Mutual(directory) => read_pem(&directory.join("ca.crt"))?,
            Self::Forwarded { ca, .. } => parse_pem(ca, "ca.crt")?,
        });
        let builder = cmq_base::tls::client_config().with_root_certificates(roots);
        if let Self::Forwarded { certificate, key, .. } = self {
            let key = parse_pem::<PrivateKeyDer<'static>>(key, "tls.key")?.remove(0);
            return Ok(builder.with_client_auth_cert(parse_pem(certificate, "tls.crt")?, key)?);
        }
        let Self::Mutual(directory) = self else { return Ok(builder.with_no_client_auth()) };
        let key = read_pem::<PrivateKeyDer<'static>>(&directory.join("tls.key"))?.remove(0);
        builder
            .with_client_auth_cert(read_pem(&directory.join("tls.crt"))?, key)
            .with_context(|| format!("cannot use tls.crt and tls.key of {}", directory.display()))
    }
}

fn system_certificates() -> Vec<CertificateDer<'static>> {
    let mut certificates = rustls_native_certs::load_native_certs().certs;
    // The library reads this file too, but only as plain ASCII.
    if let Some(file) = crate::input::variable("SSL_CERT_FILE") {
        certificates.extend(read_pem::<CertificateDer<'static>>(file.as_ref()).unwrap_or_default());
    }
    certificates
}

/// At least one section of a PEM file.
fn read_pem<T: PemObject>(path: &Path) -> Result<Vec<T>> {
    let pem = std::fs::read(path).with_context(|| format!("cannot read {}", path.display()))?;
    parse_pem(&pem, &path.to_string_lossy())
}

pub(crate) fn parse_pem<T: PemObject>(pem: &[u8], name: &str) -> Result<Vec<T>> {
    let sections = T::pem_slice_iter(&normalize_pem(pem)).collect::<Result<Vec<_>, _>>().unwrap_or_default();
    ensure!(!sections.is_empty(), "{name} lacks a valid PEM section of the expected type");
    Ok(sections)
}
