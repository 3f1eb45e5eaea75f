//! A Queue that is applied again takes back the queue and the volumes that a Queue of its name has left in the same namespace.
//!
//! The broker decides that for the queue, and the Broker's controller for the volumes. Here the Queue finds its former Broker, and waits
//! where the new spec would lose what the former one protected.

use std::collections::BTreeSet;

use cmq_crds::broker::Broker;
use cmq_crds::queue::Queue;
use cmq_model::definition::{DeadLetter, QueueRef};
use k8s_openapi::api::core::v1::PersistentVolumeClaim;
use kube::ResourceExt;
use kube::api::ListParams;
use serde_json::json;

use crate::admin::QueueDetails;
use crate::broker::former::{self, Former};
use crate::consent::{self, InForce};
use crate::context::Context;
use crate::labels::{INSTANCE, KEPT, VOLUME};
use crate::queue_state::was_declared;
use crate::reason::Reason;
use crate::reconcile::is_deleting;
use crate::succession::Renamable;
use crate::verdict::Verdict;
use crate::wakes::Key;

/// The name of the Broker with whose data a new Queue without `brokerRef` goes on. After a rename, that is not the Queue's own name.
pub(super) async fn former_broker(context: &Context, queue: &Queue) -> kube::Result<Option<String>> {
    let key = Key::of(queue);
    // A Broker marks its claims before it goes, so it must be looked for first.
    let is_leaving = |broker: &Broker| {
        broker.metadata.namespace == queue.metadata.namespace
            && former::owning_queue(broker) == Some(&*key.name)
            && former::has_served(broker)
    };
    if let Some(broker) = context.brokers.filter(is_leaving).pop() {
        return Ok(Some(broker.name_any()));
    }
    let kept = ListParams::default().labels(&format!("{VOLUME}={KEPT}"));
    let claims = context.api::<PersistentVolumeClaim>(&key.namespace).list(&kept).await?;
    let is_left = |claim: &&PersistentVolumeClaim| {
        !is_deleting(*claim)
            && claim.spec.as_ref().is_some_and(|spec| spec.volume_name.is_some())
            && Former::read(claim).is_some_and(|former| former.is_of(Some(&key.name)))
    };
    let brokers = claims.iter().filter(is_left).filter_map(|claim| claim.labels().get(INSTANCE));
    Ok(brokers.min_by_key(|name| **name != queue.own_broker_name()).cloned())
}

/// Why a Queue does not take back or adopt the queue that its declaration would change.
pub(super) fn hold(context: &Context, queue: &InForce<Queue>, stock: &QueueDetails) -> Option<Verdict> {
    // A former Queue that went without a withdrawal is still the owner. A handover has checked its successor.
    if was_declared(queue) || queue.is_renaming() {
        return None;
    }
    // A time that somebody wrote has its grace period. The deletion policy was the former object's, and has been carried out.
    let (had, mut former) = (&stock.attributes.settings, queue.spec.definition.clone());
    if queue.leaves_out("retentionSeconds") {
        former.settings.retention_seconds = had.retention_seconds;
    }
    if queue.leaves_out("rewindSeconds") {
        former.settings.rewind_seconds = had.rewind_seconds;
    }
    former.dead_letter = stock.dead_letter.clone().map(|policy| DeadLetter {
        queue_ref: QueueRef { name: policy.queue.unwrap_or_default() },
        max_receive_count: policy.max_receive_count,
        max_time_to_live_seconds: policy.max_time_to_live_seconds,
    });
    if let Err(held) =
        consent::check_take_back("Queue", (&json!(former), &BTreeSet::new()), &json!(queue.spec), queue)
    {
        let detail = format!("compared with the queue that it takes over, the spec {held}");
        return Some(Verdict::user_error(Reason::ConsentRequired, detail));
    }
    // A new Queue is declared without a dead-letter queue that is missing, which would remove the policy in force.
    let rule = queue.spec.definition.dead_letter.as_ref().filter(|_| stock.dead_letter.is_some())?;
    let target = Key::new(Key::of(queue).namespace, &*rule.queue_ref.name);
    let detail = format!("the queue is taken over when its dead-letter Queue {target} is ready");
    let is_ready =
        context.queues.get(&target).is_some_and(|target| was_declared(&target) && !is_deleting(&target));
    (!is_ready).then(|| Verdict::waiting(Reason::DeadLetterQueueMissing, detail))
}
