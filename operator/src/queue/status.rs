//! The status of a Queue from what was found. Pure.

use std::time::Duration;

use cmq_crds::broker::Broker;
use cmq_crds::queue::status::{Binding, EffectiveAttributes};
use cmq_crds::queue::{Queue, QueueStatus};
use jiff::Timestamp;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition;

use super::binding::Standing;
use super::coarse::Coarse;
use super::declare;
use super::neighbours::broker_of;
use super::verdict::{Kind, Verdict};
use crate::broker::backup_trouble;
use crate::condition::{self, ConditionType, Finding, State};
use crate::names;
use crate::reason::Reason;

/// A queue that was ready stays so for this long while its broker does not answer: a pod that restarts is no news.
pub(super) const GRACE: Duration = Duration::from_secs(60);

/// What helps when a broker never answers again.
const FORCE: &str = "To delete only the object, set the annotation cmq.dev/force-delete to \"true\".";
/// The same for a Queue whose Broker goes with it.
const FORCE_OWN: &str = "To delete the Queue and its Broker anyway, set the annotation cmq.dev/force-delete to \"true\". The volumes \
                         and all messages go too, unless spec.broker.storage.deletionPolicy is Retain.";

/// What was found.
#[derive(Clone, Debug)]
pub(super) struct Found<'a> {
    /// How far the queue is.
    pub verdict: &'a Verdict,
    /// For how long calls fail already.
    pub failing_for: Duration,
    /// Whether the object is being deleted, and the verdict says what keeps it.
    pub deleting: bool,
    /// The Broker that it is on.
    pub broker: Option<&'a Broker>,
    /// The Secret for programs.
    pub binding: Standing,
    /// What is in the queue, where that is known.
    pub coarse: Option<Coarse>,
}

/// The status to write.
pub(super) fn status(queue: &Queue, found: &Found<'_>, now: Timestamp) -> QueueStatus {
    let before = queue.status.clone().unwrap_or_default();
    let generation = queue.metadata.generation.unwrap_or_default();
    let broker = found.broker.filter(|_| found.verdict.reason != Reason::NamespaceNotAllowed);
    let own = broker.filter(|_| queue.has_own_broker()).and_then(|broker| broker.status.as_ref());
    let coarse = found.coarse.clone().or_else(|| {
        Some(Coarse { backlog: before.backlog?, oldest: before.oldest.clone(), late_work_seconds: None })
    });
    let mut findings = findings(queue, &before.conditions, found);
    findings
        .extend(own.and_then(|status| condition::recorded(&status.conditions, ConditionType::FaultTolerant)));
    let late = match &found.coarse {
        Some(coarse) => late_consumers(queue, coarse),
        // Until the next walk over the queues.
        None => {
            condition::find(&before.conditions, ConditionType::ConsumersLate).map(|old| old.message.clone())
        }
    };
    findings.extend(late.filter(|_| broker.is_some()).map(|message| {
        Finding::new(ConditionType::ConsumersLate, State::True, Reason::VisibilityTimeoutShort, message)
    }));
    QueueStatus {
        observed_generation: Some(generation),
        conditions: condition::merge(&before.conditions, &findings, generation, now),
        broker: broker.map(|_| broker_of(queue).to_string()),
        address: broker.map(|broker| address(broker, queue)),
        queue_name: broker.map(|_| queue.wire_name().to_owned()),
        binding: found.binding.name.clone().map(|name| Binding { name }),
        attributes: attributes(queue, found.verdict).or(before.attributes),
        backlog: coarse.as_ref().filter(|_| broker.is_some()).map(|coarse| coarse.backlog),
        oldest: coarse.filter(|_| broker.is_some()).and_then(|coarse| coarse.oldest),
        replicas: own.and_then(|status| status.replicas),
        ready_replicas: own.and_then(|status| status.ready_replicas),
        selector: own.and_then(|status| status.selector.clone()),
    }
}

