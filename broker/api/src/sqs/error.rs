//! The errors of the SQS protocol: the names that clients match on, the texts that they compare, and what each refusal of the
//! service becomes.

use std::borrow::Cow;
use std::fmt::{Debug, Display};

use cmq_access::Repeated;
use cmq_cluster::types::{Class, ServiceError};
use cmq_net::http::body;
use cmq_queues::claims::FalseClaim;
use hyper::{Method, StatusCode};

use super::signature::Refused;
use crate::pages::Foreign;

/// Characters of a caller's value that an error repeats at most.
const ECHO_CHARS_MAX: usize = 1_024;
/// Characters of an error at most, whatever of a caller's is in it.
const TEXT_CHARS_MAX: usize = 2_048;
const HANDLE_EXPIRED: &str = "The receipt handle has expired";
const MESSAGE_GONE: &str = "Message does not exist or is not available for visibility timeout change";

/// Which error it is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    AccessDenied,
    BatchEntryIdsNotDistinct,
    BatchRequestTooLong,
    EmptyBatchRequest,
    ExpiredIdentityToken,
    ExpiredToken,
    IdpCommunication,
    IncompleteSignature,
    InternalFailure,
    InvalidAction,
    InvalidAttributeName,
    InvalidAttributeValue,
    InvalidBatchEntryId,
    InvalidClientTokenId,
    InvalidIdentityToken,
    InvalidMessageContents,
    InvalidParameterValue,
    InvalidSecurity,
    MessageNotInflight,
    MissingAuthenticationToken,
    MissingParameter,
    OverLimit,
    PurgeQueueInProgress,
    QueueDeletedRecently,
    QueueDoesNotExist,
    QueueNameExists,
    ReceiptHandleIsInvalid,
    RequestExpired,
    RequestThrottled,
    RequestTimeout,
    ResourceNotFound,
    Serialization,
    ServiceUnavailable,
    SignatureDoesNotMatch,
    Throttling,
    TooManyEntriesInBatchRequest,
    UnknownOperation,
    UnsupportedOperation,
    Validation,
}

/// How each error is called: in JSON, in the Query form and its header, and its HTTP status.
pub(crate) struct Row {
    pub(super) kind: Kind,
    pub(crate) shape: &'static str,
    pub(crate) code: &'static str,
    pub(crate) status: StatusCode,
}

const fn row(kind: Kind, shape: &'static str, code: &'static str, status: StatusCode) -> Row {
    Row { kind, shape, code, status }
}

const BAD: StatusCode = StatusCode::BAD_REQUEST;
const FORBIDDEN: StatusCode = StatusCode::FORBIDDEN;
const NOT_FOUND: StatusCode = StatusCode::NOT_FOUND;

