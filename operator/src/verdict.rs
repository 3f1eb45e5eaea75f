//! How a reconcile of a Queue, Topic or Subscription ended: what its status says, and when the next one is due.

use std::time::Duration;

use cmq_admin::topics;
use cmq_crds::broker::Broker;

use crate::admin::{CallError, Problem, ProblemCode};
use crate::condition::{self, ConditionType};
use crate::consent::InForce;
use crate::reason::Reason;
use crate::retry::{Failing, Failures};
use crate::wakes::Key;
pub(crate) use child_error::ChildError;
pub(crate) use conditions::{FORCE, GRACE, Situation, told, with_remedy};

mod child_error;
mod conditions;

/// How far an object is.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Verdict {
    /// What kind of state it is in.
    pub kind: Kind,
    /// Why.
    pub reason: Reason,
    /// What it is about; without what to do, which hangs on the reason.
    pub detail: String,
    /// Whether the broker answered; nothing when it was not asked.
    pub reachable: Option<bool>,
}

/// What kind of state an object is in.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    /// As it should be.
    Settled,
    /// Something comes by itself, and whose coming is watched.
    Waiting,
    /// No pod of the Broker serves; its status says why.
    Down,
    /// A call failed; trying again helps, after longer and longer waits.
    Failing,
    /// Somebody switched it off.
    Resting,
    /// Somebody told the operator to change nothing.
    Paused,
    /// A person must change something.
    UserError,
    /// The API server refuses; a person must give a right, make room or change the spec.
    Refused,
}

impl Verdict {
    /// The queue is on the broker as the object says.
    pub(crate) fn settled() -> Self {
        Self { kind: Kind::Settled, reason: Reason::Declared, detail: String::new(), reachable: Some(true) }
    }

    /// Something comes by itself.
    pub(crate) fn waiting(reason: Reason, detail: impl Into<String>) -> Self {
        Self { kind: Kind::Waiting, reason, detail: detail.into(), reachable: None }
    }

    /// A person must change something.
    pub(crate) fn user_error(reason: Reason, detail: impl Into<String>) -> Self {
        Self { kind: Kind::UserError, reason, detail: detail.into(), reachable: None }
    }

    /// A call failed, and a retry may help.
    pub(crate) fn failing(reason: Reason, detail: impl Into<String>) -> Self {
        Self { kind: Kind::Failing, ..Self::waiting(reason, detail) }
    }

    /// Somebody told the operator to change nothing.
    pub(crate) fn paused() -> Self {
        Self { kind: Kind::Paused, ..Self::waiting(Reason::Paused, "") }
    }

    /// Why the newest spec of an object is not in force, if it waits for consent.
    pub(crate) fn pending_consent<K>(object: &InForce<K>) -> Option<Self> {
        let detail = format!("the previous spec stays in force, because this one {}", object.held()?);
        Some(Self::user_error(Reason::ConsentRequired, detail))
    }

    /// For how long the broker of an object has been failing or down.
    pub(crate) fn failing_for(&self, failures: &Failures, key: &Key) -> Duration {
        let since = failures.since(key).filter(|_| matches!(self.kind, Kind::Failing | Kind::Down));
        since.map(|since| since.elapsed()).unwrap_or_default()
    }

    /// Counts this verdict among the failures of an object, or ends them.
    pub(crate) fn count(&self, failures: &Failures, key: &Key) -> Option<Failing> {
        match (self.kind, self.reason) {
            (Kind::Failing, Reason::BrokerUnreachable | Reason::BrokerBusy) => {
                Some(failures.note_outage(key))
            }
            (Kind::Failing, _) => Some(failures.note(key)),
            (Kind::Down, _) => Some(failures.waits(key)),
            _ => {
                failures.forget(key);
                None
            }
        }
    }

    /// Whether what a person does about it may wake nobody: a label on a namespace, a queue that a client deletes.
    pub(crate) fn ends_unseen(&self) -> bool {
        self.reason == Reason::NamespaceNotAllowed || self.reachable == Some(true)
    }

    /// No pod of the Broker serves. Whoever reads this may not be allowed to read the Broker, so its cause comes along.
    pub(crate) fn down(key: &Key, broker: &Broker) -> Self {
        let conditions =
            broker.status.as_ref().map(|status| status.conditions.as_slice()).unwrap_or_default();
        let ready = condition::find(conditions, ConditionType::Ready);
        let cause = ready.and_then(|ready| Some((Reason::named(&ready.reason)?, &ready.message)));
        let (reason, detail) = match cause {
            Some((reason, message)) => (reason, format!("Broker {key}: {message}")),
            None => (Reason::BrokerNotReady, format!("no pod of Broker {key} serves yet")),
        };
        Self { kind: Kind::Down, reason, detail, reachable: None }
    }

