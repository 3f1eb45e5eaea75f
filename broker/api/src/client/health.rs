//! Health checks on the client port, at the paths where setups written for ElasticMQ and LocalStack look for them.

use cmq_net::http::{Response, text};
use hyper::header::{CONTENT_TYPE, HeaderValue};
use hyper::http::request::Parts;
use hyper::{Method, StatusCode};

use crate::gate::Gate;
use crate::sqs::form::has_action;

const LOCALSTACK_PATH: &str = "/_localstack/health";
/// Scripts search this with `grep`, so the spaces matter.
const SERVICES: &str = r#"{"services": {"sns": "available", "sqs": "available", "sts": "available"}}"#;

/// The response to a health check; None for any other request, such as a call to a queue named `health`.
pub(super) fn check(head: &Parts, gate: &Gate) -> Option<Response> {
    let is_check = matches!(head.uri.path(), "/health" | LOCALSTACK_PATH)
        && matches!(head.method, Method::GET | Method::HEAD)
        && !has_action(head.uri.query().unwrap_or_default().as_bytes());
    is_check.then(|| match gate.sends_clients_away() {
        false if head.uri.path() == LOCALSTACK_PATH => {
            let mut response = text(StatusCode::OK, SERVICES);
            response.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static("application/json"));
            response
        }
        false => text(StatusCode::OK, "OK"),
        true => text(StatusCode::SERVICE_UNAVAILABLE, "not ready: /readyz on the admin port says why\n"),
    })
}
