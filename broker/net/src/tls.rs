//! TLS of the ports: certificate, key and authority from a directory, as a Secret is mounted; followed while the broker runs.

mod cluster;
mod files;
mod peer;
mod reload;
#[cfg(any(test, feature = "test-support"))]
#[doc(hidden)]
pub mod testing;
mod usable;

use std::collections::BTreeSet;
use std::fmt;
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use rustls::crypto::CryptoProvider;
use rustls::server::danger::ClientCertVerifier;
use rustls::server::{NoClientAuth, WebPkiClientVerifier};
use rustls::sign::SingleCertAndKey;
use rustls::version::{TLS12, TLS13};
use rustls::{ClientConfig, ServerConfig};
use sha2::{Digest, Sha256};
use tokio::sync::watch;
use x509_parser::certificate::X509Certificate;
use x509_parser::extensions::GeneralName;
use x509_parser::prelude::FromDer;

use files::{Files, Part};
use usable::Own;

pub use cluster::{NotOfCluster, is_cluster_name};
pub use files::{Error, FILE_BYTES_MAX};
pub use peer::{BACKUP_NAME, OPERATOR_NAME, PeerCertificates};
pub use reload::watch_files;
pub use usable::validity_ms;

/// What the peers of a port show.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Peers {
    /// Nothing: they prove who they are in another way.
    Anonymous,
    /// A certificate, if they have one; what it permits is decided call by call. The directory holds the authority too.
    MayShowCertificate,
    /// A certificate of the same authority, as this side does: both are brokers.
    MustShowCertificate,
}

/// The TLS of one port; cheap to clone.
#[derive(Clone)]
pub struct Tls {
    shared: Arc<TlsState>,
}

struct TlsState {
    dir: PathBuf,
    peers: Peers,
    state: watch::Sender<Arc<State>>,
}

/// What one state of the files means.
struct State {
    config: Arc<ServerConfig>,
    /// How to connect to others that use the same authority.
    client: Option<Arc<ClientConfig>>,
    /// Tells which peers the authority vouches for.
    verifier: Option<Arc<dyn ClientCertVerifier>>,
    own: Own,
    facts: Facts,
    /// DNS names of the own certificate.
    names: BTreeSet<String>,
    fingerprint: u128,
}

/// What is in use.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Facts {
    /// SHA-256 of the certificate's DER.
    pub leaf_sha256: [u8; 32],
    /// SHA-256 of the bytes of `ca.crt`, where peers may show certificates.
    pub ca_sha256: Option<[u8; 32]>,
    /// Unix milliseconds at which the certificate ends, or one of its intermediate certificates if that is sooner.
    pub not_after_ms: u64,
}

impl Tls {
    /// Reads `tls.crt`, `tls.key` and, where peers may show certificates, `ca.crt`.
    ///
    /// # Errors
    /// A file is missing, too large or not what it should be, or key and certificate do not belong together.
    pub fn open(dir: &Path, peers: Peers) -> Result<Self, Error> {
        let state = State::new(&Files::read(dir, peers)?, peers)?;
        let state = watch::Sender::new(Arc::new(state));
        Ok(Self { shared: Arc::new(TlsState { dir: dir.to_owned(), peers, state }) })
    }

    /// How the next connection is served.
    pub fn config(&self) -> Arc<ServerConfig> {
        self.state().config.clone()
    }

    /// How the next connection to another broker is made. None: peers are anonymous.
    pub fn client_config(&self) -> Option<Arc<ClientConfig>> {
        self.state().client.clone()
    }

    /// What is in use.
    pub fn facts(&self) -> Facts {
        self.state().facts.clone()
    }

    /// The Unix milliseconds in which the certificate and its intermediate certificates are all valid.
    pub fn validity_ms(&self) -> RangeInclusive<u64> {
        self.state().own.validity_ms()
    }

    /// The same for the authority in `ca.crt` that has issued them, or else the one that expires last. None: peers are anonymous.
    pub fn authority_validity_ms(&self) -> Option<RangeInclusive<u64>> {
        self.state().own.authority_validity_ms.clone()
    }

    /// Ends when other files are in use than at this call.
    pub fn replaced(&self) -> impl Future<Output = ()> {
        let mut state = self.shared.state.subscribe();
        async move { _ = state.changed().await }
    }

    fn state(&self) -> Arc<State> {
        self.shared.state.borrow().clone()
    }

