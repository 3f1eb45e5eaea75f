//! The Broker of a Queue with pods of its own: an object like any other, which the Queue owns and keeps as its spec says.

use std::sync::Arc;

use cmq_crds::annotation::{ALLOW_REMOVAL, BROKER_NAME};
use cmq_crds::broker::storage::VolumeDeletionPolicy;
use cmq_crds::broker::{Broker, BrokerSpec};
use cmq_crds::queue::Queue;
use kube::api::{Patch, PatchParams};
use kube::{Resource, ResourceExt};
use serde_json::json;

use super::drift;
use crate::apply::{self, ApplyError};
use crate::broker::{former, shards};
use crate::context::Context;
use crate::labels::{
    ADOPT, FIELD_MANAGER, FINISH_UPGRADE, FORCE_NEW_CLUSTER, MAY_ADOPT, PAUSE_MANAGER, PAUSED, RECONCILE_AT,
    REPLACE_VOLUME, RESTART_AT, ROTATE_CERTIFICATES, is_on, is_paused,
};
use crate::reason::Reason;
use crate::verdict::{ChildError, Verdict};
use crate::{common_metadata, namespaces};

/// Orders to the Broker that may be given on its Queue, where users and their tools keep what they want.
const PASSED_ON: [&str; 9] = [
    ADOPT,
    // The Broker asks for consent only when it takes over volumes. Its spec is reviewed as a part of the Queue.
    ALLOW_REMOVAL,
    FORCE_NEW_CLUSTER,
    FINISH_UPGRADE,
    MAY_ADOPT,
    RECONCILE_AT,
    REPLACE_VOLUME,
    RESTART_AT,
    ROTATE_CERTIFICATES,
];

/// The Broker as the Queue wants it, given the one that is there. Pure.
fn build(queue: &Queue, wanted: &BrokerSpec, present: Option<&Broker>) -> Broker {
    // Pods beyond the replication factor add room only by shards of their own, and shards never shrink.
    let for_room = if wanted.replicas > wanted.effective_replication_factor() { wanted.replicas } else { 0 };
    let shards = wanted.shards.max(for_room).max(present.map_or(0, |broker| broker.spec.shards));
    let mut broker = Broker::new(&queue.own_broker_name(), BrokerSpec { shards, ..wanted.clone() });
    broker.metadata.namespace = queue.namespace();
    broker.metadata.labels = Some(crate::labels::of_children(&broker.name_any()));
    // No empty map: applying one claims the map itself, which is another write whenever somebody else has emptied and filled it.
    for (name, value) in PASSED_ON.into_iter().filter_map(|name| queue.annotations().get_key_value(name)) {
        broker.annotations_mut().insert(name.clone(), value.clone());
    }
    common_metadata::add(wanted, &mut broker.metadata);
    broker
}

/// Makes the Broker of a Queue with pods of its own what it should be.
///
/// # Errors
/// A verdict when the name is taken by a Broker of somebody else, or the API server refuses the Broker; else what it says.
pub(super) async fn apply(context: &Context, queue: &Queue) -> Result<Option<Arc<Broker>>, ChildError> {
    let Some(wanted) = &queue.own_broker_spec() else { return Ok(None) };
    share_spec(context, queue).await?;
    let brokers = context.api::<Broker>(&queue.namespace().unwrap_or_default());
    let present = brokers.get_opt(&queue.own_broker_name()).await?;
    let is_leaving = present.as_ref().is_some_and(|broker| broker.metadata.deletion_timestamp.is_some());
    let is_former =
        |broker: &&Broker| !is_own(queue, broker) && former::owning_queue(broker) == Some(&*queue.name_any());
    if let Some(leaving) = present.as_ref().filter(is_former) {
        let waits = || {
            Verdict::waiting(
                Reason::Starting,
                format!("the former Broker {} is about to end", leaving.name_any()),
            )
        };
        let lacking = former::check_heir(leaving, wanted, queue).err();
        return Err(ChildError::Verdict(
            lacking.map_or_else(waits, |it| Verdict::user_error(Reason::ConsentRequired, it)),
        ));
    }
    let present = present.filter(|broker| is_own(queue, broker));
    let desired = build(queue, wanted, present.as_ref());
    if present.as_ref().is_some_and(|present| shards::count(present) < desired.spec.shards) {
        shards::warn_before_adding(&context.events, queue, desired.spec.shards).await;
    }
    match apply::child(&context.client, queue, desired).await {
        Ok(broker) => {
            if let Some(before) = &present {
                drift::report(&context.events, queue, before, &broker).await;
            }
            Ok(Some(Arc::new(broker)))
        }
        Err(error @ ApplyError::Leaving { .. }) => {
            Err(ChildError::Verdict(Verdict::waiting(Reason::BrokerDeleting, error.to_string())))
        }
        Err(error @ ApplyError::NotOurs { .. }) if is_leaving => {
            Err(ChildError::Verdict(Verdict::waiting(Reason::BrokerDeleting, error.to_string())))
        }
        Err(error @ ApplyError::NotOurs { .. }) => {
            let detail =
                format!("{error}; the annotation {BROKER_NAME} gives this Queue's Broker another name");
            Err(ChildError::Verdict(Verdict::user_error(Reason::NameConflict, detail)))
        }
        Err(ApplyError::Api(error)) => Err(ChildError::of_write(error)),
    }
}

