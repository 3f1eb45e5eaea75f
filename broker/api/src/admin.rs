//! The port of probes, monitors and operators: `/livez`, `/readyz`, `/metrics`, and the admin API below `/api/v1/`.

#[doc(hidden)]
pub mod answer;
mod backup;
mod broker;
mod calls;
mod clock;
pub mod declare;
mod error;
#[cfg(feature = "fuzzing")]
pub(super) mod fuzzing;
mod guard;
mod members;
mod query;
mod readiness;
mod route;
#[cfg(any(test, feature = "test-support"))]
#[doc(hidden)]
pub mod testing;
mod topics;
mod upgrade;

use std::sync::Arc;

use cmq_metrics::Metrics;
use cmq_net::http::body;
use cmq_net::http::callers::{Caller, Resource};
use cmq_net::http::limits::{ANSWER_ALWAYS_BYTES_MAX, BODY_WITHIN, Limits};
use cmq_net::http::{self, Handler, Response, text};
use http_body_util::{BodyExt, Full};
use hyper::body::Incoming;
use hyper::header::{ALLOW, CONTENT_TYPE, HeaderValue};
use hyper::http::request::Parts;
use hyper::{Method, Request, StatusCode};
use prometheus::{TEXT_FORMAT, TextEncoder};
use tokio::net::TcpListener;
use tokio::sync::watch;
use tokio::time::Instant;

use super::pages;

use backup::Body;
use error::ApiError;

pub use calls::{Console, Settings, VolumeState};
pub use readiness::{NotReady, Readiness};

/// Connections at once at most.
pub const CONNECTIONS_MAX: usize = 256;
/// Calls at once at most.
pub const CALLS_MAX: usize = 64;
/// Bytes of a request's body at most, except for a declare call.
pub const BODY_BYTES_MAX: usize = 4 << 10;
/// Bytes of answers of the admin API that clients have not read yet; the largest page has room in it.
pub const ANSWERS_BYTES_MAX: usize = 32 << 20;
/// What the port serves, for callers who ask for something else.
const PATHS: &str = "this port serves GET /livez, /readyz and /metrics, and the admin API below /api/v1/. SDKs use \
    the client port (--client-addr)\n";

/// Serves the admin port until `stop` turns true or its sender is gone. `ready` says whether clients may be sent here.
pub async fn serve(
    listener: TcpListener,
    metrics: &Metrics,
    console: Arc<Console>,
    ready: watch::Receiver<Readiness>,
    stop: watch::Receiver<bool>,
) {
    let tls = console.tls();
    let port = Port { metrics: metrics.clone(), console, ready };
    let limits = Limits {
        connections: CONNECTIONS_MAX,
        calls: CALLS_MAX,
        // One declaration beside all other calls.
        request_bytes: declare::BODY_BYTES_MAX + CALLS_MAX * BODY_BYTES_MAX,
        answer_bytes: ANSWERS_BYTES_MAX,
        write_timeout: http::limits::READS_ADMIN_ANSWER_WITHIN,
        ..Limits::default()
    };
    http::serve(listener, port, limits, metrics.admin_port.clone(), tls, stop).await;
}

#[derive(Clone)]
struct Port {
    metrics: Metrics,
    console: Arc<Console>,
    ready: watch::Receiver<Readiness>,
}

impl Handler for Port {
    type Form = ();
    type Body = Body;

    async fn handle(self, caller: Caller, request: Request<Incoming>) -> hyper::Response<Body> {
        if route::is_backup(request.method(), request.uri().path()) {
            let (head, _) = request.into_parts();
            return match self.console.backup(&head, &caller).await {
                Ok(backup) => backup,
                Err(error) => error.response().map(Into::into),
            };
        }
        self.page(caller, request).await.map(Into::into)
    }

    fn is_probe(&self, request: &Request<Incoming>) -> bool {
        matches!(request.uri().path(), "/livez" | "/readyz")
    }

    fn form(&self, _request: &Request<Incoming>) {}

    fn busy(&self, (): ()) -> Response {
        text(StatusCode::SERVICE_UNAVAILABLE, "too many calls at once; retry\n")
    }

    fn panicked(&self, (): ()) -> Response {
        text(StatusCode::INTERNAL_SERVER_ERROR, "internal error; the broker's log says more\n")
    }
}

impl Port {
    async fn page(self, caller: Caller, request: Request<Incoming>) -> Response {
        if request.uri().path().starts_with("/api/") {
            let (head, mut body) = request.into_parts();
            let answer = self.call(&head, &mut body, &caller).await;
            return hold(answer, &caller).await;
        }
        if request.uri().path() != "/metrics" {
            return self.answer(request.method(), request.uri().path());
        }
        let (head, _) = request.into_parts();
        if let Err(foreign) = pages::check(&head, caller.peer()) {
            return ApiError::from(foreign).response();
        }
        self.metrics.set_ready(self.ready.borrow().is_ok());
        let last_backup = self.console.last_backup();
        self.metrics.set_last_backup(last_backup.map_or(0, |backup| backup.completed_ms));
        self.metrics.node.refresh().await;
        let page = self.clone();
        // Thousands of series take milliseconds to write, in which a worker would serve no client.
        let written = tokio::task::spawn_blocking(move || page.answer(&head.method, "/metrics"));
        hold(written.await.unwrap_or_else(|_| self.panicked(())), &caller).await
    }

