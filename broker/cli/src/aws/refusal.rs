//! The errors with which a server responds.

use http::StatusCode;
use serde_json::Value;

/// A server's refusal of a call, or of one entry in it.
#[derive(Debug, thiserror::Error)]
#[error("{code}: {message}")]
pub(crate) struct Refusal {
    code: String,
    message: String,
}

impl Refusal {
    pub(super) fn new(code: &str, message: &str) -> Self {
        Self { code: code.into(), message: message.into() }
    }

    /// The refusal in an error response, or its status if the body is not from an AWS protocol.
    pub(super) fn of_response(status: StatusCode, text: &str) -> Self {
        Self::parse(text).unwrap_or_else(|| Self::new("HTTP", &status.to_string()))
    }

    /// Reads an error response in JSON or XML.
    fn parse(text: &str) -> Option<Self> {
        if let Ok(error) = serde_json::from_str::<Value>(text) {
            let message = error["message"].as_str().or(error["Message"].as_str());
            return Some(Self::new(
                error["__type"].as_str()?.rsplit('#').next()?,
                message.unwrap_or_default(),
            ));
        }
        let document = roxmltree::Document::parse(text).ok()?;
        let field = |name| document.descendants().find(|node| node.has_tag_name(name))?.text();
        Some(Self::new(field("Code")?, field("Message").unwrap_or_default()))
    }

    pub(super) fn is_throttling(&self) -> bool {
        self.is_any(&["Throttl", "OverLimit", "RequestLimitExceeded", "TooManyRequests"])
    }

    pub(super) fn is_expired_key(&self) -> bool {
        self.is_any(&["ExpiredToken"])
    }

    /// Whether the server cannot verify a token yet, because it lacks the issuer's newest key.
    pub(super) fn is_unknown_issuer_key(&self) -> bool {
        self.is_any(&["IDPCommunicationError"])
    }

    pub(crate) fn is_not_found(&self) -> bool {
        self.is_any(&["NotFound", "QueueDoesNotExist", "NonExistentQueue"])
    }

    /// For an entry with a receipt handle: whether that delivery has ended.
    pub(super) fn is_stale_handle(&self) -> bool {
        self.is_any(&["ReceiptHandleIsInvalid", "MessageNotInflight", "InvalidParameterValue"])
    }

    /// Whether the key is valid, but lacks the right.
    pub(crate) fn is_denial(&self) -> bool {
        self.is_any(&["AccessDenied", "AuthorizationError"])
    }

    /// Servers and protocols add their own prefixes and suffixes to a code.
    fn is_any(&self, codes: &[&str]) -> bool {
        codes.iter().any(|code| self.code.contains(code))
    }
}
