//! The status of Topics and Subscriptions. Pure.

use std::sync::Arc;
use std::time::Duration;

use cmq_admin::topics::{self as admin, FailureCause, TopicRow};
use cmq_crds::broker::Broker;
use cmq_crds::queue::status::Binding;
use cmq_crds::subscription::{Subscription, SubscriptionStatus};
use cmq_crds::topic::{Topic, TopicStatus};
use jiff::Timestamp;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;

use super::{PubSubKind, cleanup, filter_doubt, history, is_deleting, references};
use crate::binding::Standing;
use crate::broker_state::enforces_grants;
use crate::coarse::two_digits;
use crate::condition::{self, ConditionType, Finding, State};
use crate::reason::Reason;
use crate::verdict::{FORCE, Kind, Situation, Verdict, told, with_remedy};

/// Bytes of an error in a status.
const DETAIL_BYTES_MAX: usize = 600;
/// What stands for the subscription in the commands of a remedy.
const PLACEHOLDER: &str = "TOPIC/SUBSCRIPTION";

/// What is known about the deliveries of a subscription.
#[derive(Clone, Debug)]
pub(super) enum Report {
    /// The broker was not polled since the operator started.
    Pending,
    /// The broker is unavailable, or does not have the subscription.
    Missing,
    Row(Arc<admin::SubscriptionStatus>),
}

pub(super) fn of_topic(
    topic: &Topic,
    outcome: &Result<TopicRow, Verdict>,
    broker: Option<&Broker>,
    binding: &Standing,
    failing_for: Duration,
    now: Timestamp,
) -> TopicStatus {
    let mut status = topic.status.clone().unwrap_or_default();
    let mut findings = match outcome {
        Ok(row) => {
            status.address = broker.and_then(references::address);
            status.arn = Some(row.arn.clone());
            status.subscriptions = Some(row.subscriptions.into());
            status.archive = history::archive_status(row);
            vec![declared(topic, broker)]
        }
        Err(verdict) => blocked(topic, verdict, failing_for),
    };
    binding.amend(outcome.as_ref().err().map_or(Kind::Settled, |verdict| verdict.kind), &mut findings);
    status.renaming &= is_deleting(topic) || status.arn.is_none();
    status.binding = binding.name.clone().map(|name| Binding { name });
    let generation = topic.metadata.generation.unwrap_or_default();
    status.conditions = condition::merge(&status.conditions, findings, generation, now);
    status.observed_generation = Some(generation);
    status
}

/// `Ready` of a topic that the broker has accepted.
fn declared(topic: &Topic, broker: Option<&Broker>) -> Finding {
    if !topic.spec.grants.is_empty() && broker.is_some_and(|broker| !enforces_grants(broker)) {
        let reason = Reason::GrantsNotEnforced;
        return finding(ConditionType::Ready, State::False, reason, reason.meaning());
    }
    finding(ConditionType::Ready, State::True, Reason::Declared, "The topic is on the broker as declared")
}

/// `path` is what `cmq` calls the subscription.
pub(super) fn of_subscription(
    subscription: &Subscription,
    path: &str,
    verdict: Option<&Verdict>,
    report: &Report,
    failing_for: Duration,
    now: Timestamp,
) -> SubscriptionStatus {
    let before = subscription.status.clone().unwrap_or_default();
    let mut findings = verdict.map(|verdict| blocked(subscription, verdict, failing_for)).unwrap_or_default();
    let delivering = match report {
        Report::Row(row) => Some(delivering(row)),
        Report::Pending => last_delivering(&before),
        Report::Missing => None,
    };
    if let Some(delivering) = delivering {
        if let (None, Report::Row(status)) = (verdict, report) {
            findings.push(with_doubt(ready(status, &delivering), subscription));
        }
        findings.push(delivering);
    } else if let Some(verdict) = verdict {
        findings.push(finding(ConditionType::Delivering, State::Unknown, verdict.reason, &verdict.detail));
    }
    let mut status = with_figures(before, report);
    if let Some(failure) = status.replay.as_ref().and_then(|replay| replay.failure.as_deref()) {
        findings.push(finding(ConditionType::ReplayFailed, State::True, Reason::ReplayFailed, failure));
    }
    for finding in &mut findings {
        finding.message = finding.message.replace(PLACEHOLDER, path);
    }
    let generation = subscription.metadata.generation.unwrap_or_default();
    // The broker reports a successor from its handover on, but only its own declaration ends the rename.
    if let Report::Row(reported) = report
        && (verdict.is_none() || !status.renaming)
    {
        status.arn = Some(reported.arn.clone());
    }
    status.renaming &= is_deleting(subscription) || status.arn.is_none();
    status.conditions = condition::merge(&status.conditions, findings, generation, now);
    status.observed_generation = Some(generation);
    status
}

