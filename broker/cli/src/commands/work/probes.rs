//! The server of `--metrics-addr`. It shares the task of the workers, so `/livez` stops responding if they are stuck.

use std::convert::Infallible;
use std::future::pending;
use std::net::SocketAddr;
use std::time::Duration;

use anyhow::{Context, Result};
use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use http::{Response, StatusCode};
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use tokio::net::{TcpListener, TcpStream};
use tokio::time::{sleep, timeout};

use super::metrics::Metrics;

/// Further connections wait in the listener's backlog.
const CONNECTIONS_MAX: usize = 128;
/// A connection serves one request, and is closed after this time at the latest.
const CONNECTION_AGE_MAX: Duration = Duration::from_secs(5);
const ACCEPT_RETRY: Duration = Duration::from_millis(100);

/// Returns only if it cannot listen.
pub(super) async fn serve(address: Option<SocketAddr>, metrics: &Metrics) -> Result<Infallible> {
    let Some(address) = address else { return pending().await };
    let listener = TcpListener::bind(address).await;
    let listener =
        listener.with_context(|| format!("cannot listen on {address}; choose another --metrics-addr"))?;
    let mut connections = FuturesUnordered::new();
    loop {
        tokio::select! {
            accepted = listener.accept(), if connections.len() < CONNECTIONS_MAX => match accepted {
                Ok((stream, _)) => connections.push(serve_connection(stream, metrics)),
                Err(_) => sleep(ACCEPT_RETRY).await,
            },
            Some(()) = connections.next() => {}
        }
    }
}

async fn serve_connection(stream: TcpStream, metrics: &Metrics) {
    let service = service_fn(|request| std::future::ready(respond(request.uri().path(), metrics)));
    let connection = http1::Builder::new().keep_alive(false).serve_connection(TokioIo::new(stream), service);
    _ = timeout(CONNECTION_AGE_MAX, connection).await;
}

fn respond(path: &str, metrics: &Metrics) -> http::Result<Response<String>> {
    let (status, text) = match path {
        "/metrics" => (StatusCode::OK, metrics.page()),
        "/readyz" if !metrics.is_ready() => {
            (StatusCode::SERVICE_UNAVAILABLE, "No handler is ready. The log says why.\n".into())
        }
        "/readyz" | "/livez" => (StatusCode::OK, "ok\n".into()),
        _ => (StatusCode::NOT_FOUND, "The paths are /metrics, /readyz and /livez.\n".into()),
    };
    Response::builder().status(status).header("content-type", prometheus::TEXT_FORMAT).body(text)
}
