//! The writing part of a look: every step that can be taken now, in their order. What a step finds goes into the look.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use cmq_crds::broker::storage::Storage;
use cmq_crds::broker::{Broker, BrokerSpec};
use cmq_crds::reference::SecretKeyRef;
use k8s_openapi::api::core::v1::{PersistentVolumeClaim, Pod, Secret};
use k8s_openapi::api::networking::v1::NetworkPolicy;
use k8s_openapi::api::policy::v1::Eviction;
use k8s_openapi::api::storage::v1::StorageClass;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{DeleteOptions, ObjectMeta, Preconditions};
use kube::api::PostParams;
use kube::core::{ApiResource, DynamicObject, Status};
use kube::{Api, ResourceExt};
use serde_json::json;
use tokio::time::{sleep, timeout};

use super::build::{self, Children};
use super::cluster::{self, Known};
use super::model::{self, Model};
use super::observe::{Observed, damaged};
use super::pods::PodView;
use super::refusal::Refusal;
use super::roll::Step;
use super::served::Served;
use super::status::Outcome;
use super::volumes::{self, ClaimView, Growth, Ownership, Template, Wanted};
use super::{Error, backup, certificates, console, members, quorum, set, upgrade};
use crate::apply::{self, ApplyError};
use crate::context::Context;
use crate::labels::{ADOPT, ADOPTED, ASKED_BYTES, BROKER_UID, REPLACE_VOLUME, VOLUME, is_on};
use crate::names;
use crate::queue::binding::access_keys;
use crate::reason::Reason;

/// Answer to an eviction that the disruption budget does not allow now.
const TOO_MANY_REQUESTS: u16 = 429;
/// In the answer to an eviction of a pod that several disruption budgets cover.
const SEVERAL_BUDGETS: &str = "more than one PodDisruptionBudget";
/// In the answer to a growth that the storage class does not allow.
const NEVER_GROWS: &str = "must support resize";
/// In the response of Kubernetes before 1.32 to any lowered storage request.
const NEVER_LOWERED: &str = "can not be less than previous value";
/// Time for an eviction.
const EVICTED_WITHIN: Duration = Duration::from_secs(5);
/// Time after which an eviction that was given up shows, if the API server has carried it out anyway.
const EVICTION_SHOWS_AFTER: Duration = Duration::from_secs(1);

