//! The server side of Lambda's Runtime API `2018-06-01`, on a loopback port. It turns the requests that are in turn into [`Call`]s, and
//! refuses the others.

use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use bytes::Bytes;
use http::{HeaderMap, Request, Response, StatusCode};
use http_body_util::{BodyExt, Full};
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use jiff::Timestamp;
use parking_lot::Mutex;
use serde_json::{Value, json};
use tokio::net::TcpListener;
use tokio::sync::{mpsc, oneshot};
use tokio::task::JoinSet;
use tokio::time::sleep;

use super::extensions::Extensions;
use super::response::FunctionError;
use crate::commands::work::handler::new_id;

/// Lambda's limit for a response. A larger one fails its batch.
const BODY_BYTES_MAX: usize = (6 << 20) + 100;
/// The runtime clients send the cause of an error for X-Ray in a header of up to 1 MiB.
const HEAD_BYTES_MAX: usize = 2 << 20;
/// A runtime makes one call at a time.
const CALLS_MAX: usize = 4;
const ACCEPT_RETRY: Duration = Duration::from_millis(100);
/// A header of an error, and a trailer of a streamed response that has failed.
const ERROR_TYPE: &str = "lambda-runtime-function-error-type";
const ERROR_BODY_TRAILER: &str = "lambda-runtime-function-error-body";
const EXTENSION_ID: &str = "lambda-extension-identifier";

type Reply = http::Result<Response<Full<Bytes>>>;

/// Dropping it closes the port and its connections.
pub(super) struct RuntimeApi {
    address: SocketAddr,
    calls: mpsc::Receiver<Call>,
    _server: JoinSet<()>,
}

pub(super) enum Call {
    /// The runtime waits for an invocation. The channel closes if it disconnects.
    Next(oneshot::Sender<Invocation>),
    /// The response or the error of the invocation with this id.
    Finished(String, Result<Bytes, FunctionError>),
    InitError(FunctionError),
}

pub(super) struct Invocation {
    pub(super) id: String,
    pub(super) deadline: Timestamp,
    pub(super) function_arn: String,
    pub(super) trace_header: String,
    pub(super) event: Bytes,
}

struct Server {
    calls: mpsc::Sender<Call>,
    phase: Mutex<Phase>,
    extensions: Extensions,
    /// The response to the registration of an extension.
    function: Value,
}

#[derive(PartialEq)]
enum Phase {
    Init,
    Idle,
    Invoke { id: String },
}

impl RuntimeApi {
    pub(super) async fn bind(function: Value) -> io::Result<Self> {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await?;
        let (address, (sender, calls)) = (listener.local_addr()?, mpsc::channel(CALLS_MAX));
        let server =
            Server { calls: sender, phase: Phase::Init.into(), extensions: Extensions::default(), function };
        let mut tasks = JoinSet::new();
        tasks.spawn(accept(listener, server.into()));
        Ok(Self { address, calls, _server: tasks })
    }

    pub(super) fn address(&self) -> SocketAddr {
        self.address
    }

    pub(super) async fn next_call(&mut self) -> Option<Call> {
        self.calls.recv().await
    }
}

async fn accept(listener: TcpListener, server: Arc<Server>) {
    let (mut connections, mut http) = (JoinSet::new(), http1::Builder::new());
    http.title_case_headers(true).max_buf_size(HEAD_BYTES_MAX);
    loop {
        let Ok((stream, _)) = listener.accept().await else {
            sleep(ACCEPT_RETRY).await;
            continue;
        };
        _ = stream.set_nodelay(true);
        let server = server.clone();
        let service = service_fn(move |request| server.clone().respond(request));
        connections.spawn(http.serve_connection(TokioIo::new(stream), service));
        while connections.try_join_next().is_some() {}
    }
}

impl Server {
    async fn respond(self: Arc<Self>, request: Request<Incoming>) -> Reply {
        let (head, body) = request.into_parts();
        let body = read(body).await;
        let error = |header| FunctionError::parse(text(&head.headers, header), &body.bytes);
        let path = Vec::from_iter(head.uri.path().split('/').skip(1));
        match (head.method.as_str(), path.as_slice()) {
            ("GET", ["2018-06-01", "ping"]) => Response::builder().body("pong".into()),
            ("GET", ["2018-06-01", "runtime", "invocation", "next"]) => self.next_invocation().await,
            ("POST", ["2018-06-01", "runtime", "invocation", id, "response"]) => {
                self.finish(id, None, body).await
            }
            ("POST", ["2018-06-01", "runtime", "invocation", id, "error"]) => {
                self.finish(id, Some(error(ERROR_TYPE)), body).await
            }
            ("POST", ["2018-06-01", "runtime", "init", "error"]) => self.fail_init(error(ERROR_TYPE)).await,
            ("POST", ["2020-01-01", "extension", "register"]) => {
                match self.extensions.register(&body.bytes) {
                    Ok(id) => json_response().header(EXTENSION_ID, id).body(self.function.to_string().into()),
                    Err((kind, message)) => refuse(StatusCode::FORBIDDEN, kind, message),
                }
            }
            (method, ["2020-01-01", "extension", rest @ ..]) => {
                let Some(extension) = self.extensions.find(text(&head.headers, EXTENSION_ID)) else {
                    let kind = "Extension.UnknownExtensionIdentifier";
                    return refuse(StatusCode::FORBIDDEN, kind, "Register the extension first.");
                };
                match (method, rest) {
                    ("GET", ["event", "next"]) => {
                        let event = extension.next_event().await.to_string();
                        json_response()
                            .header("lambda-extension-event-identifier", new_id())
                            .body(event.into())
                    }
                    ("POST", ["init", "error"]) => {
                        self.fail_init(error("lambda-extension-function-error-type")).await
                    }
                    ("POST", ["exit", "error"]) => accepted(),
                    _ => not_found(),
                }
            }
            _ => not_found(),
        }
    }

