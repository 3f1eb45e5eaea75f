//! What the operator reads of namespaces: their labels, whether they go, and whether a Broker admits them.

use cmq_crds::current::{Broker, Queue};
use k8s_openapi::api::core::v1::Namespace;
use kube::core::{PartialObjectMeta, Selector, SelectorExt};
use kube::{Api, Client, ResourceExt};

use crate::queue_state::was_declared;

/// Metadata of a namespace; nothing when it does not exist.
///
/// # Errors
/// When the API server fails or refuses.
pub async fn metadata(client: &Client, name: &str) -> kube::Result<Option<PartialObjectMeta<Namespace>>> {
    Api::<Namespace>::all(client.clone()).get_metadata_opt(name).await
}

/// Whether a namespace is being deleted, or gone. An operator of some namespaces need not see theirs: then it is taken to stay.
///
/// # Errors
/// When the API server fails.
pub async fn ends(client: &Client, name: &str) -> kube::Result<bool> {
    match metadata(client, name).await {
        Ok(found) => Ok(found.is_none_or(|namespace| namespace.metadata.deletion_timestamp.is_some())),
        Err(kube::Error::Api(status)) if status.is_forbidden() => Ok(false),
        Err(error) => Err(error),
    }
}

/// Whether a Broker lets objects of a namespace refer to it.
pub(crate) async fn is_admitted(client: &Client, broker: &Broker, namespace: &str) -> kube::Result<bool> {
    if broker.metadata.namespace.as_deref() == Some(namespace) {
        return Ok(true);
    }
    let Some(allowed) = &broker.spec.allowed_namespaces else { return Ok(false) };
    if allowed.names.iter().any(|name| name == namespace) {
        return Ok(true);
    }
    let Some(selector) = &allowed.selector else { return Ok(false) };
    // A selector that cannot be read selects nothing.
    let Ok(selector) = Selector::try_from(selector.clone()) else { return Ok(false) };
    let labels = metadata(client, namespace).await?.map(|namespace| namespace.labels().clone());
    Ok(labels.is_some_and(|labels| selector.matches(&labels)))
}

/// Whether a Queue was never on the Broker that it names, and may not get there. Its finalizer says nothing: its author can write that.
pub(crate) async fn is_shut_out(client: &Client, queue: &Queue, broker: &Broker) -> kube::Result<bool> {
    Ok(!was_declared(queue) && !is_admitted(client, broker, &queue.namespace().unwrap_or_default()).await?)
}
