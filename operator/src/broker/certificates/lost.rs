//! What to do when the key of the CA is gone, and certificates of it still work. Pure.
//!
//! They stay, so that somebody can restore the Secret. On order, or when a certificate is needed, a new CA overlaps with the lost
//! one: it is trusted at once, and signs when pods and clients have had their time.

use std::time::Duration;

use jiff::Timestamp;
use k8s_openapi::api::core::v1::Secret;
use kube::ResourceExt;

use crate::labels::ROTATE_CERTIFICATES;
use crate::pki::certificate::{self, Pair};
use crate::pki::identity::text;
use crate::pki::rotation::Authorities;

/// How long before the first certificate expires the new CA signs. It is created twice as long before.
const MARGIN: Duration = Duration::from_secs(7 * 24 * 3_600);

/// Certificates of the operator that pods use.
pub(super) struct InUse {
    leaf: String,
    /// The CAs that pods and clients trust.
    bundle: String,
    /// The last order to rotate that was followed.
    order: Option<String>,
    expires: Timestamp,
    /// Whether pods have all certificates that they need to start.
    is_complete: bool,
}

impl InUse {
    /// Reads the Secrets that pods mount. None: no certificate in them works.
    pub(super) fn of(secrets: &[Option<Secret>], now: Timestamp) -> Option<Self> {
        let working = Vec::from_iter(secrets.iter().flatten().filter_map(|secret| Self::read(secret, now)));
        let is_complete = working.len() == secrets.len();
        working.into_iter().min_by_key(|found| found.expires).map(|first| Self { is_complete, ..first })
    }

    fn read(secret: &Secret, now: Timestamp) -> Option<Self> {
        let (leaf, bundle) = (text(secret, "tls.crt").ok()?, text(secret, "ca.crt").ok()?);
        let expires = certificate::read(&leaf).ok()?.not_after;
        let order = secret.annotations().get(ROTATE_CERTIFICATES).cloned();
        let is_ours = !secret.annotations().contains_key(super::CERTIFICATE);
        (is_ours && works(&leaf, &bundle, now)).then_some(Self {
            leaf,
            bundle,
            order,
            expires,
            is_complete: true,
        })
    }

    pub(super) fn order(&self) -> Option<&str> {
        self.order.as_deref()
    }

    /// Whether these certificates come from one of the authorities.
    pub(super) fn is_from(&self, authorities: &Authorities, now: Timestamp) -> bool {
        works(&self.leaf, &authorities.bundle(), now)
    }

    /// Until when the operator waits for the lost Secret. None: it creates a new CA now.
    pub(super) fn waits_until(&self, order: Option<&str>, now: Timestamp) -> Option<Timestamp> {
        let is_ordered = order.is_some() && order != self.order();
        Some(self.expires - 2 * MARGIN).filter(|end| now < *end && self.is_complete && !is_ordered)
    }

    /// A new authority beside the lost one. If clients trust that, they get as much notice as the certificates allow.
    pub(super) fn overlap(self, new: Authorities, signs_for_clients: bool, now: Timestamp) -> Authorities {
        let notice_ends = Some(if signs_for_clients { self.expires - MARGIN } else { now });
        Authorities { previous: Some(self.bundle), notice_ends, ..new }
    }
}

/// Whether a certificate of the lost CA stays, because the new one does not sign yet.
pub(super) fn stays(leaf: &Pair, authorities: &Authorities, now: Timestamp) -> bool {
    authorities.replaces_lost()
        && works(&leaf.certificate, &authorities.bundle(), now)
        && certificate::belongs(leaf)
}

fn works(leaf: &str, bundle: &str, now: Timestamp) -> bool {
    certificate::read(leaf).is_ok_and(|facts| now < facts.not_after)
        && certificate::each(bundle).any(|authority| certificate::signed_by(leaf, authority))
}
