//! The controller of `Broker`: pods, volumes, certificates, and everything around them.
//!
//! One look at a Broker goes through the same steps, each decided from what exists: observe → validate → volumes of a former
//! Broker → certificates → children → members → growth of volumes → roll of the pods → extras → status. What is looked at again,
//! and when, hangs on how far the look came. A look that is cut off anywhere is taken up by the next one.

use std::sync::Arc;
use std::time::Duration;

use cmq_crds::broker::storage::VolumeDeletionPolicy;
use cmq_crds::broker::{Broker, BrokerStatus};
use cmq_crds::deadline::Subject;
use cmq_crds::queue::Queue;
use futures_util::{StreamExt, future};
use k8s_openapi::api::apps::v1::StatefulSet;
use k8s_openapi::api::batch::v1::{CronJob, Job};
use k8s_openapi::api::core::v1::{ConfigMap, PersistentVolumeClaim, Pod, Service, ServiceAccount};
use k8s_openapi::api::networking::v1::NetworkPolicy;
use k8s_openapi::api::policy::v1::PodDisruptionBudget;
use kube::runtime::controller::{Action, Config, Controller};
use kube::runtime::reflector::ObjectRef;
use kube::runtime::watcher::Event;
use kube::{Api, Client, ResourceExt};
use tokio::time::timeout;

use crate::apply::ApplyError;
use crate::condition::{ConditionType, Finding, State, merge};
use crate::consent::InForce;
use crate::context::Context;
use crate::neighbours::Part;
use crate::reason::Reason;
use crate::verdict::Verdict;
use crate::wakes::Key;
use crate::{apply, finalizer, issuer, labels, retry, watch};
use observe::Observed;
use refusal::Refusal;
use status::Outcome;

mod absence;
pub(crate) mod access;
mod advance;
mod backup;
mod certificates;
mod cleanup;
mod cluster;
mod console;
mod deadlines;
pub(crate) mod former;
mod keeper;
mod kept;
pub(crate) mod keys;
mod members;
mod memory;
mod observe;
mod open;
mod pause;
mod pods;
mod quorum;
pub(crate) mod refusal;
pub(crate) mod render;
mod roll;
mod self_service;
pub(crate) mod served;
mod set;
pub(crate) mod shards;
mod status;
mod topology;
mod trial;
pub(crate) mod turns;
mod upgrade;
mod volumes;

/// Brokers looked at at once in one part of the scope.
const CONCURRENCY: u16 = 4;
/// Changes that come so close to each other are looked at as one.
const DEBOUNCE: Duration = Duration::from_millis(300);
/// Time that one look may take.
const TIME_MAX: Duration = Duration::from_secs(90);
/// Time that its steps may take. The rest is for reading what is there, and for a status that tells of the delay.
const STEPS_TIME_MAX: Duration = Duration::from_secs(60);
/// Wait before the next look while something is under way that no watch shows: a growth, a rotation.
const UNDER_WAY: Duration = Duration::from_secs(10);
/// The same while members change, which takes the brokers a few seconds.
const CHANGING: Duration = Duration::from_secs(1);

/// Wait at most before it is looked for what a person has to do, and no watch shows: a Secret, a name that becomes free.
const PERSON_WAIT_MAX: Duration = Duration::from_secs(60);
/// Looks in a row that the API server may fail before the status says so.
const FAILURES_UNTOLD: u32 = 3;

/// Runs until `stop`, then ends once running looks have ended.
pub(crate) async fn run(
    context: Arc<Context>,
    stop: impl Future<Output = ()> + Clone + Send + Sync + 'static,
) {
    let config = Config::default().concurrency(CONCURRENCY).debounce(DEBOUNCE);
    let parts =
        context.settings.scope.parts().into_iter().zip(context.brokers.feeds()).zip(&context.broker_wakes);
    let controllers = parts.map(|((part, feed), wakes)| {
        let (store, seen) = (feed.store(), context.clone());
        let mut listed = Part::new(part);
        let brokers = feed.watch(&context.client, part, move |event| {
            if let Event::Delete(broker) = event {
                seen.contested.forget(&Key::of(broker));
                seen.without_roles.forget(&Key::of(broker));
            }
            seen.tell(seen.neighbours.note_broker(&mut listed, event));
        });
        let controller = Controller::for_stream(brokers, store)
            .reconcile_on(wakes.clone().stream())
            .with_config(config.clone())
            .graceful_shutdown_on(stop.clone());
        triggered(controller, &context.client, part)
            .run(reconcile, |_, error, _| match *error {}, context.clone())
            .for_each(|result| async {
                if let Err(error) = result {
                    tracing::debug!(%error, "a broker was not looked at");
                }
            })
    });
    future::join_all(controllers).await;
}

