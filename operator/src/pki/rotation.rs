//! What becomes of an authority: pure decisions over Secrets, what pods say they have loaded, and the time.
//!
//! ```text
//!            order, or 2/3 of its life            every pod trusts both            every pod shows a leaf of the new one
//!  current ───────────────────────────▶ current, next ──────────────▶ previous, current ──────────────▶ current
//! ```
//!
//! The bundle of both authorities is the same text before and after the switch, so that pods load it once. No leaf of the new
//! authority is made, and the operator does not show one, before every pod trusts it.
//!
//! Clients do not say what they trust. So where the authority signs for them too, a rotation that nobody ordered gives them notice.

use std::collections::BTreeMap;
use std::time::Duration;

use jiff::Timestamp;
use k8s_openapi::api::core::v1::Secret;
use kube::ResourceExt;

use super::certificate::{self, Facts, Pair};
use super::identity::text;
use crate::admin::LoadedCertificate;
use crate::labels::ROTATE_CERTIFICATES;

/// Time for which clients can load the next authority before it signs.
pub(crate) const NOTICE: Duration = Duration::from_secs(90 * 24 * 3_600);

/// The authorities of a Broker, as its Secret holds them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Authorities {
    /// Signs every leaf.
    pub current: Pair,
    /// Will sign, once every pod trusts it.
    pub next: Option<Pair>,
    /// Until when the next one waits for clients. Without a next one: the current one, which replaces a lost authority.
    pub notice_ends: Option<Timestamp>,
    /// Signed, and is trusted until no pod shows a leaf of it.
    pub previous: Option<String>,
    /// The last order to rotate that was followed.
    pub order: Option<String>,
}

/// The next step of a rotation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Step {
    /// Nothing to do now.
    Keep,
    /// Make the next authority and have it trusted.
    Announce,
    /// Sign with the next one.
    Promote,
    /// Trust the previous one no longer.
    Retire,
}

impl Authorities {
    /// A single authority.
    pub(crate) fn new(current: Pair, order: Option<String>) -> Self {
        Self { current, next: None, notice_ends: None, previous: None, order }
    }

    /// What a Secret holds. A next authority that is broken is left out, and so announced again.
    ///
    /// # Errors
    /// When a part of the current one is missing or cannot be read; says which.
    pub(crate) fn read(secret: &Secret) -> Result<Self, String> {
        let pair = |certificate: &str, key: &str| -> Result<Pair, String> {
            let pair = Pair { certificate: text(secret, certificate)?, key: text(secret, key)? };
            certificate::read(&pair.certificate).map_err(|error| format!("{certificate}: {error}"))?;
            if certificate::belongs(&pair) {
                Ok(pair)
            } else {
                Err(format!("{key} is not the key of {certificate}"))
            }
        };
        let has = |key: &str| secret.data.as_ref().is_some_and(|data| data.contains_key(key));
        let next = pair("next.crt", "next.key").ok();
        let notice_ends = text(secret, "next.after").ok().and_then(|time| time.parse().ok());
        // One with a notice was not ordered.
        let is_order_undone = next.is_none() && (has("next.crt") || has("next.key")) && notice_ends.is_none();
        Ok(Self {
            current: pair("ca.crt", "ca.key")?,
            notice_ends: notice_ends.filter(|_| next.is_some() || has("previous.crt")),
            next,
            previous: text(secret, "previous.crt").ok(),
            order: secret.annotations().get(ROTATE_CERTIFICATES).filter(|_| !is_order_undone).cloned(),
        })
    }

    /// What the Secret should hold.
    pub(crate) fn data(&self) -> BTreeMap<String, String> {
        let mut data = BTreeMap::from([
            ("ca.crt".to_owned(), self.current.certificate.clone()),
            ("ca.key".to_owned(), self.current.key.clone()),
        ]);
        if let Some(next) = &self.next {
            data.insert("next.crt".into(), next.certificate.clone());
            data.insert("next.key".into(), next.key.clone());
        }
        if let Some(end) = self.notice_ends {
            data.insert("next.after".into(), end.to_string());
        }
        if let Some(previous) = &self.previous {
            data.insert("previous.crt".into(), previous.clone());
        }
        data
    }

