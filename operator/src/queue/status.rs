//! The status of a Queue from what was found. Pure.

use std::time::Duration;

use cmq_crds::broker::Broker;
use cmq_crds::queue::status::{Binding, EffectiveAttributes};
use cmq_crds::queue::{Queue, QueueStatus};
use jiff::Timestamp;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition;

use super::links::{self, Link, Links};
use super::{declare, inheritance, link_status};
use crate::binding::{Standing, address};
use crate::broker_state;
use crate::broker_state::{backup_trouble, enforces_grants, is_closing, ready_reason, volume_trouble};
use crate::coarse::Coarse;
use crate::condition::{self, ConditionType, Finding, State};
use crate::queue_state::{Home, was_declared};
use crate::reason::Reason;
use crate::succession::Renamable;
use crate::verdict::{FORCE, Kind, Situation, Verdict, told, with_remedy};

/// [`FORCE`] for a Queue whose Broker goes with it.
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
    /// The name of the queue on the broker.
    pub stored_name: &'a str,
    /// What is in the queue, where that is known.
    pub coarse: Option<Coarse>,
    /// Why the newest spec is not in force, if it waits for consent.
    pub pending_consent: Option<Verdict>,
    /// What the broker has just taken of a move.
    pub links: Links,
}

/// The status to write.
pub(super) fn status(queue: &Queue, found: &Found<'_>, now: Timestamp) -> QueueStatus {
    let before = queue.status.clone().unwrap_or_default();
    let generation = queue.metadata.generation.unwrap_or_default();
    let home = &Home::of(queue);
    let broker = found.broker.filter(|_| found.verdict.reason != Reason::NamespaceNotAllowed);
    let own = broker.filter(|_| home.is_own()).and_then(|broker| broker.status.as_ref());
    let coarse = found.coarse.clone().or_else(|| {
        Some(Coarse { backlog: before.backlog?, oldest: before.oldest.clone(), ..Coarse::default() })
    });
    let mut findings = findings(queue, home, &before.conditions, found);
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
    if let Some(invalid) = inheritance::invalid_name(queue).filter(|_| !found.deleting) {
        invalid.stall(&mut findings);
    }
    if let Some(pending) = &found.pending_consent {
        pending.stall(&mut findings);
    }
    let report = found.coarse.as_ref().and_then(|coarse| coarse.source.as_ref());
    let is_counted = broker.is_some_and(broker_state::serves);
    let (drained, source) = link_status::source(queue, &found.links.source, report, is_counted);
    findings.extend(drained.into_iter().chain(link_status::drainable(queue, &found.links.drain)));
    let attributes = attributes(queue, found.verdict).or(before.attributes);
    QueueStatus {
        observed_generation: Some(generation),
        conditions: condition::merge(&before.conditions, findings, generation, now),
        broker: broker.map(|_| home.broker().to_string()),
        address: broker.map(|broker| address(broker, home.broker())),
        queue_name: (broker.is_some() || was_declared(queue)).then(|| found.stored_name.to_owned()),
        binding: found.binding.name.clone().map(|name| Binding { name }),
        renaming: queue.is_renaming() && (found.deleting || attributes.is_none()),
        attributes,
        backlog: coarse.as_ref().filter(|_| broker.is_some()).map(|coarse| coarse.backlog),
        oldest: coarse.filter(|_| broker.is_some()).and_then(|coarse| coarse.oldest),
        replicas: own.and_then(|status| status.replicas),
        ready_replicas: own.and_then(|status| status.ready_replicas),
        selector: own.and_then(|status| status.selector.clone()),
        schedules: before.schedules,
        source,
        accepted: before.accepted,
    }
}

