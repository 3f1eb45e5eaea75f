//! Which teams may forward a port to the pods of a Broker. What they may do there, the broker decides by their token.
//!
//! The operator has the rights for this only with the chart's value `rbac.selfService`.

use std::time::Duration;

use cmq_admin::access::CONSOLE_ACCOUNT;
use cmq_crds::broker::Broker;
use futures_util::future;
use k8s_openapi::api::core::v1::Secret;
use k8s_openapi::api::rbac::v1::Role;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::OwnerReference;
use kube::ResourceExt;
use tokio::time::timeout;

use super::Error;
use super::pods::PodView;
use super::refusal::Refusal;
use super::render::Model;
use super::render::self_service as render;
use super::status::Outcome;
use crate::context::Context;
use crate::namespaces::is_admitted;
use crate::reason::Reason;
use crate::{apply, labels};

/// How long a reconcile waits for the first lists of the other kinds.
const LIST_WAIT: Duration = Duration::from_secs(5);

/// Finds the teams, or removes the Role if the spec has no `selfService`. This goes before the pods are told, and before any step that
/// can fail.
pub(super) async fn prepare(
    context: &Context,
    broker: &Broker,
    model: &Model<'_>,
    outcome: &mut Outcome<'_>,
) {
    if broker.spec.sharing.self_service {
        outcome.teams = teams(context, broker, model, &mut outcome.notes).await;
        return;
    }
    let note = match revoke(context, broker, model, outcome.pods).await {
        Ok(true) => return,
        Ok(false) => waits_for_removal("self-service ends and the pods change", model),
        Err(error) => refusal(error),
    };
    outcome.role_remains = true;
    outcome.notes.push(note);
}

/// Keeps the Role and its binding for a spec with `selfService`, and notes what keeps that from being in force.
pub(super) async fn ensure(context: &Context, broker: &Broker, model: &Model<'_>, outcome: &mut Outcome<'_>) {
    if broker.spec.sharing.self_service {
        let note = follow_pods(context, broker, model, outcome).await;
        outcome.notes.extend(note.unwrap_or_else(|error| Some(refusal(error))));
    }
}

/// A pod from before the setting shows the metrics of all teams to whoever forwards a port, and may take any call.
async fn follow_pods(
    context: &Context,
    broker: &Broker,
    model: &Model<'_>,
    outcome: &Outcome<'_>,
) -> Result<Option<Refusal>, Error> {
    let is_granted = match apply::metadata(&context.api::<Role>(model.namespace), &render::name(model)).await
    {
        // The binding could no longer follow who is let in.
        Err(kube::Error::Api(status)) if status.is_forbidden() => {
            revoke(context, broker, model, outcome.pods).await?;
            let message =
                format!("spec.selfService needs the chart's value rbac.selfService: {}", status.message);
            return Ok(Some(Refusal::new(Reason::Forbidden, message)));
        }
        role => role?.is_some(),
    };
    let loaded = ask_pods(context, broker, outcome).await;
    // Until a rollout has ended, it can go back to a revision without the mark.
    let is_rolled_out = outcome.set.as_ref().is_some_and(|set| set.observed && set.current == set.update);
    // A pod without the mark would outlast self-service, and so would its port forwards.
    if loaded.contains(&false) || !outcome.pods.iter().all(|pod| pod.is_for_teams) {
        revoke(context, broker, model, outcome.pods).await?;
    } else if is_granted || (is_rolled_out && !loaded.is_empty() && loaded.len() == outcome.pods.len()) {
        // A pod that is down takes no access away: teams need it most in an outage.
        return grant(context, broker, model, &outcome.teams).await;
    }
    let message = "spec.selfService begins when all pods have loaded it";
    Ok(outcome.is_rolled_out().then(|| Refusal::waiting(Reason::Changing, message)))
}

/// Whether self-service is on, for each pod that responds.
async fn ask_pods(context: &Context, broker: &Broker, outcome: &Outcome<'_>) -> Vec<bool> {
    let ask = |ordinal: i32| async move {
        let pod = context.pod(broker, ordinal).await.ok()?;
        context.connector.has_self_service(&pod).await.ok()
    };
    let ordinals =
        Vec::from_iter(outcome.infos.iter().filter(|(_, info)| info.is_ok()).map(|(ordinal, _)| *ordinal));
    future::join_all(ordinals.into_iter().map(ask)).await.into_iter().flatten().collect()
}