/// In the order of [`Kind`].
#[rustfmt::skip]
pub(super) const ROWS: [Row; 39] = [
    row(Kind::AccessDenied, "AccessDeniedException", "AccessDenied", FORBIDDEN),
    row(Kind::BatchEntryIdsNotDistinct, "BatchEntryIdsNotDistinct", "AWS.SimpleQueueService.BatchEntryIdsNotDistinct", BAD),
    row(Kind::BatchRequestTooLong, "BatchRequestTooLong", "AWS.SimpleQueueService.BatchRequestTooLong", BAD),
    row(Kind::EmptyBatchRequest, "EmptyBatchRequest", "AWS.SimpleQueueService.EmptyBatchRequest", BAD),
    row(Kind::ExpiredIdentityToken, "ExpiredTokenException", "ExpiredTokenException", BAD),
    row(Kind::ExpiredToken, "ExpiredToken", "ExpiredToken", FORBIDDEN),
    row(Kind::IdpCommunication, "IDPCommunicationError", "IDPCommunicationError", BAD),
    row(Kind::IncompleteSignature, "IncompleteSignature", "IncompleteSignature", BAD),
    row(Kind::InternalFailure, "InternalFailure", "InternalFailure", StatusCode::INTERNAL_SERVER_ERROR),
    row(Kind::InvalidAction, "UnknownOperationException", "InvalidAction", BAD),
    row(Kind::InvalidAttributeName, "InvalidAttributeName", "InvalidAttributeName", BAD),
    row(Kind::InvalidAttributeValue, "InvalidAttributeValue", "InvalidAttributeValue", BAD),
    row(Kind::InvalidBatchEntryId, "InvalidBatchEntryId", "AWS.SimpleQueueService.InvalidBatchEntryId", BAD),
    row(Kind::InvalidClientTokenId, "InvalidClientTokenId", "InvalidClientTokenId", FORBIDDEN),
    row(Kind::InvalidIdentityToken, "InvalidIdentityToken", "InvalidIdentityToken", BAD),
    row(Kind::InvalidMessageContents, "InvalidMessageContents", "InvalidMessageContents", BAD),
    row(Kind::InvalidParameterValue, "InvalidParameterValueException", "InvalidParameterValue", BAD),
    row(Kind::InvalidSecurity, "InvalidSecurity", "InvalidSecurity", FORBIDDEN),
    row(Kind::MessageNotInflight, "MessageNotInflight", "AWS.SimpleQueueService.MessageNotInflight", BAD),
    row(Kind::MissingAuthenticationToken, "MissingAuthenticationToken", "MissingAuthenticationToken", FORBIDDEN),
    row(Kind::MissingParameter, "MissingRequiredParameterException", "MissingParameter", BAD),
    row(Kind::OverLimit, "OverLimit", "OverLimit", FORBIDDEN),
    row(Kind::PurgeQueueInProgress, "PurgeQueueInProgress", "AWS.SimpleQueueService.PurgeQueueInProgress", FORBIDDEN),
    row(Kind::QueueDeletedRecently, "QueueDeletedRecently", "AWS.SimpleQueueService.QueueDeletedRecently", BAD),
    row(Kind::QueueDoesNotExist, "QueueDoesNotExist", "AWS.SimpleQueueService.NonExistentQueue", BAD),
    row(Kind::QueueNameExists, "QueueNameExists", "QueueAlreadyExists", BAD),
    row(Kind::ReceiptHandleIsInvalid, "ReceiptHandleIsInvalid", "ReceiptHandleIsInvalid", NOT_FOUND),
    row(Kind::RequestExpired, "RequestExpired", "RequestExpired", BAD),
    row(Kind::RequestThrottled, "RequestThrottled", "RequestThrottled", FORBIDDEN),
    row(Kind::RequestTimeout, "RequestTimeout", "RequestTimeout", StatusCode::SERVICE_UNAVAILABLE),
    row(Kind::ResourceNotFound, "ResourceNotFoundException", "ResourceNotFoundException", NOT_FOUND),
    row(Kind::Serialization, "SerializationException", "MalformedInput", BAD),
    row(Kind::ServiceUnavailable, "ServiceUnavailable", "ServiceUnavailable", StatusCode::SERVICE_UNAVAILABLE),
    row(Kind::SignatureDoesNotMatch, "SignatureDoesNotMatch", "SignatureDoesNotMatch", FORBIDDEN),
    row(Kind::Throttling, "Throttling", "Throttling", BAD),
    row(Kind::TooManyEntriesInBatchRequest, "TooManyEntriesInBatchRequest", "AWS.SimpleQueueService.TooManyEntriesInBatchRequest", BAD),
    row(Kind::UnknownOperation, "UnknownOperationException", "UnknownOperationException", NOT_FOUND),
    row(Kind::UnsupportedOperation, "UnsupportedOperation", "AWS.SimpleQueueService.UnsupportedOperation", BAD),
    row(Kind::Validation, "ValidationError", "ValidationError", BAD),
];

/// Numbers and labels of all outcomes, for metrics; 0 is success.
pub(crate) fn outcome_codes() -> impl Iterator<Item = (u32, &'static str)> {
    let errors = ROWS.iter().map(|row| (Error::new(row.kind, "").code(), row.code));
    std::iter::once((0, "0")).chain(errors)
}

/// Why a call was not done.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{kind:?}: {text}")]
pub(crate) struct Error {
    pub(crate) kind: Kind,
    pub(crate) text: Cow<'static, str>,
}

impl Error {
    pub(super) fn new(kind: Kind, text: impl Into<Cow<'static, str>>) -> Self {
        let text = text.into();
        let text =
            if text.len() > TEXT_CHARS_MAX { cut(&text, TEXT_CHARS_MAX).into_owned().into() } else { text };
        Self { kind, text }
    }

