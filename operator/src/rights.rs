//! Rights that outlast the deletion of a namespace.
//!
//! The cluster deletes the roles of a namespace together with its Brokers and Queues, and an operator without other rights could not
//! take its finalizers off these. So it holds one RoleBinding by a finalizer, for as long as any of them has one. That binding names a
//! ClusterRole: of a Role and its binding, the second could not be let go after the first.

use std::pin::pin;
use std::time::Duration;

use futures_util::{StreamExt, future};
use k8s_openapi::api::rbac::v1::RoleBinding;
use kube::runtime::{WatchStreamExt, reflector, watcher};
use kube::{Api, Client, Resource};
use tokio::time::{sleep, timeout};

use crate::context::Context;
use crate::watch::WATCH_SECONDS;
use crate::{finalizer, namespaces, retry};

/// Well within the five seconds that the cluster waits before it empties a namespace. A look makes no call while all is as it should be.
const LOOK_EVERY: Duration = Duration::from_secs(1);
/// How long the first list of Topics and Subscriptions is awaited: their CRDs may not be installed.
const TOPICS_SYNC_MAX: Duration = Duration::from_secs(30);

/// Holds the binding of each namespace while it is needed. Never ends.
pub(crate) async fn keep(context: &Context) {
    if let Some(name) = &context.settings.cleanup_binding
        && future::try_join(context.brokers.filled(), context.queues.filled()).await.is_ok()
    {
        timeout(TOPICS_SYNC_MAX, context.pubsub.synced()).await.ok();
        let namespaces = context.settings.scope.parts().into_iter().flatten();
        future::join_all(namespaces.map(|namespace| keep_in(context, namespace, name))).await;
    }
    future::pending().await
}

async fn keep_in(context: &Context, namespace: &str, name: &str) {
    let api = context.api::<RoleBinding>(namespace);
    let config = watcher::Config::default().fields(&format!("metadata.name={name}")).timeout(WATCH_SECONDS);
    let (seen, writer) = reflector::store();
    let watch = watcher(api, config).default_backoff().reflect(writer).for_each(|_| future::ready(()));
    let looks = async {
        loop {
            sleep(LOOK_EVERY).await;
            if let Some(binding) = seen.state().pop()
                && let Err(error) = look(context, namespace, &binding).await
            {
                tracing::warn!(namespace, name, %error, "changing the finalizer of a RoleBinding failed; trying again");
                sleep(retry::WAITING).await;
            }
        }
    };
    future::select(pin!(watch), pin!(looks)).await;
}

async fn look(context: &Context, namespace: &str, binding: &RoleBinding) -> kube::Result<()> {
    let api = context.api(namespace);
    let is_needed = context.brokers.any(|broker| needs(broker, namespace))
        || context.queues.any(|queue| needs(queue, namespace))
        || context.pubsub.has_finalizers_in(namespace);
    if !is_needed {
        finalizer::take(&api, binding).await
    } else if binding.metadata.deletion_timestamp.is_none() {
        finalizer::put(&api, binding).await
    } else if namespaces::ends(&context.client, namespace).await? {
        Ok(())
    } else {
        // Somebody withdraws the rights on purpose.
        finalizer::take(&api, binding).await
    }
}

fn needs(object: &impl Resource, namespace: &str) -> bool {
    object.meta().namespace.as_deref() == Some(namespace) && finalizer::is_set(object)
}

/// Lets a binding go, if it is held.
///
/// # Errors
/// As the API server says.
pub(crate) async fn release(client: &Client, namespace: &str, name: &str) -> kube::Result<()> {
    let api: Api<RoleBinding> = Api::namespaced(client.clone(), namespace);
    let Some(binding) = api.get_opt(name).await? else { return Ok(()) };
    match finalizer::take(&api, &binding).await {
        // The operator may have been faster.
        Err(_) if !finalizer::is_set(&api.get(name).await?) => Ok(()),
        result => result,
    }
}
