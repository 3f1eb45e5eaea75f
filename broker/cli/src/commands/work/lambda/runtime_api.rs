//! The server side of Lambda's Runtime API `2018-06-01`, on a loopback port. It turns requests into [`Call`]s, and keeps no state.

use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::time::Duration;

use bytes::Bytes;
use http::{Request, Response, StatusCode};
use http_body_util::{BodyExt, Full, Limited};
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use jiff::Timestamp;
use tokio::net::TcpListener;
use tokio::sync::{mpsc, oneshot};
use tokio::task::JoinSet;
use tokio::time::sleep;

const ROOT: &str = "/2018-06-01/runtime/";
/// Lambda's limit for a response. A larger one fails its batch.
const BODY_BYTES_MAX: usize = 6 << 20;
/// A runtime makes one call at a time.
const CALLS_MAX: usize = 4;
const ACCEPT_RETRY: Duration = Duration::from_millis(100);
/// A runtime that streams its response reports a failure in this trailer.
const ERROR_TRAILER: &str = "lambda-runtime-function-error-type";

/// Dropping it closes the port and its connections.
pub(super) struct RuntimeApi {
    address: SocketAddr,
    calls: mpsc::Receiver<Call>,
    _server: JoinSet<()>,
}

pub(super) enum Call {
    /// The runtime waits for an invocation. The channel closes if it disconnects.
    Next(oneshot::Sender<Invocation>),
    Response {
        id: String,
        body: Bytes,
    },
    Error {
        id: String,
        body: Bytes,
    },
    InitError(Bytes),
}

pub(super) struct Invocation {
    pub(super) id: String,
    pub(super) deadline: Timestamp,
    pub(super) function_arn: String,
    pub(super) event: Bytes,
}

impl RuntimeApi {
    pub(super) async fn bind() -> io::Result<Self> {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await?;
        let (address, (sender, calls)) = (listener.local_addr()?, mpsc::channel(CALLS_MAX));
        let mut server = JoinSet::new();
        server.spawn(accept(listener, sender));
        Ok(Self { address, calls, _server: server })
    }

    pub(super) fn address(&self) -> SocketAddr {
        self.address
    }

    pub(super) async fn next_call(&mut self) -> Option<Call> {
        self.calls.recv().await
    }
}

async fn accept(listener: TcpListener, calls: mpsc::Sender<Call>) {
    let mut connections = JoinSet::new();
    loop {
        let Ok((stream, _)) = listener.accept().await else {
            sleep(ACCEPT_RETRY).await;
            continue;
        };
        _ = stream.set_nodelay(true);
        let calls = calls.clone();
        let service = service_fn(move |request| respond(request, calls.clone()));
        connections.spawn(
            http1::Builder::new().title_case_headers(true).serve_connection(TokioIo::new(stream), service),
        );
        while connections.try_join_next().is_some() {}
    }
}

async fn respond(
    request: Request<Incoming>,
    calls: mpsc::Sender<Call>,
) -> http::Result<Response<Full<Bytes>>> {
    let (head, body) = request.into_parts();
    let path = Vec::from_iter(head.uri.path().strip_prefix(ROOT).unwrap_or_default().split('/'));
    let call = match (head.method.as_str(), path.as_slice()) {
        ("GET", ["invocation", "next"]) => return next_invocation(&calls).await,
        ("POST", ["invocation", id, "response"]) => match read(body).await {
            Ok(body) => Call::Response { id: id.to_string(), body },
            Err(body) => Call::Error { id: id.to_string(), body },
        },
        ("POST", ["invocation", id, "error"]) => {
            Call::Error { id: id.to_string(), body: read(body).await.unwrap_or_else(|error| error) }
        }
        ("POST", ["init", "error"]) => Call::InitError(read(body).await.unwrap_or_else(|error| error)),
        _ => return empty(StatusCode::NOT_FOUND),
    };
    _ = calls.send(call).await;
    empty(StatusCode::ACCEPTED)
}

async fn next_invocation(calls: &mpsc::Sender<Call>) -> http::Result<Response<Full<Bytes>>> {
    let (sender, invocation) = oneshot::channel();
    _ = calls.send(Call::Next(sender)).await;
    let Ok(invocation) = invocation.await else { return empty(StatusCode::INTERNAL_SERVER_ERROR) };
    Response::builder()
        .header("content-type", "application/json")
        .header("lambda-runtime-aws-request-id", invocation.id)
        .header("lambda-runtime-deadline-ms", invocation.deadline.as_millisecond())
        .header("lambda-runtime-invoked-function-arn", invocation.function_arn)
        .body(invocation.event.into())
}

/// A whole body, or the text of the error that ended it.
async fn read(body: Incoming) -> Result<Bytes, Bytes> {
    let body = Limited::new(body, BODY_BYTES_MAX).collect().await;
    let body = body.map_err(|error| format!("cannot read the runtime's response: {error}"))?;
    match body.trailers().and_then(|trailers| trailers.get(ERROR_TRAILER)).filter(|error| !error.is_empty()) {
        Some(error) => Err(Bytes::copy_from_slice(error.as_bytes())),
        None => Ok(body.to_bytes()),
    }
}

fn empty(status: StatusCode) -> http::Result<Response<Full<Bytes>>> {
    Response::builder().status(status).body(Full::default())
}