    /// Answers a call below `/api/`. Who may not make it, or asks for what is not there, costs no memory for a body.
    async fn call(&self, head: &Parts, body: &mut Incoming, caller: &Caller) -> Response {
        let by = Instant::now() + BODY_WITHIN;
        let admitted = match self.console.admit(head) {
            Ok(admitted) => admitted,
            Err(error) => {
                body::drain(head, body, by, caller).await;
                return error.response();
            }
        };
        let max = if admitted.is_declaration() { declare::BODY_BYTES_MAX } else { BODY_BYTES_MAX };
        let (body, in_use) = match body::read(head, body, max, by, caller).await {
            Ok(read) => read,
            Err(error) => return unreadable(&error).response(),
        };
        let is_ready = self.ready.borrow().is_ok();
        let answer = self.console.answer(admitted, head, body, in_use, is_ready).await;
        answer.unwrap_or_else(|error| error.response())
    }

    fn answer(&self, method: &Method, path: &str) -> Response {
        let page: fn(&Self) -> Response = match path {
            "/livez" => |_| text(StatusCode::OK, "ok\n"),
            "/readyz" => Self::readiness,
            "/metrics" => Self::metrics_page,
            _ => return text(StatusCode::NOT_FOUND, PATHS),
        };
        if method != Method::GET && method != Method::HEAD {
            let mut response = text(StatusCode::METHOD_NOT_ALLOWED, PATHS);
            response.headers_mut().insert(ALLOW, HeaderValue::from_static("GET, HEAD"));
            return response;
        }
        page(self)
    }

    fn readiness(&self) -> Response {
        match *self.ready.borrow() {
            Ok(()) => text(StatusCode::OK, "ok\n"),
            Err(why) => text(StatusCode::SERVICE_UNAVAILABLE, format!("not ready: {why}\n")),
        }
    }

    fn metrics_page(&self) -> Response {
        match TextEncoder::new().encode_to_string(&self.metrics.registry().gather()) {
            Ok(page) => {
                let mut response = text(StatusCode::OK, page);
                response.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static(TEXT_FORMAT));
                response
            }
            Err(error) => {
                tracing::error!(%error, "cannot write the metrics page");
                self.panicked(())
            }
        }
    }
}

/// Counts an answer against the memory for answers until its client has read it.
async fn hold(response: Response, caller: &Caller) -> Response {
    let (head, body) = response.into_parts();
    let Ok(body) = body.collect().await;
    let body = body.to_bytes();
    match caller.take(Resource::AnswerBytes, body.len()) {
        Ok(memory) => Response::from_parts(head, Full::new(memory.hold(body))),
        // It may say that something was done.
        Err(_) if body.len() <= ANSWER_ALWAYS_BYTES_MAX => Response::from_parts(head, Full::new(body)),
        Err(_) => {
            ApiError::busy("the broker is busy: answers that clients have not read yet; retry").response()
        }
    }
}

/// What the sender of a body that was not read is told.
fn unreadable(error: &body::Error) -> ApiError {
    let (status, code) = match error {
        body::Error::Busy => (StatusCode::SERVICE_UNAVAILABLE, "busy"),
        body::Error::TooLarge(_) => (StatusCode::PAYLOAD_TOO_LARGE, "unreadable_body"),
        body::Error::Slow | body::Error::Broken => (StatusCode::BAD_REQUEST, "unreadable_body"),
    };
    ApiError::new(status, code, error.to_string())
}

#[cfg(test)]
mod tests {
    use std::net::Ipv4Addr;

    use cmq_net::http::callers::Callers;
    use prometheus::IntCounter;

    use super::*;

    fn check(ready: Readiness, method: &Method, path: &str, status: u16) -> Response {
        let console = Arc::new(Console::new(Settings::default()));
        let port = Port { metrics: Metrics::new(), console, ready: watch::channel(ready).1 };
        let response = port.answer(method, path);
        assert_eq!(response.status().as_u16(), status, "{method} {path}");
        response
    }

    #[tokio::test]
    async fn what_was_done_is_said_without_memory_for_answers() {
        let callers = Callers::new([1, 1, 0, 0, 0], IntCounter::new("closed", "closed").unwrap());
        let entered = callers.enter(Ipv4Addr::LOCALHOST.into()).unwrap();
        let answer = hold(text(StatusCode::OK, "done"), entered.caller()).await;
        assert_eq!(answer.status(), StatusCode::OK);
    }

    #[tokio::test]
    async fn a_broker_that_is_not_ready_says_why() {
        let body = check(Err(NotReady::DiskHangs), &Method::GET, "/readyz", 503).into_body();
        let text = body.collect().await.unwrap().to_bytes();
        assert_eq!(text, "not ready: the disk does not answer: check the volume\n");
    }

    #[test]
    fn pages() {
        check(Err(NotReady::Starting), &Method::GET, "/livez", 200);
        check(Err(NotReady::Starting), &Method::GET, "/readyz", 503);
        check(Ok(()), &Method::GET, "/readyz", 200);
        check(Ok(()), &Method::HEAD, "/readyz", 200);
        let metrics = check(Err(NotReady::Starting), &Method::GET, "/metrics", 200);
        assert_eq!(metrics.headers()[CONTENT_TYPE], TEXT_FORMAT);
        check(Ok(()), &Method::GET, "/", 404);
        check(Ok(()), &Method::POST, "/v2/index.php", 404);
        let refused = check(Ok(()), &Method::POST, "/metrics", 405);
        assert_eq!(refused.headers()[ALLOW], "GET, HEAD");
    }
}

#[cfg(test)]
mod api_tests;

#[cfg(test)]
mod tls_tests;
