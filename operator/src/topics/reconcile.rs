//! One reconcile of a Topic or a Subscription, and when the next one is due.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future;
use kube::runtime::controller::Action;
use tokio::time::timeout;

use super::{Declarable, cleanup, is_deleting};
use crate::consent::InForce;
use crate::context::Context;
use crate::reason::AnyReason;
use crate::verdict::{GRACE, Kind, Verdict};
use crate::wakes::Key;
use crate::{apply, finalizer, labels, namespaces, retry, succession, watch};

/// Time limit of a reconcile: enough to try every pod of a Broker.
const TIME_MAX: Duration = Duration::from_secs(120);
/// Interval, before jitter, for what no watch reports: Secrets, labels of namespaces, the state of a broker.
const POLL: Duration = Duration::from_secs(30);

/// Never fails: errors go to the status, the log and the metrics, and cause a retry.
pub(super) async fn reconcile<K: Declarable>(
    object: Arc<InForce<K>>,
    context: Arc<Context>,
) -> Result<Action, Infallible> {
    let timer = context.metrics.reconcile(K::LABEL);
    let (cause, error) = match timeout(TIME_MAX, try_reconcile::<K>(&object, &context)).await {
        Ok(Ok(action)) => {
            timer.done();
            return Ok(action);
        }
        Ok(Err(error)) => ("api", error.to_string()),
        Err(elapsed) => ("timeout", elapsed.to_string()),
    };
    timer.failed(cause);
    let key = Key::of(&*object);
    tracing::warn!(kind = K::LABEL, object = %key, error, "reconcile failed; retrying");
    Ok(Action::requeue(K::tracked(&context).failures().note(&key).backoff()))
}

async fn try_reconcile<K: Declarable>(cached: &K, context: &Context) -> kube::Result<Action> {
    // Before all kinds are listed, a reference would be reported as missing.
    let _ =
        future::join3(context.brokers().filled(), context.queues().filled(), context.pubsub.synced()).await;
    // The status records where to withdraw the object, so a stale copy must not overwrite it.
    let Some(mut object) = watch::current(&context.client, cached).await? else {
        return Ok(Action::await_change());
    };
    if let Some(rest) = succession::rest_of_sync(&object, context.clock.now())
        && object.was_declared()
        && !namespaces::ends(&context.client, &Key::of(&object).namespace).await?
    {
        return Ok(Action::requeue(rest));
    }
    let outcome = if is_deleting(&object) {
        match finalize(&mut object, context).await {
            Ok(()) => return Ok(Action::await_change()),
            Err(verdict) => Err(verdict),
        }
    } else if labels::is_paused(&object) {
        Err(Verdict::paused())
    } else {
        K::declare(&mut object, context).await.and_then(|row| object.pending_consent().map_or(Ok(row), Err))
    };
    let binding = K::keep_binding(&object, context, outcome.as_ref().ok()).await?;
    write_status(&object, context, &object.next_status(context, &outcome, &binding)).await?;
    Ok(Action::requeue(next_delay(&*object, context, outcome.err().or(binding.trouble))))
}

/// Withdraws an object that is being deleted, and removes its finalizer.
async fn finalize<K: Declarable>(object: &mut InForce<K>, context: &Context) -> Result<(), Verdict> {
    if !finalizer::is_set(object) {
        return Ok(());
    }
    let (reason, note) = match cleanup::withdraw(context, object).await {
        Ok(released) => released,
        Err(verdict) => {
            // An object that is still in use follows its spec, so its owner can revoke access or correct the target meanwhile.
            if cleanup::is_in_use(&verdict)
                && !labels::is_paused(object)
                && let Err(refused) = K::declare(object, context).await
                && verdict.reason == AnyReason::Draining
                && refused.kind != Kind::Failing
            {
                let detail = format!("{}; an earlier spec is in force: {}", verdict.detail, refused.detail);
                return Err(Verdict::waiting(AnyReason::Draining, detail));
            }
            return Err(verdict);
        }
    };
    let key = Key::of(object);
    // The event comes first: after a failure below, the next withdrawal finds nothing, and cannot say what was dropped.
    tracing::info!(kind = K::LABEL, object = %key, %reason, "{note}");
    context.events.report(object, reason, "Delete", note).await;
    finalizer::take(&context.api::<K>(&key.namespace), object).await?;
    // The Broker's own deletion may have waited for this object.
    let broker = object.bound_broker().and_then(|broker| context.brokers().get(&broker));
    if let Some(broker) = broker.as_deref().filter(|broker| is_deleting(*broker)) {
        context.wake_broker(Key::of(broker));
    }
    Ok(())
}

async fn write_status<K: Declarable>(
    object: &InForce<K>,
    context: &Context,
    status: &K::Status,
) -> kube::Result<()> {
    if object.status() == Some(status) && object.is_recorded() {
        return Ok(());
    }
    let (before, after) = (object.status().map(K::conditions).unwrap_or_default(), K::conditions(status));
    if let Some(ready) = after.first()
        && before.iter().all(|old| old.reason != ready.reason)
    {
        let (reason, detail) = (&ready.reason, &ready.message);
        tracing::info!(kind = K::LABEL, object = %Key::of(object), reason, detail, "the status changed");
    }
    context.events.troubles(object, before, after).await;
    apply::write_status(&context.client, object, status).await
}

fn next_delay<K: Declarable>(object: &K, context: &Context, verdict: Option<Verdict>) -> Duration {
    let verdict = verdict.unwrap_or_else(Verdict::settled);
    match (verdict.kind, verdict.count(K::tracked(context).failures(), &Key::of(object))) {
        (Kind::Failing, Some(failing)) => failing.backoff().min(retry::jittered(POLL)),
        (Kind::Down, Some(down)) if down.since.elapsed() < GRACE => {
            GRACE.saturating_sub(down.since.elapsed())
        }
        (Kind::Settled, _) if !object.reads_secrets() => retry::jittered(retry::SETTLED),
        _ => retry::jittered(POLL),
    }
}
