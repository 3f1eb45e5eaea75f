//! Whether others would accept the broker's own certificate. Files can be well formed, and yet fail every handshake.

use std::ops::RangeInclusive;
use std::time::Duration;

use rustls::RootCertStore;
use rustls::client::verify_server_cert_signed_by_trust_anchor;
use rustls::pki_types::{CertificateDer, UnixTime};
use rustls::server::ParsedCertificate;
use x509_parser::certificate::X509Certificate;
use x509_parser::prelude::FromDer;
use x509_parser::time::ASN1Time;

use super::files::{Error, Files, Part};
use super::{Peers, State, rejection};

/// The certificates that the broker shows.
pub(super) struct Own {
    /// Never empty.
    chain: Vec<CertificateDer<'static>>,
    /// When all of them are valid.
    valid: RangeInclusive<ASN1Time>,
    /// What this broker trusts, and so the other brokers. Empty where peers are anonymous.
    roots: RootCertStore,
    pub(super) authority_validity_ms: Option<RangeInclusive<u64>>,
}

impl Own {
    pub(super) fn new(
        files: &Files,
        chain: Vec<CertificateDer<'static>>,
        peers: Peers,
    ) -> Result<Self, Error> {
        let validity = |at: usize| match X509Certificate::from_der(&chain[at]) {
            Ok((_, certificate)) => Ok(certificate.validity().clone()),
            Err(_) => {
                Err(files.wrong(Part::Certificate, format!("certificate {}: it is not valid X.509", at + 1)))
            }
        };
        let mut all = validity(0)?;
        for at in 1..chain.len() {
            let next = validity(at)?;
            all.not_before = all.not_before.max(next.not_before);
            all.not_after = all.not_after.min(next.not_after);
        }
        let (roots, authority_validity_ms) = match peers {
            Peers::Anonymous => (RootCertStore::empty(), None),
            _ => (files.roots()?, issuer_validity_ms(&chain, &files.authorities()?)),
        };
        Ok(Self { chain, valid: all.not_before..=all.not_after, roots, authority_validity_ms })
    }

    pub(super) fn validity_ms(&self) -> RangeInclusive<u64> {
        unix_ms(self.valid.start())..=unix_ms(self.valid.end())
    }
}

/// The Unix milliseconds in which a certificate is valid. None: it is not X.509.
pub fn validity_ms(certificate: &[u8]) -> Option<RangeInclusive<u64>> {
    parse(certificate).as_ref().map(life_ms)
}

/// During a rotation there are two authorities, often of one name, so only a signature tells on which one the chain depends.
fn issuer_validity_ms(
    chain: &[CertificateDer<'_>],
    authorities: &[CertificateDer<'_>],
) -> Option<RangeInclusive<u64>> {
    let chain = Vec::from_iter(chain.iter().filter_map(|der| parse(der)));
    let ranked = authorities.iter().filter_map(|der| parse(der)).map(|authority| {
        let has_issued = chain.iter().any(|link| {
            link.issuer() == authority.subject()
                && link.verify_signature(Some(authority.public_key())).is_ok()
        });
        (has_issued, life_ms(&authority))
    });
    ranked.max_by_key(|(has_issued, life)| (*has_issued, *life.end())).map(|(_, life)| life)
}

fn parse(der: &[u8]) -> Option<X509Certificate<'_>> {
    X509Certificate::from_der(der).ok().map(|(_, certificate)| certificate)
}

fn life_ms(certificate: &X509Certificate<'_>) -> RangeInclusive<u64> {
    let validity = certificate.validity();
    unix_ms(&validity.not_before)..=unix_ms(&validity.not_after)
}

fn unix_ms(time: &ASN1Time) -> u64 {
    u64::try_from(time.timestamp()).unwrap_or(0).saturating_mul(1_000)
}

impl State {
    /// Whether it trusts every authority that another one does.
    pub(super) fn trusts_all_of(&self, other: &Self) -> bool {
        other.own.roots.roots.iter().all(|authority| self.own.roots.roots.contains(authority))
    }

    /// Whether a handshake could succeed at this time since 1970. Names are not checked: the broker does not know what others call it.
    pub(super) fn check_usable(&self, now: Duration) -> Result<(), String> {
        let Own { chain, valid, roots, .. } = &self.own;
        let (from, until) = (valid.start(), valid.end());
        if !(from.timestamp()..=until.timestamp()).contains(&(now.as_secs() as i64)) {
            return Err(format!("tls.crt is valid only from {from} until {until}"));
        }
        let Some(verifier) = self.verifier.as_ref().filter(|_| self.client.is_some()) else { return Ok(()) };
        let (leaf, others, now) = (&chain[0], &chain[1..], UnixTime::since_unix_epoch(now));
        let algorithms = cmq_base::tls::provider().signature_verification_algorithms.all;
        let as_server =
            |leaf| verify_server_cert_signed_by_trust_anchor(&leaf, roots, others, now, algorithms);
        let as_client = verifier.verify_client_cert(leaf, others, now);
        as_client.and(ParsedCertificate::try_from(leaf)).and_then(as_server).map_err(|error| {
let error = rejection(&error);
            format!(
                "other brokers would refuse tls.crt: {error}; expected: a certificate of an authority in ca.crt, for the \
                 authentication of servers and of clients"
            )
        })
    }
}
