//! Volumes: whose they are, how they grow, and which ones are replaced. Pure decisions over the claims that exist.
//!
//! A claim template cannot be changed. So the claims grow first, and then the StatefulSet is created again; its pods stay, which
//! notice nothing. A volume that cannot become what is wanted is replaced after that: its pod gets a new one, with the data of the
//! others. Each step is decided from what is there: a stop between two of them does no harm.

use cmq_admin::byte_size;
use cmq_crds::broker::CommonMetadata;
use k8s_openapi::api::core::v1::PersistentVolumeClaim;
use kube::ResourceExt;

use super::former::Former;
use super::refusal::Refusal;
use crate::labels::{ADOPTED, ASKED_BYTES, ASKED_CLASS, BROKER_UID, VOLUME};
use crate::names;
use crate::reason::Reason;

/// A claim of a Broker.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct ClaimView {
    /// Its ordinal.
    pub(super) ordinal: i32,
    /// Its name.
    pub(super) name: String,
    /// Its UID.
    pub(super) uid: String,
    /// Its resource version.
    pub(super) version: String,
    /// The Broker whose data it holds.
    pub(super) broker_uid: Option<String>,
    /// Whether it is from a former Broker, and was taken over.
    pub(super) adopted: bool,
    /// The deleted Broker that has left it.
    pub(super) former: Option<Box<Former>>,
    /// Whether it has a volume.
    pub(super) bound: bool,
    /// Whether it never had one, nor gets one with data.
    pub(super) is_new: bool,
    /// Bytes that the operator asked for last; 0 for a claim that somebody else made.
    pub(super) asked_bytes: u64,
    /// The storage class that the operator asked for.
    pub(super) asked_class: Option<String>,
    /// Whether it is being deleted.
    pub(super) ending: bool,
    /// Bytes asked for.
    pub(super) request: u64,
    /// Bytes of the volume; 0 without one.
    pub(super) capacity: u64,
    /// The capacity as it is written.
    pub(super) capacity_text: String,
    /// Its storage class.
    pub(super) class: Option<String>,
    /// Its labels and annotations.
    pub(super) metadata: Box<CommonMetadata>,
}

/// What is seen of a claim; nothing for another Broker's, or one without an ordinal.
pub(super) fn view(broker: &str, claim: &PersistentVolumeClaim) -> Option<ClaimView> {
    let name = claim.name_any();
    let ordinal = names::claim_ordinal(broker, &name)?;
    let spec = claim.spec.clone().unwrap_or_default();
    let status = claim.status.clone().unwrap_or_default();
    let request = spec.resources.and_then(|resources| resources.requests).unwrap_or_default();
    let capacity = status.capacity.unwrap_or_default();
    let bytes = |text: Option<&str>| text.and_then(byte_size).unwrap_or(0);
    let capacity_text = capacity.get("storage").map(|quantity| quantity.0.clone()).unwrap_or_default();
    let asked = Template::asked(claim);
    let mut metadata = Box::<CommonMetadata>::default();
    (metadata.labels, metadata.annotations) = (claim.labels().clone(), claim.annotations().clone());
    Some(ClaimView {
        ordinal,
        name,
        uid: claim.uid().unwrap_or_default(),
        version: claim.resource_version().unwrap_or_default(),
        broker_uid: claim.labels().get(BROKER_UID).cloned(),
        adopted: claim.labels().get(VOLUME).is_some_and(|state| state == ADOPTED),
        former: Former::read(claim).map(Box::new),
        is_new: spec.volume_name.is_none()
            && spec.selector.is_none()
            && spec.data_source.is_none()
            && spec.data_source_ref.is_none(),
        asked_bytes: asked.bytes,
        asked_class: asked.class.map(str::to_owned),
        bound: status.phase.as_deref() == Some("Bound"),
        ending: claim.metadata.deletion_timestamp.is_some(),
        request: bytes(request.get("storage").map(|quantity| quantity.0.as_str())),
        capacity: bytes(Some(&capacity_text)),
        capacity_text,
        class: spec.storage_class_name,
        metadata,
    })
}

