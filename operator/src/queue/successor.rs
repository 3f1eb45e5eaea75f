//! Which Queue takes over from a deleted one, and when.

use cmq_admin::HandoverKind;
use cmq_crds::current::Queue;

use super::inheritance;
use crate::consent::InForce;
use crate::context::Context;
use crate::queue_state::{broker_of, was_declared};
use crate::reason::AnyReason;
use crate::verdict::Verdict;
use crate::wakes::Key;
use crate::{succession, topics};

/// Whether a Queue can have a successor.
pub(super) fn is_possible(context: &Context, queue: &Queue) -> bool {
    was_declared(queue) && (!queue.has_own_broker() || inheritance::is_possible(context, queue))
}

pub(super) fn find(context: &Context, queue: &Queue) -> Option<InForce<Queue>> {
    let rivals = if queue.has_own_broker() {
        inheritance::heirs(context, queue)
    } else {
        let rivals = context.neighbours.of_wire_name(&broker_of(queue), queue.wire_name());
        rivals.iter().filter_map(|(key, _)| context.queues().get(key)).collect()
    };
    // A Queue that differs in what cannot change is meant to replace the queue.
    let scope = |queue: &Queue| queue.spec.fifo.as_ref().map(|fifo| fifo.deduplication_scope);
    let fits = |rival: &InForce<Queue>| !was_declared(rival) && scope(rival) == scope(queue);
    succession::choose(queue, rivals.into_iter().filter(fits)).filter(|_| is_possible(context, queue))
}

/// Hands the queue over as soon as no reference breaks by it. Until then the queue serves as it is.
pub(super) async fn hand_over(
    context: &Context,
    queue: &InForce<Queue>,
    successor: &InForce<Queue>,
) -> Result<String, Verdict> {
    let next = Key::of(successor);
    if let Some(subscription) = topics::delivering_to(context, &Key::of(queue)) {
        let detail = format!("Queue {next} waits for Subscription {subscription}");
        return Err(Verdict::waiting(AnyReason::RenameWaits, detail));
    }
    // A new Queue is declared without a dead-letter queue that is missing, which would remove the policy in force.
    if let Some(rule) = &successor.spec.dead_letter {
        let target = Key::new(next.namespace.clone(), &*rule.queue_ref.name);
        if !context.queues().get(&target).is_some_and(|target| was_declared(&target)) {
            let detail = format!("Queue {next} takes over when its dead-letter Queue {target} is ready");
            return Err(Verdict::waiting(AnyReason::DeadLetterQueueMissing, detail));
        }
    }
    succession::hand_over(context, &broker_of(queue), HandoverKind::Queue, queue, successor).await
}
