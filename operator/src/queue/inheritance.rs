//! A renamed Queue inherits the own Broker of its predecessor. That Broker keeps its name, and so its pods, volumes and address.

use cmq_crds::annotation::BROKER_NAME;
use cmq_crds::broker::Broker;
use cmq_crds::queue::Queue;
use kube::ResourceExt;
use serde_json::json;

use super::own_broker::is_own;
use crate::consent::InForce;
use crate::context::Context;
use crate::default_broker::Placeable;
use crate::queue_state::{Home, broker_of};
use crate::reason::Reason;
use crate::verdict::Verdict;
use crate::wakes::Key;
use crate::{apply, finalizer};

/// Whether a Queue's own Broker can pass to another. Without the chart's admission policies, a foreground deletion reaches the Broker.
/// That still serves for the handover, and then leaves its volumes to the heir, which creates it again.
pub(super) fn is_possible(context: &Context, queue: &Queue) -> bool {
    context.brokers.get(&broker_of(queue)).is_some_and(|broker| {
        is_own(queue, &broker)
            && (broker.metadata.deletion_timestamp.is_none() || finalizer::is_set(&*broker))
    })
}

/// Whether this Broker exists, and belongs to the Queue.
pub(super) fn owns(context: &Context, queue: &Queue, broker: &Key) -> bool {
    context.brokers.get(broker).is_some_and(|broker| is_own(queue, &broker))
}

/// Reports an annotation that cannot name a Broker.
pub(super) fn invalid_name(queue: &Queue) -> Option<Verdict> {
    let name = queue.annotations().get(BROKER_NAME).filter(|_| Home::of(queue).is_own())?;
    let is_alphanumeric = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit();
    let is_valid = name.starts_with(is_alphanumeric)
        && name.ends_with(is_alphanumeric)
        && name.chars().all(|c| is_alphanumeric(c) || matches!(c, '-' | '.'));
    let detail = format!(
        "the annotation {BROKER_NAME} must be the name of a Broker, without its namespace: lower-case letters, digits and hyphens"
    );
    (!is_valid).then(|| Verdict::user_error(Reason::Invalid, detail))
}

/// Makes `heir` the owner of a Queue's own Broker.
pub(super) async fn transfer(context: &Context, queue: &Queue, heir: &Queue) -> kube::Result<()> {
    let broker = broker_of(queue);
    assign(context, heir, &broker.name).await?;
    let owner = json!({ "metadata": { "ownerReferences": [apply::owner_reference(heir)] } });
    apply::merge(&context.api::<Broker>(&broker.namespace), &broker.name, owner).await
}

/// Points the annotation at the Broker that a Queue owns, because losing or changing it would abandon the messages there. Returns whether
/// that was needed.
pub(super) async fn restore_name(context: &Context, queue: &Queue) -> kube::Result<bool> {
    let Home::Own(named) = Home::of(queue) else { return Ok(false) };
    if owns(context, queue, &named) {
        return Ok(false);
    }
    let is_other = |broker: &Broker| is_own(queue, broker) && broker.name_any() != *named.name;
    let Some(owned) = context.brokers.filter(is_other).pop() else { return Ok(false) };
    assign(context, queue, &owned.name_any()).await.map(|()| true)
}

pub(super) async fn assign(context: &Context, queue: &Queue, broker: &str) -> kube::Result<()> {
    let patch = json!({ "metadata": { "uid": queue.uid(), "annotations": { BROKER_NAME: broker } } });
    apply::merge(&super::api(queue, context), &queue.name_any(), patch).await
}

pub(super) fn is_unassigned(context: &Context, queue: &Queue) -> bool {
    !queue.annotations().contains_key(BROKER_NAME) && context.brokers.get(&broker_of(queue)).is_none()
}

/// The other Queues of its name on the wire, if both have a Broker of their own.
pub(super) fn namesakes(context: &Context, queue: &Queue) -> Vec<InForce<Queue>> {
    match Home::of(queue) {
        Home::Own(_) => {
            queue.homonyms(context).into_iter().filter(|other| Home::of(other).is_own()).collect()
        }
        Home::Shared(_) => Vec::new(),
    }
}
