//! The reconcile loop of the kinds that are declared on a broker: Queue, Topic and Subscription.
//!
//! A reconcile prepares, then takes one of three ways: it deletes, pauses or declares. Each way ends in [`write_status`], and says when
//! the next reconcile is due. [`Declarable`] supplies the steps of a kind; the rules of the loop are the same for all.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use futures_util::{StreamExt, future};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition;
use kube::runtime::controller::{Action, Config, Controller};
use kube::runtime::watcher::Event;
use serde::Serialize;
use tokio::time::timeout;

use crate::condition::State;
use crate::consent::InForce;
use crate::context::Context;
use crate::reason::Reason;
use crate::retry::{self, Failures};
use crate::succession::{Lineage, Renamable};
use crate::verdict::Verdict;
use crate::wakes::{Key, Wakes};
use crate::watch::{self, Cache};
use crate::{apply, finalizer, labels};
use deletion::Cleanup;

pub(crate) mod deletion;

/// Changes of an object within this time cause one reconcile.
const DEBOUNCE: Duration = Duration::from_millis(200);

/// The result of a step. Any error of the API server ends the reconcile, which is then retried.
pub(crate) trait Step<T>: Future<Output = kube::Result<T>> + Send {}

impl<T, F: Future<Output = kube::Result<T>> + Send> Step<T> for F {}

/// A kind whose objects are declared on a broker. A step that returns a `Duration` says when the next reconcile is due.
pub(crate) trait Declarable: Renamable {
    /// The kind in metrics and logs.
    const LABEL: &str;
    /// Time limit of a reconcile.
    const TIME_MAX: Duration;
    /// Whether every reconcile reads its object from the API server. Otherwise only a deletion does, and the others trust the watch.
    const ALWAYS_READS: bool;
    type Status: Serialize + PartialEq + Send + Sync;

    /// A work queue for each part of the scope.
    fn wakes(context: &Context) -> &[Arc<Wakes>];

    fn failures(context: &Context) -> &Failures;

    fn stored_status(&self) -> Option<&Self::Status>;

    fn conditions(status: &Self::Status) -> &[Condition];

    /// Runs before anything else, on the object of the watch. `Some` ends the reconcile, and repeats it after that time.
    fn prepare(cached: &InForce<Self>, context: &Context) -> impl Step<Option<Duration>>;

    /// Puts the spec into force, and reports how far that came.
    fn declare(object: &mut InForce<Self>, lineage: &Lineage<Self>, context: &Context)
    -> impl Step<Duration>;

    /// Reports that the object is paused.
    fn pause(object: &InForce<Self>, context: &Context) -> impl Step<Duration>;

    /// Whether a deleted object could hand over to one that the same sync creates.
    fn may_be_renamed(&self, context: &Context) -> impl Step<bool>;

    /// Takes a deleted object off its broker, as far as that is possible now.
    fn withdraw(object: &InForce<Self>, lineage: &Lineage<Self>, context: &Context) -> impl Step<Cleanup>;

    /// Looks after an object whose deletion waits, and reports the `verdict` that says why.
    fn hold(
        object: &mut InForce<Self>,
        lineage: &Lineage<Self>,
        context: &Context,
        verdict: Verdict,
    ) -> impl Step<Duration>;

    /// Wakes the objects that waited for this one to lose its finalizer.
    fn released(&self, context: &Context);

    /// Shows an error of the API server in the status, and changes nothing else. `object` may be the one of the watch.
    fn report_error(object: &InForce<Self>, context: &Context, verdict: Verdict) -> impl Step<Duration>;

    /// Publishes the Events for a change of the status outside its conditions.
    fn announce(&self, _: &Context, _: &Self::Status) -> impl Future<Output = ()> + Send {
        future::ready(())
    }
}

/// Runs a controller for each part of the scope until `stop`, then ends once running reconciles have ended.
///
/// Each has up to `concurrency` reconciles at once, and shows the events of its watch to the function that `observer` makes for its part.
pub(crate) async fn run<K: Declarable, F: FnMut(&Event<InForce<K>>) + Send + 'static>(
    context: &Arc<Context>,
    cache: &Cache<K>,
    concurrency: u16,
    observer: impl Fn(Option<&str>) -> F,
    stop: impl Future<Output = ()> + Clone + Send + Sync + 'static,
) {
    let parts = context.settings.scope.parts().into_iter().zip(cache.feeds()).zip(K::wakes(context));
    let controllers = Vec::from_iter(parts.map(|((part, feed), wakes)| {
        let (store, watching, mut observe) = (feed.store(), context.clone(), observer(part));
        let objects = feed.watch(&context.client, part, move |event| {
            // An object without a finalizer is deleted without another reconcile, so its entry would stay for ever.
            if let Event::Delete(object) = event {
                K::failures(&watching).forget(&Key::of(object));
                deletion::note_silence(object, &watching, false);
            }
            observe(event);
        });
        Controller::for_stream(objects, store)
            .reconcile_on(wakes.clone().stream())
            .with_config(Config::default().concurrency(concurrency).debounce(DEBOUNCE))
            .graceful_shutdown_on(stop.clone())
            .run(reconcile::<K>, |_, error, _| match *error {}, context.clone())
            .for_each(|result| {
                if let Err(error) = result {
                    tracing::debug!(kind = K::LABEL, %error, "an object was not reconciled");
                }
                future::ready(())
            })
    }));
    future::join_all(controllers).await;
}

