//! The controller of `Queue`: its steps in the shared reconcile loop.
//!
//! A reconcile reads what the Queue refers to, validates it, adds the finalizer, applies its own Broker if it has one, declares it through
//! the batcher, keeps its binding Secret, and writes the status. The verdict decides when the next one is due.

use std::sync::Arc;
use std::time::Duration;

use cmq_crds::broker::Broker;
use cmq_crds::queue::{Queue, QueueStatus};
use futures_util::future;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition;
use kube::runtime::watcher::Event;
use kube::{Api, ResourceExt};

use crate::binding::Standing;
use crate::consent::InForce;
use crate::context::Context;
use crate::neighbours::Part;
use crate::queue_state::{Home, broker_of, was_declared};
use crate::reason::Reason;
use crate::reconcile::deletion::Cleanup;
use crate::reconcile::{self, Declarable, is_deleting};
use crate::retry::{self, Failures};
use crate::succession::{Lineage, Renamable};
use crate::verdict::{ChildError, GRACE, Kind, Verdict};
use crate::wakes::{Key, Wakes};
use crate::{default_broker, finalizer, labels, naming, secret_refs};
use links::Links;
use status::Found;

mod binding;
mod cleanup;
pub(crate) mod counts;
mod declare;
mod dereference;
mod drain_key;
mod drift;
pub(crate) mod grace;
mod inheritance;
mod link_status;
mod links;
mod missed_rename;
mod orphans;
mod own_broker;
mod placement;
mod schedules;
mod source;
mod status;
mod stock;
mod successor;
mod take_back;
mod validate;

/// Queues looked at at once, all parts of the scope together. Most of them wait at the batcher, where the calls of one Broker become one.
const CONCURRENCY: u16 = 256;
/// Queues looked at at once in one part of the scope, however many parts there are.
const CONCURRENCY_MIN: u16 = 4;
/// Wait at most before a broker that does not answer is asked about a queue again.
const BROKER_WAIT_MAX: Duration = Duration::from_secs(60);
/// Wait before the messages that hold up a deletion or a change are counted again.
const NOT_EMPTY_WAIT: Duration = Duration::from_secs(30);

/// Runs until `stop`, then ends once running reconciles have ended.
pub(crate) async fn run(
    context: Arc<Context>,
    stop: impl Future<Output = ()> + Clone + Send + Sync + 'static,
) {
    let parts = context.settings.scope.parts();
    let concurrency =
        (CONCURRENCY / u16::try_from(parts.len()).unwrap_or(u16::MAX).max(1)).max(CONCURRENCY_MIN);
    let observer = |part: Option<&str>| {
        let (context, mut listed) = (context.clone(), Part::new(part));
        move |event: &Event<InForce<Queue>>| {
            if let Event::Delete(queue) = event {
                context.deadlines.forget(&Key::of(queue));
                context.namespace_uids.forget(&Key::of(queue).namespace);
            }
            context.tell(context.neighbours.note_queue(&mut listed, event));
        }
    };
    let controllers = reconcile::run(&context, &context.queues, concurrency, observer, stop);
    future::select(Box::pin(controllers), Box::pin(counts::keep(context.clone()))).await;
}

impl Declarable for Queue {
    const LABEL: &str = "queue";
    const TIME_MAX: Duration = Duration::from_secs(60);
    const ALWAYS_READS: bool = false;
    type Status = QueueStatus;

    fn wakes(context: &Context) -> &[Arc<Wakes>] {
        &context.queue_wakes
    }

    fn failures(context: &Context) -> &Failures {
        &context.queue_failures
    }

    fn stored_status(&self) -> Option<&QueueStatus> {
        self.status.as_ref()
    }

    fn conditions(status: &QueueStatus) -> &[Condition] {
        &status.conditions
    }

    async fn prepare(queue: &InForce<Self>, context: &Context) -> kube::Result<Option<Duration>> {
        // Neighbours in other namespaces, and Brokers, count only when all of them are known.
        let listed = future::try_join(context.brokers.filled(), context.queues.filled()).await;
        if listed.is_err() || inheritance::restore_name(context, queue).await? {
            return Ok(Some(retry::WAITING));
        }
        if !is_deleting(queue) {
            own_broker::pass_on_pause(context, queue, seen_broker(queue, context).as_deref()).await?;
        }
        Ok(None)
    }