/// Takes every step that can be taken now.
pub(super) async fn advance(
    context: &Context,
    broker: &Broker,
    observed: &Observed,
    served: &Served,
    outcome: &mut Outcome<'_>,
) -> Result<(), Error> {
    let (told, followed) = observed.told(broker);
    let order = broker.annotations().get(REPLACE_VOLUME).map(String::as_str);
    let told = cluster::tell(&Known { told, order, followed }, observed);
    let restart = told.restart.clone();
    let irreplaceable = observed.irreplaceable();
    let mut model = Model {
        is_at_risk: irreplaceable.is_some(),
        lacks_copies: observed.lacks_copies(),
        force_new_cluster: quorum::request(broker, observed),
        ..Model::unchecked(broker, &context.settings, told)
    };
    // Taking the order away is no order.
    model.restart_at = model.restart_at.or_else(|| set::restart_at(observed.set.as_ref()?));
    outcome.stop_waits_for = irreplaceable.filter(|_| broker.spec.stopped).map(|pod| pod.ordinal);
    let refusal = match model::check(&broker.spec) {
        Ok(()) => claims_are_ours(context, broker, &model, &observed.claims).await?,
        Err(refusal) => Some(refusal),
    };
    if let Some(refusal) = refusal {
        // The pods serve on, maybe for months. What is refused is no part of what protects them.
        let has_served = broker.status.as_ref().is_some_and(|status| status.cluster_id.is_some());
        let are_of_former = refusal.reason == Reason::VolumesRetained && !has_served;
        if !observed.pods.is_empty() && !are_of_former {
            let budget =
                apply::child(&context.client, broker, build::network::disruption_budget(&model)).await;
            outcome.certificates = certificates::ensure(context, broker, &model, &observed.loaded()).await?;
            budget?;
        }
        return refuse(outcome, refusal);
    }
    let is_former = |claim: &ClaimView| claim.adopted || claim.broker_uid.as_deref() != Some(model.uid);
    if observed.claims.iter().any(is_former) {
        // The volumes have data.
        model.restore = None;
    }
    outcome.refusal = keys_are_there(context, &model).await?;
    let stopped = BrokerSpec { stopped: true, ..broker.spec.clone() };
    if broker.spec.access.is_some() && served.must_stop(observed, outcome.refusal.is_none()) {
        model.spec = &stopped;
        if let Some(refusal) = &mut outcome.refusal {
            refusal.message.push_str(if model.is_at_risk {
                "; pods that have no keys serve on, for messages would go with a claim that is being deleted"
            } else {
                "; pods that have no keys are stopped"
            });
        }
    }
    outcome.wants_no_pods = model.replicas() == 0;
    if let Some(restore) = model.restore.filter(|_| outcome.refusal.is_none()) {
        outcome.refusal = backup::missing(context, model.namespace, &restore.place).await?;
    }
    if outcome.refusal.is_none() {
        outcome.refusal = missing_signing_key(context, &model).await?;
    }
    let all = build::children(&model);
    // First, for it may guard the only copy. Its failure holds up neither certificates nor the network policy.
    let budget = apply::child(&context.client, broker, all.disruption_budget.clone()).await;
    outcome.certificates = certificates::ensure(context, broker, &model, &observed.loaded()).await?;
    children(context, broker, &model, &all, outcome).await?;
    budget?;
    restart_pods(context, &model, &restart).await?;
    let done = pods_and_volumes(context, broker, &model, observed, outcome).await;
    // Last: a webhook may take long to fail, and what was seen of the pods would be old by then.
    extras(context, broker, &model, served, all, outcome).await;
    done
}

/// The next step for the members, the volumes and the roll.
async fn pods_and_volumes(
    context: &Context,
    broker: &Broker,
    model: &Model<'_>,
    observed: &Observed,
    outcome: &mut Outcome<'_>,
) -> Result<(), Error> {
    // A pod that started now could not read what it needs.
    let may_start = outcome.refusal.is_none() && outcome.certificates.pending.is_none();
    let members::Plan { pods, step } = members::ensure(context, broker, model, observed).await?;
    outcome.members = Some(match step {
        members::Step::Wait(_) => {
            quorum::recover(context, broker, model, observed).await?.map_or(step, members::Step::Blocked)
        }
        step => step,
    });
    // The volume with the backup may be for one node only. The other pods come when they need it no more.
    let restores = model.restore.is_some() || observed.set.as_ref().is_some_and(set::restores);
    let pods = if restores { pods.min(1) } else { pods };
    let growth = grow(context, broker, model, observed).await?;
    let done = set::ensure(context, broker, model, observed, &growth, pods, may_start).await;
    let growth = outcome.growth.insert(growth);
    let done = done?;
    let in_force = done.step == Step::Settled && done.given_up.is_none() && done.waits.is_none();
    if let Growth::Replace(claim) = growth {
        // A claim that somebody deletes waits for no roll, for the roll waits for it; nor for its own pod, which may be broken.
        let (is_its_turn, except) = match claim.ending {
            true => (true, Some(claim.ordinal)),
            // A damaged pod may give up its data, counting on the one that is about to end.
            false => (in_force && damaged(&observed.infos).all(|ordinal| ordinal == claim.ordinal), None),
        };
        let is_settled = outcome.members == Some(members::Step::Settled);
        if claim.is_new || (may_start && is_its_turn && is_settled && observed.others_serve(pods, except)) {
            replace(context, broker, model, observed, claim).await?;
        }
    }
    if in_force && model.spec.tls.client.is_none() {
        let secrets = context.api::<Secret>(model.namespace);
        apply::remove(&secrets, broker, &names::client_tls_secret(model.name)).await?;
    }
    // Until then the operator may have to take the pods back to the old version.
    if in_force {
        outcome.finished = upgrade::finish(context, broker, &observed.infos).await?;
    }
    outcome.roll = Some(done.step);
    outcome.given_up = done.given_up;
    outcome.absence = done.absence;
    outcome.notes.extend(done.waits);
    Ok(())
}