/// Never fails: errors go to the status, the log and the metrics, and cause a retry.
async fn reconcile<K: Declarable>(
    object: Arc<InForce<K>>,
    context: Arc<Context>,
) -> Result<Action, Infallible> {
    let timer = context.metrics.reconcile(K::LABEL);
    let (key, failures) = (&Key::of(&*object), K::failures(&context));
    let error = match timeout(K::TIME_MAX, try_reconcile(&object, &context)).await {
        Ok(Ok(wait)) => {
            timer.done();
            return Ok(wait.map_or_else(Action::await_change, Action::requeue));
        }
        Ok(Err(error)) => error,
        Err(_) => {
            timer.failed("timeout");
            tracing::warn!(kind = K::LABEL, object = %key, "a reconcile took too long and was stopped");
            return Ok(Action::requeue(failures.note(key).backoff()));
        }
    };
    let failing = failures.note(key);
    if let kube::Error::Api(status) = &error
        && status.is_forbidden()
        && let Some(verdict) = Verdict::of_refusal(&error)
    {
        timer.failed("forbidden");
        tracing::warn!(kind = K::LABEL, object = %key, error = status.message, "the API server refuses a call");
        // Only its conditions keep an object from a name that another namespace had, so a report must not replace them.
        let conflicts = [Reason::OtherQueueDeclares, Reason::OtherTopicDeclares].map(Reason::as_str);
        let conditions = object.stored_status().map(K::conditions).unwrap_or_default();
        if !conditions.iter().any(|condition| conflicts.contains(&&*condition.reason))
            && let Ok(wait) = K::report_error(&object, &context, verdict).await
        {
            return Ok(Action::requeue(wait));
        }
        // Without the right to write the status, only the log tells.
        return Ok(Action::requeue(retry::FORBIDDEN));
    }
    timer.failed("api");
    tracing::warn!(kind = K::LABEL, object = %key, %error, attempts = failing.attempts, "a reconcile failed; trying again");
    Ok(Action::requeue(failing.backoff()))
}

/// Returns when the next reconcile is due; `None` if only a change of the object calls for one.
async fn try_reconcile<K: Declarable>(
    cached: &InForce<K>,
    context: &Context,
) -> kube::Result<Option<Duration>> {
    if let Some(wait) = K::prepare(cached, context).await? {
        return Ok(Some(wait));
    }
    let object = match K::ALWAYS_READS || is_deleting(cached) {
        true => watch::current::<K>(&context.client, cached).await?,
        false => Some(cached.clone()),
    };
    let Some(mut object) = object else { return Ok(None) };
    if is_deleting(&object) && !finalizer::is_set(&object) {
        K::failures(context).forget(&Key::of(&object));
        return Ok(None);
    }
    let lineage = &record_rename(&mut object, context).await?;
    if let Some(rest) = context.handovers.rest_of_sync::<K>(&object, lineage) {
        return Ok(Some(rest));
    }
    if is_deleting(&object) {
        deletion::finalize(&mut object, lineage, context).await
    } else if labels::is_paused(&object) {
        K::pause(&object, context).await.map(Some)
    } else {
        K::declare(&mut object, lineage, context).await.map(Some)
    }
}

/// Finds the lineage of an object. Writes `status.renaming` before any step relies on it, and wakes the predecessor that waits for it.
async fn record_rename<K: Declarable>(
    object: &mut InForce<K>,
    context: &Context,
) -> kube::Result<Lineage<K>> {
    let lineage = Lineage::<K>::of(object, context);
    let is_renaming = lineage.is_renaming(object, context);
    if is_renaming == object.is_renaming() {
        return Ok(lineage);
    }
    let mut recorded = object.clone();
    recorded.set_renaming(is_renaming, lineage.predecessor());
    apply::write_status(&context.client, &recorded, &recorded.stored_status()).await?;
    *object = recorded;
    if let Some(predecessor) = lineage.predecessor() {
        context.wake(K::wakes(context), Key::of(predecessor));
    }
    // The record is a part of what makes the lineage.
    Ok(Lineage::<K>::of(object, context))
}

/// Writes a status unless the object has it already, and tells of the change in the log and in Events.
pub(crate) async fn write_status<K: Declarable>(
    object: &InForce<K>,
    context: &Context,
    status: &K::Status,
) -> kube::Result<()> {
    if object.stored_status() == Some(status) && object.is_recorded() {
        return Ok(());
    }
    let (before, after) =
        (object.stored_status().map(K::conditions).unwrap_or_default(), K::conditions(status));
    // `Ready` is the first condition.
    if let Some(Condition { status, reason, message: detail, .. }) = after.first()
        && before.first().is_none_or(|old| (&old.status, &old.reason) != (status, reason))
    {
        let ready = status == State::True.as_str();
        tracing::info!(kind = K::LABEL, object = %Key::of(object), ready, reason, detail, "the status changed");
    }
    context.events.troubles(object, before, after).await;
    object.announce(context, status).await;
    apply::write_status(&context.client, object, status).await
}

pub(crate) fn is_deleting(object: &impl kube::Resource) -> bool {
    object.meta().deletion_timestamp.is_some()
}