    async fn declare(
        queue: &mut InForce<Self>,
        lineage: &Lineage<Self>,
        context: &Context,
    ) -> kube::Result<Duration> {
        let (mut name, mut links) = (status::stored_name(queue).to_owned(), Links::default());
        if let Some(verdict) = placement::place(context, queue).await? {
            let wait = report(queue, context, &verdict, None, Standing::noted(queue), &name, links).await?;
            return Ok(match verdict.kind {
                Kind::Waiting | Kind::UserError => retry::jittered(default_broker::POLL),
                _ => wait,
            });
        }
        let home = &Home::of(queue);
        let (mut verdict, broker) = advance(queue, home, lineage, context, &mut name, &mut links).await?;
        let is_applied = declare::is_applied(&verdict);
        if !is_applied {
            // A declaration without its dead-letter queue has put the links into force too, and the grants.
            if links == Links::default() {
                links = declare::enforce_grants(context, queue, lineage, &mut verdict).await;
            }
        } else if verdict.reason != Reason::ConsentRequired
            && home.is_own()
            && let Some(missed) = missed_rename::find(context, queue).await?
        {
            verdict = missed;
        }
        let is_on_broker = is_applied || was_declared(queue);
        let known =
            broker.as_deref().filter(|_| is_on_broker && verdict.reason != Reason::NamespaceNotAllowed);
        let target = known.map(|broker| binding::target(queue, broker, &name));
        let binding = crate::binding::keep(context, queue, target).await?;
        report(queue, context, &verdict, broker.as_deref(), binding, &name, links).await
    }

    /// Leaves the count of failures as it is.
    async fn pause(queue: &InForce<Self>, context: &Context) -> kube::Result<Duration> {
        context.deadlines.forget(&Key::of(queue));
        let status = status::paused(queue, seen_broker(queue, context).as_deref(), context.clock.now());
        match reconcile::write_status(queue, context, &with_schedules(queue, context, status)).await {
            // A report of this refusal would replace the conditions, which alone record that the paused spec is in force.
            Err(kube::Error::Api(refusal)) if refusal.is_forbidden() => {
                tracing::warn!(kind = Queue::LABEL, object = %Key::of(queue), error = refusal.message, "the API server refuses a call");
                Ok(retry::FORBIDDEN)
            }
            written => written.map(|()| retry::jittered(retry::SETTLED)),
        }
    }

    async fn may_be_renamed(&self, context: &Context) -> kube::Result<bool> {
        Ok(successor::is_possible(context, self))
    }

    async fn withdraw(
        queue: &InForce<Self>,
        lineage: &Lineage<Self>,
        context: &Context,
    ) -> kube::Result<Cleanup> {
        // Once the Queue is gone, only its Broker says what becomes of the volumes.
        own_broker::pass_on_retain(context, queue).await?;
        cleanup::clean_up(context, queue, lineage).await
    }

    async fn hold(
        queue: &mut InForce<Self>,
        lineage: &Lineage<Self>,
        context: &Context,
        mut verdict: Verdict,
    ) -> kube::Result<Duration> {
        let queue = &*queue;
        missed_rename::wake_successors(context, queue);
        let (broker, name) = (seen_broker(queue, context), status::stored_name(queue));
        // A change of its pods may be what lets it go.
        own_broker::pass_on_pause(context, queue, broker.as_deref()).await?;
        // A write to a child could put back the owner that the garbage collector has just taken away.
        if labels::is_paused(queue) || finalizer::orphans(queue) {
            let (binding, links) = (Standing::noted(queue), Links::default());
            return report(queue, context, &verdict, broker.as_deref(), binding, name, links).await;
        }
        finalizer::take_from_foreground(&api(queue, context), queue).await?;
        // A successor that was deleted before its spec took effect must neither create a Broker, nor change the inherited one.
        if was_declared(queue) || !queue.is_renaming() {
            match own_broker::apply(context, queue).await {
                Ok(_) => {}
                Err(ChildError::Verdict(refused)) => verdict = refused,
                Err(ChildError::Api(error)) => return Err(error),
            }
        }
        let links = declare::enforce_grants(context, queue, lineage, &mut verdict).await;
        // Its consumers have yet to empty it.
        let known = dereference::admitting_broker(context, queue).await?.filter(|_| was_declared(queue));
        let target = known.as_deref().map(|broker| binding::target(queue, broker, name));
        let binding = crate::binding::keep(context, queue, target).await?;
        report(queue, context, &verdict, broker.as_deref(), binding, name, links).await
    }

