//! An HTTP endpoint on loopback for brokers to push to.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU16, Ordering};

use http_body_util::{BodyExt, Empty};
use hyper::body::{Bytes, Incoming};
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper::{Request, Response};
use hyper_util::rt::TokioIo;
use tokio::net::TcpListener;
use tokio::sync::mpsc;
use tokio::task::JoinSet;

use crate::cmq::{Client, FORM, PATH};
use crate::error::{Error, Result};
use crate::http;

/// Responds to requests with 200 and keeps their bodies, until it is dropped or [fails](Endpoint::respond_with).
#[derive(Debug)]
pub struct Endpoint {
    address: SocketAddr,
    bodies: mpsc::UnboundedReceiver<Bytes>,
    status: Arc<AtomicU16>,
    _server: JoinSet<()>,
}

impl Endpoint {
    /// Listens on a free port.
    ///
    /// # Errors
    /// There is none.
    pub async fn start() -> Result<Self> {
        let listener = TcpListener::bind("127.0.0.1:0").await.map_err(Error::io("cannot listen"))?;
        let address = listener.local_addr().map_err(Error::io("cannot listen"))?;
        let (sender, bodies) = mpsc::unbounded_channel();
        let mut server = JoinSet::new();
        let status = Arc::new(AtomicU16::new(200));
        server.spawn(serve(listener, sender, status.clone()));
        Ok(Self { address, bodies, status, _server: server })
    }

    /// Where it listens.
    #[must_use]
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// Sets the status of its responses. It keeps a body only with 200.
    pub fn respond_with(&self, status: u16) {
        self.status.store(status, Ordering::Relaxed);
    }

    /// The body of the next request, if one has arrived.
    pub fn try_next(&mut self) -> Option<Bytes> {
        self.bodies.try_recv().ok()
    }

    /// Waits for the body of the next request.
    pub async fn next(&mut self) -> Bytes {
        self.bodies.recv().await.expect("the server runs until the endpoint is dropped")
    }
}

async fn serve(listener: TcpListener, bodies: mpsc::UnboundedSender<Bytes>, status: Arc<AtomicU16>) {
    let service = service_fn(move |request: Request<Incoming>| {
        let (bodies, status) = (bodies.clone(), status.load(Ordering::Relaxed));
        async move {
            let body = request.into_body().collect().await.map_err(io::Error::other)?;
            if status == 200 {
                _ = bodies.send(body.to_bytes());
            }
            Response::builder().status(status).body(Empty::<Bytes>::new()).map_err(io::Error::other)
        }
    });
    loop {
        if let Ok((stream, _)) = listener.accept().await {
            tokio::spawn(http1::Builder::new().serve_connection(TokioIo::new(stream), service.clone()));
        }
    }
}

/// Subscribes an address to the raw messages of a topic. It uses CMQ, whose subscriptions need no confirmation.
///
/// # Errors
/// There is no response in time, or it is an error.
pub async fn subscribe(client: &mut Client, topic: &str, name: &str, address: SocketAddr) -> Result<()> {
    let form = format!(
        "Action=Subscribe&topicName={topic}&subscriptionName={name}&protocol=http&endpoint=http://{address}/{name}\
         &notifyContentFormat=SIMPLIFIED"
    );
    let check = |response: http::Answer<'_>| match serde_json::from_slice::<serde_json::Value>(response.body)
    {
        Ok(json) if json["code"] == 0 => Ok(()),
        _ => Err(Error::refused("Subscribe", response.body)),
    };
    client.exchange("Subscribe", &http::post(PATH, FORM, form.as_bytes()), check).await
}
