//! Renames. Kubernetes has none: one object is deleted, and another is created that declares the same thing.
//!
//! Instead of withdrawing, the predecessor then hands over what it declared. The successor's next reconcile finds it as its own.

use std::time::Duration;

use cmq_admin::{HandoverKind, HandoverRequest};
use jiff::Timestamp;
use kube::{Resource, ResourceExt};
use serde::Serialize;

use crate::admin::CallError;
use crate::consent::{self, InForce};
use crate::context::Context;
use crate::reason::AnyReason;
use crate::verdict::Verdict;
use crate::wakes::Key;
use crate::watch::Watchable;
use crate::{finalizer, naming};

/// How long a deletion waits for the other changes of its sync. Some tools prune before they apply, and `kubectl delete -f` goes in
/// the order of the file.
const SAME_SYNC: Duration = Duration::from_secs(5);

/// How much longer a deleted object waits for the other changes of its sync.
pub(crate) fn rest_of_sync(object: &impl Resource, now: Timestamp) -> Option<Duration> {
    let age = now.duration_since(object.meta().deletion_timestamp.as_ref()?.0).unsigned_abs();
    SAME_SYNC.checked_sub(age).filter(|rest| !rest.is_zero())
}

/// Whether the sync that created an object may still delete another.
pub(crate) fn is_new(object: &impl Resource, now: Timestamp) -> bool {
    object
        .creation_timestamp()
        .is_some_and(|created| now.duration_since(created.0).unsigned_abs() < SAME_SYNC)
}

/// The successor among undeclared objects that want what `predecessor` has: the oldest one that stays in its namespace.
pub(crate) fn choose<K: Watchable>(
    predecessor: &K,
    candidates: impl IntoIterator<Item = InForce<K>>,
) -> Option<InForce<K>> {
    let stays = |found: &InForce<K>| {
        found.meta().deletion_timestamp.is_none() && found.namespace() == predecessor.namespace()
    };
    candidates.into_iter().filter(stays).min_by_key(|found| (found.creation_timestamp(), found.name_any()))
}

/// Makes `successor` the owner on a Broker, and returns the note for an event.
pub(crate) async fn hand_over<K: Watchable + Serialize>(
    context: &Context,
    broker: &Key,
    kind: HandoverKind,
    predecessor: &InForce<K>,
    successor: &InForce<K>,
) -> Result<String, Verdict> {
    consent::check_successor(predecessor, successor)
        .map_err(|detail| Verdict::waiting(AnyReason::ConsentRequired, detail))?;
    // A successor that has to wait would leave programs without their binding.
    if matches!(kind, HandoverKind::Queue | HandoverKind::Topic)
        && let Some(broker) = context.brokers().get(broker)
        && let Some(verdict) = naming::pending_rollout(context, &broker).await?
    {
        return Err(verdict);
    }
    let (from, to) = (Key::of(predecessor), Key::of(successor));
    finalizer::put(&context.api::<K>(&to.namespace), successor).await?;
    let request = HandoverRequest::new(kind, &from.namespace, &from.name, &to.name);
    let mut verdict = Verdict::waiting(AnyReason::BrokerNotReady, "");
    for pod in context.pods(broker).await? {
        verdict = match context.connector.hand_over(&pod, &request).await {
            Ok(_) => return Ok(format!("{kind:?} {to} takes over, with all messages")),
            Err(CallError::Refused { status: 404, .. }) => {
                Verdict::waiting(AnyReason::RenameUnsupported, format!("{kind:?} {to} cannot take over yet"))
            }
            Err(error) => {
                context.call_failed(broker, &error);
                error.into()
            }
        };
    }
    Err(verdict)
}
