//! Ends the schedules and sources that no reconcile would end: those of a Queue that went without a withdrawal, or is paused in a
//! namespace that its Broker no longer serves. The queue, its messages and its grants stay, and the next declaration brings the rest back.

use cmq_admin::{GrantsRequest, HandoverKind};
use cmq_crds::queue::Queue;

use crate::broker_state::lacks_version_6;
use crate::context::Context;
use crate::namespaces::is_admitted;
use crate::queue_state::{Home, was_declared};
use crate::wakes::Key;
use crate::watch::{self, Guarded};
use crate::{grants, labels};

/// Queues of one Broker that a walk checks at most: as many as a broker is made for. A pod may run any image, and list what it likes.
pub(super) const CANDIDATES_MAX: usize = 10_000;
/// Bytes of the name of an object at most.
const NAME_BYTES_MAX: usize = 253;

/// Whether the watch shows no Queue that looks after the queue which a Broker has for `owner`.
pub(super) fn is_candidate(context: &Context, broker: &Key, owner: &Key) -> bool {
    is_name(&owner.namespace)
        && is_name(&owner.name)
        && context
            .queues
            .get(owner)
            .is_none_or(|queue| labels::is_paused(&*queue) || is_elsewhere(&queue, broker))
}

/// Ends the schedules, the source and the drain key of those candidates that prove to be orphans. The next walk retries what fails.
pub(super) async fn end_work(context: &Context, broker: &Key, candidates: Vec<Key>) {
    for queue in candidates {
        match is_orphan(context, broker, &queue).await {
            Ok(true) => end(context, broker, queue).await,
            Ok(false) => {}
            Err(error) => {
                tracing::warn!(%broker, %queue, %error, "cannot check whether a Queue still declares its queue")
            }
        }
    }
}

async fn end(context: &Context, broker: &Key, queue: Key) {
    let has_links = context.brokers.get(broker).is_some_and(|broker| !lacks_version_6(&broker));
    let request = GrantsRequest {
        kind: HandoverKind::Queue,
        namespace: queue.namespace.to_string(),
        name: queue.name.to_string(),
        end_schedules: true,
        end_source: has_links,
        end_drain: has_links,
        keep_grants: true,
        ..GrantsRequest::default()
    };
    match grants::send(context, broker, &request).await {
        Ok(()) => {
            tracing::info!(%broker, %queue, "ended the schedules and source of a Queue that is gone or shut out")
        }
        Err(error) => {
            tracing::warn!(%broker, %queue, %error, "cannot end the schedules and source of a Queue that is gone or shut out")
        }
    }
    // A Queue that was created meanwhile has to declare them again.
    context.wake_queue(queue);
}

/// The API server confirms that a Queue is gone, because the watch may be behind, and leaves out what it cannot read.
async fn is_orphan(context: &Context, key: &Key, owner: &Key) -> kube::Result<bool> {
    let Some(broker) = context.brokers.get(key) else { return Ok(false) };
    if !is_admitted(&context.client, &broker, &owner.namespace).await? {
        return Ok(true);
    }
    let is_here = context.queues.get(owner).is_some_and(|queue| !is_elsewhere(&queue, key));
    if is_here || !context.settings.scope.covers(&owner.namespace) {
        return Ok(false);
    }
    let queues = watch::api::<Guarded<Queue>>(&context.client, Some(&*owner.namespace));
    let found = queues.get_opt(&owner.name).await?;
    Ok(found.is_none_or(|found| found.read().is_some_and(|queue| is_elsewhere(&queue, key))))
}

/// Whether a Queue is on another Broker. One with its own Broker may yet inherit this one, until it is declared on another.
fn is_elsewhere(queue: &Queue, broker: &Key) -> bool {
    let shown = queue.status.as_ref().and_then(|status| status.broker.as_deref());
    let is_settled = was_declared(queue) && shown.is_some_and(|shown| shown != broker.to_string());
    match Home::of(queue) {
        Home::Shared(other) => other != *broker,
        Home::Own(other) => other != *broker && is_settled,
    }
}

/// Whether a text from a pod is safe as a segment of a path at the API server.
fn is_name(text: &str) -> bool {
    text.len() <= NAME_BYTES_MAX
        && text.starts_with(|first: char| first.is_ascii_alphanumeric())
        && text.chars().all(|it| it.is_ascii_alphanumeric() || matches!(it, '-' | '.'))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_names_of_objects_are_looked_up() {
        assert!(is_name("pay-2.fifo"));
        for text in ["", "..", "a/status", "a?watch=1", &"a".repeat(254)] {
            assert!(!is_name(text), "{text}");
        }
    }
}
