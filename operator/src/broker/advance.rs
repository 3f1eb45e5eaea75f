//! The writing part of a look: every step that can be taken now, in their order. What a step finds goes into the look.

use std::time::Duration;

use cmq_crds::broker::Broker;
use k8s_openapi::api::core::v1::{PersistentVolumeClaim, Secret, Service};
use k8s_openapi::api::networking::v1::NetworkPolicy;
use kube::core::{ApiResource, DynamicObject};
use kube::{Api, ResourceExt};
use serde_json::json;
use tokio::time::timeout;

use super::access::{self, IssuerKeys};
use super::observe::Observed;
use super::refusal::Refusal;
use super::render::{self, Children, Model, model};
use super::served::Served;
use super::status::Outcome;
use super::volumes::{ClaimView, Growth};
use super::{
    Error, backup, certificates, console, members, memory, open, quorum, self_service, set, upgrade,
};
use crate::apply::{self, ApplyError};
use crate::consent::InForce;
use crate::context::Context;
use crate::reason::Reason;
use crate::{common_metadata, names};
use decide::Progress;

mod decide;
mod evict;
mod resize;
mod take_over;
mod traffic;

pub(super) use evict::{end_pod, restart_pods};

/// Wait at most for the first list of Queues. If it comes later, it wakes the Broker.
const QUEUES_LISTED_WITHIN: Duration = Duration::from_secs(5);

