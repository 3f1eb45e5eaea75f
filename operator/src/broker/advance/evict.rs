//! Ends pods, to restart them or to replace their volumes.

use std::time::Duration;

use cmq_crds::broker::Broker;
use k8s_openapi::api::core::v1::{PersistentVolumeClaim, Pod};
use k8s_openapi::api::policy::v1::Eviction;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{DeleteOptions, ObjectMeta, Preconditions};
use kube::api::PostParams;
use kube::core::Status;
use tokio::time::{sleep, timeout};

use crate::broker::Error;
use crate::broker::observe::Observed;
use crate::broker::pods::PodView;
use crate::broker::refusal::Refusal;
use crate::broker::render::{Model, stateful_set};
use crate::broker::volumes::ClaimView;
use crate::context::Context;
use crate::labels::FIELD_MANAGER;
use crate::reason::Reason;
use crate::{apply, names};

/// Answer to an eviction that the disruption budget does not allow now.
const TOO_MANY_REQUESTS: u16 = 429;
/// In the answer to an eviction of a pod that several disruption budgets cover.
const SEVERAL_BUDGETS: &str = "more than one PodDisruptionBudget";
/// Time for an eviction.
const EVICTED_WITHIN: Duration = Duration::from_secs(5);
/// Time after which an eviction that was given up shows, if the API server has carried it out anyway.
const EVICTION_SHOWS_AFTER: Duration = Duration::from_secs(1);

/// Ends pods that must read their settings again.
pub(in crate::broker) async fn restart_pods(
    context: &Context,
    model: &Model<'_>,
    pods: &[(String, String)],
) -> Result<(), Error> {
    let api = context.api::<Pod>(model.namespace);
    for (name, uid) in pods {
        tracing::warn!(namespace = model.namespace, pod = name, "starts anew");
        apply::delete(&api, name, uid).await?;
    }
    Ok(())
}

/// Why the cluster would refuse the claim that is to replace one with data. A dry run meets quotas, LimitRanges and policies, and
/// counts the old claim too.
pub(super) async fn refusal_of_replacement(
    context: &Context,
    model: &Model<'_>,
    claim: &ClaimView,
) -> kube::Result<Option<Refusal>> {
    if claim.is_new || claim.ending {
        return Ok(None);
    }
    let mut replacement = stateful_set::claim(model);
    replacement.metadata.name = Some(claim.name.clone());
    let dry_run = PostParams { dry_run: true, field_manager: Some(FIELD_MANAGER.into()) };
    match context.api::<PersistentVolumeClaim>(model.namespace).create(&dry_run, &replacement).await {
        // Admission comes before the check of the name.
        Err(kube::Error::Api(status)) if status.is_already_exists() => Ok(None),
        Ok(_) => Ok(None),
        Err(error) => {
            let refusal = Refusal::of_api(&error).ok_or(error)?;
            let message =
                format!("{} stays, because its replacement is refused: {}", claim.name, refusal.message);
            Ok(Some(Refusal { message, ..refusal }))
        }
    }
}

/// Gives a pod a new volume. The claim goes when the pod has ended, and the StatefulSet makes both anew. If only the pod ends, it comes
/// back with its old volume, and nothing has happened.
pub(super) async fn replace(
    context: &Context,
    broker: &Broker,
    model: &Model<'_>,
    observed: &Observed,
    claim: &ClaimView,
) -> Result<(), Error> {
    let pod = observed.pods.iter().find(|pod| pod.ordinal == claim.ordinal && !pod.ending);
    if pod.is_none() && claim.ending {
        // Both are on their way.
        return Ok(());
    }
    if let Some(pod) = pod
        && !claim.is_new
        && !end_pod(context, model, pod).await?
    {
        return Ok(());
    }
    let api = context.api::<PersistentVolumeClaim>(model.namespace);
    if claim.is_new {
        // One that got a volume meanwhile may have data.
        if !apply::delete_unchanged(&api, &claim.name, &claim.uid, &claim.version).await? {
            return Ok(());
        }
        let pods: Vec<_> = pod.iter().map(|pod| (pod.name.clone(), pod.uid.clone())).collect();
        restart_pods(context, model, &pods).await?;
    } else if !claim.ending {
        apply::delete(&api, &claim.name, &claim.uid).await?;
    }
    let note = format!("{} gets a new volume", names::pod(model.name, claim.ordinal));
    context.events.normal(broker, Reason::Resizing, "Replace", note).await;
    Ok(())
}

/// Ends a pod that has to restart, unless a drain takes another one at the same time; says whether it ends. Where disruption budgets
/// never let a pod go, it is deleted: that was asked for.
pub(in crate::broker) async fn end_pod(
    context: &Context,
    model: &Model<'_>,
    pod: &PodView,
) -> Result<bool, Error> {
    let api = context.api::<Pod>(model.namespace);
    if model.blocks_evictions() {
        apply::delete(&api, &pod.name, &pod.uid).await?;
        return Ok(true);
    }
    let seen = Preconditions { uid: Some(pod.uid.clone()), resource_version: None };
    let eviction = Eviction {
        metadata: ObjectMeta { name: Some(pod.name.clone()), ..ObjectMeta::default() },
        delete_options: Some(DeleteOptions { preconditions: Some(seen), ..DeleteOptions::default() }),
    };
    let parameters = PostParams::default();
    let answer = api.create_subresource::<_, Status>("eviction", &pod.name, &parameters, &eviction);
    // The client asks again and again while the budget refuses.
    match timeout(EVICTED_WITHIN, answer).await {
        // Or the call waited for a webhook that may be ignored, and goes on now that nobody waits.
        Err(_) => {
            sleep(EVICTION_SHOWS_AFTER).await;
            let now = apply::metadata(&api, &pod.name).await?.map(|now| now.metadata);
            return Ok(
                now.is_none_or(|now| now.uid.as_ref() != Some(&pod.uid) || now.deletion_timestamp.is_some())
            );
        }
        Ok(Ok(_)) => return Ok(true),
        Ok(Err(kube::Error::Api(status))) if status.code == TOO_MANY_REQUESTS => return Ok(false),
        Ok(Err(kube::Error::Api(status))) if status.message.contains(SEVERAL_BUDGETS) => {}
        Ok(Err(error)) if apply::is_absent(&error) => return Ok(true),
        Ok(Err(error)) => return Err(error.into()),
    }
    apply::delete(&api, &pod.name, &pod.uid).await?;
    Ok(true)
}
