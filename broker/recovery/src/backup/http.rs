//! The blocking call that asks a broker for a backup, and the timeouts that it shares with the calls to object stores.

use std::error::Error;
use std::io::{self, Read};
use std::net::{TcpStream, ToSocketAddrs};
use std::sync::Arc;
use std::time::Duration;

use bytes::{Buf, Bytes};
use http_body_util::{BodyExt, Full};
use hyper::body::Incoming;
use hyper::client::conn::http1;
use hyper::http::uri::Authority;
use hyper::{Request, Response, Uri};
use hyper_util::rt::TokioIo;
use rustls::ClientConfig;
use rustls::pki_types::ServerName;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::runtime::{Builder, Runtime};
use tokio::time::timeout;
use tokio_rustls::TlsConnector;

/// Time to connect to one address.
pub const CONNECT_WITHIN: Duration = Duration::from_secs(5);
/// Time to send a request and get the head of its answer, and then for each next bytes.
pub const ANSWER_WITHIN: Duration = Duration::from_secs(40);

/// Who is called.
pub(super) struct Server {
    authority: Authority,
    tls: Option<Arc<ClientConfig>>,
}

impl Server {
    /// None unless the address is of `http` without TLS, or of `https` with it.
    pub(super) fn at(address: &Uri, tls: Option<Arc<ClientConfig>>) -> Option<Self> {
        let scheme = if tls.is_some() { "https" } else { "http" };
        let authority = address.authority()?.clone();
        (address.scheme_str() == Some(scheme)).then_some(Self { authority, tls })
    }

    /// What the header `host` says.
    pub(super) fn authority(&self) -> &str {
        self.authority.as_str()
    }

    fn host(&self) -> &str {
        self.authority.host().trim_matches(['[', ']'])
    }

    /// Connects to one address after the other until `work` succeeds. What a server said counts more than that another is down.
    pub(super) fn at_any_address<T>(&self, work: impl Fn(TcpStream) -> io::Result<T>) -> io::Result<T> {
        let port = self.authority.port_u16().unwrap_or(if self.tls.is_some() { 443 } else { 80 });
        let mut failure = None;
        for address in (self.host(), port).to_socket_addrs()? {
            match TcpStream::connect_timeout(&address, CONNECT_WITHIN).map(&work) {
                Ok(Ok(done)) => return Ok(done),
                Ok(Err(error)) => failure = Some(error),
                Err(error) => failure = failure.or(Some(error)),
            }
        }
        Err(failure.unwrap_or_else(|| io::Error::other("the name has no address")))
    }

    /// Sends a request on a new connection to this server.
    pub(super) fn call(&self, stream: TcpStream, request: Request<Bytes>) -> io::Result<Response<Body>> {
        stream.set_nonblocking(true)?;
        stream.set_nodelay(true)?;
        let runtime = Builder::new_current_thread().enable_all().build()?;
        let answer = runtime.block_on(in_time(async {
            let stream = tokio::net::TcpStream::from_std(stream)?;
            let Some(tls) = self.tls.clone() else { return exchange(stream, request).await };
            let name = ServerName::try_from(self.host().to_owned()).map_err(io::Error::other)?;
            exchange(TlsConnector::from(tls).connect(name, stream).await?, request).await
        }))??;
        Ok(answer.map(|frames| Body { frames, rest: Bytes::new(), runtime }))
    }
}

async fn exchange(
    stream: impl AsyncRead + AsyncWrite + Unpin + Send + 'static,
    request: Request<Bytes>,
) -> io::Result<Response<Incoming>> {
    let (mut sender, connection) = http1::handshake(TokioIo::new(stream)).await.map_err(with_cause)?;
    tokio::spawn(connection);
    sender.send_request(request.map(Full::new)).await.map_err(with_cause)
}

pub(super) fn with_cause(error: impl Error) -> io::Error {
    let causes = std::iter::successors(error.source(), |&cause| cause.source());
    io::Error::other(causes.fold(error.to_string(), |text, cause| format!("{text}: {cause}")))
}

pub(super) async fn in_time<T>(work: impl Future<Output = T>) -> io::Result<T> {
    let done = timeout(ANSWER_WITHIN, work).await;
    done.map_err(|_| io::Error::other(format!("no answer for {} seconds", ANSWER_WITHIN.as_secs())))
}

/// The body of an answer. To read one that is cut off is an error.
pub(super) struct Body {
    frames: Incoming,
    rest: Bytes,
    runtime: Runtime,
}

impl Read for Body {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        while self.rest.is_empty() {
            let Some(frame) = self.runtime.block_on(in_time(self.frames.frame()))? else { return Ok(0) };
            self.rest = frame.map_err(with_cause)?.into_data().unwrap_or_default();
        }
        (&mut self.rest).reader().read(buffer)
    }
}