/// What to say of consumers that need longer than the visibility timeout; nothing where they do not.
pub(super) fn late_consumers(queue: &Queue, coarse: &Coarse) -> Option<String> {
    let (needed, given) = (i64::from(coarse.late_work_seconds?), queue.spec.visibility_timeout_seconds);
    if needed < i64::from(given) {
        // It was raised since.
        return None;
    }
    let detail = format!(
        "consumers need up to {needed} s for 99 % of the messages, and spec.visibilityTimeoutSeconds is {given}"
    );
    Some(told(Reason::VisibilityTimeoutShort, &detail))
}

/// The attributes that the broker has just taken, if it took any.
fn attributes(queue: &Queue, verdict: &Verdict) -> Option<EffectiveAttributes> {
    match (verdict.kind, verdict.reason) {
        (Kind::Settled, _) => Some(EffectiveAttributes::of(&queue.spec, true)),
        (_, Reason::DeadLetterQueueMissing) if verdict.reachable == Some(true) => {
            Some(EffectiveAttributes::of(&queue.spec, false))
        }
        _ => None,
    }
}

/// The status of a Queue that is paused: as before, with the word that nothing is written.
pub(super) fn paused(queue: &Queue, broker: Option<&Broker>, now: Timestamp) -> QueueStatus {
    let before = queue.status.clone().unwrap_or_default();
    let generation = queue.metadata.generation.unwrap_or_default();
    let serves = if serves(&before.conditions)
        && broker.is_some_and(|broker| declare::serves(broker) && !is_open(broker))
    {
        State::True
    } else {
        State::Unknown
    };
    let message = told(Reason::Paused, "");
    let findings = [
        Finding::new(ConditionType::Ready, serves, Reason::Paused, message.clone()),
        Finding::new(ConditionType::Paused, State::True, Reason::Paused, message),
    ];
    let conditions = condition::merge(&before.conditions, &findings, generation, now);
    QueueStatus { observed_generation: Some(generation), conditions, ..before }
}

/// Whether the broker has the queue, as far as its status knows.
pub(super) fn is_on_broker(queue: &Queue) -> bool {
    let conditions = queue.status.as_ref().map(|status| status.conditions.as_slice()).unwrap_or_default();
    serves(conditions) || condition::is_true(conditions, ConditionType::InSync)
}

/// Whether a broker has ever taken the queue. Unlike the conditions, this outlasts an outage.
pub(super) fn was_declared(queue: &Queue) -> bool {
    queue.status.as_ref().is_some_and(|status| status.attributes.is_some())
}

/// Whether the broker had the queue as this generation of the object says.
pub(super) fn was_in_sync(queue: &Queue) -> bool {
    let conditions = queue.status.as_ref().map(|status| status.conditions.as_slice()).unwrap_or_default();
    let in_sync = condition::find(conditions, ConditionType::InSync);
    in_sync.is_some_and(|found| {
        found.status == State::True.as_str() && found.observed_generation == queue.metadata.generation
    })
}

fn serves(conditions: &[Condition]) -> bool {
    condition::is_true(conditions, ConditionType::Ready)
}

/// Where clients in the cluster connect: as the pods say, or as they will, before there are any.
pub(super) fn address(broker: &Broker, queue: &Queue) -> String {
    let key = broker_of(queue);
    let said = broker.status.as_ref().and_then(|status| status.address.clone());
    said.unwrap_or_else(|| names::client_address(&key.name, &key.namespace, broker.spec.tls.client.is_some()))
}