/// Whether a status shows the delivery state of a report, apart from figures and error texts.
pub(super) fn shows_state(status: &SubscriptionStatus, report: &Report) -> bool {
    let shown = last_delivering(status).map(|finding| finding.reason);
    match report {
        Report::Pending => true,
        Report::Missing => shown.is_none(),
        Report::Row(row) => {
            let reported = row.replay.as_ref().map(|replay| history::replay_status(replay).state);
            shown == Some(delivering(row).reason)
                && status.replay.as_ref().map(|replay| &replay.state) == reported.as_ref()
        }
    }
}

/// A status with the figures and the last error of a report.
pub(super) fn with_figures(mut status: SubscriptionStatus, report: &Report) -> SubscriptionStatus {
    let reported = match report {
        Report::Pending => return status,
        Report::Missing => None,
        Report::Row(reported) => Some(reported),
    };
    let failure = reported.and_then(|it| it.failure.as_ref());
    status.backlog = reported.map(|it| two_digits(it.backlog));
    status.failing_since = failure.and_then(|failure| whole_seconds(failure.failing_since_ms));
    status.last_error = failure.map(|failure| printable(&failure.last_error));
    // These are left out while all is well.
    status.parked = reported.map(|it| two_digits(it.parked)).filter(|parked| *parked > 0);
    status.suspended_since = reported.and_then(|it| whole_seconds(it.suspended_since_ms?));
    status.abandoned = reported.and_then(|it| it.abandoned.then_some(true));
    if let Some(reported) = reported {
        status.dead_lettered = i64::try_from(reported.dead_lettered).ok();
        status.dropped = i64::try_from(reported.dropped).ok();
        status.missed = i64::try_from(reported.missed).ok().filter(|missed| *missed > 0);
        status.replay = reported.replay.as_ref().map(history::replay_status);
    }
    status
}

/// These kinds have no `InSync`, so only the newest spec makes them ready.
fn blocked<K: PubSubKind>(object: &K, verdict: &Verdict, failing_for: Duration) -> Vec<Finding> {
    let ready =
        object.status().and_then(|status| condition::find(K::conditions(status), ConditionType::Ready));
    let was_ready = ready.is_some_and(|ready| {
        ready.status == State::True.as_str() && ready.observed_generation == object.meta().generation
    });
    let deleting = is_deleting(object);
    // The remedies of an object in use say how to end the wait.
    let message = match deleting && !cleanup::is_in_use(verdict) {
        true => with_remedy(&verdict.message(), FORCE),
        false => verdict.message(),
    };
    verdict.findings(Situation { was_ready, serves_earlier_spec: false, failing_for, deleting }, &message)
}

