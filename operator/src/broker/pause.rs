//! Whom the pods of a paused Broker admit against its spec. Nothing is written here.

use cmq_admin::access::{CREATORS_FILE, TOKEN_POLICY_FILE, TokenPolicy};
use cmq_crds::broker::Broker;
use cmq_crds::broker::people::{GroupRole, People};
use k8s_openapi::api::core::v1::{PodSpec, Secret};
use serde::de::DeserializeOwned;

use super::observe::Observed;
use super::render::policy::{self, DENY_FILE, PEOPLE_FILE};
use super::status::Outcome;
use super::{keys, served};
use crate::context::Context;
use crate::names;
use crate::namespaces::is_admitted;
use crate::pki::identity::text;
use crate::wakes::Key;

/// Notes what keeps a paused Broker from being ready although it serves.
pub(super) async fn inspect(
    context: &Context,
    broker: &Broker,
    observed: &Observed,
    outcome: &mut Outcome<'_>,
) -> kube::Result<()> {
    let served = served::read(context, broker, observed).await?;
    (outcome.is_open, outcome.stays_open) = (served.is_open, Some(served.stays_open));
    if let Some(pod) = served.pod {
        outcome.paused_revocation = pending_revocation(context, broker, observed, pod).await?;
    }
    if outcome.paused_revocation.is_none() && keeps_removed_role(context, broker, observed).await? {
        outcome.paused_revocation = Some("spec.people");
    }
    Ok(())
}

/// Whether the pods give people a role that the spec does not.
async fn keeps_removed_role(context: &Context, broker: &Broker, observed: &Observed) -> kube::Result<bool> {
    let pod = observed.set.as_ref().and_then(|set| set.spec.as_ref()?.template.spec.as_ref());
    if !pod.is_some_and(policy::admits_people) {
        return Ok(false);
    }
    let Some(wanted) = &broker.spec.sharing.people else { return Ok(true) };
    let key = Key::of(broker);
    let secret = context.api::<Secret>(&key.namespace).get_opt(&names::access_secret(&key.name)).await?;
    let stays = |old: &GroupRole| {
        let mut of_group = wanted.roles.iter().filter(|new| new.group == old.group && new.role >= old.role);
        of_group.any(|new| new.namespace.is_none() || new.namespace == old.namespace)
    };
    Ok(file::<Option<People>>(secret.as_ref(), PEOPLE_FILE).is_some_and(|old| {
        (&old.issuer, &old.client_id) != (&wanted.issuer, &wanted.client_id) || !old.roles.iter().all(stays)
    }))
}

/// The first field of the spec that shuts out a caller whom `pod` admits.
async fn pending_revocation(
    context: &Context,
    broker: &Broker,
    observed: &Observed,
    pod: PodSpec,
) -> kube::Result<Option<&'static str>> {
    let (key, spec) = (Key::of(broker), &broker.spec);
    if spec.is_anonymous() {
        return Ok(None);
    }
    let secret = context.api::<Secret>(&key.namespace).get_opt(&names::access_secret(&key.name)).await?;
    let denied: Vec<String> = file(secret.as_ref().filter(|_| policy::reads_denials(&pod)), DENY_FILE);
    if spec.access.iter().flat_map(|access| &access.deny).any(|identity| !denied.contains(identity)) {
        return Ok(Some("spec.access.deny"));
    }
    let mounted = served::client_secrets(Some(pod));
    if mounted.keys.is_some_and(|mounted| keys::source(broker) != Some(mounted))
        || (mounted.checks_tokens && spec.service_accounts().is_none())
    {
        return Ok(Some("spec.access"));
    }
    let creators: Vec<String> = file(secret.as_ref(), CREATORS_FILE);
    if creators.iter().any(|identity| !spec.may_create().contains(identity)) {
        return Ok(Some("spec.access.mayCreate"));
    }
    let tokens: TokenPolicy = file(secret.as_ref(), TOKEN_POLICY_FILE);
    if !broker.spec.sharing.self_service {
        let is_on = tokens.self_service || observed.pods.iter().any(|pod| pod.is_for_teams);
        return Ok(is_on.then_some("spec.selfService"));
    }
    for team in tokens.self_service_namespaces.unwrap_or_default() {
        if !is_admitted(&context.client, broker, &team).await? {
            return Ok(Some("spec.allowedNamespaces"));
        }
    }
    Ok(None)
}

fn file<T: DeserializeOwned + Default>(secret: Option<&Secret>, name: &str) -> T {
    secret.and_then(|secret| serde_json::from_str(&text(secret, name).ok()?).ok()).unwrap_or_default()
}
