//! Telling the broker what a queue should be.

use cmq_admin::moving::Drain;
use cmq_admin::{GrantsRequest, HandoverKind};
use cmq_crds::broker::Broker;
use cmq_crds::queue::{DeadLetter, Queue, QueueSpec};
use cmq_crds::reference::{BrokerRef, QueueRef};
use kube::ResourceExt;

use super::links::{Link, Links, is_linked};
use super::validate::DeadLetters;
use super::{source, status};
use crate::admin::{Change, Declared, Problem, ProblemCode};
use crate::broker_state::{
    engine_waits, is_stopped, lacks_shards, lacks_version_6, require_version_6, serves,
};
use crate::context::Context;
use crate::naming::Claim;
use crate::queue_state::{Home, broker_of, drain_target, has_schedules, was_declared};
use crate::reason::Reason;
use crate::succession::Lineage;
use crate::verdict::{Kind, Verdict};
use crate::wakes::Key;
use crate::{finalizer, grants, labels};

type DeclaredQueue = cmq_admin::DeclaredQueue<QueueSpec>;

/// What came of it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Outcome {
    /// How far the queue is.
    pub verdict: Verdict,
    /// What changed on the broker, for the user to know.
    pub news: Option<(Reason, String)>,
}

/// Whether the Broker can be asked, from its object alone. Pure.
///
/// # Errors
/// Why it cannot.
pub(super) fn gate(queue: &Queue, home: &Home, broker: &Broker) -> Result<(), Verdict> {
    let key = home.broker();
    // A Broker serves on while its deletion waits for the Queues that refer to it.
    let holds_deletion = (was_declared(queue) || finalizer::is_set(queue)) && !home.is_own();
    if broker.metadata.deletion_timestamp.is_some() && !holds_deletion {
        return Err(Verdict::waiting(Reason::BrokerDeleting, format!("Broker {key} is being deleted")));
    }
    if is_stopped(broker) {
        return Err(Verdict::resting(Reason::BrokerStopped, format!("Broker {key} is stopped")));
    }
    if !serves(broker) {
        return Err(Verdict::down(key, broker));
    }
    if let Some(verdict) = engine_waits(broker) {
        return Err(verdict);
    }
    let definition = &queue.spec.definition;
    for (field, is_set) in [
        ("receivesPerSecond", definition.settings.receives_per_second.is_some()),
        ("source", definition.source.is_some()),
        ("drainTo", definition.drain_to.is_some()),
    ] {
        if is_set {
            require_version_6(field, broker)?;
        }
    }
    // Its message groups stay for good on the shards that there are when it is created.
    let has_groups = definition.fifo.is_some() || definition.settings.groups.is_some();
    if has_groups && lacks_shards(broker) && !was_declared(queue) {
        let detail = format!("the queue is created when Broker {key} has all its shards");
        return Err(Verdict::waiting(Reason::Scaling, detail));
    }
    Ok(())
}

/// Keeps a new Queue from the name that another namespace has on a shared Broker.
pub(super) fn claim_name(context: &Context, queue: &Queue, broker: &Key) -> Result<(), Verdict> {
    if was_declared(queue) {
        return Ok(());
    }
    let (name, namespace) = (queue.wire_name(), Key::of(queue).namespace);
    let is_taken = context.neighbours.of_wire_name(broker, name).iter().any(|(rival, facts)| {
        rival.namespace != namespace
            && (facts.declared || context.queues.get(rival).is_some_and(|rival| was_declared(&rival)))
    });
    let conditions = queue.status.as_ref().map(|status| status.conditions.as_slice()).unwrap_or_default();
    Claim { name, broker, is_taken, conditions, reason: Reason::OtherQueueDeclares }.check(context, queue)
}

