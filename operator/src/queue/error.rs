//! Failures in writing the children of a Queue or Topic.

use crate::verdict::Verdict;

/// Why a child of a Queue or Topic is not as it should be.
#[derive(Debug)]
pub(crate) enum Error {
    /// The status says why.
    Verdict(Verdict),
    /// The API server fails or refuses.
    Api(kube::Error),
}

impl Error {
    /// Writing the child failed: a verdict if the API server refuses it.
    pub(crate) fn of_write(error: kube::Error) -> Self {
        Verdict::of_refusal(&error).map_or(Self::Api(error), Self::Verdict)
    }
}

impl From<kube::Error> for Error {
    fn from(error: kube::Error) -> Self {
        Self::Api(error)
    }
}
