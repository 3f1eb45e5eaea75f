//! Errors of the admin API: `{"error": {"code", "message", "allowed"}}` and a status.

use bytes::Bytes;
use cmq_admin::{ErrorAnswer, ErrorDetail};
use cmq_cluster::types::{Class, ServiceError};
use cmq_cluster::walk::TriageError;
use cmq_net::http::{Response, body};
use http_body_util::Full;
use hyper::StatusCode;
use hyper::header::{ALLOW, CONTENT_TYPE, HeaderValue, RETRY_AFTER, WWW_AUTHENTICATE};
use serde::Serialize;
use tokio::task::JoinError;

/// Why a call was refused.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ApiError {
    pub(crate) status: StatusCode,
    pub(crate) code: &'static str,
    pub(crate) message: String,
    /// What would be taken instead.
    pub(crate) allowed: Option<String>,
}

impl ApiError {
    pub(crate) fn new(status: StatusCode, code: &'static str, message: impl Into<String>) -> Self {
        Self { status, code, message: message.into(), allowed: None }
    }

    pub(crate) fn allowing(self, allowed: impl Into<String>) -> Self {
        Self { allowed: Some(allowed.into()), ..self }
    }

    /// A parameter that is not what it may be.
    pub(crate) fn parameter(name: &str, value: &str, allowed: impl Into<String>) -> Self {
        let message = format!("{name}={} is not allowed", shortened(value));
        Self::new(StatusCode::BAD_REQUEST, "invalid_parameter", message).allowing(allowed)
    }

    /// A body that is not what it may be.
    pub(crate) fn body(message: impl Into<String>, allowed: impl Into<String>) -> Self {
        Self::new(StatusCode::BAD_REQUEST, "invalid_body", message).allowing(allowed)
    }

    /// The same call may succeed in a moment.
    pub(crate) fn busy(message: &str) -> Self {
        Self::new(StatusCode::SERVICE_UNAVAILABLE, "busy", message)
    }

    /// The broker is not open yet.
    pub(crate) fn starting() -> Self {
        Self::new(StatusCode::SERVICE_UNAVAILABLE, "starting", "the broker is starting; retry")
    }

    /// A bug. Its details go to the log.
    pub(crate) fn internal(error: impl std::fmt::Display) -> Self {
        tracing::error!(%error, "an admin call failed with an internal error");
        Self::new(StatusCode::INTERNAL_SERVER_ERROR, "internal", "internal error; the broker's log says more")
    }

    pub(crate) fn bodies_off() -> Self {
        let message =
            "this call reads the bodies of messages, which this broker does not show (--admin-bodies off)";
        Self::new(StatusCode::FORBIDDEN, "bodies_off", message)
    }

    pub(crate) fn detail(&self) -> ErrorDetail {
        ErrorDetail { code: self.code.into(), message: self.message.clone(), allowed: self.allowed.clone() }
    }

    pub(crate) fn response(&self) -> Response {
        let mut response = json(self.status, encode(&ErrorAnswer { error: self.detail() }));
        let headers = response.headers_mut();
        match self.status {
            StatusCode::SERVICE_UNAVAILABLE => _ = headers.insert(RETRY_AFTER, HeaderValue::from_static("1")),
            StatusCode::UNAUTHORIZED => {
                _ = headers.insert(WWW_AUTHENTICATE, HeaderValue::from_static("Bearer"))
            }
            StatusCode::METHOD_NOT_ALLOWED => {
                let allow = self.allowed.as_deref().and_then(|methods| HeaderValue::from_str(methods).ok());
                headers.extend(allow.map(|methods| (ALLOW, methods)));
            }
            _ => {}
        }
        response
    }
}

/// Characters of a caller's value that an error repeats.
const REPEATED_MAX: usize = 80;

pub(crate) fn shortened(value: &str) -> String {
    shortened_to(value, REPEATED_MAX)
}