/// Declares only the grants and the drain key of a queue that is being deleted, or whose spec is refused. Schedules end if the Queue is
/// deleted or shut out, and a source also when it cannot be resolved any more. Returns the links that the broker has taken.
pub(super) async fn enforce_grants(
    context: &Context,
    queue: &Queue,
    lineage: &Lineage<Queue>,
    verdict: &mut Verdict,
) -> Links {
    if !was_declared(queue) {
        return Links::default();
    }
    let (key, at) = (Key::of(queue), broker_of(queue));
    let broker = context.brokers.get(&at);
    // The successor of a renamed Queue carries its schedules on.
    let is_ending = queue.metadata.deletion_timestamp.is_some() && matches!(lineage, Lineage::Alone);
    let end_schedules = has_schedules(queue) && (is_ending || verdict.reason == Reason::NamespaceNotAllowed);
    let mut links = match broker.as_deref().filter(|broker| !lacks_version_6(broker)) {
        // A Queue with links polls, and so tries again.
        Some(broker) => Links::read(context, queue, broker).await.unwrap_or_default(),
        None => Links::default(),
    };
    if links.source.open().is_some() {
        // Only a declaration sets a source. What a deleted queue pulled would be deleted with it.
        links.source = match is_ending {
            true => Link::Broken(Verdict::waiting(Reason::Deleting, "")),
            false => Link::Unknown,
        };
    }
    if !end_schedules && links == Links::default() && broker.is_none_or(|broker| broker.spec.is_anonymous()) {
        return links;
    }
    let drain = drain_target(queue).zip(links.drain.open().cloned());
    let request = GrantsRequest {
        kind: HandoverKind::Queue,
        namespace: key.namespace.to_string(),
        name: key.name.to_string(),
        grants: queue.spec.definition.grants.clone(),
        end_schedules,
        end_source: links.source.ends(),
        end_drain: links.drain.ends(),
        drain: drain.map(|(to, secret)| Drain { to: to.to_string(), secret }),
        ..GrantsRequest::default()
    };
    if grants::enforce(context, &at, &request, verdict).await { links } else { Links::default() }
}

/// Whether a Queue may take over what exists on a Broker. In another namespace that can be what another team kept there, so the
/// Broker's owner has a say. It names the queue on the wire: an object can come again with another `queueName`. Pure.
pub(super) fn may_adopt(queue: &Queue, broker: &Broker) -> bool {
    let key = Key::of(queue);
    let allowed = || broker.annotations().get(labels::MAY_ADOPT).map(String::as_str).unwrap_or_default();
    broker.metadata.namespace.as_deref() == Some(&*key.namespace)
        || allowed().split(',').any(|name| name.trim() == format!("{}/{}", key.namespace, queue.wire_name()))
}

/// What the broker is told. Pods and programs are none of its business: every queue is declared as one on a shared Broker. Pure.
pub(super) fn request(queue: &Queue, may_adopt: bool) -> DeclaredQueue {
    let (key, broker) = (Key::of(queue), broker_of(queue));
    let broker_ref =
        BrokerRef { name: broker.name.to_string(), namespace: Some(broker.namespace.to_string()) };
    let mut spec = queue.spec.clone();
    (spec.broker, spec.broker_ref) = (None, Some(broker_ref));
    (spec.binding_secret_name, spec.binding_credentials) = (None, None);
    let adopt = may_adopt && labels::is_on(queue, labels::ADOPT);
    DeclaredQueue {
        namespace: key.namespace.to_string(),
        name: key.name.to_string(),
        adopt,
        spec,
        source: None,
        drain_secret: None,
    }
}

/// The declaration while the dead-letter queue of the spec is missing: with the one that is `in_force`, or with none.
fn fallback(whole: &DeclaredQueue, in_force: Option<&str>) -> DeclaredQueue {
    let rule = whole.spec.definition.dead_letter.clone().zip(in_force);
    let mut request = whole.clone();
    request.spec.definition.dead_letter =
        rule.map(|(rule, name)| DeadLetter { queue_ref: QueueRef { name: name.into() }, ..rule });
    request
}

