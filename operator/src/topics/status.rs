//! The status of Topics and Subscriptions. Pure.

use std::sync::Arc;

use cmq_admin::topics::{FailureCause, SubscriptionRow, TopicRow};
use cmq_crds::broker::Broker;
use cmq_crds::subscription::{Subscription, SubscriptionStatus};
use cmq_crds::topic::{Topic, TopicStatus};
use jiff::Timestamp;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use kube::Resource;

use super::blocker::{Blocker, Severity};
use super::{is_deleting, references};
use crate::condition::{self, ConditionType, Finding, State};
use crate::queue::coarse::two_digits;
use crate::queue::is_open;
use crate::reason::Reason;

/// Bytes of an error in a status. A condition has room for this and a remedy.
const DETAIL_BYTES_MAX: usize = 600;
const FORCE_DELETE_HINT: &str =
    " To delete only the object, set the annotation cmq.dev/force-delete to \"true\".";

/// What is known about the deliveries of a subscription.
#[derive(Clone, Debug)]
pub(super) enum Report {
    /// The broker was not polled since the operator started.
    Pending,
    /// The broker is unavailable, or does not have the subscription.
    Missing,
    Row(Arc<SubscriptionRow>),
}

pub(super) fn of_topic(
    topic: &Topic,
    outcome: &Result<TopicRow, Blocker>,
    broker: Option<&Broker>,
    now: Timestamp,
) -> TopicStatus {
    let mut status = topic.status.clone().unwrap_or_default();
    let findings = match outcome {
        Ok(row) => {
            status.address = broker.and_then(references::address);
            status.arn = Some(row.arn.clone());
            status.subscriptions = Some(row.subscriptions.into());
            vec![declared(topic, broker)]
        }
        Err(blocker) => blocked(topic, blocker),
    };
    let generation = topic.metadata.generation.unwrap_or_default();
    let conditions = condition::merge(&status.conditions, &findings, generation, now);
    TopicStatus { observed_generation: Some(generation), conditions, ..status }
}

/// `Ready` of a topic that the broker has accepted.
fn declared(topic: &Topic, broker: Option<&Broker>) -> Finding {
    if !topic.spec.grants.is_empty()
        && broker.is_some_and(|broker| broker.spec.access.is_none() || is_open(broker))
    {
        let reason = Reason::GrantsNotEnforced;
        return finding(ConditionType::Ready, State::False, reason, reason.meaning());
    }
    finding(ConditionType::Ready, State::True, Reason::Declared, "The topic is on the broker as declared")
}

pub(super) fn of_subscription(
    subscription: &Subscription,
    blocker: Option<&Blocker>,
    report: &Report,
    now: Timestamp,
) -> SubscriptionStatus {
    let before = subscription.status.clone().unwrap_or_default();
    let mut findings = blocker.map(|blocker| blocked(subscription, blocker)).unwrap_or_default();
    let delivering = match report {
        Report::Row(row) => Some(delivering(row)),
        Report::Pending => last_delivering(&before),
        Report::Missing => None,
    };
    if let Some(delivering) = delivering {
        if blocker.is_none() {
            findings.push(ready(&delivering));
        }
        findings.push(delivering);
    } else if let Some(blocker) = blocker {
        findings.push(finding(ConditionType::Delivering, State::Unknown, blocker.reason(), blocker.detail()));
    }
    let generation = subscription.metadata.generation.unwrap_or_default();
    let conditions = condition::merge(&before.conditions, &findings, generation, now);
    SubscriptionStatus { observed_generation: Some(generation), conditions, ..with_figures(before, report) }
}

/// Whether a status shows the delivery state of a report, apart from figures and error texts.
pub(super) fn shows_state(status: &SubscriptionStatus, report: &Report) -> bool {
    let shown = last_delivering(status).map(|finding| finding.reason);
    match report {
        Report::Pending => true,
        Report::Missing => shown.is_none(),
        Report::Row(row) => shown == Some(delivering(row).reason),
    }
}

/// A status with the figures and the last error of a report.
pub(super) fn with_figures(status: SubscriptionStatus, report: &Report) -> SubscriptionStatus {
    match report {
        Report::Pending => status,
        Report::Missing => {
            SubscriptionStatus { backlog: None, failing_since: None, last_error: None, ..status }
        }
        Report::Row(row) => SubscriptionStatus {
            arn: Some(row.arn.clone()),
            backlog: Some(two_digits(row.backlog)),
            failing_since: row.failure.as_ref().and_then(|failure| whole_seconds(failure.failing_since_ms)),
            last_error: row.failure.as_ref().map(|failure| printable(&failure.last_error)),
            dead_lettered: i64::try_from(row.dead_lettered).ok(),
            dropped: i64::try_from(row.dropped).ok(),
            ..status
        },
    }
}

fn blocked(object: &impl Resource, blocker: &Blocker) -> Vec<Finding> {
    let (ready, progress) = match blocker.severity() {
        Severity::Waiting => (State::False, ConditionType::Reconciling),
        Severity::Failing => (State::Unknown, ConditionType::Reconciling),
        Severity::Stalled => (State::False, ConditionType::Stalled),
        Severity::Paused => (State::Unknown, ConditionType::Paused),
    };
    let of = |condition, state| finding(condition, state, blocker.reason(), blocker.detail());
    let mut findings = vec![of(ConditionType::Ready, ready), of(progress, State::True)];
    if is_deleting(object) {
        let mut deletion = of(ConditionType::DeletionBlocked, State::True);
        // The remedy of `InUse` names the annotation already.
        if !blocker.is_in_use() {
            deletion.message += FORCE_DELETE_HINT;
        }
        findings.push(deletion);
    }
    findings
}

fn delivering(row: &SubscriptionRow) -> Finding {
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
fn ready(delivering: &Finding) -> Finding {
    let state = match delivering.reason {
        Reason::QueueMissing | Reason::EndpointNotAllowed | Reason::SubscriberNotAllowed => State::False,
        _ => State::True,
    };
    Finding { condition: ConditionType::Ready, state, ..delivering.clone() }
}

/// The `Delivering` condition of a status, unless it is unknown.
fn last_delivering(status: &SubscriptionStatus) -> Option<Finding> {
    let last = condition::find(&status.conditions, ConditionType::Delivering)?;
    let state = [State::True, State::False].into_iter().find(|state| state.as_str() == last.status)?;
    Some(Finding::new(ConditionType::Delivering, state, Reason::named(&last.reason)?, &last.message))
}

/// A condition whose message ends with the remedy for its reason.
fn finding(condition: ConditionType, state: State, reason: Reason, detail: &str) -> Finding {
    let detail = printable(detail.trim_end_matches('.'));
    let message = match reason.remedy() {
        "Nothing to do." | "Wait." => format!("{detail}."),
        remedy => format!("{detail}. {remedy}"),
    };
    Finding::new(condition, state, reason, message)
}

/// Errors can quote an endpoint's response, and `kubectl` prints them to a terminal.
fn printable(text: &str) -> String {
    text[..text.floor_char_boundary(DETAIL_BYTES_MAX)].replace(char::is_control, " ")
}

/// The API server stores whole seconds. With a finer time, the status would differ at each reconcile.
fn whole_seconds(unix_ms: u64) -> Option<Time> {
    Timestamp::from_second(i64::try_from(unix_ms / 1_000).ok()?).ok().map(Time)
}