/// Takes every step that can be taken now.
pub(super) async fn advance(
    context: &Context,
    broker: &InForce<Broker>,
    observed: &Observed,
    served: &Served,
    outcome: &mut Outcome<'_>,
) -> Result<(), Error> {
    let (mut model, restart) = decide::model(broker, &context.settings, observed);
    let anonymous = served.stays_open.then(|| open::anonymous(broker.spec.clone()));
    model.spec = anonymous.as_ref().unwrap_or(&broker.spec);
    model.has_open_revision = served.pod.as_ref().is_some_and(open::is_open);
    model.volume_cap = decide::volume_cap(&broker.spec, observed).filter(|_| context.settings.cap_volumes);
    model.cluster_domain = context.settings.cluster_domain;
    if broker.spec.network_policy.is_some() {
        // An operator that has just started must not shut out a puller that it does not know yet.
        _ = timeout(QUEUES_LISTED_WITHIN, context.queues.filled()).await;
        model.pullers = context.neighbours.pullers(&model.key());
    }
    outcome.stop_waits_for = observed.irreplaceable().filter(|_| broker.spec.stopped).map(|pod| pod.ordinal);
    self_service::prepare(context, broker, &model, outcome).await;
    let served_pod = served.pod.as_ref();
    let refusal = match model::check(&broker.spec)
        .err()
        .or_else(|| memory::refusal_of_limit(broker, observed, served_pod))
    {
        None => take_over::claims(context, broker, &observed.claims, outcome).await?,
        refusal => refusal,
    };
    if let Some(refusal) = refusal {
        if decide::maintains_pods(broker, observed, refusal.reason) {
            maintain(context, broker, &model, observed, outcome).await?;
        }
        outcome.refusal = Some(refusal);
        return Ok(());
    }
    outcome.notes.extend(memory::refusal_of_shards(&broker.spec, observed, served_pod));
    check_credentials(context, broker, &model, outcome).await?;
    let mut stopped = model.spec.clone();
    stopped.stopped = true;
    if decide::must_stop(model.spec, served, observed, outcome) {
        model.spec = &stopped;
        if let Some(refusal) = &mut outcome.refusal {
            refusal.message.push_str(decide::stop_note(&model));
        }
    }
    outcome.wants_no_pods = model.replicas() == 0;
    if outcome.refusal.is_none() {
        outcome.refusal = backup::check_restore(context, &model).await?;
    }
    if outcome.refusal.is_none() {
        outcome.refusal = missing_signing_key(context, &model).await?;
    }
    let all = render::children(&model);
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

/// Under a refused spec, pods may serve on for months. They still get their disruption budget, certificates, keys and denials.
async fn maintain(
    context: &Context,
    broker: &Broker,
    model: &Model<'_>,
    observed: &Observed,
    outcome: &mut Outcome<'_>,
) -> Result<(), Error> {
    let budget = apply::child(&context.client, broker, render::network::disruption_budget(model)).await;
    let secret = access::ensure_secret(context, broker, model, outcome).await;
    let keys = access::ensure_keys(context, broker, model, &mut outcome.notes).await;
    outcome.certificates = certificates::ensure(context, broker, model, &observed.loaded()).await?;
    self_service::ensure(context, broker, model, outcome).await;
    budget?;
    outcome.notes.extend(keys?);
    secret.map(drop)
}

/// Updates what pods authenticate callers with, and refuses to start pods if any of it is missing.
async fn check_credentials(
    context: &Context,
    broker: &Broker,
    model: &Model<'_>,
    outcome: &mut Outcome<'_>,
) -> Result<(), Error> {
    let missing = match access::ensure_secret(context, broker, model, outcome).await {
        Ok(IssuerKeys::Current) => None,
        Ok(IssuerKeys::Stale(note)) => {
            outcome.notes.push(note);
            None
        }
        Ok(IssuerKeys::Missing(refusal)) => Some(refusal),
        // A lasting failure, such as a name conflict, must not hold up the renewal of certificates.
        Err(error) => Some(error.sort()?),
    };
    outcome.refusal = access::ensure_keys(context, broker, model, &mut outcome.notes).await?.or(missing);
    Ok(())
}

/// The next step for the members, the volumes and the roll.
async fn pods_and_volumes(
    context: &Context,
    broker: &InForce<Broker>,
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
    let pods = decide::pod_count(pods, model.restore.is_some(), observed);
    let growth = resize::grow(context, broker, model, observed).await?;
    // A team could forward a port to a pod of the new template, which does not guard its metrics.
    let may_roll = may_start && !outcome.role_remains;
    let done = set::ensure(context, broker, model, observed, &growth, pods, may_roll).await;
    let growth = outcome.growth.insert(growth);
    let done = done?;
    let members_settled = outcome.members == Some(members::Step::Settled);
    let progress = Progress { pods, may_start, members_settled, in_force: done.is_in_force() };
    if let Growth::Replace(claim) = growth
        && decide::may_replace(claim, progress, observed)
    {
        match evict::refusal_of_replacement(context, model, claim).await? {
            Some(refusal) => *growth = Growth::Refused(refusal),
            None => evict::replace(context, broker, model, observed, claim).await?,
        }
    }
    // Until the spec is in force, a rollback may need the old Secrets and the old engine version.
    if progress.in_force {
        for name in decide::unused_secrets(model.name, model.spec) {
            apply::remove(&context.api::<Secret>(model.namespace), broker, &name).await?;
        }
        outcome.finished = upgrade::finish(context, broker, &observed.infos).await?;
    }
    outcome.roll = Some(done.step);
    outcome.given_up = done.given_up;
    outcome.absence = done.absence;
    outcome.notes.extend(done.waits);
    if outcome.is_rolled_out() && !outcome.wants_no_pods {
        outcome.notes.extend(upgrade::outdated(broker, outcome));
    }
    Ok(())
}

/// Holds back a rollout whose pods could not mount the key that signs SNS messages.
async fn missing_signing_key(context: &Context, model: &Model<'_>) -> kube::Result<Option<Refusal>> {
    let Some(name) = render::push::signing_secret(model) else { return Ok(None) };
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
    let service = traffic::supported(&context.api(model.namespace), broker, all.client_service.clone()).await;
    match apply::child(client, broker, service).await {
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

/// Keeps up the CronJob, the Role of teams, the Service of the console, the labels of claims, the PodMonitor and Certificates. What
/// fails is noted, and holds up nothing else.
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
    self_service::ensure(context, broker, model, outcome).await;
    if let Err(error) = console_service(context, broker, model).await {
        outcome.notes.push(note(error));
    }
    if let Err(error) = label_claims(context, model, outcome.claims).await {
        outcome.notes.push(note(error.into()));
    }
    let secrets = vec![
        names::tls_secret(model.name),
        names::operator_tls_secret(model.name),
        names::client_tls_secret(model.name),
        names::backup_tls_secret(model.name),
    ];
    for (kind, possible, wanted) in [
        (render::monitor::resource(), vec![names::child(model.name)], Vec::from_iter(all.pod_monitor)),
        (render::certificates::resource(), secrets, outcome.certificates.in_order(model, all.certificates)),
    ] {
        if let Err(error) = optional(context, broker, model, &kind, &possible, wanted, outcome).await {
            outcome.notes.push(note(error));
        }
    }
}

async fn console_service(context: &Context, broker: &Broker, model: &Model<'_>) -> Result<(), Error> {
    match render::services::console(model) {
        Some(service) => _ = apply::child(&context.client, broker, service).await?,
        None => {
            let services = context.api::<Service>(model.namespace);
            apply::remove(&services, broker, &names::console_service(model.name)).await?;
        }
    }
    Ok(())
}

/// Gives `spec.commonMetadata` to the claims that were created without it.
async fn label_claims(context: &Context, model: &Model<'_>, claims: &[ClaimView]) -> kube::Result<()> {
    let (common, api) =
        (common_metadata::of(model.spec), context.api::<PersistentVolumeClaim>(model.namespace));
    let lacks = |claim: &&ClaimView| !claim.ending && !common_metadata::is_in(&common, &claim.metadata);
    for claim in claims.iter().filter(lacks) {
        match apply::merge(&api, &claim.name, json!({ "metadata": common })).await {
            Err(error) if apply::is_absent(&error) => {}
            result => result?,
        }
    }
    Ok(())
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