    /// Something that a parameter cannot be.
    pub(super) fn invalid_parameter(text: impl Into<Cow<'static, str>>) -> Self {
        Self::new(Kind::InvalidParameterValue, text)
    }

    pub(crate) fn row(&self) -> &'static Row {
        &ROWS[self.kind as usize]
    }

    /// The number by which metrics know it.
    pub(crate) fn code(&self) -> u32 {
        self.kind as u32 + 1
    }

    /// Whether the caller has to change something before the call can succeed.
    pub(super) fn is_callers(&self) -> bool {
        !self.row().status.is_server_error()
    }

    /// An action that the protocol does not have, or not at this address.
    pub(super) fn unknown_action(name: &str) -> Self {
        let text = format!("The action {} is not valid for this endpoint.", echo(name));
        Self::new(Kind::InvalidAction, text)
    }

    /// A required parameter is not there.
    pub(super) fn lacking(name: &str) -> Self {
        Self::new(Kind::MissingParameter, format!("The request must contain the parameter {name}."))
    }

    /// A value that a parameter cannot have.
    pub(super) fn invalid(value: impl Display, name: &str, reason: impl Display) -> Self {
        let value = value.to_string();
        let text = format!("Value {} for parameter {name} is invalid. Reason: {reason}", echo(&value));
        Self::invalid_parameter(text)
    }

    /// A bound of the broker is reached: the same call may succeed in a moment.
    pub(crate) fn retry(reason: &dyn Display) -> Self {
        Self::new(Kind::ServiceUnavailable, reason.to_string())
    }

    /// Neither GET nor POST.
    pub(crate) fn method(method: &Method) -> Self {
        Self::new(Kind::InvalidAction, format!("The method {method} is not served; use POST."))
    }

    /// The broker has a bug.
    pub(crate) fn internal() -> Self {
        Self::new(Kind::InternalFailure, "The broker met an error of its own; its log says more.")
    }

    pub(super) fn handle(handle: &str) -> Self {
        let text = format!("The input receipt handle \"{}\" is not a valid receipt handle.", echo(handle));
        Self::new(Kind::ReceiptHandleIsInvalid, text)
    }

    /// What a refusal means that concerns this handle.
    pub(crate) fn of_handle(refusal: ServiceError, handle: &str) -> Self {
        const NAME: &str = "ReceiptHandle";
        match refusal {
            ServiceError::HandleInvalid => Self::handle(handle),
            ServiceError::HandleStale => Self::invalid(handle, NAME, format_args!("{HANDLE_EXPIRED}.")),
            ServiceError::MessageGone => Self::invalid(handle, NAME, format_args!("{MESSAGE_GONE}.")),
            ServiceError::HiddenTooLong => {
                let long = "Total VisibilityTimeout for the message is beyond the limit [43200 seconds]";
                Self::invalid(handle, NAME, long)
            }
            other => other.into(),
        }
    }

    /// As [`Error::of_handle`], for the entry of a batch. Clients ignore a dead handle there by this code, and some by its text too.
    pub(crate) fn of_handle_in_batch(refusal: ServiceError, handle: &str) -> Self {
        match refusal {
            ServiceError::HandleStale => Self::new(Kind::ReceiptHandleIsInvalid, HANDLE_EXPIRED),
            ServiceError::MessageGone => Self::new(Kind::ReceiptHandleIsInvalid, MESSAGE_GONE),
            other => Self::of_handle(other, handle),
        }
    }

    /// Something that another service or an emulator has.
    pub(crate) fn not_served(text: impl Into<Cow<'static, str>>) -> Self {
        Self::new(Kind::InvalidAction, text)
    }

    /// A signed call that does not count, since it may be a repetition.
    pub(crate) fn repeated_call(repeated: Repeated) -> Self {
        match repeated {
            // A proxy may have sent it again. Its key is right, and its outcome unknown.
            Repeated::Known => Self::retry(&repeated),
            Repeated::Forgotten { .. } => Self::new(Kind::SignatureDoesNotMatch, repeated.to_string()),
        }
    }

    /// A call without a signature that may have been sent by a page of another site.
    pub(crate) fn foreign_page(foreign: &Foreign) -> Self {
        Self::new(Kind::InvalidSecurity, foreign.with_advice())
    }
}