fn findings(queue: &Queue, before: &[Condition], found: &Found<'_>) -> Vec<Finding> {
    let Verdict { kind, reason, detail, reachable } = found.verdict;
    let message = match kind {
        Kind::Down => of_broker(queue, *reason, detail),
        // The broker may be gone for good.
        Kind::Failing if found.deleting => {
            let force = if queue.has_own_broker() { FORCE_OWN } else { FORCE };
            with_remedy(detail, &format!("{} {force}", reason.remedy()))
        }
        _ => told(*reason, detail),
    };
    let finding = |condition, state| Finding::new(condition, state, *reason, message.clone());
    let mut findings = vec![finding(ConditionType::Ready, ready(before, found))];
    match kind {
        Kind::Down => {
            let pods = found.broker.and_then(|broker| of_own_pods(queue, broker));
            let held = pods.filter(|pods| pods.condition != ConditionType::Reconciling);
            findings.push(held.unwrap_or_else(|| finding(ConditionType::Reconciling, State::True)));
        }
        Kind::Waiting | Kind::Failing => {
            findings.push(finding(ConditionType::Reconciling, State::True));
        }
        Kind::UserError | Kind::Refused => findings.push(finding(ConditionType::Stalled, State::True)),
        Kind::Settled => {
            let backups = found.broker.filter(|_| queue.has_own_broker()).and_then(backup_trouble);
            if let Some((reason, detail)) = found.broker.and_then(volume_trouble).or(backups) {
                findings[0] =
                    Finding::new(ConditionType::Ready, State::True, reason, of_broker(queue, reason, detail));
            }
            if let Some(pods) = found.broker.and_then(|broker| of_own_pods(queue, broker)) {
                if pods.reason.needs_a_person() {
                    findings[0] = Finding { condition: ConditionType::Ready, ..pods.clone() };
                }
                findings.push(pods);
            }
        }
        Kind::Resting => {}
    }
    bind(found, &mut findings);
    if findings[0].state == State::True
        && let Some((reason, message)) = found.broker.and_then(|broker| unenforced(queue, broker))
    {
        findings[0] = Finding::new(ConditionType::Ready, State::False, reason, message);
    }
    if found.deleting {
        findings.push(finding(ConditionType::DeletionBlocked, State::True));
    } else {
        let in_sync = if *kind == Kind::Settled { State::True } else { State::False };
        findings.push(finding(ConditionType::InSync, in_sync));
    }
    match reachable {
        Some(true) => findings.push(Finding::new(
            ConditionType::BrokerReachable,
            State::True,
            Reason::Answering,
            Reason::Answering.meaning(),
        )),
        Some(false) => findings.push(finding(ConditionType::BrokerReachable, State::False)),
        None => {}
    }
    findings
}

/// Adds how the binding Secret stands: while a program waits for it, the queue is not ready.
fn bind(found: &Found<'_>, findings: &mut Vec<Finding>) {
    let Standing { missing, trouble, .. } = &found.binding;
    let ready = &mut findings[0];
    if *missing && ready.state == State::True {
        ready.state = State::False;
    }
    let Some(trouble) = trouble.as_ref().filter(|_| found.verdict.kind == Kind::Settled) else { return };
    let message = told(trouble.reason, &trouble.detail);
    // What is wrong with the Broker says more than what a Secret lacks that is there.
    if *missing || ready.reason == Reason::Declared {
        *ready = Finding::new(ConditionType::Ready, ready.state, trouble.reason, message.clone());
    }
    let condition = match trouble.kind {
        Kind::Settled => return,
        Kind::UserError | Kind::Refused => ConditionType::Stalled,
        _ => ConditionType::Reconciling,
    };
    findings.push(Finding::new(condition, State::True, trouble.reason, message));
}

/// What is wrong with the volumes of a Broker that serves, if it concerns every queue on it.
pub(super) fn volume_trouble(broker: &Broker) -> Option<(Reason, &str)> {
    let said = condition::find(&broker.status.as_ref()?.conditions, ConditionType::StorageReady)?;
    let reason = Reason::named(&said.reason)?;
    matches!(reason, Reason::DiskFull | Reason::DataDamaged | Reason::VolumeDeleted)
        .then_some((reason, &said.message))
}

/// Whether a Broker takes any call, though its spec has `access`.
pub(crate) fn is_open(broker: &Broker) -> bool {
    ready_reason(broker) == Some(Reason::CallsNotChecked)
}

