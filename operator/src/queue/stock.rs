//! What the broker holds for a Queue, read before a change that may drop it.

use cmq_admin::Realm;
use cmq_admin::names::qualify;
use cmq_crds::broker::Broker;
use cmq_crds::queue::Queue;

use super::{declare, status};
use crate::admin::{CallError, QueueDetails};
use crate::context::Context;
use crate::queue_state::broker_of;
use crate::wakes::Key;
use crate::{broker_state, labels};

/// The queue that a declaration of this Queue would change, as a pod that is up to date has it.
pub(super) async fn find(
    context: &Context,
    queue: &Queue,
    broker: &Broker,
    namespace_uid: Option<&str>,
) -> Result<Option<QueueDetails>, CallError> {
    let (key, has_own_names) = (Key::of(queue), broker_state::is_per_namespace(broker));
    let is_taken_back = |stock: &QueueDetails| {
        // With names of its own, a team also gets what was retained before brokers recorded the declarer.
        stock.former_declarer.as_ref().map_or(
            has_own_names && stock.name.starts_with(&qualify(&key.namespace, "")),
            |former| {
                Some(&*former.namespace_uid) == namespace_uid && (has_own_names || *former.name == *key.name)
            },
        )
    };
    let is_changed = |stock: &QueueDetails| match &stock.declared_by {
        Some(by) => by.realm == Realm::Cluster && Key::new(&*by.namespace, &*by.name) == key,
        None => {
            is_taken_back(stock) || labels::is_on(queue, labels::ADOPT) && declare::may_adopt(queue, broker)
        }
    };
    // A queue from before `naming: PerNamespace` has kept its short name.
    let qualified = has_own_names.then(|| qualify(&key.namespace, queue.wire_name()));
    for name in qualified.as_deref().into_iter().chain([status::stored_name(queue)]) {
        if let Some(stock) = read(context, &broker_of(queue), name).await?.filter(is_changed) {
            return Ok(Some(stock));
        }
    }
    Ok(None)
}

/// The queue of a stored name.
pub(super) async fn read(
    context: &Context,
    broker: &Key,
    name: &str,
) -> Result<Option<QueueDetails>, CallError> {
    let mut failure =
        CallError::Unreachable { pod: format!("Broker {broker}"), problem: "no pod is ready".into() };
    for pod in context.pods(broker).await? {
        let answer = match context.connector.info(&pod).await {
            // A pod that is cut off from the others has old counts.
            Ok(info) if !info.ready => continue,
            Ok(_) => context.connector.queue(&pod, name).await,
            Err(error) => Err(error),
        };
        match answer {
            Ok(stock) => return Ok(Some(stock)),
            Err(CallError::Refused { status: 404, .. }) => return Ok(None),
            Err(error) => failure = error,
        }
    }
    context.call_failed(broker, &failure);
    Err(failure)
}
