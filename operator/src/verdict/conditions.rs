//! The status rule that Queues, Topics and Subscriptions share. Pure.

use std::time::Duration;

use super::{Kind, Verdict};
use crate::condition::{ConditionType, Finding, MESSAGE_BYTES_MAX, State};
use crate::reason::Reason;

/// An object that was ready stays so for this long while its broker does not answer: a pod that restarts is no news.
pub(crate) const GRACE: Duration = Duration::from_secs(60);
/// What helps a deletion when a broker never answers again.
pub(crate) const FORCE: &str =
    "To delete only the object, set the annotation cmq.dev/force-delete to \"true\".";

/// What the conditions of an object depend on, beside the verdict.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Situation {
    pub(crate) was_ready: bool,
    /// Whether an earlier spec keeps the object ready. Only for a kind that has `InSync` to tell the difference.
    pub(crate) serves_earlier_spec: bool,
    /// For how long its broker has been failing or down.
    pub(crate) failing_for: Duration,
    pub(crate) deleting: bool,
}

impl Verdict {
    /// `Ready`, and those of `Reconciling`, `Stalled`, `Paused` and `DeletionBlocked` that hold.
    pub(crate) fn findings(&self, situation: Situation, message: &str) -> Vec<Finding> {
        let holding =
            self.progress().into_iter().chain(situation.deleting.then_some(ConditionType::DeletionBlocked));
        std::iter::once((ConditionType::Ready, self.ready(situation)))
            .chain(holding.map(|condition| (condition, State::True)))
            .map(|(condition, state)| Finding::new(condition, state, self.reason, message))
            .collect()
    }

    /// The condition by which kstatus tells that the object is not finished.
    pub(crate) fn progress(&self) -> Option<ConditionType> {
        match self.kind {
            Kind::Waiting | Kind::Down | Kind::Failing => Some(ConditionType::Reconciling),
            Kind::UserError | Kind::Refused => Some(ConditionType::Stalled),
            Kind::Paused => Some(ConditionType::Paused),
            Kind::Settled | Kind::Resting => None,
        }
    }

    fn ready(&self, situation: Situation) -> State {
        let Situation { was_ready, serves_earlier_spec, failing_for, deleting } = situation;
        match (self.kind, self.reason) {
            _ if deleting => State::False,
            (Kind::Settled, _) => State::True,
            (Kind::Resting, _) | (_, Reason::BrokerNotFound | Reason::BrokerDeleting) => State::False,
            (Kind::Down | Kind::Failing, _) if was_ready && failing_for < GRACE => State::True,
            (Kind::Down, _) => State::False,
            (_, Reason::BrokerUnreachable) => State::Unknown,
            _ if was_ready && serves_earlier_spec => State::True,
            (Kind::Paused, _) => State::Unknown,
            _ => State::False,
        }
    }

    /// Puts a problem that only a person ends in front of the findings of an object that otherwise carries on.
    pub(crate) fn stall(&self, findings: &mut Vec<Finding>) {
        let finding = |condition, state| Finding::new(condition, state, self.reason, self.message());
        findings
            .retain(|found| !matches!(found.condition, ConditionType::Reconciling | ConditionType::Stalled));
        for found in findings.iter_mut().filter(|found| found.state == State::True) {
            match found.condition {
                ConditionType::Ready => *found = finding(found.condition, State::True),
                ConditionType::InSync => *found = finding(found.condition, State::False),
                _ => {}
            }
        }
        findings.push(finding(ConditionType::Stalled, State::True));
    }

    /// What is wrong, and what to do.
    pub(crate) fn message(&self) -> String {
        told(self.reason, &self.detail)
    }
}

/// What a condition is about, and what to do.
pub(crate) fn told(reason: Reason, detail: &str) -> String {
    with_remedy(if detail.is_empty() { reason.meaning() } else { detail }, reason.advice())
}

/// A detail can quote an endpoint's response, and `kubectl` prints it to a terminal. It is cut so that the remedy fits.
pub(crate) fn with_remedy(detail: &str, remedy: &str) -> String {
    let detail = detail.trim_end_matches('.').replace(char::is_control, " ");
    let detail = &detail[..detail.floor_char_boundary(MESSAGE_BYTES_MAX - remedy.len() - 2)];
    format!("{detail}. {}", remedy.trim()).trim_end().to_owned()
}
