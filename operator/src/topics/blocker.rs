//! What keeps a spec from being in force, or an object from being deleted.

use cmq_admin::topics::{Problem, ProblemCode, SubscriptionStatus};

use crate::admin::CallError;
use crate::queue::coarse::two_digits;
use crate::reason::{AnyReason, Reason};

/// Why a reconcile stopped early.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Blocker {
    severity: Severity,
    reason: AnyReason,
    detail: String,
}

/// What ends a [`Blocker`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Severity {
    /// Another object appears or becomes ready.
    Waiting,
    /// A retry. Until then, the state on the broker is unknown.
    Failing,
    /// A person corrects something.
    Stalled,
    /// A person removes the annotation that pauses the operator.
    Paused,
}

impl Blocker {
    pub(super) fn waiting(reason: AnyReason, detail: String) -> Self {
        Self { severity: Severity::Waiting, reason, detail }
    }

    pub(super) fn failing(reason: AnyReason, detail: String) -> Self {
        Self { severity: Severity::Failing, reason, detail }
    }

    pub(super) fn stalled(reason: AnyReason, detail: String) -> Self {
        Self { severity: Severity::Stalled, reason, detail }
    }

    pub(super) fn paused() -> Self {
        Self {
            severity: Severity::Paused,
            reason: AnyReason::Paused,
            detail: AnyReason::Paused.meaning().into(),
        }
    }

    /// A withdrawal waits for the messages of this subscription.
    pub(super) fn draining(status: &SubscriptionStatus) -> Self {
        let [backlog, parked] = [status.row.backlog, status.parked].map(two_digits);
        let detail = format!("undelivered messages: {backlog} waiting, {parked} parked");
        Self::waiting(AnyReason::Draining, detail)
    }

    pub(super) fn severity(&self) -> Severity {
        self.severity
    }

    pub(super) fn reason(&self) -> AnyReason {
        self.reason
    }

    /// What is wrong, without the remedy.
    pub(super) fn detail(&self) -> &str {
        &self.detail
    }

    /// Whether a deletion waits for the object to finish its work, and not for its broker.
    pub(super) fn is_in_use(&self) -> bool {
        matches!(self.reason, AnyReason::InUse | AnyReason::Draining)
    }
}

impl From<kube::Error> for Blocker {
    fn from(error: kube::Error) -> Self {
        let (reason, detail) =
            Reason::of_refusal(&error).unwrap_or_else(|| (Reason::ApiServerFails, error.to_string()));
        Self::failing(reason.into(), detail)
    }
}

impl From<CallError> for Blocker {
    fn from(error: CallError) -> Self {
        let reason = match &error {
            CallError::Refused { status: 404, pod, .. } => {
                return Self::waiting(AnyReason::EngineWaits, format!("{pod} runs a version without topics"));
            }
            CallError::Refused { status: 400, message, .. } if message.contains("unknown field") => {
                return Self::waiting(AnyReason::BrokerTooOld, error.to_string());
            }
            CallError::Refused { status: ..500, .. } => AnyReason::BrokerRefused,
            CallError::Refused { .. } => AnyReason::BrokerBusy,
            CallError::Unreachable { .. } | CallError::Resting { .. } => AnyReason::BrokerUnreachable,
        };
        Self::failing(reason, error.to_string())
    }
}

impl From<Problem> for Blocker {
    fn from(Problem { code, message }: Problem) -> Self {
        match code {
            ProblemCode::EngineWaits => {
                Self::waiting(AnyReason::EngineWaits, AnyReason::EngineWaits.meaning().into())
            }
            ProblemCode::TopicMissing => Self::waiting(AnyReason::TopicMissing, message),
            // The operator has checked the Topic object, so the broker is only behind it.
            ProblemCode::NamespaceNotAllowed => Self::waiting(AnyReason::SubscriberNotAllowed, message),
            ProblemCode::Invalid | ProblemCode::Immutable => Self::stalled(AnyReason::Invalid, message),
            // The broker's message names the owner, which may be an object of another team.
            ProblemCode::NameTaken => {
                Self::stalled(AnyReason::OtherTopicDeclares, AnyReason::OtherTopicDeclares.meaning().into())
            }
            ProblemCode::Exists => Self::stalled(AnyReason::TopicExists, message),
            ProblemCode::EndpointNotAllowed => Self::stalled(AnyReason::EndpointNotAllowed, message),
            ProblemCode::Limit => Self::stalled(AnyReason::LimitReached, message),
            ProblemCode::Busy => Self::failing(AnyReason::BrokerBusy, message),
            ProblemCode::Internal | ProblemCode::Other => Self::failing(AnyReason::BrokerRefused, message),
        }
    }
}
