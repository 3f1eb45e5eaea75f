//! Why a call to an object store failed, and whether to retry it. No message has the query of a URL, which may be a credential.

use std::error::Error;
use std::io;

use cmq_base::text::escape;
use hyper::StatusCode;
use hyper::http::response::Parts;
use object_store::client::{HttpError, HttpErrorKind};
use roxmltree::{Document, Node};
use serde_json::Value;

/// Error codes that are retried with any status; many come with 400. They include those that the SDKs of the stores retry.
const TRANSIENT_CODES: &[&str] = &[
    // Timeouts and faults of the server
    "IDPCommunicationError",
    "InternalError",
    "OperationTimedOut",
    "RequestTimeout",
    "RequestTimeoutException",
    "ServiceUnavailable",
    // A request that was damaged or delayed on its way; each attempt is signed anew
    "BadDigest",
    "IncompleteBody",
    "RequestExpired",
    "RequestTimeTooSkewed",
    "XAmzContentSHA256Mismatch",
    // A conflict with another request
    "OperationAborted",
    "PriorRequestNotComplete",
    "TransactionInProgressException",
    // Throttling
    "BandwidthLimitExceeded",
    "EC2ThrottledException",
    "LimitExceededException",
    "ProvisionedThroughputExceededException",
    "RequestLimitExceeded",
    "RequestThrottled",
    "RequestThrottledException",
    "ServerBusy",
    "SlowDown",
    "ThrottledException",
    "Throttling",
    "ThrottlingException",
    "TooManyRequestsException",
];

#[derive(Clone, Debug, thiserror::Error)]
pub(super) enum Failure {
    /// The next attempt may succeed.
    #[error("{0}")]
    Transient(String),
    /// There is no such bucket, object or upload.
    #[error("{0}")]
    NotFound(String),
    /// The credentials lack the right.
    #[error("{0}")]
    Denied(String),
    #[error("{0}")]
    Permanent(String),
}

impl Failure {
    pub(super) fn kind(&self) -> io::ErrorKind {
        match self {
            Self::NotFound(_) => io::ErrorKind::NotFound,
            Self::Denied(_) => io::ErrorKind::PermissionDenied,
            Self::Transient(_) | Self::Permanent(_) => io::ErrorKind::Other,
        }
    }

    /// Success for a delete of what is gone already.
    pub(super) fn unless_not_found(self) -> Result<(), Self> {
        if matches!(self, Self::NotFound(_)) { Ok(()) } else { Err(self) }
    }

    /// Names the server, and wraps the failure for its way through `object_store`.
    pub(super) fn into_http_error(mut self, host: &str) -> HttpError {
        let (Self::Transient(why) | Self::NotFound(why) | Self::Denied(why) | Self::Permanent(why)) =
            &mut self;
        *why = format!("{host}: {}", escape(why.as_str()));
        HttpError::new(HttpErrorKind::Unknown, self)
    }
}

impl From<io::Error> for Failure {
    fn from(error: io::Error) -> Self {
        Self::Transient(error.to_string())
    }
}

impl From<object_store::Error> for Failure {
    fn from(error: object_store::Error) -> Self {
        let mut causes = std::iter::successors(error.source(), |&cause| cause.source());
        if let Some(failure) = causes.find_map(|cause| cause.downcast_ref::<Self>()) {
            return failure.clone();
        }
        match &error {
            object_store::Error::NotFound { .. } => Self::NotFound(escape(&error)),
            // A response that cannot be parsed is among these.
            object_store::Error::Generic { .. } => Self::Transient(escape(&error)),
            _ => Self::Permanent(escape(&error)),
        }
    }
}

/// Checks that a response reports success. `s3_region` is the region that requests are signed for.
pub(super) fn check_response(head: &Parts, body: &[u8], s3_region: Option<&str>) -> Result<(), Failure> {
    let (status, body) = (head.status, String::from_utf8_lossy(body));
    // S3 sends blanks to keep the connection open while it works.
    let xml = Document::parse(body.trim_start()).ok();
    let text = |element| text_of(xml.as_ref()?.root(), element);
    // S3 sends 200 before it knows whether an upload can be completed.
    if status.is_success() && xml.as_ref().is_none_or(|xml| xml.root_element().tag_name().name() != "Error") {
        return Ok(());
    }
    let json: Value = serde_json::from_str(&body).unwrap_or_default();
    let code = text("Code").or_else(|| head.headers.get("x-ms-error-code")?.to_str().ok());
    let mut why = status.to_string();
    for detail in [code, text("Message"), json["error_description"].as_str()].into_iter().flatten() {
        why.extend([": ", detail.lines().next().unwrap_or_default().trim_end_matches('.')]);
    }
    if let Some(failure) = s3_region.and_then(|region| wrong_region(head, region, &why)) {
        return Err(failure);
    }
    let is_transient = status.is_success()
        || status.is_server_error()
        || [StatusCode::REQUEST_TIMEOUT, StatusCode::TOO_MANY_REQUESTS].contains(&status)
        // S3 passes the codes of its key service on with a prefix.
        || code.is_some_and(|code| TRANSIENT_CODES.contains(&code.trim_start_matches("KMS.")));
    Err(match status {
        _ if is_transient => Failure::Transient(why),
        StatusCode::NOT_FOUND => Failure::NotFound(why),
        // S3 has this status for an archived object too.
        StatusCode::FORBIDDEN if code != Some("InvalidObjectState") => Failure::Denied(why),
        _ => Failure::Permanent(why),
    })
}

pub(super) fn text_of<'a>(xml: Node<'a, '_>, element: &str) -> Option<&'a str> {
    xml.descendants().find(|node| node.tag_name().name() == element)?.text()
}

fn wrong_region(head: &Parts, region: &str, why: &str) -> Option<Failure> {
    let actual = head.headers.get("x-amz-bucket-region").and_then(|value| value.to_str().ok());
    let is_misdirected = head.status.is_redirection() || head.status == StatusCode::BAD_REQUEST;
    match (actual.filter(|actual| *actual != region && is_misdirected), head.status) {
        (Some(actual), _) => Some(Failure::Permanent(format!(
            "{why}; the bucket is not in {region}: set the region to {actual}"
        ))),
        (None, StatusCode::MOVED_PERMANENTLY) => {
            Some(Failure::Permanent(format!("{why}; the bucket is not in {region}: name its region")))
        }
        // S3 redirects until DNS knows a new bucket.
        (None, StatusCode::TEMPORARY_REDIRECT) => {
            Some(Failure::Transient(format!("{why}; check that the bucket is in {region}")))
        }
        (None, _) => None,
    }
}