pub(super) fn ready_reason(broker: &Broker) -> Option<Reason> {
    Reason::named(&condition::find(&broker.status.as_ref()?.conditions, ConditionType::Ready)?.reason)
}

/// Why the queue is less protected than the specs say. It is not ready then, although it serves.
fn unenforced(queue: &Queue, broker: &Broker) -> Option<(Reason, String)> {
    let passed_on = |reason: Reason| Some((reason, of_broker(queue, reason, reason.meaning())));
    match ready_reason(broker) {
        Some(reason @ Reason::CallsNotChecked) => passed_on(reason),
        Some(reason @ Reason::PolicyNotEnforced)
            if queue.has_own_broker() || !queue.spec.grants.is_empty() =>
        {
            passed_on(reason)
        }
        _ if broker.spec.access.is_none() && !queue.spec.grants.is_empty() => {
            Some((Reason::GrantsNotEnforced, told(Reason::GrantsNotEnforced, "")))
        }
        _ => None,
    }
}

/// Why the pods of a Queue with a Broker of its own are not yet as the spec says, of which they are a part.
fn of_own_pods(queue: &Queue, broker: &Broker) -> Option<Finding> {
    let status = broker.status.as_ref().filter(|_| queue.has_own_broker())?;
    if status.observed_generation < broker.metadata.generation {
        let reason = Reason::Changing;
        return Some(Finding::new(ConditionType::Reconciling, State::True, reason, reason.meaning()));
    }
    [ConditionType::Paused, ConditionType::Stalled, ConditionType::Reconciling].into_iter().find_map(|kind| {
        let said = condition::find(&status.conditions, kind)?;
        let reason = Reason::named(&said.reason)?;
        Some(Finding::new(kind, State::True, reason, of_broker(queue, reason, &said.message)))
    })
}

/// Whether clients are served.
fn ready(before: &[Condition], found: &Found<'_>) -> State {
    let verdict = found.verdict;
    let served = serves(before);
    match (verdict.kind, verdict.reason) {
        _ if found.deleting => State::False,
        (Kind::Settled, _) => State::True,
        (Kind::Resting, _) => State::False,
        (_, Reason::BrokerNotFound | Reason::BrokerDeleting) => State::False,
        // The queue as it was goes on while the broker serves; that something else is wanted of it is in the reason.
        (Kind::Down, _) | (_, Reason::BrokerUnreachable) if !(served && found.failing_for < GRACE) => {
            if verdict.reason == Reason::BrokerUnreachable && verdict.reachable == Some(false) {
                State::Unknown
            } else {
                State::False
            }
        }
        (Kind::Down, _) => State::True,
        _ if served && found.broker.is_some_and(declare::serves) => State::True,
        _ => State::False,
    }
}

/// What a condition is about, and what to do.
fn told(reason: Reason, detail: &str) -> String {
    with_remedy(if detail.is_empty() { reason.meaning() } else { detail }, reason.remedy())
}

/// The same of what the Broker says: its spec is in the Queue that made it, or is somebody else's.
fn of_broker(queue: &Queue, reason: Reason, detail: &str) -> String {
    let remedy = reason.remedy();
    with_remedy(
        detail,
        &match queue.spec.broker_ref {
            None => remedy.replace("spec.", "spec.broker."),
            Some(_) if reason.needs_a_person() => format!("For the owner of the Broker: {remedy}"),
            Some(_) => remedy.to_owned(),
        },
    )
}

fn with_remedy(detail: &str, remedy: &str) -> String {
    let detail = detail.trim_end_matches('.');
    let detail = &detail[..detail.floor_char_boundary(condition::MESSAGE_BYTES_MAX - remedy.len() - 2)];
    match remedy {
        "Nothing to do." | "Wait." => format!("{detail}."),
        remedy => format!("{detail}. {remedy}"),
    }
}

#[cfg(test)]
mod tests;