fn refuse(outcome: &mut Outcome<'_>, refusal: Refusal) -> Result<(), Error> {
    outcome.refusal = Some(refusal);
    Ok(())
}

/// Takes over claims of a former Broker where that was asked for; says what is in the way where it was not.
async fn claims_are_ours(
    context: &Context,
    broker: &Broker,
    model: &Model<'_>,
    claims: &[ClaimView],
) -> Result<Option<Refusal>, Error> {
    let adopt = is_on(broker, ADOPT);
    let queue = broker.owner_references().iter().find(|owner| owner.controller == Some(true));
    match volumes::ownership(claims, model.uid, queue.map(|queue| queue.uid.as_str()), adopt) {
        Ownership::Ours => Ok(None),
        Ownership::Retained(refusal) => Ok(Some(refusal)),
        Ownership::Adopt(names) => {
            let api = context.api::<PersistentVolumeClaim>(model.namespace);
            let mut labels = crate::labels::of_children(model.name);
            labels.insert(BROKER_UID.into(), model.uid.into());
            labels.insert(VOLUME.into(), ADOPTED.into());
            for name in &names {
                apply::merge(&api, name, json!({ "metadata": { "labels": labels } })).await?;
            }
            let note = format!("goes on with the data of {}", names.join(", "));
            context.events.normal(broker, Reason::StorageReady, "Adopt", note).await;
            Ok(None)
        }
    }
}

/// What is wrong with the access keys. A pod that runs follows good changes only: with others it keeps the keys that it had, also
/// those that were withdrawn, and one that starts ends at once.
async fn keys_are_there(context: &Context, model: &Model<'_>) -> Result<Option<Refusal>, Error> {
    let Some(access) = &model.spec.access else { return Ok(None) };
    let SecretKeyRef { name, key } = &access.keys_secret_ref;
    let secrets = context.api::<Secret>(model.namespace);
    let data = secrets.get_opt(name).await?.and_then(|secret| secret.data?.remove(key));
    let Some(data) = data else {
        let message = format!("Secret {name} with the key {key} does not exist yet");
        return Ok(Some(Refusal::waiting(Reason::SecretMissing, message)));
    };
    let problem = access_keys(&data.0).err();
    Ok(problem.map(|problem| {
        let message = format!("Secret {name}: {key}: {problem}; pods that run keep the keys that they had");
        Refusal::waiting(Reason::SecretInvalid, message)
    }))
}

/// Holds back a rollout whose pods could not mount the key that signs SNS messages.
async fn missing_signing_key(context: &Context, model: &Model<'_>) -> kube::Result<Option<Refusal>> {
    let Some(name) = build::push::signing_secret(model) else { return Ok(None) };
    let data = context.api::<Secret>(model.namespace).get_opt(&name).await?.and_then(|secret| secret.data);
    let is_complete = data.is_some_and(|data| data.contains_key("tls.key") && data.contains_key("tls.crt"));
    let message = format!("Secret {name} with the keys tls.key and tls.crt does not exist yet");
    Ok((!is_complete).then(|| Refusal::waiting(Reason::SecretMissing, message)))
}