/// Pauses its own Broker with a Queue, and ends that. A manager of its own leaves all else as it is, also a pause that a user set there.
///
/// # Errors
/// As the API server says.
pub(super) async fn pass_on_pause(
    context: &Context,
    queue: &Queue,
    broker: Option<&Broker>,
) -> kube::Result<()> {
    let Some(broker) =
        broker.filter(|broker| is_paused(*broker) != is_paused(queue) && is_own(queue, broker))
    else {
        return Ok(());
    };
    let mut pause = json!({
        "apiVersion": Broker::api_version(&()),
        "kind": Broker::kind(&()),
        "metadata": { "name": broker.name_any(), "uid": broker.uid() },
    });
    if is_paused(queue) {
        pause["metadata"]["annotations"] = json!({ PAUSED: "true" });
    }
    let brokers = context.api::<Broker>(&queue.namespace().unwrap_or_default());
    let parameters = PatchParams::apply(PAUSE_MANAGER).force();
    brokers.patch(&broker.name_any(), &parameters, &Patch::Apply(pause)).await.map(drop)
}

/// Tells its own Broker that the volumes stay, if the Queue says so. Only this field, so that it gets there even if the Queue is paused,
/// or the rest of its spec is refused.
///
/// # Errors
/// As the API server says, unless the volumes go with the namespace anyway.
pub(super) async fn pass_on_retain(context: &Context, queue: &Queue) -> kube::Result<()> {
    let retains = |spec: &BrokerSpec| spec.storage.deletion_policy == VolumeDeletionPolicy::Retain;
    if !queue.own_broker_spec().as_ref().is_some_and(retains) {
        return Ok(());
    }
    let (namespace, name) = (queue.namespace().unwrap_or_default(), queue.own_broker_name());
    let brokers = context.api::<Broker>(&namespace);
    let present = brokers.get_opt(&name).await?;
    let Some(broker) = present.filter(|broker| is_own(queue, broker) && !retains(&broker.spec)) else {
        return Ok(());
    };
    let retain = json!({
        "metadata": { "uid": broker.uid() },
        "spec": { "storage": { "deletionPolicy": VolumeDeletionPolicy::Retain } },
    });
    match apply::merge(&brokers, &name, retain).await {
        Err(error) if !namespaces::ends(&context.client, &namespace).await? => Err(error),
        _ => Ok(()),
    }
}

/// Whether volumes that go with a Queue may hold messages, also while no pod serves. Pure.
pub(super) fn may_have_data(queue: &Queue, broker: Option<&Broker>) -> bool {
    let has_data = |broker: &Broker| is_on(broker, ADOPT) || former::has_served(broker);
    is_on(queue, ADOPT) || broker.is_some_and(|broker| is_own(queue, broker) && has_data(broker))
}

pub(super) fn is_own(queue: &Queue, broker: &Broker) -> bool {
    apply::owned(&broker.metadata, "Broker", &apply::owner_reference(queue)).is_ok()
}

/// Becomes a second owner of a map under `spec.broker`, and of no value in it. A user who changes from plain to server-side apply
/// gives up all defaults that the API server filled in. If nothing stays of `broker: {}`, the server makes a null of it and refuses that.
///
/// In a Queue without `spec.broker` this also makes the API server fill in the defaults, which the scale subresource reads.
async fn share_spec(context: &Context, queue: &Queue) -> kube::Result<()> {
    let share = json!({
        "apiVersion": Queue::api_version(&()),
        "kind": Queue::kind(&()),
        "metadata": { "name": queue.name_any(), "uid": queue.uid() },
        "spec": { "broker": { "resources": {} } },
    });
    let parameters = PatchParams::apply(FIELD_MANAGER);
    match super::api(queue, context).patch(&queue.name_any(), &parameters, &Patch::Apply(share)).await {
        // The queue works without it.
        Err(error) if Reason::of_refusal(&error).is_some() => Ok(()),
        result => result.map(drop),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixtures;

    #[test]
    fn pods_beyond_the_factor_get_shards_and_these_stay() {
        for (what, wanted, present, expected) in [
            ("three pods", json!({ "replicas": 3 }), None, 1),
            ("new with four", json!({ "replicas": 4 }), None, 4),
            ("scaled up", json!({ "replicas": 5 }), Some(1), 5),
            ("all pods store all", json!({ "replicas": 5, "replicationFactor": 5 }), Some(1), 1),
            ("more are asked for", json!({ "replicas": 5, "shards": 8 }), Some(5), 8),
            ("scaled down", json!({ "replicas": 3 }), Some(5), 5),
        ] {
            let queue = fixtures::queue("orders", 0, json!({ "broker": wanted }));
            let present = present.map(|shards| {
                let mut broker = fixtures::broker("orders");
                broker.spec.shards = shards;
                broker
            });
            let broker = build(&queue, queue.spec.broker.as_ref().unwrap(), present.as_ref());
            assert_eq!(broker.spec.shards, expected, "{what}");
        }
    }
}
