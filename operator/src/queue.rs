//! The controller of `Queue`.
//!
//! One look at a Queue: read what it refers to, validate, put the finalizer, make its own Broker if it has one, declare it at
//! the batcher of calls, keep its binding Secret, write the status. What is looked at again, and when, hangs on the `verdict`.

use std::sync::Arc;
use std::time::Duration;

use cmq_crds::current::{Broker, Queue, QueueStatus};
use futures_util::{StreamExt, future};
use kube::runtime::controller::{Action, Config, Controller};
use kube::runtime::watcher::Event;
use kube::{Api, ResourceExt};
use tokio::time::timeout;

use crate::binding::Standing;
use crate::condition::State;
use crate::consent::InForce;
use crate::context::Context;
use crate::queue_state::{broker_of, schedule_statuses};
use crate::reason::Reason;
use crate::verdict::{GRACE, Kind, Verdict};
use crate::wakes::Key;
use crate::watch::{self, Feed};
use crate::{apply, finalizer, labels, naming, retry, succession};
use cleanup::Cleanup;
use error::Error;
use neighbours::Part;
use status::Found;

pub mod binding;
mod cleanup;
pub(crate) mod coarse;
mod compat;
pub mod counts;
pub(crate) mod declare;
pub(crate) mod dereference;
mod drift;
pub(crate) mod error;
#[cfg(test)]
mod fixtures;
mod inheritance;
mod missed_rename;
pub mod neighbours;
mod orphans;
mod own_broker;
mod schedules;
mod status;
mod successor;
mod validate;

pub use compat::controller;
pub(crate) use status::is_open;

/// Queues looked at at once, all parts of the scope together. Most of them wait at the batcher, where the calls of one Broker become one.
const CONCURRENCY: u16 = 256;
/// Queues looked at at once in one part of the scope, however many parts there are.
const CONCURRENCY_MIN: u16 = 4;
/// Changes of an object that come so close to each other are looked at as one.
const DEBOUNCE: Duration = Duration::from_millis(200);
/// Time that one look may take.
const TIME_MAX: Duration = Duration::from_secs(60);
/// Wait at most before a broker that does not answer is asked about a queue again.
const BROKER_WAIT_MAX: Duration = Duration::from_secs(60);
/// Wait before a queue that is not empty is withdrawn again.
const NOT_EMPTY_WAIT: Duration = Duration::from_secs(30);

/// Runs until `stop`, then ends once running reconciles have ended.
pub(crate) async fn run(
    context: Arc<Context>,
    feeds: Vec<Feed<Queue>>,
    stop: impl Future<Output = ()> + Clone + Send + Sync + 'static,
) {
    let parts = context.settings.scope.parts();
    let concurrency =
        (CONCURRENCY / u16::try_from(parts.len()).unwrap_or(u16::MAX).max(1)).max(CONCURRENCY_MIN);
    let config = Config::default().concurrency(concurrency).debounce(DEBOUNCE);
    let controllers = parts.into_iter().zip(feeds).zip(&context.queue_wakes).map(|((part, feed), wakes)| {
        let (store, seen) = (feed.store(), context.clone());
        let mut listed = Part::new(part);
        let queues = feed.watch(&context.client, part, move |event| {
            // Without a finalizer, a Queue goes without a last look.
            if let Event::Delete(queue) = event {
                seen.queue_failures.forget(&Key::of(queue));
                seen.silences.forget(&Key::of(queue));
            }
            seen.tell(seen.neighbours.note_queue(&mut listed, event));
        });
        Controller::for_stream(queues, store)
            .reconcile_on(wakes.clone().stream())
            .with_config(config.clone())
            .graceful_shutdown_on(stop.clone())
            .run(reconcile, |_, error, _| match *error {}, context.clone())
            .for_each(|result| async {
                if let Err(error) = result {
                    tracing::debug!(%error, "a queue was not looked at");
                }
            })
    });
    future::select(Box::pin(future::join_all(controllers)), Box::pin(counts::keep(context.clone()))).await;
}