async fn grant(
    context: &Context,
    broker: &Broker,
    model: &Model<'_>,
    teams: &[String],
) -> Result<Option<Refusal>, Error> {
    context.without_roles.forget(&model.key());
    let owner = apply::child(&context.client, broker, render::owner(model)).await?;
    // A new Role could outlast an owner that is being deleted.
    if owner.metadata.deletion_timestamp.is_some() {
        return Ok(Some(waits_for_removal("spec.selfService begins again", model)));
    }
    let owner = OwnerReference { block_owner_deletion: Some(true), ..apply::owner_reference(&owner) };
    apply::child_of(&context.api(model.namespace), "Role", owner.clone(), render::role(model)).await?;
    apply::child_of(
        &context.api(model.namespace),
        "RoleBinding",
        owner,
        render::binding(model, teams.to_vec()),
    )
    .await?;
    Ok(None)
}

/// Has the Role removed, and says whether it is gone. That result is cached, because most Brokers never have self-service.
async fn revoke(
    context: &Context,
    broker: &Broker,
    model: &Model<'_>,
    pods: &[PodView],
) -> Result<bool, Error> {
    if context.without_roles.since(&model.key()).is_some() {
        return Ok(true);
    }
    let (secrets, name) = (context.api::<Secret>(model.namespace), render::name(model));
    // By label, because the Role of a former Broker of this name opens the same pods.
    if let Some(owner) = apply::metadata(&secrets, &name).await?.filter(|owner| is_labelled(owner, model)) {
        if owner.metadata.deletion_timestamp.is_none()
            && let Ok(uid) = apply::owned(&owner.metadata, "Secret", &apply::owner_reference(broker))
        {
            apply::delete_in_foreground(&secrets, &name, &uid).await?;
        }
        return Ok(false);
    }
    // Somebody else may have deleted the Secret, and not in the foreground.
    if pods.iter().any(|pod| pod.is_for_teams) {
        match apply::metadata(&context.api::<Role>(model.namespace), &name).await {
            Ok(Some(role)) if is_labelled(&role, model) => return Ok(false),
            Err(kube::Error::Api(status)) if status.is_forbidden() => {}
            result => _ = result?,
        }
    }
    context.without_roles.note(&model.key());
    Ok(true)
}

fn is_labelled(object: &impl ResourceExt, model: &Model<'_>) -> bool {
    object.labels().get(labels::INSTANCE).is_some_and(|instance| instance == model.name)
}

fn waits_for_removal(what: &str, model: &Model<'_>) -> Refusal {
    let name = render::name(model);
    let message = format!(
        "{what} when the Role, RoleBinding and Secret {name} are gone; if they stay, delete them in that order"
    );
    Refusal::waiting(Reason::Changing, message)
}

fn refusal(error: Error) -> Refusal {
    error.sort().unwrap_or_else(|error| Refusal::of_failure(&error))
}

/// The namespaces that have an object on the Broker, are served by it, and are not denied.
async fn teams(
    context: &Context,
    broker: &Broker,
    model: &Model<'_>,
    notes: &mut Vec<Refusal>,
) -> Vec<String> {
    // Before all kinds are listed, a team would lose its access. Without their CRDs, Topics are never listed.
    let _ = timeout(LIST_WAIT, future::join(context.queues.filled(), context.pubsub.synced())).await;
    let mut present = context.namespaces_on(&model.key());
    for denied in model.spec.access.iter().flat_map(|access| &access.deny) {
        if let Some((namespace, "*" | CONSOLE_ACCOUNT)) = denied.split_once('/') {
            present.remove(namespace);
        }
    }
    let (mut teams, mut failure) = (Vec::new(), None);
    for namespace in present {
        match is_admitted(&context.client, broker, &namespace).await {
            Ok(is_served) => teams.extend(is_served.then_some(namespace)),
            // A namespace whose labels cannot be read stays out, and holds up no revocation.
            Err(error) => failure = Some(refusal(error.into())),
        }
    }
    notes.extend(failure);
    teams
}
