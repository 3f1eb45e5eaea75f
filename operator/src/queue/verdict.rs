//! How a look at a Queue ended: what its status says, and when it is looked at again.

use cmq_crds::broker::Broker;

use crate::admin::{CallError, Problem, ProblemCode};
use crate::condition::{self, ConditionType};
use crate::reason::Reason;
use crate::wakes::Key;

/// How far a Queue is.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Verdict {
    /// What kind of state it is in.
    pub kind: Kind,
    /// Why.
    pub reason: Reason,
    /// What it is about; without what to do, which hangs on the reason.
    pub detail: String,
    /// Whether the broker answered; nothing when it was not asked.
    pub reachable: Option<bool>,
}

/// What kind of state a Queue is in.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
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
    /// A person must change something.
    UserError,
    /// The API server refuses; a person must give a right, make room or change the spec.
    Refused,
}

impl Verdict {
    /// The queue is on the broker as the object says.
    pub(super) fn settled() -> Self {
        Self { kind: Kind::Settled, reason: Reason::Declared, detail: String::new(), reachable: Some(true) }
    }

    /// Something comes by itself.
    pub(super) fn waiting(reason: Reason, detail: impl Into<String>) -> Self {
        Self { kind: Kind::Waiting, reason, detail: detail.into(), reachable: None }
    }

    /// A person must change something.
    pub(super) fn user_error(reason: Reason, detail: impl Into<String>) -> Self {
        Self { kind: Kind::UserError, reason, detail: detail.into(), reachable: None }
    }

    /// Whether what a person does about it may wake nobody: a label on a namespace, a queue that a client deletes.
    pub(super) fn ends_unseen(&self) -> bool {
        self.reason == Reason::NamespaceNotAllowed || self.reachable == Some(true)
    }

    /// No pod of the Broker serves. Whoever reads this may not be allowed to read the Broker, so its cause comes along.
    pub(super) fn down(key: &Key, broker: &Broker) -> Self {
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
    pub(super) fn of_refusal(error: &kube::Error) -> Option<Self> {
        let (reason, detail) = Reason::of_refusal(error)?;
        Some(Self { kind: Kind::Refused, reason, detail, reachable: None })
    }

    /// Somebody switched it off.
    pub(super) fn resting(reason: Reason, detail: impl Into<String>) -> Self {
        Self { kind: Kind::Resting, reason, detail: detail.into(), reachable: None }
    }

    /// No pod answered, or the call as a whole was refused.
    pub(super) fn of_call(error: &CallError) -> Self {
        let (reason, reachable) = match error {
            CallError::Refused { status: ..500, .. } => (Reason::BrokerRefused, true),
            CallError::Refused { .. } => (Reason::BrokerBusy, true),
            CallError::Unreachable { .. } | CallError::Resting { .. } => (Reason::BrokerUnreachable, false),
        };
        Self { kind: Kind::Failing, reason, detail: error.to_string(), reachable: Some(reachable) }
    }

    /// The broker did not take the declaration.
    pub(super) fn of_problem(problem: &Problem) -> Self {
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

/// Why a child of a Queue is not as it should be.
#[derive(Debug)]
pub(super) enum Error {
    /// The status says why.
    Verdict(Verdict),
    /// The API server fails or refuses.
    Api(kube::Error),
}

impl Error {
    /// Writing the child failed: a verdict if the API server refuses it.
    pub(super) fn of_write(error: kube::Error) -> Self {
        Verdict::of_refusal(&error).map_or(Self::Api(error), Self::Verdict)
    }
}

impl From<kube::Error> for Error {
    fn from(error: kube::Error) -> Self {
        Self::Api(error)
    }
}
