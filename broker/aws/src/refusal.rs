//! The errors with which a server responds.

use http::StatusCode;
use serde_json::Value;

const CODE_CHARS_MAX: usize = 100;
const MESSAGE_CHARS_MAX: usize = 1_000;
/// A longer body is not parsed.
const BODY_BYTES_MAX: usize = 64 << 10;
/// Nor is XML with more tags, because each nested element takes stack.
const TAGS_MAX: usize = 64;

/// A server's refusal of a call, or of one entry in it. The text is the server's, and may have any character.
#[derive(Clone, Debug, thiserror::Error)]
#[error("{code}: {message}")]
pub struct Refusal {
    code: String,
    message: String,
    /// None for an entry.
    status: Option<StatusCode>,
    is_outage: bool,
}

impl Refusal {
    pub(crate) fn of_entry(code: &str, message: &str, is_outage: bool) -> Self {
        Self { is_outage, ..Self::new(code, message) }
    }

    /// The refusal in an error response, or its status if the body is not from an AWS protocol.
    pub fn of_response(status: StatusCode, text: &str) -> Self {
        let refusal = Self::parse(text).unwrap_or_else(|| Self::new("HTTP", &status.to_string()));
        let is_outage = status.is_server_error() && status != StatusCode::NOT_IMPLEMENTED;
        Self { status: Some(status), is_outage, ..refusal }
    }

    fn new(code: &str, message: &str) -> Self {
        Self {
            code: code.chars().take(CODE_CHARS_MAX).collect(),
            message: message.chars().take(MESSAGE_CHARS_MAX).collect(),
            status: None,
            is_outage: false,
        }
    }

    /// Reads an error response in JSON or XML.
    fn parse(text: &str) -> Option<Self> {
        if text.len() > BODY_BYTES_MAX {
            return None;
        }
        if let Ok(error) = serde_json::from_str::<Value>(text) {
            let message = error["message"].as_str().or(error["Message"].as_str());
            return Some(Self::new(
                error["__type"].as_str()?.rsplit('#').next()?,
                message.unwrap_or_default(),
            ));
        }
        if text.matches('<').count() > TAGS_MAX {
            return None;
        }
        let document = roxmltree::Document::parse(text).ok()?;
        let field = |name| document.descendants().find(|node| node.has_tag_name(name))?.text();
        Some(Self::new(field("Code")?, field("Message").unwrap_or_default()))
    }

    /// The server's name for the error, or `HTTP` if it gave none.
    pub fn code(&self) -> &str {
        &self.code
    }

    /// The status of the response, unless only an entry was refused.
    pub fn status(&self) -> Option<StatusCode> {
        self.status
    }

    /// Whether the caller is too fast, or beyond a quota.
    pub fn is_throttling(&self) -> bool {
        self.status == Some(StatusCode::TOO_MANY_REQUESTS)
            || self.is_any(&["Throttl", "OverLimit", "RequestLimitExceeded", "TooManyRequests"])
    }

    /// Whether the server takes the blame.
    pub fn is_outage(&self) -> bool {
        self.is_outage
    }

    /// Whether the same request may succeed later.
    pub fn is_transient(&self) -> bool {
        self.is_outage || self.is_throttling()
    }

    /// Whether a temporary key has ended.
    pub fn is_expired_key(&self) -> bool {
        self.is_any(&["ExpiredToken"])
    }

    /// Whether the server does not know the key's id, or has another secret for it.
    pub fn is_invalid_key(&self) -> bool {
        self.is_any(&[
            "InvalidClientTokenId",
            "InvalidAccessKeyId",
            "UnrecognizedClient",
            "SignatureDoesNotMatch",
            "InvalidSignature",
        ])
    }

    /// Whether the server cannot verify a token yet, because it lacks the issuer's newest key.
    pub fn is_unknown_issuer_key(&self) -> bool {
        self.is_any(&["IDPCommunicationError"])
    }

    /// Whether the queue, topic or subscription does not exist.
    pub fn is_not_found(&self) -> bool {
        self.is_any(&["NotFound", "QueueDoesNotExist", "NonExistentQueue"])
    }

    /// For an entry with a receipt handle: whether that delivery has ended.
    pub fn is_stale_handle(&self) -> bool {
        self.is_any(&["ReceiptHandleIsInvalid", "MessageNotInflight", "InvalidParameterValue"])
    }

    /// Whether the key is valid, but lacks the right.
    pub fn is_denial(&self) -> bool {
        self.is_any(&["AccessDenied", "AuthorizationError"])
    }

    /// Servers and protocols add their own prefixes and suffixes to a code.
    fn is_any(&self, codes: &[&str]) -> bool {
        codes.iter().any(|code| self.code.contains(code))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn shown(text: &str) -> String {
        Refusal::of_response(StatusCode::BAD_REQUEST, text).to_string()
    }

    #[test]
    fn both_protocols_are_read() {
        assert_eq!(shown(r#"{"__type": "com.amazonaws.sqs#OverLimit", "message": "no"}"#), "OverLimit: no");
        assert_eq!(shown("<Error><Code>OverLimit</Code><Message>no</Message></Error>"), "OverLimit: no");
    }

    #[test]
    fn a_foreign_or_excessive_body_is_not_repeated() {
        assert_eq!(shown("a page of another service"), "HTTP: 400 Bad Request");
        assert_eq!(shown(&"<a>".repeat(20_000)), "HTTP: 400 Bad Request");
        let long = format!(r#"{{"__type": "Long", "message": "{}"}}"#, "é".repeat(5_000));
        assert_eq!(shown(&long), format!("Long: {}", "é".repeat(MESSAGE_CHARS_MAX)));
    }
}