/// Never fails: what goes wrong is in the status of the object, in the log and in the metrics, and decides about the next look.
async fn reconcile(
    queue: Arc<InForce<Queue>>,
    context: Arc<Context>,
) -> Result<Action, std::convert::Infallible> {
    let reconcile = context.metrics.reconcile("queue");
    let key = Key::of(&*queue);
    let (namespace, name) = (&*key.namespace, &*key.name);
    // Neighbours in other namespaces, and Brokers, count only when all of them are known.
    let ready = future::try_join(context.brokers().filled(), context.queues().filled());
    let look = async {
        if ready.await.is_err() {
            return Ok(Action::requeue(retry::WAITING));
        }
        look(&queue, &context).await
    };
    let error = match timeout(TIME_MAX, look).await {
        Ok(Ok(action)) => {
            reconcile.done();
            return Ok(action);
        }
        Ok(Err(error)) => error,
        Err(_) => {
            reconcile.failed("timeout");
            tracing::warn!(namespace, name, "reconciling a queue took too long and was stopped");
            return Ok(Action::requeue(context.queue_failures.note(&key).backoff()));
        }
    };
    let failing = context.queue_failures.note(&key);
    if let kube::Error::Api(status) = &error
        && status.is_forbidden()
        && let Some(verdict) = Verdict::of_refusal(&error)
    {
        reconcile.failed("forbidden");
        tracing::warn!(namespace, name, error = status.message, "the API server refuses a call");
        // What it says of its Broker stays.
        let known = queue.status.as_ref().filter(|status| status.broker.is_some());
        let broker = known.and_then(|_| seen_broker(&queue, &context));
        // Without the right to write the status nothing is left but the log.
        let _ = report(
            &queue,
            &context,
            &verdict,
            broker.as_deref(),
            Standing::noted(&*queue),
            status::stored_name(&queue),
        )
        .await;
        return Ok(Action::requeue(retry::FORBIDDEN));
    }
    let wait = failing.backoff();
    reconcile.failed("api");
    tracing::warn!(namespace, name, %error, attempts = failing.attempts, "reconciling a queue failed; trying again");
    Ok(Action::requeue(wait))
}

async fn look(queue: &InForce<Queue>, context: &Context) -> kube::Result<Action> {
    if inheritance::restore_name(context, queue).await? {
        return Ok(Action::requeue(retry::WAITING));
    }
    if queue.metadata.deletion_timestamp.is_some() {
        return match watch::current::<Queue>(&context.client, queue).await? {
            Some(queue) => delete(&queue, context).await,
            None => Ok(Action::await_change()),
        };
    }
    // A former object of this name may have lost its finalizer by hand.
    context.silences.forget(&Key::of(queue));
    let broker = seen_broker(queue, context);
    own_broker::pass_on_pause(context, queue, broker.as_deref()).await?;
    if labels::is_paused(queue) {
        let status = status::paused(queue, broker.as_deref(), context.clock.now());
        return match write_status(queue, context, status).await {
            // A report of this refusal would replace the conditions, which alone record that the paused spec is in force.
            Err(kube::Error::Api(refusal)) if refusal.is_forbidden() => {
                tracing::warn!(queue = %Key::of(queue), error = refusal.message, "the API server refuses a call");
                Ok(Action::requeue(retry::FORBIDDEN))
            }
            written => written.map(|()| Action::requeue(retry::jittered(retry::SETTLED))),
        };
    }
    let mut name = status::stored_name(queue).to_owned();
    let (mut verdict, broker) = advance(queue, context, &mut name).await?;
    let is_applied = declare::is_applied(&verdict);
    if !is_applied {
        declare::enforce_grants(context, queue, &mut verdict).await;
    } else if let Some(missed) = missed_rename::find(context, queue).await? {
        verdict = missed;
    }
    let is_on_broker = is_applied || status::was_declared(queue);
    let known = broker.as_deref().filter(|_| is_on_broker && verdict.reason != Reason::NamespaceNotAllowed);
    let target = known.map(|broker| binding::target(queue, broker, &name));
    let binding = crate::binding::keep(context, queue, target).await?;
    report(queue, context, &verdict, broker.as_deref(), binding, &name).await
}