/// A controller that looks at a Broker when something of it changes or goes. Metadata is enough: what is there is read anew.
/// Secrets are not watched, for the right to do so is the right to read all of them: one that goes comes back with the next look.
fn triggered(
    controller: Controller<InForce<Broker>>,
    client: &Client,
    part: Option<&str>,
) -> Controller<InForce<Broker>> {
    controller
        .watches_stream(watch::children::<StatefulSet>(client, part), owner)
        .watches_stream(watch::children::<Pod>(client, part), owner)
        .watches_stream(watch::children::<PersistentVolumeClaim>(client, part), owner)
        .watches_stream(watch::children::<CronJob>(client, part), owner)
        .watches_stream(watch::children::<Job>(client, part), owner)
        .watches_stream(watch::children::<Service>(client, part), owner)
        .watches_stream(watch::children::<ConfigMap>(client, part), owner)
        .watches_stream(watch::children::<ServiceAccount>(client, part), owner)
        .watches_stream(watch::children::<PodDisruptionBudget>(client, part), owner)
        .watches_stream(watch::children::<NetworkPolicy>(client, part), owner)
}

/// The Broker that something belongs to by its label.
fn owner<K: ResourceExt>(child: K) -> Option<ObjectRef<InForce<Broker>>> {
    let name = child.labels().get(labels::INSTANCE)?;
    Some(ObjectRef::new(name).within(&child.namespace()?))
}

