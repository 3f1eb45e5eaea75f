//! Which teams may forward a port to the pods of a Broker. What they may do there, the broker decides by their token.
//!
//! The operator has the rights for this only with the chart's value `rbac.selfService`.

use std::collections::BTreeSet;
use std::time::Duration;

use cmq_admin::access::CONSOLE_ACCOUNT;
use cmq_crds::broker::Broker;
use futures_util::future;
use k8s_openapi::api::rbac::v1::{Role, RoleBinding};
use tokio::time::timeout;

use super::Error;
use super::build::self_service as build;
use super::model::Model;
use super::refusal::Refusal;
use crate::context::Context;
use crate::queue::dereference::consents;
use crate::reason::Reason;
use crate::{apply, sharing, succession};

/// How long a reconcile waits for the first lists of the other kinds.
const LIST_WAIT: Duration = Duration::from_secs(5);

/// Applies or removes the Role and its binding. Returns what keeps `spec.selfService` from being in force.
pub(super) async fn ensure(context: &Context, broker: &Broker, model: &Model<'_>) -> Option<Refusal> {
    let is_wanted = sharing::of(broker).self_service;
    // An older broker would show the metrics of all teams to whoever forwards a port.
    let is_too_old = is_wanted && !succession::is_supported(broker);
    let result = if is_wanted && !is_too_old {
        grant(context, broker, model).await
    } else {
        revoke(context, broker, model).await
    };
    let Err(error) = result else {
        let message = "spec.selfService needs a broker of 0.3.0 or later";
        return is_too_old.then(|| Refusal::new(Reason::Invalid, message));
    };
    let mut refusal = error.sort().unwrap_or_else(|error| Refusal::of_failure(&error));
    if refusal.reason == Reason::Forbidden {
        refusal.message.insert_str(0, "spec.selfService needs the chart's value rbac.selfService: ");
    }
    Some(refusal)
}

async fn grant(context: &Context, broker: &Broker, model: &Model<'_>) -> Result<(), Error> {
    context.without_roles.forget(&model.key());
    apply::child(&context.client, broker, build::role(model)).await?;
    // Before all kinds are listed, a team would lose its access. Without their CRDs, Topics are never listed.
    let _ = timeout(LIST_WAIT, future::join(context.queues.filled(), context.pubsub.synced())).await;
    let binding = build::binding(model, teams(context, broker, model).await?);
    apply::child(&context.client, broker, binding).await?;
    Ok(())
}

/// Looks only once for each Broker, because the API server refuses that in most installations. The Role comes first and goes last.
async fn revoke(context: &Context, broker: &Broker, model: &Model<'_>) -> Result<(), Error> {
    if context.without_roles.since(&model.key()).is_some() {
        return Ok(());
    }
    let (roles, name) = (context.api::<Role>(model.namespace), build::name(model));
    let exists = match apply::metadata(&roles, &name).await {
        Err(kube::Error::Api(status)) if status.is_forbidden() => false,
        role => role?.is_some(),
    };
    if exists {
        apply::remove(&context.api::<RoleBinding>(model.namespace), broker, &name).await?;
        apply::remove(&roles, broker, &name).await?;
    }
    context.without_roles.note(&model.key());
    Ok(())
}

/// The namespaces that have an object on the Broker, are served by it, and are not denied.
async fn teams(context: &Context, broker: &Broker, model: &Model<'_>) -> kube::Result<Vec<String>> {
    let mut present = BTreeSet::from_iter(context.pubsub.namespaces_on(&model.key()));
    present.extend(
        context.neighbours.on_broker(&model.key()).iter().map(|(queue, _)| queue.namespace.to_string()),
    );
    for denied in model.spec.access.iter().flat_map(|access| &access.deny) {
        if let Some((namespace, "*" | CONSOLE_ACCOUNT)) = denied.split_once('/') {
            present.remove(namespace);
        }
    }
    let mut teams = Vec::new();
    for namespace in present {
        if consents(&context.client, broker, &namespace).await? {
            teams.push(namespace);
        }
    }
    Ok(teams)
}
