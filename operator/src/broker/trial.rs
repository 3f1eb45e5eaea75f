//! A dry run of a pod before the StatefulSet gets its template. It meets quotas, LimitRanges and policies.

use cmq_admin::byte_size;
use k8s_openapi::api::apps::v1::StatefulSet;
use k8s_openapi::api::core::v1::{
    Container, PersistentVolumeClaimVolumeSource, Pod, PodTemplateSpec, Volume,
};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::OwnerReference;
use kube::ResourceExt;
use kube::api::PostParams;

use super::refusal::Refusal;
use super::render::Model;
use crate::context::Context;
use crate::labels::FIELD_MANAGER;
use crate::reason::Reason;
use crate::{apply, names};

/// Why the cluster would refuse the pod of this `template` that is to replace the first one.
pub(super) async fn refusal(
    context: &Context,
    model: &Model<'_>,
    set: &StatefulSet,
    template: &PodTemplateSpec,
) -> kube::Result<Option<Refusal>> {
    let pods = context.api::<Pod>(model.namespace);
    let try_pod = async |template| {
        let dry_run = PostParams { dry_run: true, field_manager: Some(FIELD_MANAGER.into()) };
        // Admission comes before the check of the name. Without a verdict of it, the rollout has to find out.
        Refusal::of_api(&pods.create(&dry_run, &pod(model, set, template)).await.err()?)
    };
    let Some(refusal) = try_pod(template).await else { return Ok(None) };
    let is_refused = match (refusal.reason, &set.spec) {
        (Reason::QuotaExceeded, _) => pods
            .get_opt(&names::pod(model.name, 0))
            .await?
            .is_none_or(|old| exceeds_without(&refusal.message, &old)),
        // What refuses the template that runs too is about the operator as the creator, and must not block every rollout.
        (Reason::Refused, Some(running)) => {
            try_pod(&running.template).await.is_none_or(|it| it.reason != Reason::Refused)
        }
        _ => false,
    };
    let message =
        format!("the pods stay as they are, because their successors are refused: {}", refusal.message);
    Ok(is_refused.then_some(Refusal { message, ..refusal }))
}

/// The first pod that a StatefulSet would make of a template.
fn pod(model: &Model<'_>, set: &StatefulSet, template: &PodTemplateSpec) -> Pod {
    let mut pod = Pod {
        metadata: template.metadata.clone().unwrap_or_default(),
        spec: template.spec.clone(),
        status: None,
    };
    pod.metadata.name = Some(names::pod(model.name, 0));
    // Policies refuse pods without a controller.
    pod.owner_references_mut()
        .push(OwnerReference { block_owner_deletion: None, ..apply::owner_reference(set) });
    let claim =
        PersistentVolumeClaimVolumeSource { claim_name: names::claim(model.name, 0), read_only: None };
    let data =
        Volume { name: names::DATA_VOLUME.into(), persistent_volume_claim: Some(claim), ..Volume::default() };
    pod.spec.get_or_insert_default().volumes.get_or_insert_default().push(data);
    pod
}

/// Whether a quota that has refused a pod with this `message` is too small even when the `old` pod has gone.
fn exceeds_without(message: &str, old: &Pod) -> bool {
    let amounts = |heading: &str| {
        let list =
            message.split_once(heading).and_then(|(_, rest)| rest.split(' ').next()).unwrap_or_default();
        list.split(',').filter_map(|entry| entry.split_once('='))
    };
    let amount = |heading, resource| {
        amounts(heading).find(|(name, _)| *name == resource).and_then(|(_, text)| thousandths(text))
    };
    amounts("requested: ").any(|(resource, text)| {
        let needed =
            || Some(thousandths(text)? + amount("used: ", resource)?.saturating_sub(usage(old, resource)?));
        needed().zip(amount("limited: ", resource)).is_some_and(|(needed, limit)| needed > limit)
    })
}

/// What a pod takes of a quota's resource, such as `limits.memory`. None: it is no resource of containers.
fn usage(pod: &Pod, resource: &str) -> Option<u128> {
    let (kind, name) = resource.split_once('.').unwrap_or(("requests", resource));
    let of = |container: &Container| {
        let resources = container.resources.as_ref()?;
        thousandths(
            &if kind == "limits" { &resources.limits } else { &resources.requests }.as_ref()?.get(name)?.0,
        )
    };
    let spec = pod.spec.as_ref()?;
    let (sidecars, initializers): (Vec<_>, Vec<_>) =
        spec.init_containers.iter().flatten().partition(|it| it.restart_policy.is_some());
    let running = spec.containers.iter().chain(sidecars).filter_map(of).reduce(|sum, one| sum + one);
    running.max(initializers.into_iter().filter_map(of).max())
}

/// A quantity as the API server writes it, in thousandths.
fn thousandths(text: &str) -> Option<u128> {
    text.strip_suffix('m')
        .map_or_else(|| Some(u128::from(byte_size(text)?) * 1_000), |number| number.parse().ok())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_quota_gets_back_what_the_old_pod_takes() {
        let resources =
            json!({ "requests": { "cpu": "500m", "memory": "256Mi" }, "limits": { "memory": "300Mi" } });
        let old = json!({ "spec": { "containers": [{ "name": "broker", "resources": resources }] } });
        let old = serde_json::from_value(old).unwrap();
        for (requested, used, limited, exceeds) in [
            ("requests.memory=1Gi", "requests.memory=256Mi", "requests.memory=512Mi", true),
            ("requests.memory=512Mi", "requests.memory=256Mi", "requests.memory=512Mi", false),
            ("limits.memory=512Mi", "limits.memory=300Mi", "limits.memory=512Mi", false),
            ("cpu=1,pods=1", "cpu=1500m,pods=3", "cpu=2,pods=3", false),
            ("cpu=1100m,pods=1", "cpu=1500m,pods=3", "cpu=2,pods=3", true),
        ] {
            let message =
                format!("exceeded quota: team, requested: {requested}, used: {used}, limited: {limited}");
            assert_eq!(exceeds_without(&message, &old), exceeds, "{message}");
        }
    }
}