    fn replace(&self, state: State) {
        self.shared.state.send_replace(Arc::new(state));
    }
}

impl fmt::Debug for Tls {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Tls").field("dir", &self.shared.dir).finish_non_exhaustive()
    }
}

impl State {
    fn new(files: &Files, peers: Peers) -> Result<Self, Error> {
        let provider = cmq_base::tls::provider();
        let chain = files.chain()?;
        let leaf = chain[0].clone();
        let own = Own::new(files, chain.clone(), peers)?;
        let key = files.certified_key(chain, &provider)?;
        let verifier = match peers {
            Peers::Anonymous => None,
            Peers::MayShowCertificate | Peers::MustShowCertificate => {
                Some(verifier(files, provider.clone())?)
            }
        };
        let asked: Arc<dyn ClientCertVerifier> = match &verifier {
            None => Arc::new(NoClientAuth),
            Some(verifier) if peers == Peers::MustShowCertificate => verifier.clone(),
            Some(verifier) => Arc::new(peer::Lenient(verifier.clone())),
        };
        let key = Arc::new(SingleCertAndKey::from(key));
        let client = match peers {
            Peers::MustShowCertificate => Some(client_config(files, provider.clone(), key.clone())?),
            Peers::Anonymous | Peers::MayShowCertificate => None,
        };
        let mut config = ServerConfig::builder_with_provider(provider)
            .with_protocol_versions(&[&TLS13, &TLS12])
            .expect("the provider has suites of both versions")
            .with_client_cert_verifier(asked)
            .with_cert_resolver(key);
        config.alpn_protocols = vec![b"h2".to_vec(), b"http/1.1".to_vec()];
        let facts = Facts {
            leaf_sha256: Sha256::digest(&leaf).into(),
            ca_sha256: files.authority.as_deref().map(|authority| Sha256::digest(authority).into()),
            not_after_ms: *own.validity_ms().end(),
        };
        let (names, fingerprint) = (dns_names(&leaf), files.fingerprint());
        Ok(Self { config: Arc::new(config), client, verifier, own, facts, names, fingerprint })
    }
}

fn client_config(
    files: &Files,
    provider: Arc<CryptoProvider>,
    own: Arc<SingleCertAndKey>,
) -> Result<Arc<ClientConfig>, Error> {
    let config = ClientConfig::builder_with_provider(provider)
        .with_protocol_versions(&[&TLS13])
        .expect("the provider has suites of this version")
        .with_root_certificates(files.roots()?)
        .with_client_cert_resolver(own);
    Ok(Arc::new(config))
}

fn verifier(files: &Files, provider: Arc<CryptoProvider>) -> Result<Arc<dyn ClientCertVerifier>, Error> {
    let roots = Arc::new(files.roots()?);
    WebPkiClientVerifier::builder_with_provider(roots, provider)
        .build()
        .map_err(|error| files.wrong(Part::Authority, error.to_string()))
}

/// Why rustls rejects a certificate, in words. For most causes it prints the name of a variant.
fn rejection(error: &rustls::Error) -> String {
    use rustls::CertificateError as Cause;
    let rustls::Error::InvalidCertificate(cause) = error else { return error.to_string() };
    match cause {
        Cause::UnknownIssuer | Cause::BadSignature => "no authority in ca.crt has signed it".into(),
        Cause::BadEncoding => "it is not valid X.509".into(),
        Cause::ExpiredContext { .. }
        | Cause::NotValidYetContext { .. }
        | Cause::InvalidPurposeContext { .. } => cause.to_string(),
        _ => {
            tracing::debug!(?cause, "certificate rejected");
            "it is a CA certificate, is older than X.509 v3, or has an unsupported algorithm or extension"
                .into()
        }
    }
}

/// The DNS names that a certificate is for; none where it cannot be read.
pub fn dns_names(certificate: &[u8]) -> BTreeSet<String> {
    let Ok((_, certificate)) = X509Certificate::from_der(certificate) else { return BTreeSet::new() };
    let names = certificate.subject_alternative_name().ok().flatten();
    let names = names.iter().flat_map(|names| &names.value.general_names);
    let dns = names.filter_map(|name| match name {
        GeneralName::DNSName(name) => Some(name.to_ascii_lowercase()),
        _ => None,
    });
    dns.collect()
}

#[cfg(test)]
mod tests;
