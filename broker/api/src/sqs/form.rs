//! Tells the two wire forms apart, and finds the action. Clients mix their headers, so the body decides.

use hyper::header::{ACCEPT, CONTENT_TYPE, HeaderMap};
use hyper::http::request::Parts;

use super::{Form, TARGET, text};
use crate::percent;

impl Form {
    /// The form of a whole request, whose headers suggested `self`.
    pub(super) fn of_request(self, head: &Parts, body: &[u8]) -> Self {
        let is_query = match body.trim_ascii_start().first() {
            Some(b'{') => false,
            Some(_) => self != Self::Json || has_action(body),
            None => {
                has_action(head.uri.query().unwrap_or_default().as_bytes())
                    || !head.headers.contains_key(TARGET) && self != Self::Json
            }
        };
        match (is_query, text(&head.headers, &ACCEPT)) {
            (false, _) => Self::Json,
            // Not as one type among several: HTTP libraries send such lists by default.
            (true, Some("application/json")) => Self::QueryJson,
            (true, _) => Self::Query,
        }
    }
}

/// Whether the headers announce form parameters.
pub(crate) fn is_urlencoded(headers: &HeaderMap) -> bool {
    headers
        .get(CONTENT_TYPE)
        .is_some_and(|kind| kind.as_bytes().starts_with(b"application/x-www-form-urlencoded"))
}

/// Whether form parameters name an action.
pub(crate) fn has_action(form: &[u8]) -> bool {
    percent::pairs(form).any(|(name, _)| name == b"Action")
}

/// The action that a request names outside its body; empty if there is none. Presigners move `X-Amz-Target` into the URL.
pub(super) fn action_in_head(head: &Parts) -> &str {
    let in_url = || {
        let mut pairs = head.uri.query()?.split('&').filter_map(|pair| pair.split_once('='));
        pairs.find_map(|(name, value)| {
            (name == "Action" || name.eq_ignore_ascii_case("x-amz-target")).then_some(value)
        })
    };
    let target = text(&head.headers, &TARGET).or_else(in_url).unwrap_or_default();
    match target.split_once('.') {
        // Some clients append the API version to the service.
        Some((service, action)) if service.starts_with("AmazonSQS") => action,
        _ => target,
    }
}