    /// The API server refused an object for who asks, for a quota or for what is in it. Nothing for errors that may pass.
    pub(crate) fn of_refusal(error: &kube::Error) -> Option<Self> {
        let (reason, detail) = Reason::of_refusal(error)?;
        Some(Self { kind: Kind::Refused, reason, detail, reachable: None })
    }

    /// Somebody switched it off.
    pub(crate) fn resting(reason: Reason, detail: impl Into<String>) -> Self {
        Self { kind: Kind::Resting, reason, detail: detail.into(), reachable: None }
    }

    /// No pod answered, or the call as a whole was refused.
    pub(crate) fn of_call(error: &CallError) -> Self {
        let (reason, reachable) = match error {
            CallError::Refused { status: ..500, .. } => (Reason::BrokerRefused, true),
            CallError::Refused { .. } => (Reason::BrokerBusy, true),
            CallError::Unreachable { .. } | CallError::Resting { .. } => (Reason::BrokerUnreachable, false),
        };
        Self { kind: Kind::Failing, reason, detail: error.to_string(), reachable: Some(reachable) }
    }

    /// The broker did not take the declaration.
    pub(crate) fn of_problem(problem: &Problem) -> Self {
        let (kind, reason) = match problem.code {
            ProblemCode::Invalid | ProblemCode::Immutable => (Kind::UserError, Reason::Invalid),
            ProblemCode::NameTaken => (Kind::UserError, Reason::OtherQueueDeclares),
            ProblemCode::Exists => (Kind::UserError, Reason::QueueExists),
            ProblemCode::DeadLetterMissing => (Kind::Waiting, Reason::DeadLetterQueueMissing),
            ProblemCode::DeadLetterChain => (Kind::UserError, Reason::DeadLetterChain),
            ProblemCode::DeadLetterSources => (Kind::UserError, Reason::DeadLetterSources),
            ProblemCode::DeadLetterType => (Kind::UserError, Reason::DeadLetterTypeMismatch),
            ProblemCode::Wait => (Kind::Waiting, Reason::NameClosed),
            ProblemCode::EngineWaits => (Kind::Failing, Reason::EngineWaits),
            ProblemCode::Busy => (Kind::Failing, Reason::BrokerBusy),
            ProblemCode::TooManyQueues => (Kind::Failing, Reason::TooManyQueues),
            ProblemCode::QuotaExceeded => (Kind::Failing, Reason::QuotaExceeded),
            ProblemCode::Internal | ProblemCode::Other => (Kind::Failing, Reason::BrokerRefused),
        };
        let allowed = problem.allowed.iter().map(|allowed| format!("; allowed: {allowed}"));
        let mut detail: String = std::iter::once(problem.message.clone()).chain(allowed).collect();
        if problem.code == ProblemCode::Immutable {
            // The API server lets nobody change such a field.
            detail += "; the Broker has this queue from a former Queue of this name, from a backup, or from a client";
        }
        Self { kind, reason, detail, reachable: Some(true) }
    }
}

impl From<CallError> for Verdict {
    fn from(error: CallError) -> Self {
        Self::of_call(&error)
    }
}

impl From<kube::Error> for Verdict {
    fn from(error: kube::Error) -> Self {
        Self::of_refusal(&error).unwrap_or_else(|| Self::failing(Reason::ApiServerFails, error.to_string()))
    }
}

impl From<topics::Problem> for Verdict {
    fn from(topics::Problem { code, message }: topics::Problem) -> Self {
        use topics::ProblemCode as Code;
        match code {
            Code::EngineWaits => Self::waiting(Reason::EngineWaits, Reason::EngineWaits.meaning()),
            Code::TopicMissing => Self::waiting(Reason::TopicMissing, message),
            // The Topic may be about to get its archive.
            Code::ArchiveMissing => Self::waiting(Reason::ArchiveMissing, message),
            Code::ConsentRequired => Self::user_error(Reason::ConsentRequired, message),
            // The operator has checked the Topic object, so the broker is only behind it.
            Code::NamespaceNotAllowed => Self::waiting(Reason::SubscriberNotAllowed, message),
            Code::Invalid | Code::Immutable => Self::user_error(Reason::Invalid, message),
            // The broker's message names the owner, which may be an object of another team.
            Code::NameTaken => {
                Self::user_error(Reason::OtherTopicDeclares, Reason::OtherTopicDeclares.meaning())
            }
            Code::Exists => Self::user_error(Reason::TopicExists, message),
            Code::EndpointNotAllowed => Self::user_error(Reason::EndpointNotAllowed, message),
            Code::Limit => Self::user_error(Reason::LimitReached, message),
            Code::Busy => Self::failing(Reason::BrokerBusy, message),
            Code::Internal | Code::Other => Self::failing(Reason::BrokerRefused, message),
        }
    }
}
