//! A pod or claim that the cluster does not create, and why. Only the Events of the StatefulSet have the words of the refusal.

use std::time::Duration;

use k8s_openapi::api::apps::v1::StatefulSet;
use k8s_openapi::api::events::v1::Event;
use kube::ResourceExt;
use kube::api::ListParams;

use super::pods::PodView;
use super::refusal::Refusal;
use super::render::Model;
use super::roll;
use super::status::bounded;
use super::volumes::ClaimView;
use crate::context::Context;
use crate::names;
use crate::reason::Reason;

/// Time that a pod may lack before that is shown: it is created at once, unless something is against it.
const UNTOLD: Duration = Duration::from_secs(30);

/// A pod or claim that the cluster does not create.
pub(super) struct Absence {
    /// What to say of it.
    pub(super) cause: Refusal,
    /// For how long a pod has lacked. Zero if only a claim does, which says nothing about the pod's revision.
    pub(super) time: Duration,
}

/// Notes whether one of so many pods or its claim lacks, and tells of it once that lasts.
pub(super) async fn find(
    context: &Context,
    model: &Model<'_>,
    set: &StatefulSet,
    staying: &[PodView],
    claims: &[ClaimView],
    pods: i32,
) -> Option<Absence> {
    let absent = roll::absent(staying, pods);
    let lacks_claim = |ordinal: &i32| claims.iter().all(|claim| claim.ordinal != *ordinal);
    let Some(ordinal) = absent.or_else(|| (0..pods).find(lacks_claim)) else {
        context.absences.forget(&model.key());
        return None;
    };
    let time = context.absences.waits(&model.key()).since.elapsed();
    if time <= UNTOLD {
        return None;
    }
    let pod = names::pod(model.name, ordinal);
    let (reason, why) = match last_refusal(context, set, &pod).await {
        Some(words) if words.contains("exceeded quota") => (Reason::QuotaExceeded, words),
        Some(words) => (Reason::Refused, words),
        None => (Reason::PodsNotReady, format!("`kubectl describe statefulset {}` says why", set.name_any())),
    };
    let (name, time) =
        if absent.is_some() { (pod, time) } else { (names::claim(model.name, ordinal), Duration::ZERO) };
    let message = bounded(&format!("the cluster does not create {name}: {why}"));
    Some(Absence { cause: Refusal::waiting(reason, message), time })
}

/// What the API server last said when the StatefulSet's controller created a pod or its claim. A failure to read that holds nothing up.
async fn last_refusal(context: &Context, set: &StatefulSet, pod: &str) -> Option<String> {
    let failures = ListParams::default().fields(&format!("regarding.uid={},reason=FailedCreate", set.uid()?));
    let events = context.api::<Event>(&set.namespace()?).list(&failures).await;
    let events = events
        .inspect_err(|error| tracing::debug!(%error, "cannot read the events of a StatefulSet"))
        .ok()?;
    let last_seen = |event: &&Event| {
        let repeated = event.series.as_ref().map(|series| series.last_observed_time.0);
        let counted = event.deprecated_last_timestamp.as_ref().map(|time| time.0);
        repeated.or(counted).or(event.creation_timestamp().map(|time| time.0))
    };
    let of_pod = events.iter().filter(|event| event.note.as_ref().is_some_and(|note| note.contains(pod)));
    let note = of_pod.max_by_key(last_seen)?.note.as_deref()?;
    let words = note.split_once("error: ").map_or(note, |(_, words)| words);
    Some(words.replace(char::is_control, " "))
}