/// Declares a queue. A missing dead-letter queue holds up no other change, and never removes a policy that works.
/// If the broker accepts the queue, `stored_name` becomes its name there, and `links` what it has of a move.
pub(super) async fn declare(
    context: &Context,
    queue: &Queue,
    broker: &Broker,
    dead_letters: &DeadLetters,
    namespace_uid: Option<&str>,
    stored_name: &mut String,
    links: &mut Links,
) -> Outcome {
    let may_adopt = may_adopt(queue, broker);
    let pods = match context.pods(&broker_of(queue)).await {
        Ok(pods) => pods,
        Err(error) => return Outcome { verdict: Verdict::of_call(&error), news: None },
    };
    let mut missing = match dead_letters {
        DeadLetters::AsDeclared => None,
        DeadLetters::Missing(target) => Some(format!("Queue {target} does not exist")),
    };
    let mut wanted = match Links::read(context, queue, broker).await {
        Ok(wanted) => wanted,
        Err(verdict) => return Outcome { verdict, news: None },
    };
    let in_force = status::dead_letter_queue(queue);
    let mut told = wanted.source.open().cloned().or_else(|| source::without_key(queue));
    // Each further call leaves out one more part that the broker has refused.
    let answer = loop {
        let whole = DeclaredQueue {
            source: told.clone(),
            drain_secret: wanted.drain.open().cloned(),
            ..request(queue, may_adopt)
        };
        let asked = if missing.is_none() { whole } else { fallback(&whole, in_force) };
        let answer = context.batcher.declare(&pods, asked, namespace_uid).await;
        let Ok((Declared::Refused(problem), _)) = &answer else { break answer };
        match problem.code {
            ProblemCode::DeadLetterMissing if missing.is_none() => missing = Some(problem.message.clone()),
            ProblemCode::Invalid if told.is_some() => {
                (told, wanted.source) = (None, Link::Broken(Verdict::of_problem(problem)));
            }
            _ => break answer,
        }
    };
    match answer {
        Ok((declared, name)) => {
            if !matches!(declared, Declared::Refused(_)) {
                *stored_name = name.unwrap_or_else(|| queue.wire_name().to_owned());
                *links = wanted;
            }
            if matches!(declared, Declared::Changed(_))
                && (has_schedules(queue) || links.source.open().is_some())
            {
                context.counts.hasten(&broker_of(queue));
            }
            outcome(queue, may_adopt, missing, &declared)
        }
        Err(error) => {
            context.call_failed(&broker_of(queue), &error);
            Outcome { verdict: Verdict::of_call(&error), news: None }
        }
    }
}

/// Whether the broker has taken the spec, at most without the fields that wait for a grace period.
pub(super) fn is_applied(verdict: &Verdict) -> bool {
    matches!((verdict.kind, verdict.reason), (Kind::Settled, _) | (Kind::Waiting, Reason::ConsentRequired))
        && verdict.reachable == Some(true)
}

/// What the broker's word means. Pure.
fn outcome(queue: &Queue, may_adopt: bool, missing: Option<String>, declared: &Declared) -> Outcome {
    let missing = missing.map(|detail| match status::dead_letter_queue(queue) {
        Some(kept) => format!("{detail}; dead letters still go to {kept}"),
        None => detail,
    });
    let change = match declared {
        // No object declares the dead-letter queue in force either, so the broker has changed nothing.
        Declared::Refused(Problem { code: ProblemCode::DeadLetterMissing, message, .. }) => {
            let detail = missing.unwrap_or_else(|| message.clone());
            return Outcome { verdict: Verdict::waiting(Reason::DeadLetterQueueMissing, detail), news: None };
        }
        Declared::Refused(Problem { code: ProblemCode::Exists, message, .. }) if !may_adopt => {
            let verdict = Verdict::user_error(Reason::AdoptionNotAllowed, message.clone());
            return Outcome { verdict: Verdict { reachable: Some(true), ..verdict }, news: None };
        }
        // The broker names the object that has the name, which may be another team's.
        Declared::Refused(problem @ Problem { code: ProblemCode::NameTaken, .. })
            if broker_of(queue).namespace != Key::of(queue).namespace =>
        {
            let detail =
                format!("another Queue has the name {} on Broker {}", queue.wire_name(), broker_of(queue));
            return Outcome { verdict: Verdict { detail, ..Verdict::of_problem(problem) }, news: None };
        }
        Declared::Refused(problem) => return Outcome { verdict: Verdict::of_problem(problem), news: None },
        Declared::Changed(change) => Some(*change),
        Declared::Unchanged => None,
    };
    // What was in sync with this same generation and is no more was changed by somebody else.
    let drifted = status::was_in_sync(queue) && missing.is_none();
    let name = queue.wire_name();
    let news = match change {
        Some(Change::Created) if drifted => {
            Some((Reason::DriftCorrected, format!("{name} was missing on the broker, and was created again")))
        }
        // A source and a drain key also change with Secrets, and with the other Queue.
        Some(Change::Updated) if drifted && !is_linked(queue) => {
            Some((Reason::DriftCorrected, format!("{name} was not as declared, and is again")))
        }
        Some(Change::Created) => Some((Reason::Declared, format!("{name} was made on the broker"))),
        Some(Change::Adopted) => {
            Some((Reason::Adopted, format!("{name} existed on the broker and was taken over")))
        }
        Some(Change::Updated) | None => None,
    };
    let verdict = match missing {
        Some(detail) => {
            Verdict { reachable: Some(true), ..Verdict::waiting(Reason::DeadLetterQueueMissing, detail) }
        }
        None => Verdict::settled(),
    };
    Outcome { verdict, news }
}

#[cfg(test)]
mod tests;