/// `Delivering`, with the reason that is closest to a loss.
fn delivering(status: &admin::SubscriptionStatus) -> Finding {
    let target = of_target(status);
    let (state, reason) = if status.suspended_since_ms.is_some() {
        (State::False, Reason::Suspended)
    } else if status.blocks_topic {
        return target;
    } else if status.abandoned {
        (State::False, Reason::Abandoned)
    } else if status.parked > 0 && (target.state == State::True || status.backlog == 0) {
        // Without a backlog nothing is retried, so a repair of the target is not enough.
        (target.state, Reason::MessagesParked)
    } else {
        return target;
    };
    finding(ConditionType::Delivering, state, reason, reason.meaning())
}

/// Whether the target takes messages.
fn of_target(row: &admin::SubscriptionStatus) -> Finding {
    let plain = |state, reason: Reason| finding(ConditionType::Delivering, state, reason, reason.meaning());
    // A full backlog fails publishes, so a pause must not hide it.
    let failure =
        row.failure.as_ref().filter(|failure| !row.paused || failure.cause == FailureCause::BacklogFull);
    match failure {
        Some(failure) => {
            finding(ConditionType::Delivering, State::False, reason(failure.cause), &failure.last_error)
        }
        None if row.paused => plain(State::False, Reason::DeliveryPaused),
        None => plain(State::True, Reason::Delivering),
    }
}

fn reason(cause: FailureCause) -> Reason {
    match cause {
        FailureCause::QueueMissing => Reason::QueueMissing,
        FailureCause::QueueFull => Reason::QueueFull,
        FailureCause::EndpointFailing | FailureCause::Other => Reason::EndpointFailing,
        FailureCause::EndpointNotAllowed => Reason::EndpointNotAllowed,
        FailureCause::BacklogFull => Reason::BacklogFull,
        FailureCause::NamespaceNotAllowed => Reason::SubscriberNotAllowed,
    }
}

/// `Ready` of a declared subscription. An outage of its target leaves it ready, so that the rollout which ends the outage does not wait for it.
fn ready(row: &admin::SubscriptionStatus, delivering: &Finding) -> Finding {
    let (condition, target) = (ConditionType::Ready, of_target(row));
    match target.reason {
        Reason::QueueMissing | Reason::EndpointNotAllowed | Reason::SubscriberNotAllowed => {
            Finding { condition, ..target }
        }
        _ => Finding { condition, state: State::True, ..delivering.clone() },
    }
}

/// Names a filter that may miss messages, unless `Ready` has more urgent news. It stays true, because the filter may be meant.
fn with_doubt(ready: Finding, subscription: &Subscription) -> Finding {
    let is_plain = matches!(ready.reason, Reason::Delivering | Reason::DeliveryPaused);
    match filter_doubt::find(&subscription.spec).filter(|_| is_plain) {
        Some(doubt) => finding(ready.condition, ready.state, Reason::FilterHasBoolean, &printable(&doubt)),
        None => ready,
    }
}

/// The `Delivering` condition of a status, unless it is unknown.
fn last_delivering(status: &SubscriptionStatus) -> Option<Finding> {
    let last = condition::find(&status.conditions, ConditionType::Delivering)?;
    let state = [State::True, State::False].into_iter().find(|state| state.as_str() == last.status)?;
    let (reason, message) = (Reason::named(&last.reason)?, last.message.clone());
    Some(Finding { condition: ConditionType::Delivering, state, reason, message })
}

/// A condition whose message ends with the remedy for its reason.
fn finding(condition: ConditionType, state: State, reason: Reason, detail: &str) -> Finding {
    Finding::new(condition, state, reason, told(reason, detail))
}

/// Errors can quote an endpoint's response, and `kubectl` prints them to a terminal.
pub(super) fn printable(text: &str) -> String {
    text[..text.floor_char_boundary(DETAIL_BYTES_MAX)].replace(char::is_control, " ")
}

/// The API server stores whole seconds. With a finer time, the status would differ at each reconcile.
pub(super) fn whole_seconds(unix_ms: u64) -> Option<Time> {
    Timestamp::from_second(i64::try_from(unix_ms / 1_000).ok()?).ok().map(Time)
}