/// The claims that a Broker has yet to take over. Also one beyond the pods that are wanted counts: the others may need its data.
pub(super) fn foreign<'a>(claims: &'a [ClaimView], uid: &str) -> Vec<&'a ClaimView> {
    claims.iter().filter(|claim| claim.broker_uid.as_deref() != Some(uid)).collect()
}

/// What adopting these claims would delete, if there are more of them than pods, and what prevents that.
pub(super) fn surplus(claims: &[ClaimView], replicas: i32) -> Option<String> {
    let beyond = Vec::from_iter(
        claims.iter().filter(|claim| claim.ordinal >= replicas && !claim.ending && !claim.is_new),
    );
    let needed = beyond.iter().map(|claim| claim.ordinal + 1).max()?;
    let names = Vec::from_iter(beyond.iter().map(|claim| claim.name.as_str())).join(", ");
    Some(format!("with replicas: {replicas} the adoption would delete {names}, so set replicas to {needed}"))
}

/// What the volumes should be.
#[derive(Clone, Copy, Debug)]
pub(super) struct Wanted<'a> {
    /// Pods that should run.
    pub(super) pods: i32,
    /// Bytes of each volume.
    pub(super) bytes: u64,
    /// The storage class; nothing: any that they have.
    pub(super) class: Option<&'a str>,
    /// The most bytes that are in use on one; nothing while no pod says so.
    pub(super) used: Option<u64>,
}

/// What a StatefulSet asks for in new claims.
#[derive(Clone, Copy, Debug)]
pub(super) struct Template<'a> {
    /// Bytes.
    pub(super) bytes: u64,
    /// The storage class.
    pub(super) class: Option<&'a str>,
}

impl<'a> Template<'a> {
    /// What the operator asked for in a claim or its template. A policy may have changed the spec, and would do so again.
    pub(super) fn asked(claim: &'a PersistentVolumeClaim) -> Self {
        let note = |key: &str| claim.annotations().get(key).map(String::as_str);
        let bytes = note(ASKED_BYTES).and_then(|bytes| bytes.parse().ok()).unwrap_or(0);
        Self { bytes, class: note(ASKED_CLASS) }
    }
}

/// The next step towards the volumes that are wanted.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Growth {
    /// Every claim and the template are as wanted.
    Settled,
    /// Let these claims ask for the wanted size.
    Claims(Vec<String>),
    /// Make the StatefulSet anew: all claims that can are as wanted, its template is not.
    Recreate,
    /// Give the pod of this claim a new volume.
    Replace(ClaimView),
    /// It cannot be done.
    Refused(Refusal),
}

/// Pods that it takes to replace a volume: the others give the data, and go on if one of them fails meanwhile.
pub(super) const REPLACING_PODS: i32 = 3;

