//! The errors of the SNS protocol. Where the hosted service has a text for a fault, it is used as it is: clients match on some.

use std::fmt::Display;

use cmq_cluster::types::{Class, ServiceError};
use cmq_queues::claims::FalseClaim;
use cmq_topics::TopicError;
use cmq_topics::filter::FilterError;
use hyper::StatusCode;

use crate::sqs;

/// Maximum length of an error text, which may quote the request.
const TEXT_BYTES_MAX: usize = 2_048;
const INVALID_PREFIX: &str = "Invalid parameter: ";
const TARGETS: &str = "this broker delivers to sqs, http and https";

macro_rules! codes {
    ($($code:ident = $status:ident,)*) => {
        /// An error code, under its name on the wire.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub(crate) enum Code {
            $($code,)*
        }

        const CODES: &[(&str, StatusCode)] = &[$((stringify!($code), StatusCode::$status),)*];
    };
}

codes! {
    AuthorizationError = FORBIDDEN,
    BatchEntryIdsNotDistinct = BAD_REQUEST,
    BatchRequestTooLong = BAD_REQUEST,
    EmptyBatchRequest = BAD_REQUEST,
    ExpiredToken = FORBIDDEN,
    IncompleteSignature = BAD_REQUEST,
    InternalFailure = INTERNAL_SERVER_ERROR,
    InvalidAction = BAD_REQUEST,
    InvalidBatchEntryId = BAD_REQUEST,
    InvalidClientTokenId = FORBIDDEN,
    InvalidParameter = BAD_REQUEST,
    InvalidSecurity = FORBIDDEN,
    InvalidState = BAD_REQUEST,
    MissingAuthenticationToken = FORBIDDEN,
    NotFound = NOT_FOUND,
    ParameterValueInvalid = BAD_REQUEST,
    RequestExpired = BAD_REQUEST,
    RequestTimeout = SERVICE_UNAVAILABLE,
    ResourceNotFound = NOT_FOUND,
    ServiceUnavailable = SERVICE_UNAVAILABLE,
    SignatureDoesNotMatch = FORBIDDEN,
    SubscriptionLimitExceeded = FORBIDDEN,
    TagLimitExceeded = BAD_REQUEST,
    Throttling = BAD_REQUEST,
    TooManyEntriesInBatchRequest = BAD_REQUEST,
    TopicLimitExceeded = FORBIDDEN,
    ValidationError = BAD_REQUEST,
}

impl Code {
    pub(crate) fn name(self) -> &'static str {
        CODES[self as usize].0
    }

    pub(crate) fn status(self) -> StatusCode {
        CODES[self as usize].1
    }

    pub(super) fn number(self) -> u32 {
        self as u32 + 1
    }
}

/// The numbers and metric labels of all outcomes. 0 is success.
pub(crate) fn outcome_codes() -> impl Iterator<Item = (u32, &'static str)> {
    (0..).zip(std::iter::once("0").chain(CODES.iter().map(|(name, _)| *name)))
}

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{code:?}: {text}")]
pub(crate) struct Error {
    pub(crate) code: Code,
    pub(super) text: String,
    /// The stored name of the topic that was not found.
    pub(super) missing_topic: Option<String>,
}

impl Error {
    pub(super) fn new(code: Code, text: impl Display) -> Self {
        let mut text = text.to_string();
        text.truncate(text.floor_char_boundary(TEXT_BYTES_MAX));
        Self { code, text, missing_topic: None }
    }

    pub(super) fn invalid(detail: impl Display) -> Self {
        Self::new(Code::InvalidParameter, format_args!("{INVALID_PREFIX}{detail}"))
    }

    /// An attribute has none of its few possible values.
    pub(super) fn invalid_value(attribute: &str, value: &str, remedy: &str) -> Self {
        Self::invalid(format_args!("{attribute}: Invalid value [{value}]. {remedy}"))
    }

    /// The request is about SMS, email, mobile push or another AWS service.
    pub(super) fn unsupported_target(target: impl Display) -> Self {
        Self::invalid(format_args!("{target} is not supported; {TARGETS}"))
    }

    pub(super) fn unknown_action(name: &str) -> Self {
        match name {
            "" => Self::new(Code::InvalidAction, "The request must contain the parameter Action."),
            _ => {
                Self::new(Code::InvalidAction, format_args!("The action {name} is not supported; {TARGETS}"))
            }
        }
    }

