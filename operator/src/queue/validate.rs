//! What can be wrong with a Queue that its schema cannot say: its relations to other objects. Pure.

use cmq_crds::queue::Queue;
use cmq_model::queue::DEAD_LETTER_SOURCES_MAX;

use super::dereference::World;
use crate::finalizer;
use crate::neighbours::Facts;
use crate::queue_state::{Home, broker_of, is_on_broker, was_declared};
use crate::reason::Reason;
use crate::verdict::Verdict;
use crate::wakes::Key;

/// Whether the dead-letter rule is declared with the queue.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum DeadLetters {
    /// As the spec says, which may be not at all.
    AsDeclared,
    /// Not yet: the object that it refers to does not exist.
    Missing(Key),
}

/// Checks a Queue against its surroundings.
///
/// # Errors
/// What keeps it from being declared.
pub(super) fn validate(queue: &Queue, home: &Home, world: &World) -> Result<DeadLetters, Verdict> {
    // The rivals of a Queue with its own Broker wait for the one that it is yet to make.
    if let Home::Shared(broker) = home {
        shared_broker(queue, broker, world)?;
        wire_name(queue, broker, world)?;
    }
    dead_letters(queue, world)
}

fn shared_broker(queue: &Queue, broker: &Key, world: &World) -> Result<(), Verdict> {
    if world.broker.is_none() {
        let detail = if world.broker_in_scope {
            format!("Broker {broker} does not exist")
        } else {
            format!("Broker {broker} is in a namespace that the operator does not watch")
        };
        return Err(Verdict::waiting(Reason::BrokerNotFound, detail));
    }
    // One that is there already holds the other up; one more would do so for ever.
    if world.broker_goes && !finalizer::is_set(queue) {
        let detail = format!(
            "Broker {broker} is deleted together with the Queue that made it, which is being deleted"
        );
        return Err(Verdict::waiting(Reason::BrokerDeleting, detail));
    }
    if !world.is_admitted {
        let namespace = Key::of(queue).namespace;
        return Err(Verdict::user_error(
            Reason::NamespaceNotAllowed,
            format!("Broker {broker} does not serve objects of namespace {namespace}"),
        ));
    }
    Ok(())
}

/// Of objects that want one name the broker keeps the one that has it; of several that do not have it yet the oldest goes
/// first, unless it may never get there.
fn wire_name(queue: &Queue, broker: &Key, world: &World) -> Result<(), Verdict> {
    let own = (queue.metadata.creation_timestamp.as_ref().map(|time| time.0), Key::of(queue));
    let declared = is_on_broker(queue);
    let first = |(key, rival): &&(Key, Facts)| match rival.deleting {
        true => rival.bound && key.namespace == own.1.namespace && !was_declared(queue),
        false => rival.declared || (!rival.stalled && (rival.created, key) < (own.0, &own.1)),
    };
    let Some((rival, _)) = world.rivals.iter().find(first).filter(|_| !declared) else { return Ok(()) };
    let has_name = format!("has the name {} on Broker {broker}", queue.wire_name());
    // In one namespace this may be the first half of a correct change. What other teams have is not told.
    Err(match rival.namespace == own.1.namespace {
        true => Verdict::waiting(Reason::OtherQueueDeclares, format!("Queue {rival} {has_name}")),
        false => Verdict::user_error(
            Reason::OtherQueueDeclares,
            format!("a Queue of another namespace {has_name}"),
        ),
    })
}

fn dead_letters(queue: &Queue, world: &World) -> Result<DeadLetters, Verdict> {
    let Some(rule) = &queue.spec.definition.dead_letter else { return Ok(DeadLetters::AsDeclared) };
    let key = Key::of(queue);
    let name = Key::new(key.namespace.clone(), rule.queue_ref.name.clone());
    let Some(target) = &world.target else { return Ok(DeadLetters::Missing(name)) };
    let refuse = |reason, detail: String| Err(Verdict::user_error(reason, detail));
    let broker = broker_of(queue);
    if target.broker != broker {
        let detail = format!("Queue {name} is on Broker {}, this one on {broker}", target.broker);
        // A new Queue with a Broker of its own may yet inherit this one.
        if target.own_broker && !target.declared {
            return Err(Verdict::waiting(Reason::DeadLetterOnOtherBroker, detail));
        }
        return refuse(Reason::DeadLetterOnOtherBroker, detail);
    }
    if world.is_in_cycle {
        return refuse(Reason::DeadLetterCycle, format!("the dead letters of Queue {name} come here"));
    }
    if target.fifo != queue.spec.definition.fifo.is_some() {
        let kind = |fifo| if fifo { "FIFO" } else { "a standard queue" };
        let detail = format!("Queue {name} is {}, this one is {}", kind(target.fifo), kind(!target.fifo));
        return refuse(Reason::DeadLetterTypeMismatch, detail);
    }
    let own = (!is_on_broker(queue), queue.metadata.creation_timestamp.as_ref().map(|time| time.0), &key);
    let before =
        |(key, fellow): &&(Key, Facts)| !fellow.deleting && (!fellow.declared, fellow.created, key) < own;
    if world.fellows.iter().filter(before).count() >= usize::from(DEAD_LETTER_SOURCES_MAX) {
        let detail = format!("Queue {name} serves {DEAD_LETTER_SOURCES_MAX} queues already");
        return refuse(Reason::DeadLetterSources, detail);
    }
    Ok(DeadLetters::AsDeclared)
}

#[cfg(test)]
mod tests;