    /// The authorities that pods and operator trust, oldest first.
    pub(crate) fn bundle(&self) -> String {
        let next = self.next.as_ref().map(|pair| pair.certificate.as_str());
        self.previous.as_deref().into_iter().chain([self.current.certificate.as_str()]).chain(next).collect()
    }

    /// Whether the user's annotation is an order that was not followed yet.
    pub(crate) fn is_ordered(&self, order: Option<&str>) -> bool {
        order.is_some() && order != self.order.as_deref()
    }

    /// Has the next authority wait for clients: at most half of the time that the current one has left.
    ///
    /// # Errors
    /// When the current one cannot be read.
    pub(crate) fn give_notice(&mut self, now: Timestamp) -> Result<(), certificate::CertificateError> {
        let left = certificate::read(&self.current.certificate)?.not_after.duration_since(now);
        self.notice_ends = Some(now + NOTICE.min(Duration::try_from(left / 2).unwrap_or_default()));
        Ok(())
    }

    /// Whether the next authority waits for clients. An order ends that, and is followed afterwards: the next key may be known too.
    pub(crate) fn waits_for_clients(&self, order: Option<&str>, now: Timestamp) -> bool {
        self.notice_ends.is_some_and(|end| now < end) && !self.is_ordered(order)
    }

    /// Whether the key of the previous authority is lost, and its leaves stay until the current one is trusted.
    pub(crate) fn replaces_lost(&self) -> bool {
        self.next.is_none() && self.previous.is_some() && self.notice_ends.is_some()
    }

    /// The authorities after a step. A step for which a part is missing changes nothing: it is decided again.
    pub(crate) fn after(self, step: Step, announced: Option<Pair>, order: Option<&str>) -> Self {
        if step == Step::Promote && self.replaces_lost() {
            // The order that ended the notice must not start another rotation, which clients have not prepared for.
            return Self { notice_ends: None, order: order.map(str::to_owned), ..self };
        }
        match (step, announced, self.next) {
            (Step::Announce, Some(next), _) => {
                Self { next: Some(next), order: order.map(str::to_owned), ..self }
            }
            (Step::Promote, _, Some(next)) => Self {
                current: next,
                next: None,
                notice_ends: None,
                previous: Some(self.current.certificate),
                ..self
            },
            (Step::Retire, _, next) => Self { next, previous: None, ..self },
            (_, _, next) => Self { next, ..self },
        }
    }
}

/// What a rotation does next. `order` is what the user's annotation says, `leaf` the pods' certificate as their Secret holds it,
/// `pods` what each pod that should run has loaded; nothing for one that does not say.
///
/// # Errors
/// When an authority cannot be read.
pub(crate) fn step(
    authorities: &Authorities,
    order: Option<&str>,
    leaf: Option<&str>,
    pods: &[Option<LoadedCertificate>],
    now: Timestamp,
) -> Result<Step, certificate::CertificateError> {
    let current = certificate::read(&authorities.current.certificate)?;
    let bundle = certificate::sha256(authorities.bundle().as_bytes());
    let trusted = || all(pods, |loaded| loaded.ca_sha256.as_deref() == Some(&bundle));
    if authorities.next.is_some() || authorities.replaces_lost() {
        // Nobody trusts an authority that ended: waiting would only go on for ever.
        let over = current.not_after <= now;
        let is_known = trusted() && !authorities.waits_for_clients(order, now);
        return Ok(if over || is_known { Step::Promote } else { Step::Keep });
    }
    if let Some(previous) = &authorities.previous {
        let over = certificate::read(previous).map_or(true, |previous| previous.not_after <= now);
        let leaf = leaf.filter(|leaf| certificate::signed_by(leaf, &authorities.current.certificate));
        let leaf = leaf.and_then(|leaf| certificate::read(leaf).ok()).map(|facts| facts.sha256);
        let shown = || leaf.is_some_and(|leaf| all(pods, |loaded| loaded.leaf_sha256 == leaf));
        return Ok(if over || (trusted() && shown()) { Step::Retire } else { Step::Keep });
    }
    Ok(if authorities.is_ordered(order) || current.renewable(now) { Step::Announce } else { Step::Keep })
}