    /// The same fault of an attribute, as `CreateTopic` and `Subscribe` report it.
    pub(super) fn among_attributes(self) -> Self {
        match self.text.strip_prefix(INVALID_PREFIX) {
            Some(detail) => Self::invalid(format_args!("Attributes Reason: {detail}")),
            None => self,
        }
    }
}

/// Not `InvalidParameter`, on which Terraform's provider repeats a call for minutes.
impl From<FalseClaim> for Error {
    fn from(claim: FalseClaim) -> Self {
        Self::new(Code::ParameterValueInvalid, claim)
    }
}

impl From<TopicError> for Error {
    fn from(error: TopicError) -> Self {
        use TopicError as T;
        match error {
            T::Service(error) => error.into(),
            T::Filter(error) => error.into(),
            T::TopicMissing(name) => {
                Self { missing_topic: Some(name), ..Self::new(Code::NotFound, "Topic does not exist") }
            }
            T::SubscriptionMissing => Self::new(Code::NotFound, "Subscription does not exist"),
            T::HasArchive(_) => Self::new(
                Code::InvalidState,
                "Invalid state: Cannot delete a topic with an ArchivePolicy; set it to {} first, which deletes the archived messages",
            ),
            T::TooManyTopics | T::NoMemoryForTopic(_) => Self::new(Code::TopicLimitExceeded, error),
            T::TooManySubscriptions | T::NoMemoryForSubscription(_) => {
                Self::new(Code::SubscriptionLimitExceeded, error)
            }
            T::Endpoint(_) => Self::invalid(format_args!("Endpoint Reason: {error}")),
            T::TokenInvalid => Self::invalid(format_args!("Token Reason: {error}")),
            T::MessageTooLarge { .. } => Self::invalid(format_args!("Message too long: {error}")),
            _ => match error.class() {
                Class::Missing => Self::new(Code::NotFound, error),
                Class::Exists | Class::Invalid => Self::invalid(error),
                Class::Denied => Self::new(Code::AuthorizationError, error),
                // Terraform would retry `InvalidParameter` for minutes.
                Class::Conflict => Self::new(Code::InvalidState, error),
                Class::OverLimit | Class::Throttled => Self::new(Code::Throttling, error),
                Class::Unavailable | Class::Unknown => Self::new(Code::ServiceUnavailable, error),
                Class::Internal => sqs::Error::internal().into(),
            },
        }
    }
}

impl From<FilterError> for Error {
    fn from(error: FilterError) -> Self {
        match error {
            FilterError::Policy(reason) => Self::invalid(format_args!("FilterPolicy: {reason}")),
            other => Self::invalid(other),
        }
    }
}

impl From<ServiceError> for Error {
    fn from(error: ServiceError) -> Self {
        match error {
            // SNS has no code for a full topic, and with `InvalidParameter` publishers would discard the message.
            ServiceError::Quota(quota) => Self::new(Code::Throttling, quota.to_string()),
            error => sqs::Error::from(error).into(),
        }
    }
}

/// Faults of authentication, transport and load are classified once, for SQS.
impl From<sqs::Error> for Error {
    fn from(error: sqs::Error) -> Self {
        use sqs::Kind;
        let code = match error.kind {
            Kind::AccessDenied => Code::AuthorizationError,
            Kind::ExpiredToken => Code::ExpiredToken,
            Kind::IncompleteSignature => Code::IncompleteSignature,
            Kind::InternalFailure => Code::InternalFailure,
            Kind::InvalidAction => Code::InvalidAction,
            Kind::InvalidClientTokenId => Code::InvalidClientTokenId,
            Kind::InvalidSecurity => Code::InvalidSecurity,
            Kind::MissingAuthenticationToken => Code::MissingAuthenticationToken,
            Kind::RequestExpired => Code::RequestExpired,
            Kind::RequestThrottled => Code::Throttling,
            Kind::RequestTimeout => Code::RequestTimeout,
            Kind::ServiceUnavailable => Code::ServiceUnavailable,
            Kind::SignatureDoesNotMatch => Code::SignatureDoesNotMatch,
            _ => return Self::invalid(error.text),
        };
        Self::new(code, error.text)
    }
}
