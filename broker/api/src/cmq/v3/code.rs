//! The error codes of API 3.0.

use std::borrow::Cow;

use super::Error;

/// How metrics count the broker's own errors. Alerts could not tell a busy broker from a rate limit by `RequestLimitExceeded`.
const BROKER_ERROR: (u32, &str) = (6000, "6000");

macro_rules! codes {
    ($($code:ident = $name:literal,)*) => {
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub(crate) enum Code {
            $($code,)*
        }

        const NAMES: &[&str] = &[$($name),*];
    };
}

codes! {
    InvalidAction = "InvalidAction",
    NoSuchVersion = "NoSuchVersion",
    UnsupportedOperation = "UnsupportedOperation",
    MissingParameter = "MissingParameter",
    InvalidParameter = "InvalidParameter",
    InvalidParameterValue = "InvalidParameterValue",
    ResourceNotFound = "ResourceNotFound",
    ResourceInUse = "ResourceInUse",
    QueueExists = "ResourceInUse.Queue",
    TopicExists = "ResourceInUse.Topic",
    SubscriptionExists = "ResourceInUse.Subscription",
    FailedOperation = "FailedOperation",
    LimitExceeded = "LimitExceeded",
    // SDKs retry this one, so it is only for calls that were surely not done.
    RequestLimitExceeded = "RequestLimitExceeded",
    InternalError = "InternalError",
    InvalidAuthorization = "AuthFailure.InvalidAuthorization",
    SecretIdNotFound = "AuthFailure.SecretIdNotFound",
    SignatureExpire = "AuthFailure.SignatureExpire",
    SignatureFailure = "AuthFailure.SignatureFailure",
    Unauthorized = "AuthFailure.UnauthorizedOperation",
}

impl Code {
    /// The usual code for a row of version 2.
    pub(in crate::cmq) const fn of_row(code: u32, module: u32) -> Self {
        match (code, module) {
            (4000, 10390) => Self::MissingParameter,
            (4000, 10310 | 10330 | 10360 | 10420) => Self::InvalidParameter,
            (4000, 10410) => Self::UnsupportedOperation,
            (4000, 10540 | 10750) => Self::ResourceInUse,
            (4000, 4460) => Self::QueueExists,
            (4460, _) => Self::TopicExists,
            (4490, _) => Self::SubscriptionExists,
            (4100, _) => Self::Unauthorized,
            (4440, _) => Self::ResourceNotFound,
            (4410 | 4450 | 4500 | 6070, _) => Self::LimitExceeded,
            (4420 | 4480, _) => Self::RequestLimitExceeded,
            (6000, _) => Self::InternalError,
            (6030 | 6040 | 6050, _) => Self::FailedOperation,
            _ => Self::InvalidParameterValue,
        }
    }

    /// An error that only API 3.0 has.
    pub(super) fn error(self, text: impl Into<Cow<'static, str>>) -> Error {
        Error { text: text.into(), ..Error::REFUSED.in_api3(self) }
    }

    pub(crate) fn name(self) -> &'static str {
        NAMES[self as usize]
    }
}

/// The numbers and labels by which metrics count answers; 0 is success.
pub(crate) fn outcome_codes() -> impl Iterator<Item = (u32, &'static str)> {
    [(0, "0"), BROKER_ERROR].into_iter().chain((1..).zip(NAMES.iter().copied()))
}

pub(super) fn outcome(error: &Error) -> u32 {
    if error.code == BROKER_ERROR.0 { error.code } else { error.api3 as u32 + 1 }
}