/// Why a look ended early.
#[derive(Debug, thiserror::Error)]
enum Error {
    #[error(transparent)]
    Api(#[from] kube::Error),
    #[error(transparent)]
    Apply(#[from] ApplyError),
    #[error(transparent)]
    Certificates(#[from] certificates::Error),
}

impl Error {
    /// The error as a problem that is shown and waited for, where it is one; else as the API server's.
    fn sort(self) -> Result<Refusal, kube::Error> {
        let of_api = |error| Refusal::of_api(&error).ok_or(error);
        let apply = match self {
            Self::Api(error) => return of_api(error),
            Self::Apply(error) | Self::Certificates(certificates::Error::Apply(error)) => error,
            Self::Certificates(certificates::Error::Certificate(error)) => {
                return Ok(Refusal::waiting(Reason::CertificatesPending, error.to_string()));
            }
        };
        match apply {
            ApplyError::Api(error) => of_api(error),
            error @ ApplyError::NotOurs { .. } => {
                let message = format!("{error}; it is not touched");
                Ok(Refusal::waiting(Reason::NameConflict, message))
            }
            error @ ApplyError::Leaving { .. } => Ok(Refusal::waiting(Reason::Starting, error.to_string())),
        }
    }
}

/// Why a look is repeated after a back-off.
#[derive(Debug, thiserror::Error)]
enum Failure {
    #[error(transparent)]
    Api(#[from] kube::Error),
    #[error(
        "the API server answers too slowly to change anything; look for admission webhooks that do not answer"
    )]
    Slow,
}

/// Never fails: what goes wrong is in the status of the object, in the log and in the metrics, and decides about the next look.
async fn reconcile(
    broker: Arc<InForce<Broker>>,
    context: Arc<Context>,
) -> Result<Action, std::convert::Infallible> {
    let counted = context.metrics.reconcile("broker");
    let key = Key::of(&*broker);
    let (namespace, name) = (&*key.namespace, &*key.name);
    let error = match timeout(TIME_MAX, reconcile_once(&broker, &context)).await {
        Ok(Ok(wait)) => {
            if wait.is_none() {
                context.broker_failures.forget(&key);
            }
            counted.done();
            return Ok(wait.map_or_else(Action::await_change, Action::requeue));
        }
        Ok(Err(Failure::Api(error))) => error,
        Ok(Err(Failure::Slow)) | Err(_) => {
            tracing::warn!(namespace, name, "reconciling a Broker took too long and was stopped");
            counted.failed("timeout");
            return Ok(Action::requeue(context.broker_failures.note(&key).backoff()));
        }
    };
    if let kube::Error::Api(status) = &error
        && status.is_forbidden()
        && let Some((reason, message)) = Reason::of_refusal(&error)
    {
        counted.failed("forbidden");
        tracing::warn!(namespace, name, error = message, "the API server refuses a call");
        // The watch may not have shown the last status yet, and would take it back.
        let current = timeout(TIME_MAX, watch::current(&context.client, &**broker)).await;
        let current = current.ok().and_then(Result::ok).flatten();
        // Without the right to write the status nothing is left but the log.
        let _ = forbidden(current.as_ref().unwrap_or(&broker), &context, reason, &message).await;
        return Ok(Action::requeue(retry::FORBIDDEN));
    }
    counted.failed("api");
    let failing = context.broker_failures.note(&key);
    tracing::warn!(namespace, name, %error, attempts = failing.attempts, "reconciling a Broker failed; trying again");
    Ok(Action::requeue(failing.backoff()))
}

/// One look; says when the next one is due, nothing when only a change can make a difference.
async fn reconcile_once(watched: &Broker, context: &Context) -> Result<Option<Duration>, Failure> {
    let Some(broker) = &watch::current(&context.client, watched).await? else { return Ok(None) };
    let (paused, leaves) = (is_paused(broker), broker.metadata.deletion_timestamp.is_some());
    if leaves && !finalizer::is_set(broker) {
        return Ok(None);
    }
    if !paused && let Some(wait) = keeper::take(context, broker).await? {
        return Ok(Some(wait));
    }
    if leaves {
        return leave(broker, context).await;
    }
    if !paused {
        finalizer::put(&api(broker, context), broker).await?;
    }
    let observed = observe::observe(context, broker).await?;
    let retained = context.counts.retained(&Key::of(broker));
    let mut outcome =
        Outcome { paused, retained, queues: queues(broker, context), ..seen(broker, &observed) };
    if paused {
        pause::inspect(context, broker, &observed, &mut outcome).await?;
        set::end_turn(context, &Key::of(broker)).await;
    } else {
        advance(broker, context, &observed, &mut outcome).await?;
    }
    write_status(broker, context, &outcome).await?;
    Ok(Some(wait(broker, context, &outcome)))
}

/// Whether reconciliation is paused, by the annotation or by the deprecated `spec.paused`.
fn is_paused(broker: &Broker) -> bool {
    broker.spec.paused || labels::is_paused(broker)
}

/// Takes every step that can be taken now. What keeps a Broker from going on is a part of the outcome; an error may pass, and is in
/// the status only when it lasts.
async fn advance(
    broker: &InForce<Broker>,
    context: &Context,
    observed: &Observed,
    outcome: &mut Outcome<'_>,
) -> Result<(), Failure> {
    let served = served::read(context, broker, observed).await?;
    (outcome.is_open, outcome.stays_open) = (served.is_open, Some(served.stays_open));
    let steps = advance::advance(context, broker, observed, &served, outcome);
    let error = match timeout(STEPS_TIME_MAX, steps).await {
        Ok(Ok(())) => return Ok(()),
        Ok(Err(error)) => error,
        Err(_) => {
            outcome.refusal = Some(Refusal::waiting(Reason::ApiServerFails, Failure::Slow.to_string()));
            write_status(broker, context, outcome).await?;
            return Err(Failure::Slow);
        }
    };
    let key = Key::of(broker);
    let (namespace, name) = (&*key.namespace, &*key.name);
    match error.sort() {
        Ok(refusal) => {
            tracing::warn!(namespace, name, reason = %refusal.reason, problem = refusal.message, "a Broker waits");
            outcome.refusal = Some(refusal);
            Ok(())
        }
        Err(error) => {
            if context.broker_failures.attempts(&key) >= FAILURES_UNTOLD {
                outcome.refusal = Some(Refusal::of_failure(&error));
                write_status(broker, context, outcome).await?;
            }
            Err(error.into())
        }
    }
}

/// What is seen before anything is done; of certificates, what was known before.
fn seen<'a>(broker: &InForce<Broker>, observed: &'a Observed) -> Outcome<'a> {
    let before = broker.status.as_ref().and_then(|status| status.certificates.as_ref());
    let expire = before.and_then(|ends| Some(ends.internal_not_after.as_ref()?.0));
    let client_expires = before.and_then(|ends| Some(ends.client_not_after.as_ref()?.0));
    let (of_issuer, others): (Vec<_>, Vec<_>) = broker
        .status
        .iter()
        .flat_map(|status| status.deadlines.clone())
        .partition(|deadline| deadline.name == Subject::FormerIssuer);
    let deadlines = others.into_iter().collect();
    Outcome {
        certificates: certificates::Standing { expire, client_expires, deadlines, ..Default::default() },
        former_issuer: of_issuer.into_iter().next(),
        pending_consent: Verdict::pending_consent(broker),
        pods: &observed.pods,
        claims: &observed.claims,
        infos: &observed.infos,
        lacks_copies: observed.lacks_copies(),
        backups: observed.backups.clone(),
        lacks_policy: served::lacks_policy(broker, observed),
        set: observed.set.as_ref().map(roll::SetView::of),
        ..Outcome::default()
    }
}

