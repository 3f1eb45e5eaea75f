//! What keeps a Broker from being as its spec says, until somebody changes something.

use crate::reason::Reason;

/// Why no further step is taken.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Refusal {
    /// The kind of problem.
    pub reason: Reason,
    /// What is wrong and what is allowed.
    pub message: String,
    /// Whether it may end without a change of the spec: a Secret that comes, a name that becomes free.
    pub recoverable: bool,
}

impl Refusal {
    /// A problem that only a change of the spec ends.
    pub(crate) fn new(reason: Reason, message: impl Into<String>) -> Self {
        Self { reason, message: message.into(), recoverable: false }
    }

    /// What the API server refuses; a person must give a right, make room or change the spec. Nothing for errors that may pass.
    pub(crate) fn of_api(error: &kube::Error) -> Option<Self> {
        Reason::of_refusal(error).map(|(reason, message)| Self::new(reason, message))
    }

    /// An error of the API server that may pass.
    pub(crate) fn of_failure(error: &kube::Error) -> Self {
        Self::waiting(Reason::ApiServerFails, format!("the API server fails: {error}"))
    }

    /// Whether the API server said so: what helps may be something else than the spec, and then nothing tells.
    pub(crate) fn is_of_api(&self) -> bool {
        [Reason::Forbidden, Reason::QuotaExceeded, Reason::Refused].contains(&self.reason)
    }

    /// A problem that may end by itself.
    pub(crate) fn waiting(reason: Reason, message: impl Into<String>) -> Self {
        Self { reason, message: message.into(), recoverable: true }
    }
}
