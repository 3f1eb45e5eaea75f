//! When the certificates and keys of a Broker end, and from when that needs a person. Pure.

use std::collections::BTreeMap;
use std::time::Duration;

use cmq_crds::deadline::{Deadline, Subject};
use jiff::Timestamp;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;

use crate::pki::certificate::{self, Facts};

/// How long before its end a certificate needs a person, at most. Brokers report their certificates by the same rule.
const WARNING_MAX: Duration = Duration::from_secs(30 * 24 * 3_600);

/// The subjects for the certificate of the admin and peer ports, and for its CA.
pub(super) const INTERNAL: [Subject; 2] = [Subject::InternalCertificate, Subject::InternalAuthority];
/// The subjects for the certificate of the client port, and for its CA.
pub(super) const CLIENT: [Subject; 2] = [Subject::ClientCertificate, Subject::ClientAuthority];

/// The earliest deadline of each subject.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Deadlines(BTreeMap<Subject, Deadline>);

impl FromIterator<Deadline> for Deadlines {
    fn from_iter<I: IntoIterator<Item = Deadline>>(deadlines: I) -> Self {
        let mut all = Self::default();
        deadlines.into_iter().for_each(|deadline| all.add(deadline));
        all
    }
}

impl Deadlines {
    pub(super) fn add(&mut self, deadline: Deadline) {
        if self.0.get(&deadline.name).is_none_or(|known| deadline.time < known.time) {
            self.0.insert(deadline.name, deadline);
        }
    }

    /// Adds the expiry of a certificate. The operator and cert-manager renew with a third of the life left, so a sixth is late.
    pub(super) fn add_expiry(&mut self, subject: Subject, facts: &Facts) {
        let life = Duration::try_from(facts.not_after.duration_since(facts.not_before)).unwrap_or_default();
        let warning = facts.not_after - Duration::from_secs(life.as_secs() / 6).min(WARNING_MAX);
        self.add(Deadline { name: subject, time: Time(facts.not_after), warning_time: Some(Time(warning)) });
    }

    /// Adds the first certificate of `chain`, and the CA that signed it if `chain` or `bundle` has that.
    pub(super) fn add_chain(&mut self, [leaf, authority]: [Subject; 2], chain: &str, bundle: &str) {
        if let Ok(facts) = certificate::read(chain) {
            self.add_expiry(leaf, &facts);
        }
        let candidates = certificate::each(chain).skip(1).chain(certificate::each(bundle));
        let signers = candidates.filter(|candidate| certificate::signed_by(chain, candidate));
        // A CA that was renewed with its key may be there twice.
        let last = signers.filter_map(|signer| certificate::read(signer).ok()).max_by_key(|it| it.not_after);
        if let Some(facts) = last {
            self.add_expiry(authority, &facts);
        }
    }

    /// In the order of the status.
    pub(super) fn iter(&self) -> impl Iterator<Item = &Deadline> {
        self.0.values()
    }

    /// What a person has to do now, if anything.
    pub(super) fn warning(&self, now: Timestamp) -> Option<String> {
        let near = self.iter().filter(|deadline| deadline.is_near(&Time(now)));
        let sentences = Vec::from_iter(near.map(|deadline| sentence(deadline, now)));
        (!sentences.is_empty()).then(|| sentences.join("; "))
    }
}

fn sentence(deadline: &Deadline, now: Timestamp) -> String {
    let date = deadline.time.0.strftime("%F");
    let ends = if deadline.time.0 < now { "expired" } else { "expires" };
    match deadline.name {
        Subject::ClientAuthorityChange => {
            format!(
                "a new CA signs for the client port from {date} on: let all clients load ca.crt again before that"
            )
        }
        Subject::SnsSigningCertificate => {
            format!(
                "SnsSigningCertificate {ends} on {date}: renew the Secret of spec.push.snsSigningSecretRef"
            )
        }
        name => format!("{name:?} {ends} on {date}, and was not renewed"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::pki::certificate::{AUTHORITY_LIFE, LEAF_LIFE, Pair, Usage};

    const DAY: Duration = Duration::from_secs(24 * 3_600);

    fn now() -> Timestamp {
        "2030-01-01T00:00:00Z".parse().unwrap()
    }

    fn leaf(authority: &Pair, life: Duration) -> String {
        certificate::leaf(authority, "orders", &[], Usage::Server, now(), life).unwrap().certificate
    }

    #[test]
    fn a_certificate_needs_a_person_only_after_its_renewal_was_due() {
        let authority = certificate::authority("orders", now()).unwrap();
        for (life, quiet, late) in [(LEAF_LIFE, 74 * DAY, 76 * DAY), (DAY, DAY * 2 / 3, DAY * 9 / 10)] {
            let mut deadlines = Deadlines::default();
            deadlines.add_chain(CLIENT, &leaf(&authority, life), "");
            assert_eq!(deadlines.warning(now() + quiet), None);
            assert!(
                deadlines.warning(now() + late).unwrap().starts_with("ClientCertificate expires on 2030-")
            );
            assert!(
                deadlines.warning(now() + life + DAY).unwrap().starts_with("ClientCertificate expired on")
            );
        }
    }

    #[test]
    fn the_first_leaf_to_expire_counts_and_only_the_ca_that_signed() {
        let signer = certificate::authority("orders", now()).unwrap();
        let other = certificate::authority("orders", now() - 100 * DAY).unwrap().certificate;
        let both = format!("{other}{}", signer.certificate);
        for (chain, bundle) in [("", &*both), (&*both, "")] {
            let mut deadlines = Deadlines::default();
            for life in [LEAF_LIFE, DAY, 2 * DAY] {
                deadlines.add_chain(INTERNAL, &(leaf(&signer, life) + chain), bundle);
            }
            let ends = Vec::from_iter(deadlines.iter().map(|deadline| (deadline.name, deadline.time.0)));
            assert_eq!(ends, [(INTERNAL[0], now() + DAY), (INTERNAL[1], now() + AUTHORITY_LIFE)]);
        }
    }
}