/// Applies the children that pods and clients need, and removes those that are no longer wanted.
async fn children(
    context: &Context,
    broker: &Broker,
    model: &Model<'_>,
    all: &Children,
    outcome: &mut Outcome<'_>,
) -> Result<(), Error> {
    let client = &context.client;
    apply::child(client, broker, all.service_account.clone()).await?;
    apply::child(client, broker, all.config_map.clone()).await?;
    // Before what a spec can make wrong: nobody is let in because something else is refused.
    match all.network_policy.clone() {
        Some(policy) => _ = apply::child(client, broker, policy).await?,
        None => {
            let policies = context.api::<NetworkPolicy>(model.namespace);
            apply::remove(&policies, broker, &names::child(model.name)).await?;
        }
    }
    apply::child(client, broker, all.pods_service.clone()).await?;
    match apply::child(client, broker, all.client_service.clone()).await {
        // The pods do not need it to change.
        Err(ApplyError::Api(error)) => outcome.notes.push(Refusal::of_api(&error).ok_or(error)?),
        result => _ = result?,
    }
    if let Err(error) = console::ensure_key(&context.api(model.namespace), broker).await {
        // Pods start without the key, so a refusal holds up no rollout.
        outcome.notes.push(Refusal::of_api(&error).ok_or(error)?);
    }
    Ok(())
}

/// Applies or removes the CronJob, the PodMonitor and Certificates. What fails is noted, and holds up nothing else.
async fn extras(
    context: &Context,
    broker: &Broker,
    model: &Model<'_>,
    served: &Served,
    all: Children,
    outcome: &mut Outcome<'_>,
) {
    let note = |error: Error| error.sort().unwrap_or_else(|error| Refusal::of_failure(&error));
    match backup::ensure(context, broker, model, served.pod.as_ref()).await {
        Ok(schedule) => outcome.schedule = Some(schedule),
        Err(error) => outcome.notes.push(note(error.into())),
    }
    let secrets = vec![
        names::tls_secret(model.name),
        names::operator_tls_secret(model.name),
        names::client_tls_secret(model.name),
        names::backup_tls_secret(model.name),
    ];
    for (kind, possible, wanted) in [
        (build::monitor::resource(), vec![names::child(model.name)], Vec::from_iter(all.pod_monitor)),
        (build::certificates::resource(), secrets, all.certificates),
    ] {
        if let Err(error) = optional(context, broker, model, &kind, &possible, wanted, outcome).await {
            outcome.notes.push(note(error));
        }
    }
}

/// Children of a kind that the cluster may not have: those that are wanted, of all that there may be.
async fn optional(
    context: &Context,
    broker: &Broker,
    model: &Model<'_>,
    kind: &ApiResource,
    possible: &[String],
    wanted: Vec<DynamicObject>,
    outcome: &mut Outcome<'_>,
) -> Result<(), Error> {
    let api: Api<DynamicObject> = Api::namespaced_with(context.client.clone(), model.namespace, kind);
    for name in possible.iter().filter(|name| !wanted.iter().any(|object| object.name_any() == **name)) {
        // A kind that is not there has no object either.
        apply::remove(&api, broker, name).await?;
    }
    for object in wanted {
        match apply::child_at(&api, &kind.kind, broker, object).await {
            Err(ApplyError::Api(error)) if apply::is_absent(&error) => {
                let message =
                    format!("the cluster does not have the kind {} of {}", kind.kind, kind.api_version);
                outcome.notes.push(Refusal::waiting(Reason::KindNotInstalled, message));
                return Ok(());
            }
            result => _ = result?,
        }
    }
    Ok(())
}

