//! Makes a renamed object the owner of what its predecessor declared. Settings, ids and messages stay, so no call notices it.

use std::sync::Arc;

use cmq_admin::{HandoverKind, HandoverRequest};
use cmq_engine::attributes::DEAD_LETTER_SOURCES_MAX;
use cmq_engine::catalogue::{CatalogueCommand, ObjectRef, Owner, PutMode, QueueEntry, Realm};

use crate::Service;
use crate::topics::{TopicError, handover};

/// Carries out a handover between objects of the operator, and says whether an owner changed.
///
/// # Errors
/// The successor owns something else, or the broker cannot take the call now.
pub async fn hand_over(service: &Service, request: &HandoverRequest) -> Result<bool, TopicError> {
    service.catch_up().await?;
    let [from, to] = owners(request);
    match request.kind {
        HandoverKind::Queue => {
            let Some(command) = queue_command(&service.queues(), request)? else { return Ok(false) };
            service.change_catalogue(command).await?;
            tracing::info!(%from, %to, "queue changed its owner");
            Ok(true)
        }
        HandoverKind::Topic => handover::topic(&service.core, &from, to).await,
        HandoverKind::Subscription => handover::subscription(&service.core, &from, to).await,
        other => Err(TopicError::Invalid(format!("a {other:?} cannot be handed over"))),
    }
}

/// The command that hands over one of `queues`. None: the predecessor owns none of them.
///
/// # Errors
/// The successor owns another queue.
pub fn queue_command(
    queues: &[Arc<QueueEntry>],
    request: &HandoverRequest,
) -> Result<Option<CatalogueCommand>, TopicError> {
    let [from, to] = owners(request);
    let owned_by = |object: &ObjectRef| {
        queues.iter().find(|queue| queue.owner.as_ref().is_some_and(|owner| owner.object == *object))
    };
    let Some(queue) = transferable(&from, &to, owned_by)? else { return Ok(None) };
    let owner = queue.owner.clone().map(|owner| Owner { object: to, ..owner });
    Ok(Some(redeclaration(&QueueEntry { owner, ..QueueEntry::clone(queue) }, queues)))
}

/// The command that stores a declared queue with the owner and the grants that it has here. A closed one stays closed.
pub(crate) fn redeclaration(queue: &QueueEntry, queues: &[Arc<QueueEntry>]) -> CatalogueCommand {
    let target =
        queue.attributes.dead_letter.and_then(|policy| queues.iter().find(|it| it.id == policy.queue));
    let put = CatalogueCommand::Put {
        name: queue.name.clone(),
        mode: PutMode::Declare,
        attributes: queue.attributes.clone(),
        // An older engine may have stored schedules that were never in force.
        labels: queue.labels.with_schedules(queue.labels.schedules()),
        dead_letter_queue: target.map(|target| target.name.clone()),
        sources_max: DEAD_LETTER_SOURCES_MAX,
        owner: queue.owner.clone(),
        recreate_wait_ms: 0,
    };
    // A late command must neither recreate the queue, nor take another team's queue of this name.
    CatalogueCommand::IfOwned {
        owners: vec![(queue.name.clone(), queue.namespace().unwrap_or_default().into())],
        command: put.into(),
    }
}

/// What `from` owns, if `to` is free to own it.
pub(crate) fn transferable<T>(
    from: &ObjectRef,
    to: &ObjectRef,
    owned_by: impl Fn(&ObjectRef) -> Option<T>,
) -> Result<Option<T>, TopicError> {
    match (owned_by(from), owned_by(to)) {
        (Some(_), Some(_)) => Err(TopicError::Invalid(format!(
            "{}/{} is an owner already; withdraw it first",
            to.namespace, to.name
        ))),
        (owned, _) => Ok(owned),
    }
}

fn owners(request: &HandoverRequest) -> [ObjectRef; 2] {
    [&request.from, &request.to].map(|name| Realm::Cluster.object(&request.namespace, name))
}