/// When a Broker is looked at again if nothing changes: the more seldom the longer it waits for what may never come. How often it was
/// looked at does not count: a pod that starts is looked at often.
fn wait(broker: &Broker, context: &Context, outcome: &Outcome<'_>) -> Duration {
    let key = Key::of(broker);
    let next = next(broker, outcome);
    let wait = match wait_max(outcome) {
        Some(most) => next.max((context.broker_failures.waits(&key).since.elapsed() / 4).min(most)),
        None => {
            context.broker_failures.forget(&key);
            next
        }
    };
    let wait = outcome.backups.cap(wait);
    // No watch reports a new key of the token issuer.
    if broker.spec.service_accounts().is_some() && !outcome.paused { wait.min(issuer::REFRESH) } else { wait }
}

/// The longest wait before the next look at a Broker that waits for what may never come; nothing for others.
fn wait_max(outcome: &Outcome<'_>) -> Option<Duration> {
    let is_unreachable = |pod: &pods::PodView| {
        pod.trouble.as_ref().is_some_and(|trouble| trouble.reason == Reason::BrokerUnreachable)
    };
    // No watch shows a restored Secret.
    if outcome.certificates.lost_authority.is_some() {
        return Some(PERSON_WAIT_MAX);
    }
    // Each look waits for these pods.
    if outcome.infos.iter().any(|(_, info)| info.is_err()) || outcome.pods.iter().any(is_unreachable) {
        return Some(retry::SETTLED);
    }
    let refusal = outcome.refusal.as_ref().filter(|refusal| refusal.recoverable);
    refusal.filter(|refusal| refusal.reason.needs_a_person()).map(|_| PERSON_WAIT_MAX)
}

/// When a Broker would be looked at again if its pods answer.
fn next(broker: &Broker, outcome: &Outcome<'_>) -> Duration {
    let has_volumes = match outcome.growth {
        Some(volumes::Growth::Settled | volumes::Growth::Refused(_)) => true,
        // That waits for pods.
        Some(volumes::Growth::Recreate) => broker.spec.stopped,
        _ => false,
    };
    let settled = matches!(outcome.members, Some(members::Step::Settled))
        && matches!(outcome.roll, Some(roll::Step::Settled))
        && has_volumes
        && !upgrade::is_under_way(outcome)
        && !outcome.certificates.rotating
        && outcome.certificates.pending.is_none()
        && outcome.infos.iter().all(|(_, info)| info.is_ok());
    // Members that wait for a pod may wait for long, and the watch tells when it serves.
    let changing = outcome.members.as_ref().is_some_and(members::Step::is_under_way)
        && outcome.pods.iter().all(|pod| pod.ready || pod.ordinal >= broker.spec.replicas);
    let has_failed = outcome.notes.iter().any(|note| note.reason == Reason::ApiServerFails);
    // No watch shows a quota or a storage class, and the volume may be filling up.
    let growth_waits = matches!(&outcome.growth, Some(volumes::Growth::Refused(refusal))
        if refusal.is_of_api() || refusal.reason == Reason::ClassMissing);
    let next = match &outcome.refusal {
        Some(refusal) if refusal.is_of_api() => retry::FORBIDDEN,
        Some(refusal) if !refusal.recoverable => retry::USER_ERROR,
        Some(_) => retry::jittered(retry::WAITING),
        None if outcome.paused => retry::jittered(retry::SETTLED),
        None if settled && outcome.infos.is_empty() && !broker.spec.stopped => UNDER_WAY,
        None if settled && matches!(outcome.schedule, Some(Err(_))) => PERSON_WAIT_MAX,
        None if settled => retry::jittered(retry::SETTLED),
        None if changing => CHANGING,
        None => UNDER_WAY,
    };
    if growth_waits || has_failed { next.min(PERSON_WAIT_MAX) } else { next }
}

/// Whether all volumes of a Broker would outlive it. The claims tell, because its status may be behind, or tell of another problem.
pub(crate) async fn keeps_volumes(context: &Context, broker: &Broker) -> kube::Result<bool> {
    Ok(broker.spec.storage.deletion_policy == VolumeDeletionPolicy::Retain
        && !observe::claims(context, broker).await?.iter().any(|claim| claim.ending))
}