/// Ends pods that must read their settings again.
pub(super) async fn restart_pods(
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

/// Gives a pod a new volume. The claim goes when the pod has ended, and the StatefulSet makes both anew. If only the pod ends, it comes
/// back with its old volume, and nothing has happened.
async fn replace(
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
pub(super) async fn end_pod(context: &Context, model: &Model<'_>, pod: &PodView) -> Result<bool, Error> {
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

/// The next step towards the volumes that are wanted, taken as far as the sizes of claims are concerned.
async fn grow(
    context: &Context,
    broker: &Broker,
    model: &Model<'_>,
    observed: &Observed,
) -> Result<Growth, Error> {
    let Storage { size, storage_class_name, .. } = &model.spec.storage;
    let wanted = Wanted {
        pods: model.replicas(),
        bytes: cmq_admin::byte_size(size).unwrap_or_default(),
        class: storage_class_name.as_deref(),
        used: observed.used_bytes(),
    };
    if let Some(class) = wanted.class
        && observed.claims.iter().any(|claim| claim.bound && claim.class.as_deref() != Some(class))
        && is_missing(context, class).await?
    {
        let message = format!("storage class {class} does not exist");
        return Ok(Growth::Refused(Refusal::new(Reason::ClassMissing, message)));
    }
    let template = observed.set.as_ref().and_then(set::claim).map(Template::asked);
    let classes = growing_classes(context, wanted.bytes, &observed.claims).await?;
    let grows = |claim: &ClaimView| classes.get(claim.class.as_ref()?).copied();
    let growth = volumes::growth(&wanted, template, &observed.claims, grows);
    match &growth {
        Growth::Claims(claims) => {
            let api = context.api::<PersistentVolumeClaim>(model.namespace);
            for name in claims {
                let metadata = json!({ "annotations": { ASKED_BYTES: wanted.bytes.to_string() } });
                let body = json!({
                    "metadata": metadata,
                    "spec": { "resources": { "requests": { "storage": size } } },
                });
                let Err(error) = apply::merge(&api, name, body).await else { continue };
                let refusal = Refusal::of_api(&error).ok_or(error)?;
                if refusal.message.contains(NEVER_LOWERED) {
                    // The larger request has to stay. Recording the new size ends the attempts to lower it.
                    apply::merge(&api, name, json!({ "metadata": metadata })).await?;
                    continue;
                }
                context.metrics.resize("refused");
                return Ok(if refusal.message.contains(NEVER_GROWS) {
                    match volumes::growth(&wanted, template, &observed.claims, |_| Some(false)) {
                        growth @ (Growth::Replace(_) | Growth::Recreate | Growth::Settled) => growth,
                        _ => Growth::Refused(Refusal { reason: Reason::ResizeRefused, ..refusal }),
                    }
                } else {
                    Growth::Refused(refusal)
                });
            }
            context.metrics.resize("begun");
            let note = format!("{} to {size}", claims.join(", "));
            context.events.normal(broker, Reason::Resizing, "Resize", note).await;
        }
        Growth::Refused(_) | Growth::Settled | Growth::Recreate | Growth::Replace(_) => {}
    }
    Ok(growth)
}

/// Whether a storage class is known not to exist. The empty name asks for a volume without a class.
async fn is_missing(context: &Context, class: &str) -> kube::Result<bool> {
    if class.is_empty() {
        return Ok(false);
    }
    match Api::<StorageClass>::all(context.client.clone()).get_opt(class).await {
        Err(kube::Error::Api(status)) if status.is_forbidden() => Ok(false),
        found => Ok(found?.is_none()),
    }
}

/// Whether the classes of claims that would grow can do so, as far as they may be read.
async fn growing_classes(
    context: &Context,
    wanted: u64,
    claims: &[ClaimView],
) -> kube::Result<BTreeMap<String, bool>> {
    let growing = claims.iter().filter(|claim| claim.request < wanted);
    let names: BTreeSet<String> = growing.filter_map(|claim| claim.class.clone()).collect();
    let api: Api<StorageClass> = Api::all(context.client.clone());
    let mut known = BTreeMap::new();
    for name in names {
        let found = api.get_opt(&name).await;
        match found {
            Ok(Some(class)) => _ = known.insert(name, class.allow_volume_expansion.unwrap_or(false)),
            Ok(None) => {}
            Err(kube::Error::Api(status)) if status.is_forbidden() => {}
            Err(error) => return Err(error),
        }
    }
    Ok(known)
}
