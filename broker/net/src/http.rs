//! The HTTP server under both ports: takes connections, bounds what they may use, stops without cutting calls off.

pub mod limits;

pub mod body;
pub mod callers;
mod connection;
mod stream;
mod unread;

use std::error::Error;
use std::future::Future;
use std::io::{self, Write};
use std::sync::Arc;

use bytes::Bytes;
use http_body_util::Full;
use hyper::body::{Body, Incoming};
use hyper::header::{CONTENT_TYPE, HeaderValue};
use hyper::{Request, StatusCode};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use crate::metrics::PortMetrics;
use crate::tls::Tls;
use callers::{Caller, Callers};
use connection::{Connection, Protocols};
use limits::{ACCEPT_PAUSE, Limits};

/// An answer: one chunk with its length announced.
pub type Response = hyper::Response<Full<Bytes>>;

/// An answer that people read.
pub fn text(status: StatusCode, text: impl Into<Bytes>) -> Response {
    const TEXT: HeaderValue = HeaderValue::from_static("text/plain; charset=utf-8");
    let mut response = Response::new(Full::new(text.into()));
    *response.status_mut() = status;
    response.headers_mut().insert(CONTENT_TYPE, TEXT);
    response
}

/// The last bytes on a connection that hyper does not serve, or not any more.
fn last_words(status: StatusCode, text: &str) -> Vec<u8> {
    let retry = if status == StatusCode::SERVICE_UNAVAILABLE { "retry-after: 1\r\n" } else { "" };
    let length = text.len();
    format!(
        "HTTP/1.1 {status}\r\ncontent-type: text/plain\r\n{retry}connection: close\r\ncontent-length: {length}\r\n\r\n{text}"
    )
    .into()
}

/// What a port does with requests.
pub trait Handler: Clone + Send + Sync + 'static {
    /// What of a request decides how it is refused: clients of several protocols may share a port.
    type Form: Copy + Send + Sync + 'static;
    /// What its answers are made of.
    type Body: Body<Data = Bytes, Error: Into<Box<dyn Error + Send + Sync>>>
        + From<Full<Bytes>>
        + Send
        + 'static;

    /// Answers one request. Dropped when the client goes away first.
    fn handle(
        self,
        caller: Caller,
        request: Request<Incoming>,
    ) -> impl Future<Output = hyper::Response<Self::Body>> + Send + 'static;

    /// Whether a request is answered at once, however many others are under way.
    fn is_probe(&self, _request: &Request<Incoming>) -> bool {
        false
    }

    /// In what form a request wants its answer.
    fn form(&self, request: &Request<Incoming>) -> Self::Form;

    /// The answer to a request above the bound of calls at once.
    fn busy(&self, form: Self::Form) -> Response;

    /// The answer to a request that made [`Self::handle`] panic.
    fn panicked(&self, form: Self::Form) -> Response;
}

/// Serves a port until `stop` turns true or its sender is gone; then takes no more connections and lets calls in flight
/// end, for as long as the limits allow. With `tls` nothing else is spoken.
pub async fn serve<H: Handler>(
    listener: TcpListener,
    handler: H,
    limits: Limits,
    metrics: PortMetrics,
    tls: Option<Tls>,
    stop: watch::Receiver<bool>,
) {
    let callers = Callers::new(limits.amounts(), metrics.closed.clone());
    let protocols = Arc::new(Protocols::new(limits.write_timeout));
    // The metrics are shared, because the future of each connection would hold several copies of their handles.
    let metrics = Arc::new(metrics);
    let mut serving = JoinSet::new();
    let mut stopped = stop.clone();
    let mut is_failing = false;
    loop {
        let accepted = tokio::select! {
            biased;
            _ = stopped.wait_for(|stop| *stop) => break,
            Some(_) = serving.join_next() => continue,
            accepted = listener.accept() => accepted,
        };
        let (stream, peer) = match accepted {
            Ok(accepted) => accepted,
            Err(error) if concerns_the_peer(&error) => continue,
            Err(error) => {
                // One line for as long as it lasts: it is tried again twenty times a second.
                if !std::mem::replace(&mut is_failing, true) {
                    tracing::warn!(%error, "cannot take connections; more file descriptors may help");
                }
                sleep(ACCEPT_PAUSE).await;
                continue;
            }
        };
        is_failing = false;
        let Ok(entered) = callers.enter(peer.ip()) else {
            metrics.count_refusal();
            if tls.is_none() {
                turn_away(stream);
            }
            continue;
        };
        // tokio reads an accepted socket without asking the kernel about it, and so misses that its client has left already.
        let Ok(stream) = stream.into_std().and_then(TcpStream::from_std) else { continue };
        metrics.accepted.inc();
        // A connection that does not take this option is as good as gone; serving it will tell.
        let _ = stream.set_nodelay(true);
        let connection = Connection {
            protocols: protocols.clone(),
            handler: handler.clone(),
            metrics: metrics.clone(),
            stop: stop.clone(),
        };
        // Agreeing on TLS is the connection's own matter: a slow peer holds up nobody else.
        let caller = entered.caller().clone();
        caller.is_served_by(serving.spawn(connection.serve(stream, tls.as_ref().map(Tls::config), entered)));
    }
    drop(listener);
    let ended = async { while serving.join_next().await.is_some() {} };
    if timeout(limits.stop_within, ended).await.is_err() {
        tracing::warn!(connections = serving.len(), "calls in flight did not end in time");
    }
}

/// Best effort: the peer may be gone, and may not even have sent its request.
fn turn_away(stream: TcpStream) {
    if let Ok(mut stream) = stream.into_std() {
        let _ = stream.write(&last_words(StatusCode::SERVICE_UNAVAILABLE, "too many connections; retry\n"));
    }
}

/// Whether taking a connection failed because its peer is gone already.
fn concerns_the_peer(error: &io::Error) -> bool {
    use io::ErrorKind::{ConnectionAborted, ConnectionRefused, ConnectionReset};
    matches!(error.kind(), ConnectionAborted | ConnectionRefused | ConnectionReset)
}

#[cfg(test)]
mod tests;

#[cfg(test)]
mod tls_tests;
