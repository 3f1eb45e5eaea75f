//! Why a POST was refused. Senders of webhooks drop a message after most statuses below 500, so all that may pass later gets 503.

use std::fmt::Display;

use cmq_cluster::types::{Class, ServiceError};
use cmq_net::http::{Response, body, text};
use cmq_topics::TopicError;
use hyper::StatusCode;
use hyper::header::{ALLOW, HeaderValue, RETRY_AFTER, WWW_AUTHENTICATE};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    Invalid,
    Unauthenticated,
    Denied,
    Missing,
    Method,
    TooLarge,
    Throttled,
    OverLimit,
    Unavailable,
    Internal,
}

/// In the order of [`Kind`]. The names are those of SQS where it has one, so that alerts need no further rule.
const ROWS: [(&str, StatusCode); 10] = [
    ("InvalidParameterValue", StatusCode::BAD_REQUEST),
    ("InvalidClientTokenId", StatusCode::UNAUTHORIZED),
    ("AccessDenied", StatusCode::FORBIDDEN),
    ("NotFound", StatusCode::NOT_FOUND),
    ("MethodNotAllowed", StatusCode::METHOD_NOT_ALLOWED),
    ("MessageTooLarge", StatusCode::PAYLOAD_TOO_LARGE),
    ("RequestThrottled", StatusCode::SERVICE_UNAVAILABLE),
    ("OverLimit", StatusCode::SERVICE_UNAVAILABLE),
    ("ServiceUnavailable", StatusCode::SERVICE_UNAVAILABLE),
    ("InternalFailure", StatusCode::INTERNAL_SERVER_ERROR),
];

impl Kind {
    /// Numbers and labels of all outcomes, for metrics; 0 is success.
    pub(super) fn outcome_codes() -> impl Iterator<Item = (u32, &'static str)> {
        (0..).zip(["0"].into_iter().chain(ROWS.map(|(name, _)| name)))
    }

    pub(super) fn code(self) -> u32 {
        self as u32 + 1
    }

    pub(crate) fn name(self) -> &'static str {
        ROWS[self as usize].0
    }
}

pub(crate) struct Error {
    kind: Kind,
    message: String,
}

impl Error {
    pub(super) fn new(kind: Kind, message: impl Display) -> Self {
        Self { kind, message: message.to_string() }
    }

    fn of_class(class: Class, error: impl Display) -> Self {
        match class {
            Class::Missing => {
                Self::new(Kind::Missing, format_args!("{error}, or the key has no right there"))
            }
            Class::Denied => Self::new(Kind::Denied, error),
            Class::OverLimit => Self::new(Kind::OverLimit, error),
            Class::Throttled => Self::new(Kind::Throttled, error),
            Class::Exists | Class::Invalid | Class::Conflict | Class::Unavailable | Class::Unknown => {
                Self::new(Kind::Unavailable, error)
            }
            Class::Internal => {
                Self::new(Kind::Internal, "the broker met an error of its own; its log says more")
            }
        }
    }

    pub(crate) fn kind(&self) -> Kind {
        self.kind
    }

    pub(crate) fn response(self) -> Response {
        let mut response = text(ROWS[self.kind as usize].1, self.message + "\n");
        let (name, value) = match response.status() {
            StatusCode::UNAUTHORIZED => (WWW_AUTHENTICATE, "Basic realm=\"inbox\""),
            StatusCode::METHOD_NOT_ALLOWED => (ALLOW, "POST"),
            StatusCode::SERVICE_UNAVAILABLE => (RETRY_AFTER, "1"),
            _ => return response,
        };
        response.headers_mut().insert(name, HeaderValue::from_static(value));
        response
    }
}

impl From<body::Error> for Error {
    fn from(error: body::Error) -> Self {
        Self::new(
            if matches!(error, body::Error::TooLarge(_)) { Kind::TooLarge } else { Kind::Unavailable },
            error,
        )
    }
}

impl From<ServiceError> for Error {
    fn from(error: ServiceError) -> Self {
        match error {
            ServiceError::MessageTooLarge { .. } => Self::new(Kind::TooLarge, error),
            ServiceError::QueueClosed(_) => Self::new(Kind::OverLimit, error),
            _ => Self::of_class(error.class(), error),
        }
    }
}

impl From<TopicError> for Error {
    fn from(error: TopicError) -> Self {
        match error {
            TopicError::Service(error) => error.into(),
            TopicError::MessageTooLarge { .. } => Self::new(Kind::TooLarge, error),
            _ => match error.class() {
                Class::Invalid => Self::new(Kind::Invalid, error),
                class => Self::of_class(class, error),
            },
        }
    }
}
