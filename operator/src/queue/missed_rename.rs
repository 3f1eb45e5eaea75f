//! A renamed Queue that got a new Broker instead of inheriting one. The old messages are kept, and its status says where they are.

use cmq_crds::annotation::BROKER_NAME;
use cmq_crds::queue::{DeletionPolicy, Queue};
use k8s_openapi::api::core::v1::PersistentVolumeClaim;
use kube::api::ListParams;
use kube::{Api, ResourceExt};
use serde_json::json;

use super::inheritance::{is_unassigned, namesakes};
use crate::apply;
use crate::context::Context;
use crate::default_broker::Placeable;
use crate::labels::{self, ADOPT, ADOPTED, FORCE_DELETE, INSTANCE, VOLUME};
use crate::neighbours::Concerned;
use crate::queue_state::{broker_of, was_declared};
use crate::reason::Reason;
use crate::verdict::Verdict;
use crate::wakes::Key;

/// On a claim that outlives its Queue. The label selects it. The annotation has the queue's name, which may be too long for a label.
const RETAINED_QUEUE: &str = "cmq.dev/retained-queue";

/// Why a Queue with the policy `Delete` goes only when it is empty: whoever renames it expects to keep the messages.
pub(super) fn hold(context: &Context, queue: &Queue) -> Option<Verdict> {
    if queue.spec.definition.deletion_in_force() != DeletionPolicy::Delete {
        return None;
    }
    // A source keeps a Queue from taking over, on a shared Broker too.
    let with_source = queue.homonyms(context).into_iter().filter(|new| {
        new.spec.definition.source.is_some()
            && new.metadata.deletion_timestamp.is_none()
            && new.creation_timestamp() > queue.creation_timestamp()
    });
    let successor = with_source.map(|new| Key::of(&new)).chain(successors(context, queue)).min()?;
    let detail = format!("Queue {successor} did not take over; {}", how_to_drain(queue));
    Some(Verdict::waiting(Reason::RenameMissed, detail))
}

/// Has the successors of a deleted Queue update their status.
pub(super) fn wake_successors(context: &Context, queue: &Queue) {
    context
        .tell(Concerned { queues: successors(context, queue).into_iter().collect(), ..Concerned::default() });
}

/// Notes the queue's name on the claims that it leaves behind, for a successor that may come at any time.
pub(super) async fn mark_volumes(context: &Context, queue: &Queue) -> kube::Result<()> {
    let claims = claims(context, queue);
    let own = ListParams::default().labels(&labels::selector_text(&queue.own_broker_name()));
    let mark =
        json!({ "labels": { RETAINED_QUEUE: "true" }, "annotations": { RETAINED_QUEUE: queue.wire_name() } });
    for claim in claims.list(&own).await? {
        apply::merge(&claims, &claim.name_any(), json!({ "metadata": mark })).await?;
    }
    Ok(())
}

/// The verdict of a Queue that serves on its own Broker, if a predecessor has left messages on another Broker.
pub(super) async fn find(context: &Context, queue: &Queue) -> kube::Result<Option<Verdict>> {
    let draining = namesakes(context, queue)
        .into_iter()
        .filter(|old| replaces(context, queue, old))
        .min_by_key(|old| old.name_any());
    let detail = match draining {
        Some(old) => Some(how_to_drain(&old)),
        None => retained_broker(context, queue).await?.map(|broker| {
            format!(
                "the volumes of the deleted Broker {broker} may hold messages of {}; to read them, create another Queue with this \
                 queueName and the annotations {BROKER_NAME}={broker} and {ADOPT}=true",
                queue.wire_name()
            )
        }),
    };
    Ok(detail.map(|detail| Verdict { reason: Reason::RenameMissed, detail, ..Verdict::settled() }))
}

/// Another Broker than its own, whose claims were left with a queue of the same name.
pub(super) async fn retained_broker(context: &Context, queue: &Queue) -> kube::Result<Option<String>> {
    let marked = ListParams::default().labels(&format!("{RETAINED_QUEUE}=true"));
    let marked = claims(context, queue).list(&marked).await?;
    let unused = marked.iter().filter(|claim| {
        claim.annotations().get(RETAINED_QUEUE).is_some_and(|name| name == queue.wire_name())
            && claim.labels().get(VOLUME).is_none_or(|state| state != ADOPTED)
    });
    Ok(unused
        .filter_map(|claim| claim.labels().get(INSTANCE))
        .find(|broker| **broker != queue.own_broker_name())
        .cloned())
}

fn successors(context: &Context, queue: &Queue) -> Vec<Key> {
    namesakes(context, queue)
        .iter()
        .filter(|new| replaces(context, new, queue))
        .map(|new| Key::of(&**new))
        .collect()
}

fn replaces(context: &Context, new: &Queue, old: &Queue) -> bool {
    was_declared(old)
        && old.spec.definition.drain_to.is_none()
        && old.metadata.deletion_timestamp.is_some()
        && new.metadata.deletion_timestamp.is_none()
        && new.creation_timestamp() > old.creation_timestamp()
        && broker_of(new) != broker_of(old)
        && !is_unassigned(context, new)
}

fn how_to_drain(old: &Queue) -> String {
    let (key, broker) = (Key::of(old), broker_of(old));
    format!(
        "the deleted Queue {key} keeps its messages on Broker {broker} until they are consumed there, or it gets the annotation {FORCE_DELETE}=true"
    )
}

fn claims(context: &Context, queue: &Queue) -> Api<PersistentVolumeClaim> {
    context.api(&queue.namespace().unwrap_or_default())
}