/// What to do next. `template` is nothing without a StatefulSet; `grows` says whether the storage class of a claim can grow volumes, as
/// far as that is known.
pub(super) fn growth(
    wanted: &Wanted<'_>,
    template: Option<Template<'_>>,
    claims: &[ClaimView],
    grows: impl Fn(&ClaimView) -> Option<bool>,
) -> Growth {
    let refused = |reason, message| Growth::Refused(Refusal::new(reason, message));
    let can_replace = wanted.pods >= REPLACING_PODS;
    let used = || claims.iter().filter(|claim| claim.ordinal < wanted.pods);
    let misfits: Vec<_> =
        used().filter_map(|claim| Some((claim, misfit(wanted, claim, grows(claim))?))).collect();
    // Who deletes a claim that is in use wants a new volume, too.
    let ending = used().filter(|claim| can_replace && claim.ending);
    // What is new holds up its pod, and what was begun comes before the others.
    let replaced = misfits.iter().map(|(claim, _)| *claim).chain(ending);
    let replaced = replaced.max_by_key(|claim| (claim.is_new, claim.ending, claim.ordinal));
    let replace = || replaced.map_or(Growth::Settled, |claim| Growth::Replace(claim.clone()));
    let with_data = misfits.iter().filter(|(claim, _)| !claim.is_new);
    if let Some((_, (reason, problem))) = with_data.max_by_key(|(claim, _)| claim.capacity) {
        if !can_replace {
            let help = "or scale to 3 pods: then each gets a new volume, with the data of the others";
            return refused(*reason, format!("{problem}, {help}"));
        }
        // While the data is copied, some of it may be there twice.
        if let Some(used) = wanted.used
            && wanted.bytes < 2 * used
        {
            let gib = (2 * used).div_ceil(1 << 30);
            let message = format!("spec.storage.size is too small for the data; allowed is {gib}Gi or more");
            return refused(Reason::ShrinkRefused, message);
        }
    }
    // A request above the capacity is taken back by the same patch as a growth: the last one failed or is under way.
    let fits = |claim: &&ClaimView| !misfits.iter().any(|(misfit, _)| misfit.ordinal == claim.ordinal);
    let due = claims.iter().filter(fits).filter(|claim| claim.is_to_ask_for(wanted.bytes));
    let due = due.filter(|claim| claim.bound && !claim.ending && !claim.would_shrink(wanted.bytes));
    // Where it cannot ask for more, it is enough that its volume has the size.
    let due = due.filter(|claim| claim.capacity < wanted.bytes || grows(claim) != Some(false));
    let due: Vec<_> = due.map(|claim| claim.name.clone()).collect();
    if !due.is_empty() {
        return Growth::Claims(due);
    }
    let Some(template) = template else { return replace() };
    if (template.bytes, template.class) != (wanted.bytes, wanted.class) {
        // The only copy may be on a claim that is being deleted: nothing changes around its pod.
        let is_at_risk = !can_replace && used().any(|claim| claim.ending);
        return if is_at_risk { Growth::Settled } else { Growth::Recreate };
    }
    // Somebody wants it so, or another new volume would be the same again.
    let by_others = misfits.iter().find(|(claim, (reason, _))| !claim.is_outdated(wanted, *reason));
    match by_others.filter(|_| !replaced.is_some_and(|claim| claim.ending)) {
        Some((_, (reason, problem))) => {
            refused(*reason, format!("{problem}, or delete the claim; somebody else changed it"))
        }
        None => replace(),
    }
}

impl ClaimView {
    /// Whether a change of the spec is why it does not fit for this reason.
    fn is_outdated(&self, wanted: &Wanted<'_>, reason: Reason) -> bool {
        match reason {
            Reason::ClassRefused => self.asked_class.as_deref() != wanted.class,
            Reason::ShrinkRefused => self.asked_bytes > wanted.bytes,
            _ => self.asked_bytes != wanted.bytes,
        }
    }

    /// Whether the operator has yet to ask for so many bytes. It takes back only its own requests, and Kubernetes lets none go
    /// down to the capacity.
    fn is_to_ask_for(&self, bytes: u64) -> bool {
        if self.request > bytes {
            self.asked_bytes > bytes && self.capacity < bytes
        } else {
            (self.request, self.asked_bytes) != (bytes, bytes)
        }
    }

    /// Whether its volume has more than so many bytes, and was asked for with more: providers round up.
    fn would_shrink(&self, bytes: u64) -> bool {
        self.capacity > bytes && self.request > bytes
    }
}

