//! The error type of 0.2.0, which cannot take the code of API 3.0.

use std::borrow::Cow;

use cmq_service::filter::FilterError;
use cmq_service::topics::TopicError;
use cmq_service::types::ServiceError;

use super::CallError;

/// Why a call was not done, as the protocol says it: a row of its table.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{code} ({module}){text}")]
pub struct Error {
    /// The `code` of the answer.
    pub code: u32,
    /// The number in the prefix of the answer's `message`.
    pub module: u32,
    /// What `message` says after the prefix.
    pub text: Cow<'static, str>,
}

impl Error {
    fn of(CallError { code, module, text, .. }: CallError) -> Self {
        Self { code, module, text }
    }
}

impl From<ServiceError> for Error {
    fn from(error: ServiceError) -> Self {
        Self::of(error.into())
    }
}

impl From<TopicError> for Error {
    fn from(error: TopicError) -> Self {
        Self::of(error.into())
    }
}

impl From<FilterError> for Error {
    fn from(error: FilterError) -> Self {
        Self::of(error.into())
    }
}