    fn released(&self, context: &Context) {
        missed_rename::wake_successors(context, self);
    }

    async fn report_error(
        queue: &InForce<Self>,
        context: &Context,
        verdict: Verdict,
    ) -> kube::Result<Duration> {
        // What the status says of its Broker stays.
        let known = queue.status.as_ref().filter(|status| status.broker.is_some());
        let broker = known.and_then(|_| seen_broker(queue, context));
        report(
            queue,
            context,
            &verdict,
            broker.as_deref(),
            Standing::noted(queue),
            status::stored_name(queue),
            Links::default(),
        )
        .await
    }

    async fn announce(&self, context: &Context, status: &QueueStatus) {
        schedules::warn(context, self, &status.schedules).await;
    }
}

/// Does what can be done now, and says how far the queue is.
async fn advance(
    queue: &mut InForce<Queue>,
    home: &Home,
    lineage: &Lineage<Queue>,
    context: &Context,
    stored_name: &mut String,
    links: &mut Links,
) -> kube::Result<(Verdict, Option<Arc<Broker>>)> {
    let former_broker = match home {
        Home::Own(_) if !finalizer::is_set(queue) => take_back::former_broker(context, queue).await?,
        _ => None,
    };
    if let Some(name) = former_broker.as_ref().filter(|name| **name != queue.own_broker_name())
        && inheritance::is_unassigned(context, queue)
    {
        inheritance::assign(context, queue, name).await?;
        return Ok((
            Verdict::waiting(Reason::Starting, format!("it takes back the volumes of Broker {name}")),
            None,
        ));
    }
    if let Some(verdict) = successor::wait(context, queue, home, lineage) {
        return Ok((verdict, None));
    }
    let world = dereference::dereference(context, queue).await?;
    // A namespace that the Broker does not serve learns nothing about its names.
    if world.is_admitted
        && let Home::Shared(broker) = home
        && let Err(verdict) = declare::claim_name(context, queue, broker)
    {
        return Ok((verdict, world.broker));
    }
    // Without the finalizer, a deletion would take the volumes and ask nobody.
    let has_data = home.is_own()
        && (former_broker.is_some()
            || finalizer::is_set(queue)
            || own_broker::may_have_data(queue, world.broker.as_deref()));
    if has_data {
        finalizer::put::<Queue>(&api(queue, context), queue).await?;
    }
    let checked = match validate::validate(queue, home, &world) {
        // Pods that have messages still follow their part of the spec.
        Err(verdict) if !home.is_own() || !(has_data || was_declared(queue)) => {
            return Ok((verdict, world.broker));
        }
        checked => checked,
    };
    let own = match own_broker::apply(context, queue).await {
        Ok(own) => own,
        Err(ChildError::Verdict(verdict)) => return Ok((verdict, world.broker)),
        Err(ChildError::Api(error)) => return Err(error),
    };
    let Some(broker) = own.or(world.broker) else {
        let detail = format!("Broker {} does not exist", home.broker());
        return Ok((Verdict::waiting(Reason::BrokerNotFound, detail), None));
    };
    let dead_letters = match (checked, declare::gate(queue, home, &broker)) {
        (Ok(dead_letters), Ok(())) => dead_letters,
        (Err(verdict), _) | (_, Err(verdict)) => return Ok((verdict, Some(broker))),
    };
    if !was_declared(queue)
        && let Some(verdict) = naming::pending_rollout(context, &broker).await?
    {
        return Ok((verdict, Some(broker)));
    }
    if !has_data {
        finalizer::put::<Queue>(&api(queue, context), queue).await?;
    }
    let namespace_uid = context.namespace_uids.of(&context.client, queue).await?;
    let namespace_uid = namespace_uid.as_deref();
    let stock = match grace::may_shorten(queue) {
        true => stock::find(context, queue, &broker, namespace_uid).await,
        false => Ok(None),
    };
    let stock = match stock {
        Ok(stock) => stock,
        Err(error) => return Ok((error.into(), Some(broker))),
    };
    if let Some(verdict) = stock.as_ref().and_then(|stock| take_back::hold(context, queue, stock)) {
        return Ok((verdict, Some(broker)));
    }
    let held = grace::hold(context, queue, stock.as_ref()).await;
    let outcome =
        declare::declare(context, queue, &broker, &dead_letters, namespace_uid, stored_name, links).await;
    if let Some((reason, note)) = outcome.news {
        tracing::info!(kind = Queue::LABEL, object = %Key::of(queue), %reason, "{note}");
        context.events.normal(&*queue, reason, "Declare", note).await;
    }
    if declare::is_applied(&outcome.verdict) {
        return Ok((held.unwrap_or(outcome.verdict), Some(broker)));
    }
    Ok((outcome.verdict, Some(broker)))
}

