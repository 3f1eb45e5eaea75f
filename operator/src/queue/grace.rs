//! A shorter retention or rewind window that would drop messages waits for a grace period, as it does in a broker with `--manifests`.
//!
//! The deadlines are in memory. A restart of the operator begins them anew, so its downtime never uses up a grace period.

use std::collections::HashMap;
use std::time::Duration;

use cmq_admin::names::qualify;
use cmq_admin::{Realm, Shortening};
use cmq_crds::annotation::ALLOW_REMOVAL;
use cmq_crds::current::{Broker, Queue};
use parking_lot::Mutex;
use tokio::time::Instant;

use super::{declare, status};
use crate::admin::{CallError, QueueStock};
use crate::consent::InForce;
use crate::context::Context;
use crate::queue_state::broker_of;
use crate::reason::AnyReason;
use crate::verdict::Verdict;
use crate::wakes::Key;
use crate::{broker_state, finalizer, labels};

/// How long such a change waits.
const PERIOD: Duration = Duration::from_secs(600);

/// The change that waits for each Queue, and when its grace period ends. Bounded by the number of Queues.
#[derive(Debug, Default)]
pub(crate) struct Deadlines(Mutex<HashMap<Key, (String, Instant)>>);

impl Deadlines {
    /// Whether a change has waited long enough. Another change of the same Queue begins anew.
    fn is_over(&self, queue: &Key, change: &str) -> bool {
        let mut all = self.0.lock();
        let known = all.get(queue).filter(|(known, _)| known == change).map(|(_, end)| *end);
        let end = known.unwrap_or_else(|| Instant::now() + PERIOD);
        all.insert(queue.clone(), (change.to_owned(), end));
        end <= Instant::now()
    }

    pub(super) fn forget(&self, queue: &Key) {
        self.0.lock().remove(queue);
    }
}

/// Keeps the broker's times in the spec in force while shorter ones have to wait, and returns the verdict that announces them.
///
/// # Errors
/// When the spec may shorten a time, and no pod says what the queue holds.
pub(super) async fn hold(
    context: &Context,
    queue: &mut InForce<Queue>,
    broker: &Broker,
) -> Result<Option<Verdict>, CallError> {
    let key = Key::of(queue);
    let stock = if may_shorten(queue, broker) { stock(context, queue, broker).await? } else { None };
    let mut losses = stock.map(|stock| losses(queue, &stock)).unwrap_or_default();
    losses.retain(|loss| !queue.consents_to(loss.field));
    let Some(messages) = losses.iter().map(|loss| loss.messages).reduce(u64::saturating_add) else {
        context.deadlines.forget(&key);
        return Ok(None);
    };
    let change = Vec::from_iter(losses.iter().map(Shortening::to_string)).join(" and ");
    let effect = format!("the spec {change}, which drops up to {messages} messages");
    if context.deadlines.is_over(&key, &change) {
        let note = format!("the grace period is over: {effect}");
        context.events.report(&*queue, AnyReason::MessagesDropped, "Declare", note).await;
        return Ok(None);
    }
    losses.iter().for_each(|loss| undo(queue, loss));
    let fields = Vec::from_iter(losses.iter().map(|loss| loss.field)).join(",");
    let detail = format!(
        "after a grace period of {} s, {effect}. To skip the wait, set the annotation {ALLOW_REMOVAL}=\"{fields}\" anew",
        PERIOD.as_secs()
    );
    Ok(Some(Verdict { reachable: Some(true), ..Verdict::waiting(AnyReason::ConsentRequired, detail) }))
}

/// Whether the broker may have the queue with longer times. A new Queue can meet one by adoption, a handover or a restore.
fn may_shorten(queue: &Queue, broker: &Broker) -> bool {
    match queue.status.as_ref().and_then(|status| status.attributes.as_ref()) {
        Some(old) => {
            queue.spec.retention_seconds < old.retention_seconds
                || queue.spec.rewind_seconds < old.rewind_seconds
        }
        None => {
            finalizer::is_set(queue)
                || labels::is_on(queue, labels::ADOPT)
                || labels::is_on(broker, labels::ADOPT)
                || broker.spec.restore.is_some()
        }
    }
}

/// The queue that a declaration of this Queue would change, as a pod that is up to date has it.
async fn stock(context: &Context, queue: &Queue, broker: &Broker) -> Result<Option<QueueStock>, CallError> {
    let key = Key::of(queue);
    let is_changed = |stock: &QueueStock| match &stock.declared_by {
        Some(by) => by.realm == Realm::Cluster && Key::new(&*by.namespace, &*by.name) == key,
        None => labels::is_on(queue, labels::ADOPT) && declare::may_adopt(queue, broker),
    };
    // A queue from before `naming: PerNamespace` has kept its short name.
    let qualified =
        broker_state::is_per_namespace(broker).then(|| qualify(&key.namespace, queue.wire_name()));
    for name in qualified.as_deref().into_iter().chain([status::stored_name(queue)]) {
        if let Some(stock) = read(context, &broker_of(queue), name).await?.filter(is_changed) {
            return Ok(Some(stock));
        }
    }
    Ok(None)
}

async fn read(context: &Context, broker: &Key, name: &str) -> Result<Option<QueueStock>, CallError> {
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

/// The times that the spec shortens, and that messages depend on.
fn losses(queue: &Queue, QueueStock { attributes, counts, .. }: &QueueStock) -> Vec<Shortening> {
    let spec = &queue.spec;
    let retention =
        Shortening::of_retention(attributes.retention_seconds, spec.retention_seconds.unsigned_abs(), counts);
    let rewind = Shortening::of_rewind(attributes.rewind_seconds, spec.rewind_seconds.unsigned_abs(), counts);
    retention.into_iter().chain(rewind).filter(|loss| loss.messages > 0).collect()
}

/// Puts the old time back into the spec. A rewind window must fit into the retention, and excludes limits for message groups.
fn undo(queue: &mut Queue, loss: &Shortening) {
    let (spec, seconds) = (&mut queue.spec, i32::try_from(loss.from).unwrap_or(i32::MAX));
    spec.retention_seconds = spec.retention_seconds.max(seconds);
    if loss.field == "rewindSeconds" {
        (spec.rewind_seconds, spec.groups) = (seconds, None);
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn the_period_is_that_of_a_broker_with_manifests() {
        assert_eq!(super::PERIOD, cmq_broker::declare::GRACE_DEFAULT);
    }
}
