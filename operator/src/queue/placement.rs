//! Whether a Queue that names no Broker goes to the [default one](crate::default_broker), or gets one of its own.

use cmq_crds::annotation::BROKER_NAME;
use cmq_crds::queue::Queue;
use k8s_openapi::api::core::v1::PersistentVolumeClaim;
use kube::ResourceExt;

use super::{inheritance, missed_rename, take_back};
use crate::consent::InForce;
use crate::context::Context;
use crate::default_broker::{self, Placeable};
use crate::queue_state::{Home, broker_of, was_declared};
use crate::reason::Reason;
use crate::reconcile::is_deleting;
use crate::verdict::Verdict;
use crate::wakes::Key;
use crate::{apply, names};

impl Placeable for Queue {
    fn is_unplaced(&self) -> bool {
        self.spec.broker_ref.is_none()
            && self.spec.broker.is_none()
            && !self.annotations().contains_key(BROKER_NAME)
            && !was_declared(self)
            // Only pods of its own have a selector. The finalizer and `status.broker` may remain from a `brokerRef` that was dropped.
            && self.status.as_ref().is_none_or(|status| status.selector.is_none())
    }

    fn named_broker(&self) -> Option<Key> {
        match Home::of(self) {
            Home::Shared(broker) => Some(broker),
            Home::Own(_) => None,
        }
    }

    fn homonyms(&self, context: &Context) -> Vec<InForce<Self>> {
        let key = Key::of(self);
        let all = context.neighbours.homonyms(&key.namespace, self.wire_name());
        all.iter().filter(|other| **other != key).filter_map(|other| context.queues.get(other)).collect()
    }
}

/// Gives a Queue the default Broker, and says how far that came. `None` if the Queue goes on with the spec that it has.
pub(super) async fn place(context: &Context, queue: &Queue) -> kube::Result<Option<Verdict>> {
    let Some(default) = &context.settings.default_broker else { return Ok(None) };
    if !queue.is_unplaced() || needs_own_broker(context, queue).await? {
        return Ok(None);
    }
    // The schema refuses a new `brokerRef` while the status names a Broker. The report of this verdict clears that.
    if queue.status.as_ref().is_some_and(|status| status.broker.is_some()) {
        let detail = format!("spec.brokerRef was removed, so the Queue goes to the default Broker {default}");
        return Ok(Some(Verdict::waiting(Reason::Changing, detail)));
    }
    Ok(Some(default_broker::place(queue, default, context).await))
}

/// Whether there may be messages for a Queue that only a Broker of its own can reach.
async fn needs_own_broker(context: &Context, queue: &Queue) -> kube::Result<bool> {
    Ok(inheritance::owns(context, queue, &broker_of(queue))
        || default_broker::predecessor(queue, context).is_some_and(|it| Home::of(&it).is_own())
        || take_back::former_broker(context, queue).await?.is_some()
        || missed_rename::retained_broker(context, queue).await?.is_some()
        || has_volume_to_adopt(context, queue).await?)
}

/// The annotation `cmq.dev/adopt` does not tell: it may be yet to come, or be meant for a queue that a client has created.
async fn has_volume_to_adopt(context: &Context, queue: &Queue) -> kube::Result<bool> {
    let own = broker_of(queue);
    // The claims of that name are then in use by somebody else's Broker.
    if context.brokers.get(&own).is_some() {
        return Ok(false);
    }
    let claims = context.api::<PersistentVolumeClaim>(&own.namespace);
    let first = apply::metadata(&claims, &names::claim(&own.name, 0)).await?;
    Ok(first.is_some_and(|claim| !is_deleting(&claim)))
}
