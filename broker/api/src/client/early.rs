//! The client port before the broker can serve: every call is told to come back.

use std::future::Future;
use std::sync::Arc;
use std::time::Duration;

use cmq_metrics::Metrics;
use cmq_net::http::callers::Caller;
use cmq_net::http::limits::Limits;
use cmq_net::http::{self, Handler, Response, body};
use cmq_net::tls::Tls;
use hyper::Request;
use hyper::body::Incoming;
use tokio::net::TcpListener;
use tokio::sync::watch;
use tokio::time::{Instant, sleep_until};

use super::RequestIds;
use super::refusal::Refusal;
use crate::route::{self, Protocol};

/// Tells clients to come back, and why, until `stop` turns true or its sender is gone: the broker cannot serve before its cluster has
/// begun, or without the others, and that may need a person. It keeps at most `connections` open.
pub async fn put_off(
    listener: TcpListener,
    why: &'static str,
    metrics: &Metrics,
    connections: usize,
    tls: Option<Tls>,
    stop: watch::Receiver<bool>,
) {
    let limits = Limits { connections, stop_within: PUT_OFF_AFTER, ..Limits::default() };
    let port = Early { why, ids: Arc::new(RequestIds::new()) };
    http::serve(listener, port, limits, metrics.client_port.clone(), tls, stop).await;
}

/// How long a call waits for a broker that does not serve yet. Clients that try again at once are held up by it.
const PUT_OFF_AFTER: Duration = Duration::from_secs(1);

#[derive(Clone)]
struct Early {
    why: &'static str,
    ids: Arc<RequestIds>,
}

impl Handler for Early {
    type Form = Protocol;
    type Body = http_body_util::Full<bytes::Bytes>;

    fn handle(
        self,
        caller: Caller,
        request: Request<Incoming>,
    ) -> impl Future<Output = Response> + Send + 'static {
        let protocol = self.form(&request);
        let (head, mut body) = request.into_parts();
        async move {
            let by = Instant::now() + PUT_OFF_AFTER;
            body::drain(&head, &mut body, by, &caller).await;
            sleep_until(by).await;
            self.busy(protocol)
        }
    }

    fn form(&self, request: &Request<Incoming>) -> Protocol {
        route::by_head(request.headers(), request.uri()).unwrap_or(Protocol::Unclear)
    }

    fn busy(&self, protocol: Protocol) -> Response {
        Refusal::Busy(&self.why).answer(protocol, self.ids.next()).response()
    }

    fn panicked(&self, protocol: Protocol) -> Response {
        Refusal::Internal.answer(protocol, self.ids.next()).response()
    }
}