/// What to say of consumers that need longer than the visibility timeout; nothing where they do not.
pub(super) fn late_consumers(queue: &Queue, coarse: &Coarse) -> Option<String> {
    let (needed, given) =
        (coarse.late_work_seconds?, queue.spec.definition.settings.visibility_timeout_seconds);
    if needed < given {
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
    let definition = &queue.spec.definition;
    match (verdict.kind, verdict.reason) {
        _ if declare::is_applied(verdict) => {
            let target = definition.dead_letter.as_ref().map(|rule| rule.queue_ref.name.clone());
            Some(EffectiveAttributes::of(&definition.settings, target))
        }
        (_, Reason::DeadLetterQueueMissing) if verdict.reachable == Some(true) => {
            Some(EffectiveAttributes::of(&definition.settings, dead_letter_queue(queue).map(str::to_owned)))
        }
        _ => None,
    }
}

/// The status of a Queue that is paused: as before, with the word that nothing is written.
pub(super) fn paused(queue: &Queue, broker: Option<&Broker>, now: Timestamp) -> QueueStatus {
    let mut status = queue.status.clone().unwrap_or_default();
    let generation = queue.metadata.generation.unwrap_or_default();
    let may_revoke = broker.is_some_and(|broker| may_hold_revocation(queue, broker));
    let situation = Situation {
        was_ready: serves(&status.conditions) && !may_revoke,
        serves_earlier_spec: broker.is_some_and(|broker| broker_state::serves(broker) && !is_closing(broker)),
        failing_for: Duration::ZERO,
        deleting: false,
    };
    let reason = if may_revoke { Reason::RevocationPaused } else { Reason::Paused };
    let verdict = Verdict { reason, ..Verdict::paused() };
    let mut findings = verdict.findings(situation, &verdict.message());
    findings.extend(
        link_status::uncounted(queue).into_iter().chain(link_status::drainable(queue, &Link::Unknown)),
    );
    status.conditions = condition::merge(&status.conditions, findings, generation, now);
    status.observed_generation = Some(generation);
    status
}

/// Whether the pause of a Queue may keep a revocation from its Broker. The status has no grants, so any change of the spec counts.
fn may_hold_revocation(queue: &Queue, broker: &Broker) -> bool {
    let conditions = queue.status.as_ref().map(|status| status.conditions.as_slice()).unwrap_or_default();
    // A paused Queue has no `InSync`, so the reason of `Paused` carries on what that said.
    let is_unchanged = condition::find(conditions, ConditionType::Paused).is_some_and(|paused| {
        paused.reason == Reason::Paused.as_str() && paused.observed_generation == queue.metadata.generation
    });
    let is_in_force = (was_in_sync(queue) || is_unchanged)
        && !(Home::of(queue).is_own() && ready_reason(broker) == Some(Reason::RevocationPaused));
    let checks_grants = broker.spec.names_credentials()
        || queue.spec.broker.as_ref().is_some_and(|own| own.names_credentials())
        || links::has(queue, ConditionType::Drainable);
    checks_grants && was_declared(queue) && !is_in_force
}

/// The Queue that gets the dead letters now, whatever the spec says.
pub(super) fn dead_letter_queue(queue: &Queue) -> Option<&str> {
    queue.status.as_ref()?.attributes.as_ref()?.dead_letter_queue.as_deref()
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

/// The name that the broker gave to the queue; until it has, that of the spec.
pub(super) fn stored_name(queue: &Queue) -> &str {
    let declared = queue.status.as_ref().filter(|_| was_declared(queue));
    declared.and_then(|status| status.queue_name.as_deref()).unwrap_or(queue.wire_name())
}

fn findings(queue: &Queue, home: &Home, before: &[Condition], found: &Found<'_>) -> Vec<Finding> {
    let Verdict { kind, reason, detail, reachable } = found.verdict;
    let message = match kind {
        Kind::Down => of_broker(home, *reason, detail),
        // The broker may be gone for good.
        Kind::Failing if found.deleting => {
            let force = if home.is_own() { FORCE_OWN } else { FORCE };
            with_remedy(detail, &format!("{} {force}", reason.remedy()))
        }
        _ => told(*reason, detail),
    };
    let finding = |condition, state| Finding::new(condition, state, *reason, message.clone());
    // Its queue stays on the Broker, and so serves again after an outage, although no declaration can show that.
    let is_shut_out = *reason == Reason::NamespaceNotAllowed && was_declared(queue);
    let situation = Situation {
        was_ready: serves(before) || is_shut_out,
        serves_earlier_spec: found.broker.is_some_and(broker_state::serves),
        failing_for: found.failing_for,
        deleting: found.deleting,
    };
    let mut findings = found.verdict.findings(situation, &message);
    match kind {
        Kind::Down => {
            let pods = found.broker.and_then(|broker| of_own_pods(home, broker));
            if let Some(held) = pods.filter(|pods| pods.condition != ConditionType::Reconciling) {
                findings.retain(|finding| finding.condition != ConditionType::Reconciling);
                findings.push(held);
            }
        }
        Kind::Settled => {
            let backups = found.broker.filter(|_| home.is_own()).and_then(backup_trouble);
            let deleted = found.broker.filter(|broker| broker.metadata.deletion_timestamp.is_some());
            let deleted = deleted.map(|_| (Reason::BrokerDeleting, Reason::BrokerDeleting.meaning()));
            if let Some((reason, detail)) = found.broker.and_then(volume_trouble).or(backups).or(deleted) {
                findings[0] =
                    Finding::new(ConditionType::Ready, State::True, reason, of_broker(home, reason, detail));
            }
            if let Some(pods) = found.broker.and_then(|broker| of_own_pods(home, broker)) {
                if pods.reason.needs_a_person() {
                    findings[0] = Finding { condition: ConditionType::Ready, ..pods.clone() };
                }
                findings.push(pods);
            }
        }
        _ => {}
    }
    found.binding.amend(*kind, &mut findings);
    if findings[0].state == State::True
        && let Some((reason, message)) = found.broker.and_then(|broker| unenforced(queue, home, broker))
    {
        findings[0] = Finding::new(ConditionType::Ready, State::False, reason, message);
    }
    if !found.deleting {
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

/// Why the queue is less protected than the specs say. It is not ready then, although it serves.
fn unenforced(queue: &Queue, home: &Home, broker: &Broker) -> Option<(Reason, String)> {
    let passed_on = |reason: Reason| Some((reason, of_broker(home, reason, reason.meaning())));
    match ready_reason(broker) {
        Some(reason @ Reason::CallsNotChecked) => passed_on(reason),
        Some(reason @ Reason::RevocationPaused) if home.is_own() => passed_on(reason),
        Some(reason @ Reason::PolicyNotEnforced)
            if home.is_own() || !queue.spec.definition.grants.is_empty() =>
        {
            passed_on(reason)
        }
        _ if !enforces_grants(broker) && !queue.spec.definition.grants.is_empty() => {
            Some((Reason::GrantsNotEnforced, told(Reason::GrantsNotEnforced, "")))
        }
        _ => None,
    }
}

/// Why the pods of a Queue with a Broker of its own are not yet as the spec says, of which they are a part.
fn of_own_pods(home: &Home, broker: &Broker) -> Option<Finding> {
    let status = broker.status.as_ref().filter(|_| home.is_own())?;
    if status.observed_generation < broker.metadata.generation {
        let reason = Reason::Changing;
        return Some(Finding::new(ConditionType::Reconciling, State::True, reason, reason.meaning()));
    }
    [ConditionType::Paused, ConditionType::Stalled, ConditionType::Reconciling].into_iter().find_map(|kind| {
        let said = condition::find(&status.conditions, kind)?;
        let reason = Reason::named(&said.reason)?;
        Some(Finding::new(kind, State::True, reason, of_broker(home, reason, &said.message)))
    })
}

/// What the Broker says, and what to do: its spec is in the Queue that made it, or is somebody else's.
fn of_broker(home: &Home, reason: Reason, detail: &str) -> String {
    let remedy = reason.advice();
    // Some messages of a Broker have the remedy already.
    let detail = detail.trim_end_matches(remedy).trim_end();
    with_remedy(
        detail,
        &match home {
            Home::Own(_) => remedy.replace("spec.", "spec.broker."),
            Home::Shared(_) if reason.needs_a_person() => format!("For the owner of the Broker: {remedy}"),
            Home::Shared(_) => remedy.to_owned(),
        },
    )
}

#[cfg(test)]
mod tests;