/// Does what can be done now, and says how far the queue is.
async fn advance(
    queue: &Queue,
    context: &Context,
    stored_name: &mut String,
) -> kube::Result<(Verdict, Option<Arc<Broker>>)> {
    if let Some(verdict) = inheritance::wait(context, queue) {
        return Ok((verdict, None));
    }
    let world = dereference::dereference(context, queue).await?;
    // A namespace that the Broker does not serve learns nothing about its names.
    if world.consent
        && let Err(verdict) = declare::claim_name(context, queue)
    {
        return Ok((verdict, world.broker));
    }
    // Without the finalizer, a deletion would take the volumes and ask nobody.
    let has_data = own_broker::may_have_data(queue, world.broker.as_deref());
    if has_data {
        finalizer::put(&api(queue, context), queue).await?;
    }
    let checked = match validate::validate(queue, &world) {
        // Pods that have messages still follow their part of the spec.
        Err(verdict) if !queue.has_own_broker() || !(has_data || status::was_declared(queue)) => {
            return Ok((verdict, world.broker));
        }
        checked => checked,
    };
    let own = match own_broker::apply(context, queue).await {
        Ok(own) => own,
        Err(Error::Verdict(verdict)) => return Ok((verdict, world.broker)),
        Err(Error::Api(error)) => return Err(error),
    };
    let Some(broker) = own.or(world.broker) else {
        let detail = format!("Broker {} does not exist", broker_of(queue));
        return Ok((Verdict::waiting(Reason::BrokerNotFound, detail), None));
    };
    let dead_letters = match (checked, declare::gate(queue, &broker)) {
        (Ok(dead_letters), Ok(())) => dead_letters,
        (Err(verdict), _) | (_, Err(verdict)) => return Ok((verdict, Some(broker))),
    };
    if !status::was_declared(queue)
        && let Some(verdict) = naming::pending_rollout(context, &broker).await?
    {
        return Ok((verdict, Some(broker)));
    }
    if !has_data {
        finalizer::put(&api(queue, context), queue).await?;
    }
    let outcome = declare::declare(context, queue, &broker, &dead_letters, stored_name).await;
    if let Some((reason, note)) = outcome.news {
        tracing::info!(queue = %Key::of(queue), %reason, "{note}");
        context.events.normal(queue, reason, "Declare", note).await;
    }
    Ok((outcome.verdict, Some(broker)))
}

/// Cleans up after an object that is being deleted, and lets it go when that is done.
async fn delete(queue: &InForce<Queue>, context: &Context) -> kube::Result<Action> {
    let key = Key::of(queue);
    if !finalizer::is_set(queue) {
        context.queue_failures.forget(&key);
        return Ok(Action::await_change());
    }
    if let Some(rest) = succession::rest_of_sync(queue, context.clock.now())
        && successor::is_possible(context, queue)
    {
        return Ok(Action::requeue(rest));
    }
    // Once the Queue is gone, only its Broker says what becomes of the volumes.
    own_broker::pass_on_retain(context, queue).await?;
    match cleanup::clean_up(context, queue).await? {
        Cleanup::Done(reason, note) => {
            finalizer::take(&api(queue, context), queue).await?;
            missed_rename::wake_successors(context, queue);
            context.queue_failures.forget(&key);
            tracing::info!(queue = %key, %reason, "the queue object goes: {note}");
            context.events.report(queue, reason, "Delete", note).await;
            Ok(Action::await_change())
        }
        Cleanup::Blocked(mut verdict) => {
            missed_rename::wake_successors(context, queue);
            let (broker, name) = (seen_broker(queue, context), status::stored_name(queue));
            // A change of its pods may be what lets it go.
            own_broker::pass_on_pause(context, queue, broker.as_deref()).await?;
            // A write to a child could put back the owner that the garbage collector has just taken away.
            if labels::is_paused(queue) || finalizer::orphans(queue) {
                return report(queue, context, &verdict, broker.as_deref(), Standing::noted(queue), name)
                    .await;
            }
            finalizer::take_from_foreground(&api(queue, context), queue).await?;
            match own_broker::apply(context, queue).await {
                Ok(_) => {}
                Err(Error::Verdict(refused)) => verdict = refused,
                Err(Error::Api(error)) => return Err(error),
            }
            declare::enforce_grants(context, queue, &mut verdict).await;
            // Its consumers have yet to empty it.
            let known =
                dereference::consenting(context, queue).await?.filter(|_| status::was_declared(queue));
            let target = known.as_deref().map(|broker| binding::target(queue, broker, name));
            let binding = crate::binding::keep(context, queue, target).await?;
            report(queue, context, &verdict, broker.as_deref(), binding, name).await
        }
    }
}

