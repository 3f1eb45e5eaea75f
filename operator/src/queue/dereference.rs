//! Everything that a Queue refers to, read before anything is decided.

use std::sync::Arc;

use cmq_crds::broker::Broker;
use cmq_crds::queue::Queue;
use kube::ResourceExt;

use crate::broker_state;
use crate::consent::InForce;
use crate::context::Context;
use crate::namespaces::is_admitted;
use crate::neighbours::Facts;
use crate::queue_state::broker_of;
use crate::wakes::Key;

/// A Queue's surroundings.
#[derive(Clone, Debug, Default)]
pub(super) struct World {
    /// The Broker that it is on; nothing when there is none.
    pub broker: Option<Arc<Broker>>,
    /// Whether the Broker's namespace is one that the operator looks after.
    pub broker_in_scope: bool,
    /// Whether the Broker serves objects of this namespace.
    pub is_admitted: bool,
    /// Whether the Broker goes with the Queue that made it.
    pub broker_goes: bool,
    /// The dead-letter queue; nothing when there is none, or none is asked for.
    pub target: Option<Facts>,
    /// Whether the chain of dead-letter queues leads back to this Queue.
    pub is_in_cycle: bool,
    /// The other Queues whose dead letters go to the same.
    pub fellows: Vec<(Key, Facts)>,
    /// The other Queues that want the same name on the wire of the same Broker.
    pub rivals: Vec<(Key, Facts)>,
}

/// Reads the surroundings of a Queue.
///
/// # Errors
/// When the API server fails, or refuses to show the labels of the namespace and the Broker selects namespaces by label.
pub(super) async fn dereference(context: &Context, queue: &Queue) -> kube::Result<World> {
    let (key, broker_key) = (Key::of(queue), broker_of(queue));
    let broker = context.brokers.get(&broker_key).map(InForce::into_object);
    let is_admitted = match &broker {
        Some(broker) => is_admitted(&context.client, broker, &key.namespace).await?,
        None => true,
    };
    let target = queue
        .spec
        .definition
        .dead_letter
        .as_ref()
        .map(|rule| Key::new(key.namespace.clone(), rule.queue_ref.name.clone()));
    let others = |found: Vec<(Key, Facts)>| found.into_iter().filter(|(other, _)| *other != key).collect();
    let mut rivals = context.neighbours.of_wire_name(&broker_key, queue.wire_name());
    if broker.as_deref().is_some_and(broker_state::is_per_namespace) {
        rivals.retain(|(rival, _)| rival.namespace == key.namespace);
    }
    Ok(World {
        broker,
        broker_in_scope: context.settings.scope.covers(&broker_key.namespace),
        is_admitted,
        broker_goes: context.neighbours.owner_of(&broker_key).is_some_and(|(_, owner)| owner.deleting),
        target: target.as_ref().and_then(|target| context.neighbours.get(target)),
        is_in_cycle: target.as_ref().is_some_and(|target| context.neighbours.leads_to(target, &key)),
        fellows: target.map(|target| others(context.neighbours.sources(&target))).unwrap_or_default(),
        rivals: others(rivals),
    })
}

/// The Broker of a Queue, if it exists and serves the Queue's namespace.
///
/// # Errors
/// As [`dereference`].
pub(super) async fn admitting_broker(
    context: &Context,
    queue: &Queue,
) -> kube::Result<Option<InForce<Broker>>> {
    let Some(broker) = context.brokers.get(&broker_of(queue)) else { return Ok(None) };
    Ok(is_admitted(&context.client, &broker, &queue.namespace().unwrap_or_default()).await?.then_some(broker))
}