/// Without the usual words about an invalid value, on which Terraform's provider repeats a `Policy` for minutes.
impl From<FalseClaim> for Error {
    fn from(claim: FalseClaim) -> Self {
        Self::new(Kind::InvalidAttributeValue, claim.to_string())
    }
}

/// The one table from refusals of the service to errors of the protocol.
impl From<ServiceError> for Error {
    fn from(refusal: ServiceError) -> Self {
        use ServiceError as R;
        let kind = match &refusal {
            R::QueueMissing(_) => {
                return Self::new(Kind::QueueDoesNotExist, "The specified queue does not exist.");
            }
            R::MessageTooLarge { limit, .. } => {
                let reason = format!("Message must be shorter than {limit} bytes.");
                let text = format!("One or more parameters are invalid. Reason: {reason}");
                return Self::invalid_parameter(text);
            }
            R::PurgedTooSoon(queue, seconds) => {
                let text =
                    format!("Only one PurgeQueue operation on {queue} is allowed every {seconds} seconds.");
                return Self::new(Kind::PurgeQueueInProgress, text);
            }
            R::RecreatedTooSoon(_) => Kind::QueueDeletedRecently,
            R::HandleInvalid => Kind::ReceiptHandleIsInvalid,
            R::QueueChanged(_) => Kind::ServiceUnavailable,
            other => match other.class() {
                Class::Missing => Kind::ResourceNotFound,
                Class::Exists => Kind::QueueNameExists,
                Class::Invalid => Kind::InvalidParameterValue,
                Class::Denied => Kind::AccessDenied,
                Class::Conflict => Kind::UnsupportedOperation,
                Class::OverLimit => Kind::OverLimit,
                Class::Throttled => Kind::RequestThrottled,
                Class::Unavailable | Class::Unknown => Kind::ServiceUnavailable,
                Class::Internal => return Self::internal(),
            },
        };
        Self::new(kind, refusal.to_string())
    }
}

impl From<Refused> for Error {
    fn from(refused: Refused) -> Self {
        let kind = match &refused {
            Refused::MissingAuthenticationToken => Kind::MissingAuthenticationToken,
            Refused::IncompleteSignature { .. } => Kind::IncompleteSignature,
            Refused::InvalidClientTokenId => Kind::InvalidClientTokenId,
            Refused::ExpiredToken => Kind::ExpiredToken,
            Refused::RequestExpired { .. } => Kind::RequestExpired,
            Refused::SignatureDoesNotMatch => Kind::SignatureDoesNotMatch,
        };
        Self::new(kind, refused.to_string())
    }
}

impl From<body::Error> for Error {
    fn from(error: body::Error) -> Self {
        match error {
            body::Error::Busy => Self::retry(&error),
            // SDKs try again. It has a code of its own, because alerts must not take it for a failure of the broker.
            body::Error::Slow | body::Error::Broken => Self::new(Kind::RequestTimeout, error.to_string()),
            body::Error::TooLarge(_) => Self::invalid_parameter(error.to_string()),
        }
    }
}

/// What the caller sent, cut to a length that is safe to send back.
fn echo(text: &str) -> Cow<'_, str> {
    cut(text, ECHO_CHARS_MAX)
}

fn cut(text: &str, chars_max: usize) -> Cow<'_, str> {
    match text.char_indices().nth(chars_max) {
        None => Cow::Borrowed(text),
        Some((end, _)) => Cow::Owned(format!("{}…", &text[..end])),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_call_that_a_proxy_has_repeated_is_tried_again() {
        assert_eq!(Error::repeated_call(Repeated::Known).kind, Kind::ServiceUnavailable);
    }

    #[test]
    fn rows_stand_at_their_number() {
        for (at, row) in ROWS.iter().enumerate() {
            assert_eq!(row.kind as usize, at, "{}", row.shape);
        }
    }

    #[test]
    fn a_request_that_breaks_off_is_tried_again_and_no_failure_of_the_broker() {
        for error in [body::Error::Slow, body::Error::Broken] {
            let row = Error::from(error).row();
            assert_eq!((row.code, row.status), ("RequestTimeout", StatusCode::SERVICE_UNAVAILABLE));
        }
    }
}