async fn report(
    queue: &InForce<Queue>,
    context: &Context,
    verdict: &Verdict,
    broker: Option<&Broker>,
    binding: Standing,
    stored_name: &str,
) -> kube::Result<Action> {
    let deleting = queue.metadata.deletion_timestamp.is_some();
    let key = Key::of(queue);
    let failures = &context.queue_failures;
    let found = Found {
        verdict,
        failing_for: verdict.failing_for(failures, &key),
        deleting,
        broker,
        binding,
        stored_name,
        coarse: context.counts.get(&broker_of(queue), &key),
        pending_consent: queue.pending_consent(),
    };
    let status = status::status(queue, &found, context.clock.now());
    write_status(queue, context, status).await?;
    // Only now: a status that cannot be written is one more failure in a row.
    Ok(Action::requeue(wait(&found, verdict.count(failures, &key))))
}

/// When a Queue is looked at again if nothing changes.
fn wait(found: &Found<'_>, failing: Option<retry::Failing>) -> Duration {
    let verdict = found.verdict;
    let for_queue = match (verdict.kind, failing) {
        // The batcher bounds what a broker that does not answer costs; the queues should be back soon when it is.
        (Kind::Failing, Some(failing)) => failing.backoff().min(BROKER_WAIT_MAX),
        _ if declare::is_applied(verdict) => retry::jittered(retry::SETTLED),
        (Kind::UserError, _) if verdict.ends_unseen() => retry::jittered(retry::SETTLED),
        (Kind::UserError, _) => retry::jittered(retry::USER_ERROR),
        // Time changes its status no more, and the watch tells when the Broker does.
        (Kind::Down, _) if found.failing_for >= GRACE => retry::jittered(retry::SETTLED),
        (Kind::Refused, _) => retry::FORBIDDEN,
        (Kind::Resting, _) => retry::jittered(retry::SETTLED),
        _ if verdict.reason == Reason::NotEmpty => retry::jittered(NOT_EMPTY_WAIT),
        _ => retry::jittered(retry::WAITING),
    };
    let may_serve = declare::is_applied(verdict) || verdict.kind == Kind::UserError;
    match found.binding.trouble.as_ref().filter(|_| may_serve).map(|trouble| trouble.kind) {
        None | Some(Kind::Settled) => for_queue,
        Some(Kind::Refused) => for_queue.min(retry::FORBIDDEN),
        // No watch shows a Secret.
        Some(_) => for_queue.min(retry::jittered(retry::WAITING)),
    }
}

/// Writes the status by server-side apply, unless it is there already.
async fn write_status(
    queue: &InForce<Queue>,
    context: &Context,
    mut status: QueueStatus,
) -> kube::Result<()> {
    let counted = context.counts.schedules(&broker_of(queue), &Key::of(queue));
    status.schedules = counted.unwrap_or_else(|| schedule_statuses(queue).to_vec());
    if queue.status.as_ref() == Some(&status) && queue.is_recorded() {
        return Ok(());
    }
    if let Some(before) = &queue.status {
        log_change(queue, before, &status);
    }
    let before = queue.status.as_ref().map(|status| status.conditions.as_slice()).unwrap_or_default();
    context.events.troubles(queue, before, &status.conditions).await;
    schedules::warn(context, queue, &status.schedules).await;
    apply::write_status(&context.client, queue, &status).await
}

/// A line when the object became ready, or ceased to be.
fn log_change(queue: &Queue, before: &QueueStatus, after: &QueueStatus) {
    let ready = |status: &QueueStatus| {
        status.conditions.first().map(|ready| (ready.status.clone(), ready.reason.clone()))
    };
    if ready(before) != ready(after)
        && let Some((state, reason)) = ready(after)
    {
        let detail = after.conditions.first().map(|ready| ready.message.as_str()).unwrap_or_default();
        let is_ready = state == State::True.as_str();
        tracing::info!(queue = %Key::of(queue), ready = is_ready, reason, detail, "the state of a queue changed");
    }
}

/// The Broker of a Queue, as the watch knows it.
fn seen_broker(queue: &Queue, context: &Context) -> Option<InForce<Broker>> {
    context.brokers().get(&broker_of(queue))
}

fn api(queue: &Queue, context: &Context) -> Api<Queue> {
    context.api(&queue.namespace().unwrap_or_default())
}
