//! Failures in writing the children of a Queue or Topic.

use super::Verdict;

/// Why a child of a Queue or Topic is not as it should be.
#[derive(Debug)]
pub(crate) enum ChildError {
    /// The status says why.
    Verdict(Verdict),
    /// The API server fails or refuses.
    Api(kube::Error),
}

impl ChildError {
    /// Writing the child failed: a verdict if the API server refuses it.
    pub(crate) fn of_write(error: kube::Error) -> Self {
        Verdict::of_refusal(&error).map_or(Self::Api(error), Self::Verdict)
    }
}

impl From<kube::Error> for ChildError {
    fn from(error: kube::Error) -> Self {
        Self::Api(error)
    }
}
