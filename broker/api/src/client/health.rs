//! Health checks on the client port, at the paths where setups written for ElasticMQ and LocalStack look for them.

use cmq_net::http::{Response, text};
use cmq_service::Service;
use hyper::http::request::Parts;
use hyper::{Method, StatusCode};

use crate::sqs::form::has_action;

/// The response to a health check; None for any other request, such as a call to a queue named `health`.
pub(super) fn check(head: &Parts, service: &Service) -> Option<Response> {
    let is_check = matches!(head.uri.path(), "/health" | "/_localstack/health")
        && matches!(head.method, Method::GET | Method::HEAD)
        && !has_action(head.uri.query().unwrap_or_default().as_bytes());
    is_check.then(|| match service.sends_clients_away() {
        false => text(StatusCode::OK, "OK"),
        true => text(StatusCode::SERVICE_UNAVAILABLE, "not ready: /readyz on the admin port says why\n"),
    })
}