fn all(pods: &[Option<LoadedCertificate>], holds: impl Fn(&LoadedCertificate) -> bool) -> bool {
    pods.iter().all(|loaded| loaded.as_ref().is_some_and(&holds))
}

/// Whether a leaf must be made anew: it is not of the current authority, is for other names, cannot be read, has lived for
/// two thirds of its life, or was made by a clock that was far ahead.
pub(crate) fn leaf_is_due(
    leaf: &Pair,
    authorities: &Authorities,
    dns_names: &[String],
    now: Timestamp,
) -> bool {
    let fits =
        |facts: Facts| facts.not_before <= now && !facts.renewable(now) && facts.dns_names == dns_names;
    !(certificate::read(&leaf.certificate).is_ok_and(fits)
        && certificate::signed_by(&leaf.certificate, &authorities.current.certificate)
        && certificate::belongs(leaf))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::pki::certificate::{AUTHORITY_LIFE, LEAF_LIFE, sha256};

    fn now() -> Timestamp {
        "2030-01-01T00:00:00Z".parse().unwrap()
    }

    fn authority() -> Pair {
        certificate::authority("orders", now()).unwrap()
    }

    fn leaf_of(authorities: &Authorities) -> String {
        certificate::leaf(&authorities.current, "orders", &[], certificate::Usage::Both, now(), LEAF_LIFE)
            .unwrap()
            .certificate
    }

    /// A pod that has loaded this.
    fn pod(bundle: &str, leaf: &str) -> Option<LoadedCertificate> {
        Some(LoadedCertificate {
            leaf_sha256: certificate::read(leaf).unwrap().sha256,
            ca_sha256: Some(sha256(bundle.as_bytes())),
            not_after_ms: 0,
        })
    }

    #[test]
    fn a_whole_rotation_never_leaves_a_pod_alone() {
        let old = Authorities::new(authority(), None);
        let old_leaf = leaf_of(&old);
        let steady = [pod(&old.bundle(), &old_leaf), pod(&old.bundle(), &old_leaf)];
        let next =
            |a: &Authorities, leaf: &str, pods: &[_]| step(a, Some("1"), Some(leaf), pods, now()).unwrap();

        assert_eq!(step(&old, None, Some(&old_leaf), &steady, now()).unwrap(), Step::Keep);
        assert_eq!(next(&old, &old_leaf, &steady), Step::Announce);

        let announced = old.clone().after(Step::Announce, Some(authority()), Some("1"));
        let one = [pod(&announced.bundle(), &old_leaf), pod(&old.bundle(), &old_leaf)];
        assert_eq!(next(&announced, &old_leaf, &one), Step::Keep, "one pod does not trust it yet");
        assert_eq!(next(&announced, &old_leaf, &[one[0].clone(), None]), Step::Keep, "one pod does not say");
        let both = [one[0].clone(), one[0].clone()];
        assert_eq!(next(&announced, &old_leaf, &both), Step::Promote);

        let switched = announced.clone().after(Step::Promote, None, None);
        assert_eq!(switched.bundle(), announced.bundle(), "the bundle stays the same text");
        assert_eq!(next(&switched, &old_leaf, &both), Step::Keep, "the leaf is not made yet");
        let new_leaf = leaf_of(&switched);
        assert_eq!(next(&switched, &new_leaf, &both), Step::Keep, "no pod shows it yet");
        let shown = [pod(&switched.bundle(), &new_leaf), pod(&switched.bundle(), &new_leaf)];
        assert_eq!(next(&switched, &new_leaf, &shown), Step::Retire);

        let done = switched.after(Step::Retire, None, None);
        assert_eq!(done.bundle(), announced.next.unwrap().certificate);
        assert_eq!(next(&done, &new_leaf, &shown), Step::Keep, "the order was followed");
        assert_eq!(step(&done, Some("2"), Some(&new_leaf), &shown, now()).unwrap(), Step::Announce);
    }

    #[test]
    fn time_alone_rotates_and_an_ended_authority_waits_for_nobody() {
        let old = Authorities::new(authority(), None);
        let later = now() + AUTHORITY_LIFE * 2 / 3 + Duration::from_secs(3_600);
        assert_eq!(step(&old, None, None, &[None], later).unwrap(), Step::Announce);
        let announced = old.after(Step::Announce, Some(authority()), None);
        assert_eq!(step(&announced, None, None, &[None], later).unwrap(), Step::Keep);
        let ended = now() + AUTHORITY_LIFE;
        assert_eq!(step(&announced, None, None, &[None], ended).unwrap(), Step::Promote);
        let switched = announced.after(Step::Promote, None, None);
        assert_eq!(step(&switched, None, None, &[None], ended).unwrap(), Step::Retire);
    }

    #[test]
    fn a_late_notice_ends_before_the_authority() {
        let mut authorities = Authorities::new(authority(), None);
        let end = now() + AUTHORITY_LIFE;
        authorities.give_notice(end - NOTICE).unwrap();
        assert_eq!(authorities.notice_ends, Some(end - NOTICE / 2));
        authorities.give_notice(end + NOTICE).unwrap();
        assert!(!authorities.waits_for_clients(None, end + NOTICE));
    }

    #[test]
    fn without_pods_a_rotation_runs_through() {
        let announced =
            Authorities::new(authority(), None).after(Step::Announce, Some(authority()), Some("1"));
        assert_eq!(step(&announced, Some("1"), None, &[], now()).unwrap(), Step::Promote);
    }

    #[test]
    fn leaves_are_renewed_for_a_reason_only() {
        let authorities = Authorities::new(authority(), None);
        let names = ["a.svc".to_owned(), "b.svc".to_owned()];
        let leaf = certificate::leaf(
            &authorities.current,
            "orders",
            &names,
            certificate::Usage::Both,
            now(),
            LEAF_LIFE,
        )
        .unwrap();
        assert!(!leaf_is_due(&leaf, &authorities, &names, now()));
        assert!(leaf_is_due(&leaf, &authorities, &names[..1], now()), "other names");
        assert!(leaf_is_due(&leaf, &authorities, &names, now() + LEAF_LIFE * 2 / 3), "two thirds");
        assert!(leaf_is_due(&leaf, &authorities, &names, now() - LEAF_LIFE), "of a clock that was ahead");
        assert!(leaf_is_due(&leaf, &Authorities::new(authority(), None), &names, now()), "another authority");
        let mixed = Pair { key: authorities.current.key.clone(), ..leaf.clone() };
        assert!(leaf_is_due(&mixed, &authorities, &names, now()), "another key");
        let empty = Pair { certificate: String::new(), key: String::new() };
        assert!(leaf_is_due(&empty, &authorities, &names, now()), "nothing");
    }

    #[test]
    fn a_secret_holds_all_of_it() {
        let announced =
            Authorities::new(authority(), None).after(Step::Announce, Some(authority()), Some("1"));
        let secret = |data: BTreeMap<String, String>| {
            let data = data.into_iter().map(|(key, text)| (key, k8s_openapi::ByteString(text.into_bytes())));
            let mut secret = Secret { data: Some(data.collect()), ..Secret::default() };
            secret.annotations_mut().insert(ROTATE_CERTIFICATES.into(), "1".into());
            secret
        };
        assert_eq!(Authorities::read(&secret(announced.data())).unwrap(), announced);
        let mut broken = announced.data();
        broken.insert("ca.key".into(), announced.next.unwrap().key);
        assert_eq!(Authorities::read(&secret(broken)).unwrap_err(), "ca.key is not the key of ca.crt");
        assert_eq!(Authorities::read(&Secret::default()).unwrap_err(), "key ca.crt is missing");
    }

    #[test]
    fn an_order_is_followed_again_if_its_authority_breaks() {
        let announced =
            Authorities::new(authority(), None).after(Step::Announce, Some(authority()), Some("1"));
        for lost in ["next.crt", "next.key"] {
            let data = announced
                .data()
                .into_iter()
                .filter(|(key, _)| key != lost)
                .map(|(key, text)| (key, k8s_openapi::ByteString(text.into())));
            let mut secret = Secret { data: Some(data.collect()), ..Secret::default() };
            secret.annotations_mut().insert(ROTATE_CERTIFICATES.into(), "1".into());
            assert_eq!(
                Authorities::read(&secret).unwrap(),
                Authorities::new(announced.current.clone(), None)
            );
        }
    }
}