/// Why a volume cannot become what is wanted, and what would help; nothing if it can, or is so already.
fn misfit(wanted: &Wanted<'_>, claim: &ClaimView, grows: Option<bool>) -> Option<(Reason, String)> {
    let ClaimView { name, capacity_text, .. } = claim;
    let class = claim.class.as_deref().unwrap_or_default();
    // A class that is no longer asked for may never give a volume.
    let is_taken_back = claim.is_new && claim.asked_class.is_some();
    if wanted.class.map_or(is_taken_back, |wanted| wanted != class) {
        let message = format!("{name} has the storage class {class}: set spec.storage.storageClassName back");
        return Some((Reason::ClassRefused, message));
    }
    // What a claim without a volume asks for cannot be changed.
    if claim.is_new && claim.request != wanted.bytes {
        return Some((Reason::ResizeRefused, format!("{name} has no volume yet")));
    }
    if claim.would_shrink(wanted.bytes) {
        let message =
            format!("{name} has {capacity_text}, and volumes never shrink: set spec.storage.size back to it");
        return Some((Reason::ShrinkRefused, message));
    }
    if claim.bound && claim.request.max(claim.capacity) < wanted.bytes && grows == Some(false) {
        let message = format!(
            "storage class {class} of {name} cannot grow volumes: set spec.storage.size back to {capacity_text}"
        );
        return Some((Reason::ResizeRefused, message));
    }
    None
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    const GI: u64 = 1 << 30;

    fn claim(ordinal: i32, request: u64, capacity: u64) -> ClaimView {
        ClaimView {
            ordinal,
            name: format!("data-orders-cmq-{ordinal}"),
            broker_uid: Some("uid".into()),
            bound: true,
            asked_bytes: request * GI,
            request: request * GI,
            capacity: capacity * GI,
            capacity_text: format!("{capacity}Gi"),
            class: Some("standard".into()),
            ..ClaimView::default()
        }
    }

    /// What is wanted of volumes of `gib` GiB for so many pods.
    fn wanted(pods: i32, gib: u64) -> Wanted<'static> {
        Wanted { pods, bytes: gib * GI, class: None, used: Some(GI) }
    }

    /// What a StatefulSet asks for.
    fn template(gib: u64, class: Option<&str>) -> Option<Template<'_>> {
        Some(Template { bytes: gib * GI, class })
    }

    #[test]
    fn claims_grow_before_the_template() {
        let name = |ordinal| format!("data-orders-cmq-{ordinal}");
        let new = ClaimView { bound: false, is_new: true, ..claim(0, 2, 0) };
        let by_hand = |capacity| ClaimView { asked_bytes: 2 * GI, ..claim(0, 4, capacity) };
        for (what, size, template, claims, expected) in [
            ("new", 2, None, vec![], Growth::Settled),
            ("as it should be", 2, Some(2), vec![claim(0, 2, 2)], Growth::Settled),
            ("rounded up", 2, Some(2), vec![claim(0, 2, 3)], Growth::Settled),
            ("grows within the rounding", 3, Some(2), vec![claim(0, 2, 4)], Growth::Claims(vec![name(0)])),
            ("growing", 4, Some(4), vec![claim(0, 4, 2)], Growth::Settled),
            ("to grow", 4, Some(2), vec![claim(0, 2, 2), claim(1, 4, 4)], Growth::Claims(vec![name(0)])),
            ("claims are done", 4, Some(2), vec![claim(0, 4, 2)], Growth::Recreate),
            ("no claims yet", 4, Some(2), vec![], Growth::Recreate),
            ("set missing", 4, None, vec![claim(0, 4, 4)], Growth::Settled),
            ("taken back in part", 3, Some(4), vec![claim(0, 4, 2)], Growth::Claims(vec![name(0)])),
            ("taken back", 2, Some(4), vec![claim(0, 4, 2)], Growth::Recreate),
            ("taken back before", 2, Some(2), vec![claim(0, 4, 2)], Growth::Settled),
            ("grows by hand", 2, Some(2), vec![by_hand(2)], Growth::Settled),
            ("the spec follows", 4, Some(2), vec![by_hand(4)], Growth::Claims(vec![name(0)])),
            ("no volume yet", 4, Some(2), vec![new.clone()], Growth::Recreate),
            ("never had a volume", 4, Some(4), vec![new.clone()], Growth::Replace(new.clone())),
        ] {
            let asked = template.and_then(|size| self::template(size, None));
            assert_eq!(growth(&wanted(2, size), asked, &claims, |_| None), expected, "{what}");
        }
    }

    #[test]
    fn what_cannot_change_is_replaced_one_by_one() {
        let fast = Wanted { class: Some("fast"), ..wanted(3, 4) };
        let ready = |class| template(4, class);
        let moved = |ordinal| ClaimView { class: Some("fast".into()), ..claim(ordinal, 4, 4) };
        let ending = ClaimView { ending: true, ..claim(0, 4, 4) };
        let new = ClaimView { bound: false, is_new: true, ..claim(0, 4, 0) };
        for (what, wanted, template, claims, replaced) in [
            ("another class", fast, ready(Some("fast")), vec![claim(0, 4, 4), claim(1, 4, 4), moved(2)], 1),
            (
                "what was begun",
                fast,
                ready(Some("fast")),
                vec![ending.clone(), claim(1, 4, 4), claim(2, 4, 4)],
                0,
            ),
            ("smaller", wanted(3, 4), ready(None), vec![claim(0, 8, 8), claim(1, 4, 4), claim(2, 4, 4)], 0),
            ("cannot grow", wanted(3, 4), ready(None), vec![claim(0, 4, 4), claim(1, 2, 2)], 1),
            ("deleted by a person", wanted(3, 4), ready(None), vec![ending.clone(), claim(1, 4, 4)], 0),
            ("has no volume yet", fast, ready(Some("fast")), vec![new, claim(1, 4, 4), claim(2, 4, 4)], 0),
        ] {
            let Growth::Replace(claim) = growth(&wanted, template, &claims, |_| Some(false)) else {
                panic!("{what}")
            };
            assert_eq!(claim.ordinal, replaced, "{what}");
        }
        let claims = [claim(0, 4, 4), claim(1, 4, 4), claim(2, 4, 4)];
        assert_eq!(growth(&fast, ready(None), &claims, |_| None), Growth::Recreate, "for the new claims");
        let stopped = Wanted { pods: 0, ..fast };
        assert_eq!(growth(&stopped, ready(Some("fast")), &claims, |_| None), Growth::Settled, "stopped");
    }

    #[test]
    fn a_volume_that_cannot_grow_may_be_large_enough() {
        let claims = [claim(0, 2, 4), claim(1, 2, 4), claim(2, 2, 4)];
        for pods in [0, 1, 3] {
            for (asked, expected) in [(2, Growth::Recreate), (4, Growth::Settled)] {
                let next = growth(&wanted(pods, 4), template(asked, None), &claims, |_| Some(false));
                assert_eq!(next, expected, "{pods} pods");
            }
        }
    }

    #[test]
    fn what_cannot_be_is_refused() {
        let refusal = |wanted: &Wanted<'_>, claim: ClaimView| {
            let template = Template { bytes: wanted.bytes, class: wanted.class };
            match growth(wanted, Some(template), &[claim], |_| Some(false)) {
                Growth::Refused(refusal) => (refusal.reason, refusal.message),
                other => panic!("{other:?}"),
            }
        };
        let other_class = Wanted { class: Some("fast"), ..wanted(1, 4) };
        let by_hand = ClaimView { asked_bytes: 4 * GI, ..claim(0, 8, 8) };
        let small = Wanted { used: Some(3 * GI), ..wanted(3, 4) };
        for (wanted, claim, reason, help) in [
            (wanted(1, 2), claim(0, 4, 4), Reason::ShrinkRefused, "has 4Gi"),
            (wanted(1, 4), claim(0, 2, 2), Reason::ResizeRefused, "back to 2Gi, or scale to 3 pods"),
            (other_class, claim(0, 4, 4), Reason::ClassRefused, "storageClassName back, or scale to 3 pods"),
            (small, claim(0, 8, 8), Reason::ShrinkRefused, "allowed is 6Gi or more"),
            (wanted(3, 4), by_hand, Reason::ShrinkRefused, "somebody else changed it"),
        ] {
            let (seen, message) = refusal(&wanted, claim);
            assert_eq!(seen, reason);
            assert!(message.contains(help), "{message}");
        }
    }

    #[test]
    fn a_claim_that_selects_a_volume_may_get_data() {
        for (spec, is_new) in [
            (json!({}), true),
            (json!({ "volumeName": "kept" }), false),
            (json!({ "selector": { "matchLabels": { "of": "orders" } } }), false),
        ] {
            let claim = json!({ "metadata": { "name": "data-orders-cmq-0" }, "spec": spec });
            let seen = view("orders", &serde_json::from_value(claim).unwrap()).unwrap();
            assert_eq!(seen.is_new, is_new, "{spec}");
        }
    }
}