/// Writes the status, and returns when the next reconcile is due.
async fn report(
    queue: &InForce<Queue>,
    context: &Context,
    verdict: &Verdict,
    broker: Option<&Broker>,
    binding: Standing,
    stored_name: &str,
    links: Links,
) -> kube::Result<Duration> {
    let deleting = is_deleting(queue);
    let key = Key::of(queue);
    // A grace period runs only while the status announces it.
    if verdict.reason != Reason::ConsentRequired {
        context.deadlines.forget(&key);
    }
    let failures = &context.queue_failures;
    let found = Found {
        verdict,
        failing_for: verdict.failing_for(failures, &key),
        deleting,
        broker,
        binding,
        stored_name,
        coarse: context.counts.get(&broker_of(queue), &key),
        pending_consent: Verdict::pending_consent(queue),
        links,
    };
    let status = status::status(queue, &found, context.clock.now());
    reconcile::write_status(queue, context, &with_schedules(queue, context, status)).await?;
    // Only now: a status that cannot be written is one more failure in a row.
    let wait = wait(&found, verdict.count(failures, &key));
    Ok(if links::is_linked(queue) { wait.min(retry::jittered(secret_refs::POLL)) } else { wait })
}

/// When a Queue is looked at again if nothing changes.
fn wait(found: &Found<'_>, failing: Option<retry::Failing>) -> Duration {
    let verdict = found.verdict;
    let for_queue = match (verdict.kind, failing) {
        // The batcher bounds what a broker that does not answer costs; the queues should be back soon when it is.
        (Kind::Failing, Some(failing)) => failing.backoff().min(BROKER_WAIT_MAX),
        (Kind::Waiting, _) if verdict.reason == Reason::ConsentRequired && !found.deleting => NOT_EMPTY_WAIT,
        _ if declare::is_applied(verdict) => retry::jittered(retry::SETTLED),
        (Kind::UserError, _) if verdict.ends_unseen() => retry::jittered(retry::SETTLED),
        (Kind::UserError, _) => retry::jittered(retry::USER_ERROR),
        // Time changes its status no more, and the watch tells when the Broker does.
        (Kind::Down, _) if found.failing_for >= GRACE => retry::jittered(retry::SETTLED),
        (Kind::Refused, _) => retry::FORBIDDEN,
        (Kind::Resting, _) => retry::jittered(retry::SETTLED),
        _ if matches!(verdict.reason, Reason::NotEmpty | Reason::AwaitsDrain) => {
            retry::jittered(NOT_EMPTY_WAIT)
        }
        _ => retry::jittered(retry::WAITING),
    };
    let for_queue = found.binding.sooner(for_queue);
    let may_serve = declare::is_applied(verdict) || verdict.kind == Kind::UserError;
    match found.binding.trouble.as_ref().filter(|_| may_serve).map(|trouble| trouble.kind) {
        None | Some(Kind::Settled) => for_queue,
        Some(Kind::Refused) => for_queue.min(retry::FORBIDDEN),
        // No watch shows a Secret.
        Some(_) => for_queue.min(retry::jittered(retry::WAITING)),
    }
}

/// A status with the schedules that the broker last reported, or else with those that the Queue shows.
fn with_schedules(queue: &Queue, context: &Context, mut status: QueueStatus) -> QueueStatus {
    if let Some(reported) = context.counts.schedules(&broker_of(queue), &Key::of(queue)) {
        status.schedules = reported;
    }
    status
}

/// The Broker of a Queue, as the watch knows it.
fn seen_broker(queue: &Queue, context: &Context) -> Option<InForce<Broker>> {
    context.brokers.get(&broker_of(queue))
}

fn api(queue: &Queue, context: &Context) -> Api<Queue> {
    context.api(&queue.namespace().unwrap_or_default())
}
