//! Who is at the other end, by the certificate that it showed.

use std::sync::Arc;

use rustls::client::danger::HandshakeSignatureValid;
use rustls::client::verify_server_name;
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::{DigitallySignedStruct, DistinguishedName, Error, SignatureScheme};

use super::{NotOfCluster, Tls, dns_names};

/// The DNS name in a certificate that permits the admin API.
pub const OPERATOR_NAME: &str = "operator.cmq.dev";
/// The DNS name in a certificate that permits backups, and nothing else.
pub const BACKUP_NAME: &str = "backup.cmq.dev";

/// The certificates that the peer of a connection showed, its own first; it has the key of that one.
#[derive(Clone, Debug, Default)]
pub struct PeerCertificates(pub Arc<[CertificateDer<'static>]>);

/// Why a peer may not do what the operator may.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum NotOperator {
    /// It showed no certificate.
    #[error("this call needs a client certificate, and the connection has none")]
    NoCertificate,
    /// No authority of `ca.crt` vouches for it.
    #[error("the client certificate is not one of this broker's authority: {0}")]
    NotVouchedFor(String),
    /// It is not for this cluster.
    #[error(transparent)]
    Cluster(#[from] NotOfCluster),
    /// It is somebody else's.
    #[error("the client certificate is not in the name {OPERATOR_NAME}")]
    OtherName,
    /// It is somebody else's, also for backups.
    #[error(
        "the client certificate is not in the name {BACKUP_NAME} or {OPERATOR_NAME}, nor in all names of this broker"
    )]
    NoBroker,
}

impl Tls {
    /// Whether a peer is the operator of this cluster, by the files as they are now: a connection from before a change counts no more
    /// than a new one.
    pub fn check_operator(&self, peer: &PeerCertificates) -> Result<(), NotOperator> {
        let parsed = ParsedCertificate::try_from(self.vouched_for(peer)?)
            .map_err(|error| NotOperator::NotVouchedFor(super::rejection(&error)))?;
        self.check_cluster(peer)?;
        let name = ServerName::try_from(OPERATOR_NAME).expect("a well-formed name");
        verify_server_name(&parsed, &name).map_err(|_| NotOperator::OtherName)
    }

    /// Whether a peer of this cluster may have a backup: the operator, [`BACKUP_NAME`], and whoever has a certificate for all names
    /// that this broker's own is for. Others of the same authority have at most some of these names.
    pub fn check_backup(&self, peer: &PeerCertificates) -> Result<(), NotOperator> {
        let (shown, state) = (dns_names(self.vouched_for(peer)?), self.state());
        self.check_cluster(peer)?;
        if shown.contains(BACKUP_NAME) || (!state.names.is_empty() && state.names.is_subset(&shown)) {
            return Ok(());
        }
        self.check_operator(peer).map_err(|_| NotOperator::NoBroker)
    }

    /// Ends when the files in use have no authority that vouches for a peer.
    pub async fn disowned(&self, peer: &PeerCertificates) {
        let mut state = self.shared.state.subscribe();
        while self.vouched_for(peer).is_ok() && state.changed().await.is_ok() {}
    }

    /// The peer's own certificate, if the authority vouches for it.
    fn vouched_for<'a>(
        &self,
        peer: &'a PeerCertificates,
    ) -> Result<&'a CertificateDer<'static>, NotOperator> {
        let [leaf, others @ ..] = &*peer.0 else { return Err(NotOperator::NoCertificate) };
        let state = self.state();
        let verifier = state.verifier.as_ref().ok_or(NotOperator::NoCertificate)?;
        let verified = verifier.verify_client_cert(leaf, others, UnixTime::now());
        verified.map_err(|error| NotOperator::NotVouchedFor(super::rejection(&error)))?;
        Ok(leaf)
    }
}

/// Asks for a certificate and takes any whose key the peer has. The handshake could refuse a stranger, but not say why;
/// and probes and monitors need no certificate at all. Calls are decided by [`Tls::check_operator`].
#[derive(Debug)]
pub(super) struct Lenient(pub(super) Arc<dyn ClientCertVerifier>);

impl ClientCertVerifier for Lenient {
    fn client_auth_mandatory(&self) -> bool {
        false
    }

    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        self.0.root_hint_subjects()
    }

    fn verify_client_cert(
        &self,
        _end_entity: &CertificateDer<'_>,
        _intermediates: &[CertificateDer<'_>],
        _now: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        Ok(ClientCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        dss: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.0.verify_tls12_signature(message, cert, dss)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        dss: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.0.verify_tls13_signature(message, cert, dss)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.0.supported_verify_schemes()
    }
}
