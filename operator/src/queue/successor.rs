//! Which Queue takes over from a deleted one, and when.

use cmq_admin::HandoverKind;
use cmq_crds::annotation::BROKER_NAME;
use cmq_crds::queue::Queue;

use super::inheritance;
use crate::consent::InForce;
use crate::context::Context;
use crate::queue_state::{Home, broker_of, was_declared};
use crate::reason::Reason;
use crate::reconcile::is_deleting;
use crate::succession::{self, Lineage, Renamable};
use crate::verdict::Verdict;
use crate::wakes::Key;
use crate::{default_broker, finalizer, topics};

impl Renamable for Queue {
    fn is_declared(&self) -> bool {
        was_declared(self)
    }

    fn is_renaming(&self) -> bool {
        self.status.as_ref().is_some_and(|status| status.renaming)
    }

    fn set_renaming(&mut self, is_renaming: bool, _: Option<&Self>) {
        self.status.get_or_insert_default().renaming = is_renaming;
    }

    /// A Queue with a source is a new queue. Only a handover that has begun goes on.
    fn may_succeed(&self) -> bool {
        self.spec.definition.source.is_none() || (self.is_renaming() && finalizer::is_set(self))
    }

    fn declared_on(&self) -> Option<Key> {
        Some(broker_of(self))
    }

    fn namesakes(&self, context: &Context) -> Vec<InForce<Self>> {
        let key = Key::of(self);
        let rivals = context.neighbours.of_wire_name(&broker_of(self), self.wire_name());
        let rivals = rivals.iter().filter(|(rival, _)| rival.namespace == key.namespace && *rival != key);
        let mut all = Vec::from_iter(rivals.filter_map(|(rival, _)| context.queues.get(rival)));
        all.extend(inheritance::namesakes(context, self));
        all
    }

    fn can_pass_to(&self, other: &Self, context: &Context) -> bool {
        // A Queue that differs in what cannot change is meant to replace the queue.
        let scope = |queue: &Queue| queue.spec.definition.fifo.as_ref().map(|fifo| fifo.deduplication_scope);
        scope(self) == scope(other)
            && match (Home::of(self), Home::of(other)) {
                (Home::Own(broker), Home::Own(wanted)) => {
                    inheritance::is_possible(context, self)
                        && (wanted == broker || inheritance::is_unassigned(context, other))
                }
                (Home::Own(_), Home::Shared(_)) => false,
                (Home::Shared(broker), Home::Own(_)) => inheritance::owns(context, other, &broker),
                (Home::Shared(_), Home::Shared(_)) => true,
            }
    }

    fn unplaced_successor(&self, context: &Context) -> Option<Key> {
        default_broker::successor(self, context)
    }
}

/// Whether a Queue can have a successor.
pub(super) fn is_possible(context: &Context, queue: &Queue) -> bool {
    was_declared(queue) && (!Home::of(queue).is_own() || inheritance::is_possible(context, queue))
}

/// Keeps a new Queue from declaring, and from creating a Broker, for as long as another Queue of its namespace has what it wants.
pub(super) fn wait(
    context: &Context,
    queue: &Queue,
    home: &Home,
    lineage: &Lineage<Queue>,
) -> Option<Verdict> {
    if let Some(invalid) = inheritance::invalid_name(queue) {
        return (!finalizer::is_set(queue)).then_some(invalid);
    }
    if was_declared(queue) {
        return None;
    }
    let has_broker =
        |other: &InForce<Queue>| home.is_own() && inheritance::owns(context, other, home.broker());
    let (holder, reason, outlook) = match lineage {
        Lineage::Inherits(holder) => {
            (holder.clone(), Reason::Renaming, "this Queue takes over when that one is deleted")
        }
        _ => (
            queue.namesakes(context).into_iter().find(has_broker)?,
            Reason::OtherQueueDeclares,
            "cannot hand its messages over",
        ),
    };
    let mut detail = format!(
        "Queue {} has the name {} on Broker {}, and {outlook}",
        Key::of(&holder),
        queue.wire_name(),
        broker_of(&holder)
    );
    if home.is_own() {
        detail += &format!("; for a separate Broker, set the annotation {BROKER_NAME} to a free name");
    }
    Some(Verdict::waiting(reason, detail))
}

/// Hands the queue over. What still refers to the old object keeps delivering, so a later wave of the sync may update it.
pub(super) async fn hand_over(
    context: &Context,
    queue: &InForce<Queue>,
    successor: &InForce<Queue>,
) -> Result<String, Verdict> {
    // A successor that is deleted already waits for the end of its handover, and its spec never takes effect.
    if !is_deleting(successor) {
        check_dead_letter_queue(context, successor)?;
        let key = Key::of(queue);
        topics::await_renames(context, |found| topics::delivers_to(found, &key))?;
    }
    succession::hand_over(context, &broker_of(queue), HandoverKind::Queue, queue, successor).await
}

fn check_dead_letter_queue(context: &Context, successor: &Queue) -> Result<(), Verdict> {
    let next = Key::of(successor);
    // A new Queue is declared without a dead-letter queue that is missing, which would remove the policy in force.
    if let Some(rule) = &successor.spec.definition.dead_letter {
        let target = Key::new(next.namespace.clone(), &*rule.queue_ref.name);
        if !context.queues.get(&target).is_some_and(|target| was_declared(&target)) {
            let detail = format!("Queue {next} takes over when its dead-letter Queue {target} is ready");
            return Err(Verdict::waiting(Reason::DeadLetterQueueMissing, detail));
        }
    }
    Ok(())
}