/// Whether a Broker goes on with the volumes of a former one, or is about to. The claims tell also when the annotation is gone.
pub(crate) async fn adopts_volumes(context: &Context, broker: &Broker) -> kube::Result<bool> {
    Ok(labels::is_on(broker, labels::ADOPT)
        || observe::claims(context, broker).await?.iter().any(|claim| claim.adopted))
}

/// A look at a Broker that is being deleted. As long as something blocks that, it is kept as any other.
async fn leave(broker: &InForce<Broker>, context: &Context) -> Result<Option<Duration>, Failure> {
    let observed = observe::observe(context, broker).await?;
    let step = cleanup::advance(context, broker, &observed).await?;
    let blocked = match step {
        cleanup::Step::Finish => {
            tracing::info!(namespace = broker.namespace(), broker = broker.name_any(), "a Broker is gone");
            let key = Key::of(broker);
            set::end_turn(context, &key).await;
            context.absences.forget(&key);
            context.held_back.forget(&key);
            return Ok(None);
        }
        cleanup::Step::Blocked(refusal) => Some(refusal),
        cleanup::Step::RemoveSet
        | cleanup::Step::RemovePods
        | cleanup::Step::Wait
        | cleanup::Step::RemoveClaims => None,
    };
    let serves_on = blocked.is_some() && !is_paused(broker);
    let mut outcome =
        Outcome { leaving: Some(blocked), queues: queues(broker, context), ..seen(broker, &observed) };
    if serves_on {
        finalizer::take_from_foreground(&api(broker, context), broker).await?;
        advance(broker, context, &observed, &mut outcome).await?;
    } else if matches!(outcome.leaving, Some(Some(_))) {
        pause::inspect(context, broker, &observed, &mut outcome).await?;
    }
    write_status(broker, context, &outcome).await?;
    Ok(Some(retry::jittered(retry::WAITING).min(wait(broker, context, &outcome))))
}

/// Queues that refer to a Broker, and the one that made it.
fn queues(broker: &Broker, context: &Context) -> usize {
    let (namespace, name) = (broker.namespace().unwrap_or_default(), broker.name_any());
    let owners: Vec<_> = broker.owner_references().iter().map(|owner| owner.uid.as_str()).collect();
    let of = |queue: &Queue| {
        cleanup::refers(queue, &namespace, &name)
            || queue.metadata.uid.as_deref().is_some_and(|uid| owners.contains(&uid))
    };
    context.queues.filter(of).len()
}

fn api(broker: &Broker, context: &Context) -> Api<Broker> {
    context.api(&broker.namespace().unwrap_or_default())
}

/// Writes the status where it differs from what is there.
async fn write_status(
    broker: &InForce<Broker>,
    context: &Context,
    outcome: &Outcome<'_>,
) -> kube::Result<()> {
    let status = status::status(broker, outcome, context.clock.now());
    apply_status(broker, context, status).await
}

async fn forbidden(
    broker: &InForce<Broker>,
    context: &Context,
    reason: Reason,
    message: &str,
) -> kube::Result<()> {
    let mut status = broker.status.clone().unwrap_or_default();
    let ready =
        status.conditions.iter().any(|condition| condition.type_ == "Ready" && condition.status == "True");
    let ready = if ready { State::True } else { State::Unknown };
    let found = vec![
        Finding::new(ConditionType::Ready, ready, reason, message),
        Finding::new(ConditionType::Stalled, State::True, reason, message),
    ];
    let generation = broker.metadata.generation.unwrap_or(0);
    status.conditions = merge(&status.conditions, found, generation, context.clock.now());
    status.observed_generation = Some(generation);
    apply_status(broker, context, status).await
}

async fn apply_status(broker: &InForce<Broker>, context: &Context, status: BrokerStatus) -> kube::Result<()> {
    if broker.status.as_ref() == Some(&status) && broker.is_recorded() {
        return Ok(());
    }
    let before = broker.status.as_ref().map(|status| status.conditions.as_slice()).unwrap_or_default();
    context.events.troubles(broker, before, &status.conditions).await;
    apply::write_status(&context.client, broker, &status).await
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_may_never_come_is_looked_for_more_seldom() {
        let waits = |refusal| wait_max(&Outcome { refusal, ..Outcome::default() });
        assert_eq!(waits(Some(Refusal::waiting(Reason::SecretMissing, ""))), Some(PERSON_WAIT_MAX));
        assert_eq!(waits(Some(Refusal::waiting(Reason::CertificatesPending, ""))), None);
        assert_eq!(waits(None), None);
        let infos = [(0, Err("no answer".to_owned()))];
        assert_eq!(wait_max(&Outcome { infos: &infos, ..Outcome::default() }), Some(retry::SETTLED));
    }
}
