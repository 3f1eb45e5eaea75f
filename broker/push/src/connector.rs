//! Opens the sockets of pushes. The guard judges the very address that is connected to, so DNS rebinding gains nothing.

use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use futures_util::future::{BoxFuture, select_ok};
use hyper::Uri;
use hyper_util::rt::TokioIo;
use tokio::net::TcpStream;
use tokio::time::{sleep, timeout};

use super::guard::{Guard, fixed_addresses};
use super::resolver::{Host, Resolver};
use super::url;

/// Time to resolve and connect.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
/// The head start of each address over the next, so that an unreachable one does not use up the timeout.
const STAGGER: Duration = Duration::from_millis(250);

type Error = Box<dyn std::error::Error + Send + Sync>;

/// Connects for one subscription.
#[derive(Clone)]
pub(super) struct Connector {
    guard: Arc<Guard>,
    resolver: Resolver,
    owner: Option<String>,
}

impl Connector {
    pub(super) fn new(guard: Arc<Guard>, resolver: Resolver, owner: Option<String>) -> Self {
        Self { guard, resolver, owner }
    }

    async fn connect(self, url: Uri) -> Result<TokioIo<TcpStream>, Error> {
        let (host, port) = (url::host(&url), url::port(&url));
        let Host { canonical_name, mut addresses } = match fixed_addresses(&host) {
            Some(addresses) => Host { canonical_name: host.clone(), addresses },
            None => {
                self.guard.check_lookup()?;
                self.resolver.resolve(&host).await?
            }
        };
        let mut refusal: Error = format!("{host} has no address").into();
        addresses.retain(|address| {
            self.guard
                .check_resolved(&host, &canonical_name, *address, self.owner.as_deref())
                .map_err(|blocked| refusal = blocked.into())
                .is_ok()
        });
        if addresses.is_empty() {
            return Err(refusal);
        }
        let attempts = addresses.into_iter().zip(0..).map(|(address, place)| {
            Box::pin(async move {
                sleep(STAGGER * place).await;
                TcpStream::connect((address, port)).await
            })
        });
        let (stream, _) = select_ok(attempts).await?;
        stream.set_nodelay(true)?;
        Ok(TokioIo::new(stream))
    }
}

impl tower_service::Service<Uri> for Connector {
    type Response = TokioIo<TcpStream>;
    type Error = Error;
    type Future = BoxFuture<'static, Result<Self::Response, Error>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Error>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, url: Uri) -> Self::Future {
        let connecting = timeout(CONNECT_TIMEOUT, self.clone().connect(url));
        Box::pin(async {
            connecting.await.map_err(|_| format!("no connection within {} s", CONNECT_TIMEOUT.as_secs()))?
        })
    }
}