    async fn next_invocation(&self) -> Reply {
        *self.phase.lock() = Phase::Idle;
        let (sender, invocation) = oneshot::channel();
        _ = self.calls.send(Call::Next(sender)).await;
        let Ok(invocation) = invocation.await else {
            return refuse(
                StatusCode::INTERNAL_SERVER_ERROR,
                "InternalServerError",
                "The runtime must exit.",
            );
        };
        *self.phase.lock() = Phase::Invoke { id: invocation.id.clone() };
        self.extensions.announce(&invocation);
        json_response()
            .header("lambda-runtime-aws-request-id", invocation.id)
            .header("lambda-runtime-deadline-ms", invocation.deadline.as_millisecond())
            .header("lambda-runtime-invoked-function-arn", invocation.function_arn.into_bytes())
            .header("lambda-runtime-trace-id", invocation.trace_header)
            .body(invocation.event.into())
    }

    /// Takes the one response or error of the current invocation.
    async fn finish(&self, id: &str, error: Option<FunctionError>, body: Body) -> Reply {
        {
            let mut phase = self.phase.lock();
            if *phase != (Phase::Invoke { id: id.to_owned() }) {
                return refuse(
                    StatusCode::BAD_REQUEST,
                    "InvalidRequestID",
                    "No invocation with this id is open.",
                );
            }
            *phase = Phase::Idle;
        }
        let (error, reply) = match body.refusal {
            Some((status, kind, message)) => {
                (Some(FunctionError::new(kind, message)), refuse(status, kind, message))
            }
            None => (error.or_else(|| error_in(&body.trailers)), accepted()),
        };
        _ = self.calls.send(Call::Finished(id.to_owned(), error.map_or(Ok(body.bytes.into()), Err))).await;
        reply
    }

    async fn fail_init(&self, error: FunctionError) -> Reply {
        if *self.phase.lock() != Phase::Init {
            return refuse(
                StatusCode::FORBIDDEN,
                "InvalidStateTransition",
                "The runtime has started already.",
            );
        }
        _ = self.calls.send(Call::InitError(error)).await;
        accepted()
    }
}

#[derive(Default)]
struct Body {
    bytes: Vec<u8>,
    trailers: HeaderMap,
    /// The status, type and message of the error, if `bytes` is not the whole body.
    refusal: Option<(StatusCode, &'static str, &'static str)>,
}

/// Reads beyond the limit, because a client that is still writing would get a reset instead of the refusal.
async fn read(mut incoming: Incoming) -> Body {
    let mut body = Body::default();
    while let Some(frame) = incoming.frame().await {
        match frame.map(|frame| frame.into_data()) {
            Ok(Ok(data)) if body.bytes.len() + data.len() <= BODY_BYTES_MAX => {
                body.bytes.extend_from_slice(&data)
            }
            Ok(Ok(_)) => {
                let message = "The response is larger than 6 MiB.";
                body.refusal = Some((StatusCode::PAYLOAD_TOO_LARGE, "RequestEntityTooLarge", message));
            }
            Ok(Err(frame)) => body.trailers = frame.into_trailers().unwrap_or_default(),
            Err(_) => {
                body.refusal =
                    Some((StatusCode::BAD_REQUEST, "TruncatedHTTPRequest", "The response broke off."));
                break;
            }
        }
    }
    body
}

fn error_in(trailers: &HeaderMap) -> Option<FunctionError> {
    trailers.get(ERROR_TYPE).filter(|kind| !kind.is_empty())?;
    let body = BASE64_STANDARD.decode(text(trailers, ERROR_BODY_TRAILER)).unwrap_or_default();
    Some(FunctionError::parse(text(trailers, ERROR_TYPE), &body))
}

fn text<'a>(headers: &'a HeaderMap, name: &str) -> &'a str {
    headers.get(name).and_then(|value| value.to_str().ok()).unwrap_or_default()
}

fn json_response() -> http::response::Builder {
    Response::builder().header("content-type", "application/json")
}

fn accepted() -> Reply {
    json_response().status(StatusCode::ACCEPTED).body(r#"{"status":"OK"}"#.into())
}

fn not_found() -> Reply {
    refuse(StatusCode::NOT_FOUND, "NotFound", "Only the Runtime API and the Extensions API are served.")
}

fn refuse(status: StatusCode, kind: &str, message: &str) -> Reply {
    json_response()
        .status(status)
        .body(json!({ "errorType": kind, "errorMessage": message }).to_string().into())
}
