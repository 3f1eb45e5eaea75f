//! What the operator reads of namespaces: their UIDs and labels, whether they go, and whether a Broker admits them.

use std::collections::HashMap;

use cmq_crds::broker::Broker;
use cmq_crds::queue::Queue;
use k8s_openapi::api::core::v1::Namespace;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use kube::core::{PartialObjectMeta, Selector, SelectorExt};
use kube::{Api, Client, ResourceExt};
use parking_lot::Mutex;

use crate::queue_state::was_declared;

/// Metadata of a namespace; nothing when it does not exist.
///
/// # Errors
/// When the API server fails or refuses.
pub(crate) async fn metadata(
    client: &Client,
    name: &str,
) -> kube::Result<Option<PartialObjectMeta<Namespace>>> {
    Api::<Namespace>::all(client.clone()).get_metadata_opt(name).await
}

/// Whether a namespace is being deleted, or gone. An operator of some namespaces need not see theirs: then it is taken to stay.
///
/// # Errors
/// When the API server fails.
pub(crate) async fn ends(client: &Client, name: &str) -> kube::Result<bool> {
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

/// The UID of each namespace with Queues, and when the newest Queue was created that is known to be in it.
#[derive(Debug, Default)]
pub(crate) struct NamespaceUids(Mutex<HashMap<String, (String, Option<Time>)>>);

impl NamespaceUids {
    /// The UID of a Queue's namespace; None if the operator may not read it.
    pub(crate) async fn of(&self, client: &Client, queue: &Queue) -> kube::Result<Option<String>> {
        let (name, created) = (queue.namespace().unwrap_or_default(), queue.creation_timestamp());
        // A newer Queue may be of a namespace that was created again.
        if let Some((uid, _)) = self.0.lock().get(&name).filter(|(_, newest)| created <= *newest) {
            return Ok(Some(uid.clone()));
        }
        let namespace = match metadata(client, &name).await {
            Err(kube::Error::Api(status)) if status.is_forbidden() => None,
            found => found?,
        };
        // A watch that is far behind may still show a Queue of the former namespace.
        let uid = namespace.filter(|it| it.creation_timestamp() <= created).and_then(|it| it.uid());
        self.0.lock().extend(uid.clone().map(|uid| (name, (uid, created))));
        Ok(uid)
    }

    pub(crate) fn forget(&self, namespace: &str) {
        self.0.lock().remove(namespace);
    }
}