/// A text without control characters and with an end.
pub(crate) fn shortened_to(value: &str, chars: usize) -> String {
    let mut shown: String =
        value.chars().take(chars).map(|c| if c.is_control() { '\u{fffd}' } else { c }).collect();
    if value.chars().nth(chars).is_some() {
        shown.push('…');
    }
    shown
}

/// An answer in JSON. What it shows changes by itself, so nobody may keep it.
pub(crate) fn json(status: StatusCode, body: Bytes) -> Response {
    const JSON: HeaderValue = HeaderValue::from_static("application/json");
    let mut response = Response::new(Full::new(body));
    *response.status_mut() = status;
    let headers = response.headers_mut();
    headers.insert(CONTENT_TYPE, JSON);
    headers.insert("cache-control", HeaderValue::from_static("no-store"));
    headers.insert("x-content-type-options", HeaderValue::from_static("nosniff"));
    response
}

pub(crate) fn encode(value: &impl Serialize) -> Bytes {
    serde_json::to_vec(value).expect("these structures have only text keys and finite numbers").into()
}

impl From<JoinError> for ApiError {
    fn from(panic: JoinError) -> Self {
        Self::internal(panic)
    }
}

impl From<body::Error> for ApiError {
    fn from(error: body::Error) -> Self {
        let (status, code) = match error {
            body::Error::Busy => (StatusCode::SERVICE_UNAVAILABLE, "busy"),
            body::Error::TooLarge(_) => (StatusCode::PAYLOAD_TOO_LARGE, "unreadable_body"),
            body::Error::Slow | body::Error::Broken => (StatusCode::BAD_REQUEST, "unreadable_body"),
        };
        Self::new(status, code, error.to_string())
    }
}

impl From<TriageError> for ApiError {
    fn from(error: TriageError) -> Self {
        let message = error.to_string();
        let (status, code) = match error {
            TriageError::Service(error) => return error.into(),
            TriageError::CursorElsewhere => (StatusCode::BAD_REQUEST, "invalid_parameter"),
            TriageError::CursorOutdated => (StatusCode::CONFLICT, "cursor_outdated"),
            TriageError::MessageMissing => (StatusCode::NOT_FOUND, "message_not_found"),
            TriageError::NotFoundWithinBound => (StatusCode::NOT_FOUND, "message_not_found_within_bound"),
            TriageError::WrongState => (StatusCode::CONFLICT, "wrong_state"),
            TriageError::CannotGo | TriageError::NoWay(_) => (StatusCode::CONFLICT, "cannot_go"),
            TriageError::UpgradeUnfinished => (StatusCode::CONFLICT, "upgrade_unfinished"),
            TriageError::RedriveRunning => (StatusCode::CONFLICT, "redrive_running"),
        };
        Self::new(status, code, message)
    }
}

impl From<ServiceError> for ApiError {
    fn from(error: ServiceError) -> Self {
        let (status, code) = match error.class() {
            _ if error == ServiceError::Stopping => (StatusCode::SERVICE_UNAVAILABLE, "stopping"),
            _ if matches!(error, ServiceError::EngineWaits(_)) => {
                (StatusCode::CONFLICT, "upgrade_unfinished")
            }
            Class::Missing => (StatusCode::NOT_FOUND, "queue_not_found"),
            Class::Exists => (StatusCode::CONFLICT, "queue_exists"),
            Class::Denied => (StatusCode::FORBIDDEN, "access_denied"),
            Class::Invalid | Class::Conflict | Class::OverLimit => (StatusCode::CONFLICT, "refused"),
            Class::Throttled | Class::Unavailable => (StatusCode::SERVICE_UNAVAILABLE, "busy"),
            Class::Unknown => (StatusCode::SERVICE_UNAVAILABLE, "unknown"),
            Class::Internal => (StatusCode::INTERNAL_SERVER_ERROR, "internal"),
        };
        Self::new(status, code, error.to_string())
    }
}
